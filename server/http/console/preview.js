// @ts-check
// preview.js - the beginning of a key's value, as text in a dialog.
//
// It asks for a few elements only, and the server passes on at most REPLY_BYTES of the reply, so the size of the key does not matter.
import {HttpError, run} from "./connection.js";
import {mapOf, ReplyError} from "./resp.js";
import {byId, bytes, count, element, printable} from "./text.js";

/** @typedef {import("./resp.js").Command} Command */

const STRING_BYTES = 1024, ELEMENTS = 20, ELEMENT_BYTES = 200, REPLY_BYTES = 1 << 20;

/** @param {Uint8Array} data */
const text = (data) => printable(data, ELEMENT_BYTES);

/** "field: value" for a flat list of both. @param {Uint8Array[]} flat */
function pairs(flat) {
    return flat.filter((_, i) => i % 2 === 0).slice(0, ELEMENTS + 1).map((field, i) => `${text(field)}: ${text(flat[2 * i + 1])}`);
}

/**
 * For each type: the command that tells its length, the command that reads its first `n` elements, and their lines in the reply.
 * @type {Map<string, {length: string, unit: string, read: (key: Uint8Array, n: number) => Command, lines: (reply: any) => string[]}>}
 */
export const TYPES = new Map([
    ["string", {length: "STRLEN", unit: "byte", read: (key) => ["GETRANGE", key, 0, STRING_BYTES + 3],
        lines: (reply) => [printable(reply, STRING_BYTES)]}],
    ["list", {length: "LLEN", unit: "element", read: (key, n) => ["LRANGE", key, 0, n - 1], lines: (reply) => reply.map(text)}],
    ["set", {length: "SCARD", unit: "member", read: (key, n) => ["SSCAN", key, 0, "COUNT", n], lines: (reply) => reply[1].map(text)}],
    ["hash", {length: "HLEN", unit: "field", read: (key, n) => ["HSCAN", key, 0, "COUNT", n], lines: (reply) => pairs(reply[1])}],
    ["zset", {length: "ZCARD", unit: "member", read: (key, n) => ["ZRANGE", key, 0, n - 1, "WITHSCORES"],
        lines: (reply) => reply.map((/** @type {any[]} */ [member, score]) => `${text(member)}: ${score}`)}],
    ["stream", {length: "XLEN", unit: "entry", read: (key, n) => ["XRANGE", key, "-", "+", "COUNT", n],
        lines: (reply) => reply.map((/** @type {any[]} */ [id, fields]) =>
            `${text(id)} ${pairs(fields).slice(0, ELEMENTS).join(", ")}${fields.length > 2 * ELEMENTS ? ", …" : ""}`)}],
]);

/** Bloom and cuckoo filters cannot list their items. Their preview is the reply of this command. */
const FILTERS = new Map([["MBbloom--", "BF.INFO"], ["MBbloomCF", "CF.INFO"]]);

/**
 * Runs commands about keys, with bulk strings as bytes. If the user may run CLIENT NO-TOUCH, looking at a key does not count as using it.
 * @param {string} node @param {number} database @param {Command[]} commands @param {{max_bytes?: number}} limits
 */
export async function inDatabase(node, database, commands, limits = {}) {
    const before = [...(database === 0 ? [] : [["SELECT", database]]), ["CLIENT", "NO-TOUCH", "ON"]];
    const replies = await run(node, [...before, ...commands], {binary: true, limits});
    if (database !== 0 && replies[0] instanceof ReplyError)
        throw new Error(replies[0].text);
    return replies.slice(before.length);
}

/** @param {string} node @param {number} database @param {Uint8Array} key @returns {Promise<{note: string, lines: string[]}>} */
async function read(node, database, key) {
    const ask = async (/** @type {Command} */ command) => {
        const [reply] = await inDatabase(node, database, [command], {max_bytes: REPLY_BYTES});
        if (reply instanceof ReplyError)
            throw new Error(reply.text);
        return reply;
    };
    const name = String(await ask(["TYPE", key])), type = TYPES.get(name);
    const info = FILTERS.get(name), sizeOf = async () => Number(await ask(["MEMORY", "USAGE", key]).catch(() => 0));
    if (info !== undefined)
        return {note: "A filter cannot list its items, so its properties are shown.",
            lines: [...mapOf(await ask([info, key]))].map(([property, value]) => `${property}: ${value ?? "none"}`)};
    if (name === "ReJSON-RL") {
        if (await sizeOf() > REPLY_BYTES)
            return {note: "The document is too large for a preview.", lines: []};
        const json = /** @type {Uint8Array} */ (await ask(["JSON.GET", key]));
        return {note: `A JSON document: ${count(Math.min(json.length, STRING_BYTES))} of ${count(json.length)} bytes are shown.`,
            lines: [printable(json, STRING_BYTES)]};
    }
    if (type === undefined)
        return {note: name === "none" ? "The key no longer exists." : `There is no preview for the type ${name}.`, lines: []};
    const length = Number(await ask([type.length, key]));
    if (name === "string")
        return {note: `A string: ${count(Math.min(length, STRING_BYTES))} of ${count(length)} bytes are shown.`,
            lines: type.lines(await ask(type.read(key, 1)))};
    // The node builds the whole reply before the server can refuse it, so fewer elements are asked for if they are large.
    const average = await sizeOf() / Math.max(1, length);
    const wanted = Math.min(ELEMENTS, Math.floor(REPLY_BYTES / 2 / Math.max(1, average)));
    if (wanted === 0)
        return {note: `The elements are too large for a preview: ${bytes(average)} on average.`, lines: []};
    const lines = type.lines(await ask(type.read(key, wanted))).slice(0, ELEMENTS);
    return {note: `A ${name}: ${count(lines.length)} of ${count(length)} shown.`, lines};
}

let latest = 0; // counts the previews, so that a slow answer does not appear under another key's name

export function closePreview() {
    latest++;
    byId("preview").close();
    byId("preview-key").textContent = byId("preview-note").textContent = byId("preview-value").textContent = "";
}

/** @param {string} node @param {number} database @param {Uint8Array} key */
export async function showPreview(node, database, key) {
    closePreview();
    const mine = latest;
    byId("preview-key").textContent = text(key) || "(the empty name)";
    byId("preview-note").textContent = "Reading …";
    byId("preview").showModal();
    const {note, lines} = await read(node, database, key).catch((e) => ({lines: [],
        note: e instanceof HttpError && e.status === 413 ? "The first elements are too large for a preview." : `No preview: ${e.message}`}));
    if (mine !== latest)
        return;
    byId("preview-note").textContent = note;
    byId("preview-value").replaceChildren(...lines.map((line) => element("li", {}, line)));
}
