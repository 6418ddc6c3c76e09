// @ts-check
// cluster.js - what is known of the cluster: nodes, slots, their figures, moves.
//
// Each refresh replaces all of it. A figure that a node did not report this time is NaN, never 0 and never its last value.
import {HttpError, isSignedIn, run} from "./connection.js";
import {mapOf, ReplyError} from "./resp.js";

export const SLOTS = 16384;
const ASKED_AT_ONCE = 8;
const FAILED_NODE_MS = 500; // how long to wait for a node that the cluster has marked as failed
export const STANDBY_LAG_MAX_S = 60; // as in the alert CairnStandbyLate

/**
 * "down": the cluster has marked the node as failed. "unreachable": it has not, but the node does not answer this page.
 * "no permission": the node answers, but refuses INFO. "unknown": the page cannot ask the cluster.
 * @typedef {"online" | "loading" | "syncing" | "no link to master" | "damaged" | "lost its data" | "down" | "unreachable"
 *     | "no permission" | "unknown" | "stalled" | "no second copy" | "waiting" | "sick" | "lagging"} State
 *
 * @typedef {object} Node
 * @property {string} id
 * @property {string} address
 * @property {string} [zone] as the cluster lists it, which it also does for a node that is down
 * @property {string} role "master", "replica" or "standby"; in a replica group also "witness" or "joining"
 * @property {State} state
 * @property {string} reason why the node reported no figures; "" if it did
 * @property {number} shard its place in the list of shards
 * @property {number} slots how many it owns; 0 for a replica, and for a master that has been replaced
 * @property {number} offset
 * @property {Map<string, string>} info the fields of INFO; empty if the node did not report them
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

/** @param {Node} node */
export function hasReported(node) {
    return node.info.size > 0;
}

/** NaN if the node did not report it. @param {Node} node @param {string} field */
export function figure(node, field) {
    return Number(node.info.get(field));
}

/** How many seconds the standby is behind the node's shard; NaN if the node does not say. @param {Node} node */
export function standbyLag(node) {
    const seconds = figure(node, "region_lag_seconds");
    return seconds >= 0 ? seconds : NaN;
}

/** Keys in all databases. @param {Node} node */
export function keysOf(node) {
    let keys = hasReported(node) && node.state !== "loading" ? 0 : NaN;
    for (const [name, text] of node.info)
        if (/^db\d+$/.test(name))
            keys += Number(/keys=(\d+)/.exec(text)?.[1] ?? 0);
    return keys;
}

/** Whether the node's shard uses synchronous replication. @param {Map<string, string>} info */
export function isSynchronous(info) {
    return (info.get("sync_state") ?? "off") !== "off";
}

/** @param {Map<string, string>} info @returns {State} */
function masterStateOf(info) {
    if (info.get("data_loss_detected") === "1")
        return "lost its data";
    if (info.get("sync_state") === "stalled")
        return "stalled";
    return isSynchronous(info) && info.get("sync_members") === "1" ? "no second copy" : "online";
}

/** What a node's own INFO says of it. @param {Map<string, string>} info @returns {State} */
function stateOf(info) {
    if (info.get("loading") === "1")
        return "loading";
    if (info.get("damaged") === "1")
        return "damaged";
    if (info.get("health_ok") === "0")
        return "sick";
    if (info.get("group_state") === "waiting")
        return "waiting";
    if (info.get("role") === "master")
        return masterStateOf(info);
    if (info.get("master_sync_in_progress") === "1")
        return "syncing";
    if (info.get("master_link_status") === "down")
        return "no link to master";
    return Number(info.get("region_lag_seconds")) > STANDBY_LAG_MAX_S ? "lagging" : "online";
}

const INFO = ["INFO", "default", "events", "history"];

