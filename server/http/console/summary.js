// @ts-check
// summary.js - the line at the top of the page and the totals below it. It is green only if every node was seen to be well.
import {figure, isSynchronous, keysOf, SLOTS, STANDBY_LAG_MAX_S, standbyLag} from "./cluster.js";
import {byId, bytes, count, element, seconds, several, unknown} from "./text.js";

/** @typedef {import("./cluster.js").Cluster} Cluster */
/** @typedef {import("./cluster.js").Node} Node */

/** The CSS class of a node's state. @param {Node} node */
export function severityOf(node) {
    if (node.state === "online")
        return "good";
    if (node.state === "unknown")
        return "unknown";
    return ["down", "unreachable", "damaged", "sick", "lost its data", "stalled"].includes(node.state) ? "bad" : "warning";
}

/** "1 node down, 2 nodes syncing", or "" if all are online. @param {Node[]} nodes */
function troubles(nodes) {
    const states = [...new Set(nodes.map((n) => n.state))].filter((state) => state !== "online");
    return states.map((state) => `${several(nodes.filter((n) => n.state === state).length, "node")} `
        + (state.startsWith("no ") ? `with ${state}` : state)).join(", ");
}

/** @param {Cluster} cluster @returns {[string, string]} */
function groupVerdict(cluster) {
    const name = `The group ${cluster.group.get("group_name")}`, master = cluster.master(0), trouble = troubles(cluster.nodes);
    const waiting = cluster.group.get("group_waiting_for") || master?.info.get("group_waiting_for") || "";
    if (cluster.group.get("group_state") !== "ok" || cluster.service(0) === "down")
        return [`${name} has no serving master. ${waiting}`.trim(), "bad"];
    if (cluster.service(0) === "unknown")
        return [`${name} has a master that does not answer this page.`, "bad"];
    if (trouble !== "" || waiting !== "") {
        const severity = cluster.nodes.some((n) => severityOf(n) === "bad") ? "bad" : "warning";
        return [`${name} serves${trouble === "" ? "" : ` (${trouble})`}. ${waiting}`.trim(), severity];
    }
    const differing = new Set([...cluster.group.values()].flatMap((line) => /,differs=([^,]+)/.exec(line)?.[1].split("+") ?? []));
    if (differing.size > 0)
        return [`${name} serves, but its nodes differ in ${[...differing].join(", ")}.`, "warning"];
    return [`${name} is ok`, "good"];
}

/** The text of the line, and its CSS class. @param {Cluster} cluster @returns {[string, string]} */
function verdict(cluster) {
    if (cluster.needsUser)
        return ["Sign in with the name and password of a database user.", "nothing"];
    if (cluster.mode === "unknown") {
        const hint = /^(NOPERM|NOAUTH|WRONGPASS)/.test(cluster.problem) ? " Sign in as a user who may run INFO and CLUSTER." : "";
        return [`The state is unknown. ${cluster.problem.replace(/\.?$/, ".")}${hint}`, "warning"];
    }
    if (cluster.mode === "group")
        return groupVerdict(cluster);
    if (cluster.mode === "standalone") {
        const [node] = cluster.nodes;
        return [`One node, without a cluster${node.state === "online" ? "" : `: ${node.state}`}`, severityOf(node)];
    }
    const slots = cluster.slotCounts(), unserved = slots.down + slots.unassigned, trouble = troubles(cluster.nodes);
    const without = `${several(unserved, "slot")} without a working master`;
    if (cluster.state !== "ok")
        return [`The cluster is down${unserved > 0 ? `, with ${without}` : ""}. Clients get CLUSTERDOWN.`, "bad"];
    if (unserved > 0)
        return [`Part of the cluster is down: ${without}.`, "bad"];
    if (slots.unknown > 0)
        return [`The masters of ${several(slots.unknown, "slot")} do not answer (${trouble}).`, "bad"];
    if (trouble !== "")
        return [`The cluster serves all slots (${trouble}).`, cluster.nodes.some((n) => severityOf(n) === "bad") ? "bad" : "warning"];
    return ["The cluster is ok", "good"];
}

/** @param {string} name @param {string | HTMLElement} value @param {string} note @param {string} severity */
function tile(name, value, note = "", severity = "") {
    return element("div", {}, element("span", {}, name), element("strong", {className: severity}, value), element("small", {}, note));
}

/**
 * A sum to which some nodes contribute nothing is only a lower bound.
 * @param {string} name @param {Node[]} nodes @param {(node: Node) => number} read @param {(n: number) => string} show
 */
function total(name, nodes, read, show) {
    const known = nodes.map(read).filter((n) => !Number.isNaN(n)), sum = known.reduce((a, b) => a + b, 0);
    if (known.length === 0)
        return tile(name, unknown());
    return known.length === nodes.length ? tile(name, show(sum))
        : tile(name, `at least ${show(sum)}`, `${several(nodes.length - known.length, "node")} not counted`);
}

/** @param {Cluster} cluster */
function nodesTile(cluster) {
    if (cluster.mode === "unknown")
        return tile("Nodes", unknown());
    const active = cluster.nodes.filter((n) => n.role !== "standby");
    const up = active.filter((n) => n.state !== "down" && n.state !== "unreachable");
    const masters = up.filter((n) => n.role === "master").length, absent = active.filter((n) => !up.includes(n));
    return tile("Nodes", `${several(masters, "master")}, ${several(up.length - masters, "replica")}`, troubles(absent),
        absent.length > 0 ? "bad" : "");
}

