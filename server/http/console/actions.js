// @ts-check
// actions.js - what a signed-in user may start: a failover, a rebalance, RDB files. The server checks the user's rights for each command.
import {advice, call} from "./connection.js";
import {byId, element, several} from "./text.js";

/** @typedef {import("./cluster.js").Cluster} Cluster */
/** @typedef {import("./cluster.js").Node} Node */

/** @param {string} text */
export function say(text) {
    byId("message").textContent = text;
}

/** Asks first; tells how it ended. @param {string} question @param {(Node | string)[]} details @param {() => Promise<string>} act */
export function confirmed(question, details, act) {
    const dialog = /** @type {HTMLDialogElement} */ (byId("confirm"));
    byId("question").textContent = question;
    byId("details").replaceChildren(...details.map((d) => element("li", {}, String(d))));
    dialog.onclose = async () => {
        if (dialog.returnValue !== "yes")
            return;
        say("…");
        try {
            say(await act());
        } catch (e) {
            say(`Refused: ${/** @type {Error} */ (e).message}`);
        }
    };
    dialog.returnValue = "";
    dialog.showModal();
}

/** @param {Cluster} cluster @param {Node} replica */
export function failover(cluster, replica) {
    confirmed(`Make ${replica.address} the master of its ${cluster.mode === "group" ? "group" : "shard"}?`,
        ["Its master holds writes back until the replica has everything; clients follow by themselves."],
        async () => {
            const [, host, port] = /^\[?(.*?)\]?:(\d+)$/.exec(replica.address) ?? [];
            if (cluster.mode === "group")
                await call(cluster.master(0)?.id ?? "", "FAILOVER", "TO", host, port);
            else
                await call(replica.id, "CLUSTER", "FAILOVER");
            return `${replica.address} takes over.`;
        });
}

/** @param {Cluster} cluster */
export async function rebalance(cluster) {
    /** @type {{source: string, target: string, slots: number, ranges: number[]}[]} */
    let moves;
    try {
        moves = (await advice("rebalance")).moves;
    } catch (e) {
        say(`Refused: ${/** @type {Error} */ (e).message}`);
        return;
    }
    if (moves.length === 0) {
        say("Every master has its share of the slots.");
        return;
    }
    const name = (/** @type {string} */ id) => cluster.node(id)?.address ?? id;
    const details = moves.map((m) => `${several(m.slots, "slot")} from ${name(m.source)} to ${name(m.target)}`);
    confirmed("Move these slots?", details, async () => {
        for (const m of moves)
            await call(m.source, "CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", ...m.ranges, "NODE", m.target);
        return "The moves have begun.";
    });
}

/** @param {Cluster} cluster */
export function cancelMoves(cluster) {
    confirmed("Give up the running moves?", ["Their slots stay where they are."], async () => {
        for (const id of new Set(cluster.moves.map((m) => m.source)))
            await call(id, "CLUSTER", "CANCELSLOTMIGRATIONS").catch((e) => {
                if (!String(e.message).includes("No migrations ongoing"))
                    throw e;
            });
        return "The moves were given up.";
    });
}

/** @param {Cluster} cluster */
export function save(cluster) {
    const masters = cluster.masters().filter((n) => cluster.service(n.shard) === "served");
    if (masters.length === 0) {
        say("No master is known to be working.");
        return;
    }
    confirmed("Write an RDB file on each of these masters?", masters.map((n) => n.address), async () => {
        for (const n of masters)
            await call(n.id, "BGSAVE");
        return "The files are being written; the table of backups shows when each was finished.";
    });
}
