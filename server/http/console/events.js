// @ts-check
// events.js - recent failovers, slot moves, damage and backups, collected from INFO events of all nodes.
import {hasReported} from "./cluster.js";
import {element, fill, several} from "./text.js";

/** @typedef {import("./cluster.js").Cluster} Cluster */
/** @typedef {import("./cluster.js").Node} Node */
/** @typedef {{at: number, kind: string, node: string, text: string}} Event */

const KEPT = 1000, SHOWN = 50;
const TOGETHER_MS = 3000; // the same event from several nodes within this time is one row

/** @type {[RegExp, string, string][]} A log event, how it reads here, and its CSS class. Other events are shown as they were logged. */
const SENTENCES = [
    [/^Ready to accept connections/, "The node started.", ""],
    [/^cluster: Marking node (\w+) .*/, "$1 is down.", "bad"],
    [/^cluster: Clear FAIL state for node (\w+).*/, "$1 is back.", "good"],
    [/^cluster: Cluster state changed: ok/, "The cluster is up.", "good"],
    [/^cluster: Cluster state changed: fail/, "The cluster is down.", "bad"],
    [/^cluster: Failover election won.*/, "This replica won the election and replaced its master.", "warning"],
    [/^cluster: Taking over the master.*/, "This replica replaced its master without an election.", "warning"],
    [/^cluster: Manual failover timed out/, "A manual failover timed out.", "warning"],
    [/^cluster: Asking replica (\w+) to take over; (.*)/, "Asked $1 to take over, $2.", "warning"],
    [/^lost_writes_saved file=(.*) from=.* commands=(\d+).*/, "The new master lacks $2 writes, which were saved in $1.", "bad"],
    [/^group_master_began term=(\d+)/, "The node serves as the master of the group, in term $1.", "good"],
    [/^group_master_ended .*clients_closed=(\d+)/, "The node has stopped serving as the master (clients closed: $1).", "warning"],
    [/^cluster: Region (\S+) is active in generation (\d+).*/, "The region $1 is active, in generation $2.", ""],
    [/^primary_now .*/, "The node became a master.", ""],
    [/^replica_of address=(.*)/, "The node became a replica of $1.", ""],
    [/^primary_copy_in_place .*/, "A full sync finished.", ""],
    [/^rewind_done .* keys=(\d+) .*/, "A rewind fetched $1 keys instead of a full sync.", ""],
    [/^cluster: Synchronous replication is (on|off)/, "Synchronous replication is $1.", ""],
    [/^cluster: Adding (\w+) to the in-sync set/, "Adding $1 to the in-sync set.", "good"],
    [/^cluster: Dropping (\w+) from the in-sync set(.*)/, "Dropping $1 from the in-sync set$2.", "warning"],
    [/^sync_stalled .* because (.*)/, "The shard has stalled, because $1.", "bad"],
    [/^sync_resumed .*/, "The shard can commit again.", "good"],
    [/^slot_migration .* state=success slots=(\d+) keys=(\d+)/, "Moved slots to another master (slots: $1, keys: $2).", ""],
    [/^slot_migration .* state=failed slots=(\d+).*/, "A slot move failed (slots: $1).", "bad"],
    [/^slot_migration .* state=cancelled slots=(\d+).*/, "A slot move was cancelled (slots: $1).", ""],
    [/^slot_migration_taken_back .*/, "The target of a slot move did not answer, so the node took its slots back.", "warning"],
    [/^store_damaged file=(.*)/, "The database file $1 is damaged.", "bad"],
    [/^store_damage_gone file=(.*)/, "The damaged file $1 is no longer in use.", "good"],
    [/^log_damaged position=(\d+)/, "The log is damaged at position $1.", "bad"],
    [/^replica_damaged: (.*)/, "The replica is damaged: $1.", "bad"],
    [/^data_lost/, "This master started without its data.", "bad"],
    [/^scrub_done status=ok/, "The scrub found no damage.", ""],
    [/^scrub_done status=(.*)/, "The scrub ended with the status $1.", "bad"],
    [/^backup_saved .*/, "A backup was saved.", ""],
    [/^backup_verified .*/, "A backup was verified.", ""],
    [/^snapshot_failed .*error="?([^"]*).*/, "A backup failed: $1", "bad"],
    [/^archive_failed error="?([^"]*).*/, "The log cannot be archived: $1", "bad"],
    [/^archive_works_again .*/, "The log is being archived again.", "good"],
    [/^archive_not_restorable reason="?([^"]*).*/, "The latest writes cannot be restored: $1", "bad"],
    [/^archive_gap .*/, "The archived log has a gap. Take a backup.", "bad"],
    [/^health_changed status=ok/, "The node is healthy again.", "good"],
    [/^health_changed status=(.*)/, "The node is sick: $1.", "bad"],
    [/^health_fenced=1/, "The sick master has closed its clients, so that a replica can take over.", "bad"],
    [/^health_fenced=0/, "The node accepts clients again.", "good"],
    [/^log_space_low=1/, "The disk is nearly full, and writes are refused.", "bad"],
    [/^log_space_low=0/, "The disk has room again.", "good"],
];

/** @param {string} logged @param {Cluster} cluster */
function reword(logged, cluster) {
    const [pattern, sentence, severity] = SENTENCES.find(([p]) => p.test(logged)) ?? [/^/, "", ""];
    const wording = cluster.group.size > 0 ? sentence.replace(/^The (cluster|shard)/, "The group") : sentence;
    return {text: logged.replace(pattern, wording).replace(/\b[0-9a-f]{40}\b/g, (id) => cluster.node(id)?.address ?? id), severity};
}

export class Events {
    /** @type {Map<string, Event>} They stay when their node restarts or stops answering. */
    #seen = new Map();

    /** @param {Node[]} nodes */
    add(nodes) {
        for (const node of nodes)
            for (const [name, value] of node.info) {
                const parts = /^event_\d+$/.test(name) ? /^(\d+) (\S+) (.*)$/.exec(value) : null;
                if (parts !== null)
                    this.#seen.set(`${node.id} ${value}`, {at: Number(parts[1]), kind: parts[2], node: node.address, text: parts[3]});
            }
        this.#seen = new Map([...this.#seen].sort(([, a], [, b]) => b.at - a.at).slice(0, KEPT));
    }

    /** @param {Cluster} cluster */
    draw(cluster) {
        /** @type {{at: number, kind: string, nodes: string[], text: string, severity: string}[]} */
        const rows = [];
        for (const event of this.#seen.values()) {
            const {text, severity} = reword(event.text, cluster);
            const same = event.kind === "failover" || event.kind === "damage" ? undefined
                : rows.find((r) => r.text === text && r.at - event.at < TOGETHER_MS && !r.nodes.includes(event.node));
            if (same !== undefined)
                same.nodes.push(event.node);
            else if (rows.length < SHOWN)
                rows.push({at: event.at, kind: event.kind, nodes: [event.node], text, severity});
        }
        const complete = cluster.nodes.length > 0 && cluster.nodes.every(hasReported);
        fill("events", rows.map((r) => [new Date(r.at).toLocaleString(), r.kind,
            element("span", {title: r.nodes.join(", ")}, r.nodes.length > 1 ? several(r.nodes.length, "node") : r.nodes[0]),
            element("span", {className: r.severity}, r.text)]), complete ? "The nodes have reported no events." : "Unknown.");
    }
}
