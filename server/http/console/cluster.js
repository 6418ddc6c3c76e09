// @ts-check
// cluster.js - what is known of the cluster: nodes, slots, their figures, moves. Asked again and again; the last answers stay.
import {run} from "./connection.js";
import {mapOf, ReplyError} from "./resp.js";

export const SLOTS = 16384;
const ASKED_AT_ONCE = 8;

/**
 * @typedef {object} Node
 * @property {string} id
 * @property {string} address
 * @property {string} role "master" or "replica"
 * @property {string} health "online", "loading" or "fail", as CLUSTER SHARDS has it; "silent": it does not answer this page;
 *     "damaged": it reports damaged files
 * @property {number} shard its place in the list of shards
 * @property {number} slots how many its shard has
 * @property {number} offset
 * @property {Map<string, string>} info the fields of INFO
 *
 * @typedef {object} Move
 * @property {string} name
 * @property {string} source
 * @property {string} target
 * @property {string} state
 * @property {string} message
 * @property {string} ranges
 * @property {number} keys
 * @property {number} total
 * @property {number} rate bytes a second
 * @property {number} left milliseconds; -1: not known
 */

/** @param {string} text @returns {Map<string, string>} */
export function infoFields(text) {
    /** @type {[string, string][]} */
    const fields = text.split("\r\n").filter((l) => l.includes(":") && !l.startsWith("#"))
        .map((l) => [l.slice(0, l.indexOf(":")), l.slice(l.indexOf(":") + 1)]);
    return new Map(fields);
}

/** @param {Node} node @param {string} field */
export function figure(node, field) {
    return Number(node.info.get(field) ?? 0);
}

/** Keys in all databases. @param {Node} node */
export function keysOf(node) {
    let keys = 0;
    for (const [name, text] of node.info)
        if (/^db\d+$/.test(name))
            keys += Number(/keys=(\d+)/.exec(text)?.[1] ?? 0);
    return keys;
}

export class Cluster {
    state = "";
    /** @type {Map<string, string>} */
    info = new Map();
    /** @type {Node[]} */
    nodes = [];
    /** The shard that has the slot; -1: none. */
    owner = new Int16Array(SLOTS).fill(-1);
    keys = new Float64Array(SLOTS);
    commands = new Float64Array(SLOTS);
    /** 1: a move has the slot. */
    moving = new Uint8Array(SLOTS);
    /** @type {Move[]} */
    moves = [];

    /** The master that a shard has now, or undefined. @param {number} shard */
    master(shard) {
        return this.nodes.find((n) => n.shard === shard && n.role === "master" && n.health !== "fail")
            ?? this.nodes.find((n) => n.shard === shard && n.role === "master");
    }

    /** @param {string} id */
    node(id) {
        return this.nodes.find((n) => n.id === id);
    }

    masters() {
        return this.nodes.filter((n) => n.role === "master");
    }

    /** @param {boolean} slots also the figures of each slot */
    async refresh(slots) {
        const [shards, info] = await run("", [["CLUSTER", "SHARDS"], ["CLUSTER", "INFO"]]);
        if (shards instanceof ReplyError)
            return this.#alone();
        this.info = infoFields(String(info));
        this.state = this.info.get("cluster_state") ?? "";
        this.#takeShards(/** @type {any[]} */ (shards));
        const waiting = [...this.nodes];
        /** @type {Move[]} */
        const moves = [];
        await Promise.all(Array.from({length: ASKED_AT_ONCE}, async () => {
            for (let n = waiting.shift(); n !== undefined; n = waiting.shift())
                await this.#ask(n, slots, moves);
        }));
        this.#takeMoves(moves);
    }

    /** A node that is no member of a cluster. */
    async #alone() {
        const [info] = await run("", [["INFO", "everything"]]);
        const fields = infoFields(String(info));
        this.state = "";
        this.nodes = [{id: "", address: `port ${fields.get("tcp_port")}`, role: fields.get("role") === "slave" ? "replica" : "master",
            health: fields.get("loading") === "1" ? "loading" : fields.get("damaged") === "1" ? "damaged" : "online",
            shard: 0, slots: 0, offset: 0, info: fields}];
    }

    /** @param {any[]} shards */
    #takeShards(shards) {
        const before = this.nodes;
        this.nodes = [];
        this.owner.fill(-1);
        shards.map(mapOf).forEach((shard, number) => {
            const ranges = shard.get("slots");
            let count = 0;
            for (let i = 0; i + 1 < ranges.length; i += 2) {
                this.owner.fill(number, ranges[i], ranges[i + 1] + 1);
                count += ranges[i + 1] - ranges[i] + 1;
            }
            for (const fields of shard.get("nodes").map(mapOf)) {
                const id = fields.get("id"), host = fields.get("endpoint") || fields.get("ip");
                this.nodes.push({id, address: `${host.includes(":") ? `[${host}]` : host}:${fields.get("port") ?? fields.get("tls-port")}`,
                    role: fields.get("role"), health: fields.get("health"), shard: number, slots: count,
                    offset: fields.get("replication-offset"), info: before.find((n) => n.id === id)?.info ?? new Map()});
            }
        });
    }

    /** @param {Node} node @param {boolean} slots @param {Move[]} moves */
    async #ask(node, slots, moves) {
        const commands = [["INFO", "everything"]];
        if (node.role === "master")
            commands.push(["CLUSTER", "GETSLOTMIGRATIONS"]);
        if (node.role === "master" && slots)
            commands.push(["CLUSTER", "SLOT-STATS", "SLOTSRANGE", "0", String(SLOTS - 1)]);
        try {
            const [info, jobs, stats] = await run(node.id, commands);
            if (typeof info === "string")
                node.info = infoFields(info);
            if (node.health !== "fail" && node.info.get("damaged") === "1")
                node.health = "damaged";
            if (Array.isArray(jobs))
                moves.push(...jobs.map(mapOf).filter((j) => j.get("operation") === "EXPORT").map(moveOf));
            if (Array.isArray(stats))
                for (const row of /** @type {any[]} */ (stats)) {
                    const figures = mapOf(row[1]);
                    this.keys[row[0]] = figures.get("key-count") ?? 0;
                    this.commands[row[0]] = figures.get("cpu-usec") ?? 0;
                }
        } catch {
            if (node.health === "online")
                node.health = "silent";
        }
    }

    /** @param {Move[]} moves */
    #takeMoves(moves) {
        this.moves = moves;
        this.moving.fill(0);
        for (const move of moves.filter(isRunning))
            for (const range of move.ranges.split(" ")) {
                const [first, last] = range.split("-").map(Number);
                this.moving.fill(1, first, (last ?? first) + 1);
            }
    }
}

/** @param {Move} move */
export function isRunning(move) {
    return !["success", "failed", "cancelled"].includes(move.state);
}

/** @param {Map<string, any>} job @returns {Move} */
function moveOf(job) {
    return {name: job.get("name"), source: job.get("source_node"), target: job.get("target_node"), state: job.get("state"),
        message: job.get("message"), ranges: job.get("slot_ranges"), keys: job.get("keys") ?? 0, total: job.get("keys_total") ?? 0,
        rate: job.get("bytes_per_sec") ?? 0, left: job.get("eta_ms") ?? -1};
}