export class Cluster {
    /** @type {"cluster" | "group" | "standalone" | "unknown"} */
    mode = "unknown";
    /** Why the mode is unknown. */
    problem = "";
    /** Whether the node shows nothing until somebody signs in. */
    needsUser = false;
    /** cluster_state, as the node that served this page sees it. */
    state = "";
    /** @type {Map<string, string>} INFO group of the node that served this page. */
    group = new Map();
    /** @type {Map<string, string>} INFO region of that node. */
    region = new Map();
    /** @type {Node[]} */
    nodes = [];
    /** The shard that has the slot; -1: none. */
    owner = new Int16Array(SLOTS).fill(-1);
    keys = new Float64Array(SLOTS).fill(NaN);
    commands = new Float64Array(SLOTS).fill(NaN);
    /** 1: a move has the slot. */
    moving = new Uint8Array(SLOTS);
    /** @type {Move[]} */
    moves = [];
    /** Whether every master has listed its moves. */
    movesKnown = false;
    /** @type {(Node | undefined)[]} by shard */
    #masters = [];

    /** The master that a shard has now, or undefined. @param {number} shard */
    master(shard) {
        return this.#masters[shard];
    }

    /** @param {string} id */
    node(id) {
        return this.nodes.find((n) => n.id === id);
    }

    /** One for each shard, without failed masters that have been replaced. */
    masters() {
        return this.nodes.filter((n) => this.#masters[n.shard] === n);
    }

    /** Whether a shard's slots have a working master. @param {number} shard @returns {"served" | "down" | "unknown"} */
    service(shard) {
        const state = this.#masters[shard]?.state ?? "down";
        if (state === "unreachable" || state === "unknown")
            return "unknown";
        return ["down", "loading", "lost its data", "stalled"].includes(state) ? "down" : "served";
    }

    /** How many slots are in each condition. */
    slotCounts() {
        const counts = {served: 0, down: 0, unknown: 0, unassigned: 0};
        for (const shard of this.owner)
            counts[shard < 0 ? "unassigned" : this.service(shard)]++;
        return counts;
    }

    /** Does not throw: what cannot be found out becomes unknown. @param {boolean} slots also the figures of each slot */
    async refresh(slots) {
        let replies;
        try {
            replies = await run("", [["CLUSTER", "SHARDS"], ["CLUSTER", "INFO"], ["INFO", "cluster", "group", "region", "standby"]]);
            this.needsUser = false;
        } catch (e) {
            this.needsUser = !isSignedIn() && e instanceof HttpError && (e.status === 401 || /^(NOAUTH|WRONGPASS)/.test(e.message));
            return this.#forget(e instanceof HttpError ? e.message : "The node that served this page does not answer.");
        }
        const [shards, state, info] = replies;
        const refusal = [shards, state].find((reply) => reply instanceof ReplyError);
        this.region = new Map([...infoFields(String(info))].filter(([name]) => name.startsWith("region_")));
        if (infoFields(String(info)).has("group_name"))
            return this.#refreshGroup(infoFields(String(info)));
        if (refusal?.text.includes("cluster support disabled") || infoFields(String(info)).get("cluster_enabled") === "0")
            return this.#refreshStandalone();
        if (refusal !== undefined)
            return this.#forget(refusal.text);
        const {nodes, owner} = readShards(/** @type {any[]} */ (shards));
        addStandbyNodes(nodes, infoFields(String(info)));
        await findSlotOwners(nodes);
        const waiting = [...nodes];
        /** @type {Map<Node, import("./resp.js").Reply[]>} */
        const answers = new Map();
        await Promise.all(Array.from({length: ASKED_AT_ONCE}, async () => {
            for (let n = waiting.shift(); n !== undefined; n = waiting.shift())
                answers.set(n, await ask(n, n.role !== "master" ? [] : [["CLUSTER", "GETSLOTMIGRATIONS"],
                    ...(slots ? [["CLUSTER", "SLOT-STATS", "SLOTSRANGE", 0, SLOTS - 1]] : [])]));
        }));
        this.mode = "cluster";
        this.state = infoFields(String(state)).get("cluster_state") ?? "";
        this.owner = owner;
        this.#takeNodes(nodes);
        this.#takeMoves(this.masters().map((n) => answers.get(n)?.[0]));
        this.#takeSlotFigures(slots, this.masters().map((n) => answers.get(n)?.[1]));
    }

    /** The nodes stay in the list, but nothing is known of them any more. @param {string} problem */
    #forget(problem) {
        this.mode = "unknown";
        this.problem = problem;
        this.region = new Map();
        this.state = "";
        this.#takeNodes(this.nodes.map((n) => ({...n, state: "unknown", reason: "", offset: NaN, info: new Map()})));
        this.#takeMoves([undefined]);
        this.#takeSlotFigures(true, []);
    }

