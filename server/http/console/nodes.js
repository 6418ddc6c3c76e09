// @ts-check
// nodes.js - the table of nodes, grouped by shard, with each shard's master first.
import {failover} from "./actions.js";
import {figure, hasReported, isSynchronous, keysOf, standbyLag} from "./cluster.js";
import {isSignedIn} from "./connection.js";
import {ownerColour} from "./slot_map.js";
import {severityOf} from "./summary.js";
import {button, byId, bytes, count, element, fill, measured, seconds, unknown} from "./text.js";

/** @typedef {import("./cluster.js").Cluster} Cluster */
/** @typedef {import("./cluster.js").Node} Node */

/** @param {Cluster} cluster @param {Node} n */
function behind(cluster, n) {
    const master = cluster.master(n.shard);
    if (n.role === "standby" && hasReported(n))
        return Number.isNaN(standbyLag(n)) ? "" : seconds(standbyLag(n));
    if (n.role === "standby") // no copy is ahead of the one that the master reports
        return measured(master === undefined ? NaN : standbyLag(master), (lag) => `≥ ${seconds(lag)}`);
    if (n.role !== "replica" || master === undefined || master === n)
        return "";
    return measured(hasReported(n) && hasReported(master) ? Math.max(0, master.offset - n.offset) : NaN, bytes);
}

/** @param {Node} n */
function membership(n) {
    if (n.role === "witness" || n.info.get("role") === "witness")
        return "holds no data";
    if (n.role === "standby")
        return n.info.get("role") === "master" ? "spare" : n.info.get("region_waiting_reason") ?? "";
    if (!isSynchronous(n.info))
        return "";
    if (n.info.get("sync_is_member") !== "1")
        return "not in the in-sync set";
    return n.role === "master" ? `in-sync set of ${n.info.get("sync_members")}` : "in the in-sync set";
}

/** @param {Node} n */
function stateCell(n) {
    const cause = n.state === "sick" ? n.info.get("health_status")?.replace(/_/g, " ").replace(/,/g, ", ") : "";
    const detail = n.state === "down" ? "" : n.reason || cause || (n.state === "damaged" ? n.info.get("damage_last_error") : membership(n));
    return element("div", {}, element("span", {className: severityOf(n)}, n.state), detail ? element("small", {}, detail) : "");
}

/** @param {Node} first of its shard */
function shardCell(first) {
    if (first.slots === 0)
        return element("span", {className: "nothing"}, "none");
    const square = element("i", {});
    square.style.background = ownerColour(first.shard);
    return element("strong", {}, square, String(first.shard + 1));
}

/** @param {Node} n */
function version(n) {
    const foreign = n.info.has("valkey_version") ? `Valkey ${n.info.get("valkey_version")}` : `Redis ${n.info.get("redis_version")}`;
    return hasReported(n) ? n.info.get("cairn_version") ?? foreign : unknown();
}

/** @param {Node} n */
function diskCell(n) {
    const free = figure(n, "disk_free_bytes"), total = figure(n, "disk_total_bytes");
    return Number.isNaN(free) ? unknown() : element("span", {title: `${count(100 * free / total)} % of ${bytes(total)}`}, bytes(free));
}

/** @param {number} microseconds */
function latency(microseconds) {
    return `${(microseconds / 1000).toFixed(microseconds < 10000 ? 2 : 0)} ms`;
}

/** @param {Cluster} cluster @param {Record<string, number>} roundTrips */
export function drawNodes(cluster, roundTrips) {
    const rank = (/** @type {Node} */ n) => cluster.master(n.shard) === n ? 0 : n.role === "replica" ? 1 : n.role === "standby" ? 3 : 2;
    const nodes = [...cluster.nodes].sort((a, b) => a.shard - b.shard || rank(a) - rank(b)
        || a.address.localeCompare(b.address, "en", {numeric: true}));
    const begins = (/** @type {number} */ i) => nodes[i].shard !== nodes[i - 1]?.shard;
    fill("nodes", nodes.map((n, i) => {
        const replaced = n.role === "master" && cluster.master(n.shard) !== n;
        const mayTakeOver = isSignedIn() && n.role === "replica" && n.id !== "" && hasReported(n);
        return [begins(i) ? shardCell(n) : "", n.role === "master" && !replaced && cluster.mode === "cluster" ? count(n.slots) : "",
            n.address, replaced ? "former master" : n.role, stateCell(n), n.info.get("availability_zone") ?? n.zone ?? "", version(n),
            measured(keysOf(n), count), measured(figure(n, "instantaneous_ops_per_sec"), count),
            measured(hasReported(n) ? roundTrips[n.id] ?? NaN : NaN, latency), measured(figure(n, "connected_clients"), count),
            measured(figure(n, "used_memory"), bytes), diskCell(n), behind(cluster, n),
            mayTakeOver ? button(n.id, "Fail over …", () => failover(cluster, n)) : ""];
    }), "The list of nodes is unknown.");
    const table = byId("nodes"), titles = [...table.tHead.rows[0].cells].map((cell) => cell.textContent);
    nodes.forEach((_, i) => {
        const row = table.tBodies[0].rows[i];
        row.classList.toggle("same-shard", !begins(i));
        titles.forEach((title, column) => row.cells[column].dataset.title = title); // a narrow screen shows it in place of the head
    });
}
