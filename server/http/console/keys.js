// @ts-check
// keys.js - what needs a user, since it shows keys: slow commands, the largest of a sample of keys, and the hottest.
import {isSignedIn, run} from "./connection.js";
import {ReplyError} from "./resp.js";
import {byId, bytes, duration, fill, printable} from "./text.js";

/** @typedef {import("./cluster.js").Cluster} Cluster */
/** @typedef {import("./cluster.js").Node} Node */

const SLOW = 20, SAMPLE = 500, LARGEST = 20, WORDS = 12, HOTTEST = 20, HOT_SLOTS = 10, IN_SLOT = 100;
/** Bytes of a key's name that are shown, and the longest name that is looked up: many must fit into one request. */
export const NAME_SHOWN = 200, NAME_MAX = 4096;
const NAMES_PER_REQUEST = 100;

/** Like run, but throws if a command was refused for want of permission. @type {typeof run} */
async function runPermitted(node, commands, options) {
    const replies = await run(node, commands, options);
    const refusal = replies.find((r) => r instanceof ReplyError && r.text.startsWith("NOPERM"));
    if (refusal instanceof ReplyError)
        throw new Error(refusal.text);
    return replies;
}

/** Says in one sentence which nodes are missing from a result. @param {Map<string, string>} failures the reason, by address */
export function missing(failures) {
    const [reason] = failures.values();
    return failures.size === 0 ? "" : `Missing from this list: ${[...failures.keys()].join(", ")} (${reason}).`;
}

/**
 * Fills a table with what the nodes report, and names those that do not.
 * @template T @param {string} id of the table @param {Node[]} nodes @param {(node: Node) => Promise<T[]>} ask
 * @param {(found: T[]) => string[][]} rows @param {string} nothing what an empty table says if every node has answered
 */
async function gather(id, nodes, ask, rows, nothing) {
    /** @type {Map<string, string>} */
    const failures = new Map();
    const found = await Promise.all(nodes.map((n) => (n.state === "down" ? Promise.reject(new Error("down")) : ask(n)).catch((e) => {
        failures.set(n.address, e.message);
        return [];
    })));
    if (!isSignedIn())
        return;
    fill(id, rows(found.flat()), failures.size === 0 && nodes.length > 0 ? nothing : "Unknown.");
    byId(`${id}-missing`).textContent = missing(failures);
}

/** Removes what the user who signs out has seen. */
export function clearKeys() {
    for (const id of ["slow", "largest", "hottest"]) {
        fill(id, [], "");
        byId(`${id}-missing`).textContent = "";
    }
}

/** @param {Cluster} cluster */
export function showSlow(cluster) {
    return gather("slow", cluster.nodes, async (n) => {
        const [log] = await runPermitted(n.id, [["SLOWLOG", "GET", SLOW]]);
        return /** @type {any[]} */ (log).map((entry) => ({at: entry[1], node: n.address, spent: entry[2], words: entry[3]}));
    }, (found) => found.sort((a, b) => b.at - a.at).slice(0, SLOW).map((f) => [new Date(1000 * f.at).toLocaleString(), f.node,
        duration(f.spent / 1e6), f.words.slice(0, WORDS).join(" ") + (f.words.length > WORDS ? " …" : "")]), "No command was slow.");
}

/** @param {Cluster} cluster */
export function showLargest(cluster) {
    const masters = cluster.masters(), each = Math.ceil(SAMPLE / Math.max(1, masters.length));
    byId("largest-missing").textContent = "";
    return gather("largest", masters, async (n) => {
        const names = await runPermitted(n.id, Array.from({length: each}, () => ["RANDOMKEY"]), {binary: true});
        const keys = await lookUp(n, names, (name) => [["MEMORY", "USAGE", name], ["TYPE", name]]);
        throwIfAllRefused(keys.map((k) => k.facts[0]));
        return keys.map(({key, facts}) => ({key, node: n.address, size: Number(facts[0] ?? NaN), type: facts[1]}))
            .filter((f) => !Number.isNaN(f.size));
    }, (found) => found.sort((a, b) => b.size - a.size).slice(0, LARGEST)
        .map((f) => [f.key, typeof f.type === "string" ? f.type : "unknown", bytes(f.size), f.node]), "There are no keys.");
}

/**
 * Runs the commands for each distinct name among the replies; returns the name as text, with the commands' replies.
 * @param {Node} node @param {unknown[]} replies @param {(name: Uint8Array) => import("./resp.js").Command[]} commands
 */
async function lookUp(node, replies, commands) {
    const names = replies.filter((r) => r instanceof Uint8Array).filter((name) => name.length <= NAME_MAX);
    const distinct = [...new Map(names.map((name) => [name.join(), name])).values()], keys = [];
    while (distinct.length > 0) {
        const some = distinct.splice(0, NAMES_PER_REQUEST), facts = await run(node.id, some.flatMap(commands));
        const each = facts.length / some.length;
        keys.push(...some.map((name, i) => ({key: printable(name, NAME_SHOWN), facts: facts.slice(each * i, each * (i + 1))})));
    }
    return keys;
}

/** A user may have the right to some keys only; with none, an empty list would wrongly say that there are none. @param {unknown[]} facts */
function throwIfAllRefused(facts) {
    if (facts[0] instanceof ReplyError && facts.every((f) => f instanceof ReplyError))
        throw new Error(facts[0].text);
}

/**
 * Keys of the slots that take most of the processor's time; without a cluster, random ones.
 * @param {Cluster} cluster @param {Node} node
 */
async function hotCandidates(cluster, node) {
    const slots = [...cluster.commands.keys()].filter((s) => cluster.owner[s] === node.shard && cluster.commands[s] > 0)
        .sort((a, b) => cluster.commands[b] - cluster.commands[a]).slice(0, HOT_SLOTS);
    const found = await run(node.id, [...slots.map((s) => ["CLUSTER", "GETKEYSINSLOT", s, IN_SLOT]),
        ...Array.from({length: SAMPLE}, () => ["RANDOMKEY"])], {binary: true});
    throwIfAllRefused(found);
    return found.flat();
}

/**
 * An LFU policy counts uses; else there is only when a key was last used.
 * @param {Cluster} cluster
 */
export function showHottest(cluster) {
    const number = (/** @type {unknown} */ reply) => typeof reply === "number" ? reply : -1;
    return gather("hottest", cluster.masters(), async (n) => {
        const keys = await lookUp(n, await hotCandidates(cluster, n), (name) => [["OBJECT", "FREQ", name], ["OBJECT", "IDLETIME", name]]);
        throwIfAllRefused(keys.flatMap((k) => k.facts));
        return keys.map(({key, facts}) => ({key, node: n.address, uses: number(facts[0]), idle: number(facts[1])}))
            .filter((f) => f.uses >= 0 || f.idle >= 0);
    }, (found) => found.sort((a, b) => b.uses - a.uses || a.idle - b.idle).slice(0, HOTTEST)
        .map((f) => [f.key, f.uses >= 0 ? String(f.uses) : "not counted", f.idle >= 0 ? `${duration(f.idle)} ago` : "", f.node]),
    "There are no keys.");
}