    /** @param {Map<string, string>} group */
    async #refreshGroup(group) {
        const nodes = [...group].filter(([name]) => /^group_node\d+$/.test(name)).map(([, line]) => readGroupNode(line));
        await Promise.all(nodes.filter((n) => n.id !== "").map((n) => ask(n, [])));
        this.mode = "group";
        this.group = group;
        this.nodes = nodes;
        this.#masters = [nodes.find((n) => n.role === "master")];
    }

    async #refreshStandalone() {
        /** @type {Node} */
        const node = {id: "", address: "this node", role: "master", state: "online", reason: "", shard: 0, slots: 0, offset: NaN,
            info: new Map()};
        await ask(node, []);
        if (!hasReported(node))
            return this.#forget(node.reason);
        node.address = `port ${node.info.get("tcp_port")}`;
        node.role = node.info.get("role") === "slave" ? "replica" : "master";
        this.mode = "standalone";
        this.nodes = this.#masters = [node];
    }

    /** @param {Node[]} nodes */
    #takeNodes(nodes) {
        this.nodes = nodes;
        this.#masters = [];
        for (const n of nodes)
            if (n.role === "master" && (n.slots > 0 || (n.state !== "down" && this.#masters[n.shard] === undefined)))
                this.#masters[n.shard] = n;
    }

    /** @param {unknown[]} replies of the masters, to CLUSTER GETSLOTMIGRATIONS */
    #takeMoves(replies) {
        this.movesKnown = replies.every(Array.isArray);
        this.moves = replies.filter(Array.isArray).flat().map(mapOf).filter((j) => j.get("operation") === "EXPORT").map(moveOf);
        this.moving.fill(0);
        for (const move of this.moves.filter(isRunning))
            for (const range of move.ranges.split(" ")) {
                const [first, last] = range.split("-").map(Number);
                this.moving.fill(1, first, (last ?? first) + 1);
            }
    }

    /** @param {boolean} asked @param {unknown[]} replies of the masters, to CLUSTER SLOT-STATS */
    #takeSlotFigures(asked, replies) {
        this.owner.forEach((shard, slot) => {
            if (asked || this.service(shard) !== "served")
                this.keys[slot] = this.commands[slot] = NaN;
        });
        for (const [slot, row] of replies.filter(Array.isArray).flat()) {
            const figures = mapOf(row);
            this.keys[slot] = figures.get("key-count") ?? NaN;
            this.commands[slot] = figures.get("cpu-usec") ?? NaN;
        }
    }
}

/** @param {string} line of INFO, as "name=value,name=value" */
function partsOf(line) {
    return Object.fromEntries(line.split(",").map((part) => part.split("=")));
}

/** @param {string} host @param {string | number} port */
function addressOf(host, port) {
    return `${host.includes(":") ? `[${host}]` : host}:${port}`;
}

/** Only the CLUSTER SHARDS of a standby node lists them. @param {Node[]} nodes @param {Map<string, string>} info with INFO standby */
function addStandbyNodes(nodes, info) {
    for (const [, line] of [...info].filter(([name]) => /^standby_node\d+$/.test(name))) {
        const {id, ip, port, tls_port, master, state} = partsOf(line), listed = nodes.find((n) => n.id === id);
        if (listed !== undefined)
            listed.role = "standby";
        else
            nodes.push({id, address: addressOf(ip, port === "0" ? tls_port : port), role: "standby",
                state: state === "reachable" ? "online" : "down", reason: "",
                shard: nodes.find((n) => n.id === master)?.shard ?? nodes.length, slots: 0, offset: NaN, info: new Map()});
    }
}