/** @param {Cluster} cluster */
function slotsTile(cluster) {
    if (cluster.mode === "unknown")
        return tile("Slots served", unknown());
    const {served, ...others} = cluster.slotCounts();
    const notes = Object.entries(others).filter(([, slots]) => slots > 0).map(([condition, slots]) => `${count(slots)} ${condition}`);
    // While the cluster is down, even a working master refuses commands.
    return tile(cluster.state === "ok" ? "Slots served" : "Slots with a working master", `${count(served)} of ${count(SLOTS)}`,
        notes.join(", "), served < SLOTS || cluster.state !== "ok" ? "bad" : "");
}

/** No tile unless some node uses synchronous replication. @param {Cluster} cluster */
function syncTiles(cluster) {
    if (!cluster.nodes.some((n) => isSynchronous(n.info)))
        return [];
    const states = cluster.masters().map((n) => n.info.get("sync_state") ?? "unknown");
    const shardsIn = (/** @type {string} */ state) => states.filter((s) => s === state).length;
    const notes = ["stalled", "starting", "stopping", "off", "unknown"].filter(shardsIn).map((state) => `${shardsIn(state)} ${state}`);
    return [tile("Synchronous shards", `${shardsIn("on")} of ${states.length}`, notes.join(", "), shardsIn("stalled") > 0 ? "bad" : "")];
}

/** @param {Cluster} cluster */
function groupTiles(cluster) {
    const field = (/** @type {string} */ name) => cluster.group.get(`group_${name}`) ?? "";
    const copies = cluster.master(0)?.info.get("sync_members");
    const dataNodes = cluster.nodes.filter((n) => n.role !== "witness" && n.role !== "standby").length;
    return [field("state") === "ok" ? tile("Master", field("master"), `term ${field("term")}`) : tile("Master", "none", "", "bad"),
        tile("Nodes", `${field("nodes_reachable")} of ${field("nodes")}`, `a majority is ${field("quorum")}`,
            field("nodes_reachable") === field("nodes") ? "" : "bad"),
        tile("In-sync copies", copies === undefined ? unknown() : `${copies} of ${dataNodes}`, "",
            Number(copies) < dataNodes ? "warning" : "")];
}

/** The lag of the shard whose best standby copy is furthest behind; NaN if some shard's is unknown. @param {Cluster} cluster */
function greatestLag(cluster) {
    const shards = cluster.mode === "group" ? [0] : cluster.masters().filter((n) => n.slots > 0).map((n) => n.shard);
    const lag = Math.max(...shards.map((shard) =>
        Math.min(...cluster.nodes.filter((n) => n.shard === shard).map(standbyLag).filter((s) => !Number.isNaN(s)))));
    return Number.isFinite(lag) ? lag : NaN;
}

/** No tiles without a standby. @param {Cluster} cluster */
function regionTiles(cluster) {
    const standby = cluster.nodes.filter((n) => n.role === "standby"), lag = greatestLag(cluster);
    if (standby.length === 0 || cluster.region.size === 0)
        return [];
    return [tile("Active region", cluster.region.get("region_active") ?? "", `this page is from ${cluster.region.get("region_name")}`),
        tile("Standby lag", Number.isNaN(lag) ? unknown() : seconds(lag), troubles(standby) || several(standby.length, "node"),
            lag > STANDBY_LAG_MAX_S ? "bad" : "")];
}

/** A standby node cannot tell a lost region from a cut link. @param {Cluster} cluster @returns {[string, string]} */
function verdictWithRegions(cluster) {
    const [text, severity] = verdict(cluster), lag = greatestLag(cluster);
    const isSilent = cluster.nodes.every((n) => n.role === "standby" || n.state === "down" || n.state === "unreachable");
    if (cluster.region.get("region_role") === "standby" && isSilent)
        return [`The active region ${cluster.region.get("region_active")} does not answer: it is down, or the link is cut.`, "bad"];
    if (severity === "good" && lag > STANDBY_LAG_MAX_S)
        return [`${text}, but its standby is more than ${STANDBY_LAG_MAX_S} seconds behind.`, "warning"];
    return [text, severity];
}

/** @param {Cluster} cluster */
export function drawSummary(cluster) {
    const [text, severity] = verdictWithRegions(cluster), line = byId("state");
    if (line.textContent !== text) // a screen reader announces every change
        line.textContent = text;
    line.className = severity;
    const topology = cluster.mode === "group" ? groupTiles(cluster)
        : [nodesTile(cluster), ...(cluster.mode === "standalone" ? [] : [slotsTile(cluster)]), ...syncTiles(cluster)];
    byId("figures").replaceChildren(...topology, ...regionTiles(cluster), total("Keys", cluster.masters(), keysOf, count),
        total("Memory", cluster.nodes, (n) => figure(n, "used_memory"), bytes),
        total("On disk", cluster.nodes, (n) => figure(n, "store_sst_bytes") + figure(n, "wal_bytes"), bytes));
}