/** A node without an id has never answered. @param {string} line of INFO group @returns {Node} */
function readGroupNode(line) {
    const {id, address, role, reachable, offset, standby} = partsOf(line);
    const down = id === "" || (reachable === "0" && role !== "joining");
    return {id, address, role: standby === "1" ? "standby" : role, state: down ? "down" : "online", reason: "", shard: 0, slots: 0,
        offset: Number(offset), info: new Map()};
}

/** Shards are numbered by their first slot, so that a failover changes neither their order nor their colour. @param {any[]} reply */
function readShards(reply) {
    const firstSlot = (/** @type {Map<string, any>} */ shard) => shard.get("slots")[0] ?? SLOTS;
    const owner = new Int16Array(SLOTS).fill(-1);
    /** @type {Node[]} */
    const nodes = [];
    reply.map(mapOf).sort((a, b) => firstSlot(a) - firstSlot(b)).forEach((shard, number) => {
        const ranges = shard.get("slots");
        let slots = 0;
        for (let i = 0; i + 1 < ranges.length; i += 2) {
            owner.fill(number, ranges[i], ranges[i + 1] + 1);
            slots += ranges[i + 1] - ranges[i] + 1;
        }
        for (const fields of shard.get("nodes").map(mapOf)) {
            const host = fields.get("endpoint") || fields.get("ip"), port = fields.get("port") ?? fields.get("tls-port");
            nodes.push({id: fields.get("id"), address: addressOf(host, port), role: fields.get("role"),
                state: fields.get("health").startsWith("fail") ? "down" : "online", reason: "", shard: number,
                zone: fields.get("availability-zone"),
                slots: fields.get("role") === "master" ? slots : 0, offset: fields.get("replication-offset"), info: new Map()});
        }
    });
    return {nodes, owner};
}

/**
 * After a failover CLUSTER SHARDS lists the failed master beside its successor. CLUSTER SLOTS says which of them owns the slots;
 * if that is refused, it is the one that is not down.
 * @param {Node[]} nodes
 */
async function findSlotOwners(nodes) {
    const masters = nodes.filter((n) => n.slots > 0);
    if (new Set(masters.map((n) => n.shard)).size === masters.length)
        return;
    const [ranges] = await run("", [["CLUSTER", "SLOTS"]]).catch(() => []);
    const owners = new Set(Array.isArray(ranges) ? ranges.map((range) => range[2][2]) : []);
    for (const n of masters) {
        const rivals = masters.filter((m) => m.shard === n.shard);
        if (n !== (rivals.find((m) => owners.has(m.id)) ?? rivals.find((m) => m.state !== "down") ?? rivals[0]))
            n.slots = 0;
    }
}

/**
 * Fills in the node's figures and state, and returns its replies to the other commands: none if it does not answer.
 * @param {Node} node @param {import("./resp.js").Command[]} commands
 */
async function ask(node, commands) {
    const down = node.state === "down";
    /** @type {import("./resp.js").Reply[]} */
    let replies = [];
    /** @type {State} */
    let state;
    try {
        replies = await run(node.id, [INFO, ...commands], {limits: down ? {timeout_ms: FAILED_NODE_MS} : {}});
        if (replies[0] instanceof ReplyError)
            throw new Error(replies[0].text);
        node.info = infoFields(String(replies[0]));
        state = stateOf(node.info);
    } catch (e) {
        node.reason = /** @type {Error} */ (e).message;
        state = /^(NOPERM|NOAUTH|WRONGPASS|DENIED)\b/.test(node.reason) ? "no permission" : "unreachable";
    }
    if (!down)
        node.state = state;
    return replies.slice(1);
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
