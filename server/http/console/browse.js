// @ts-check
// browse.js - the key browser: it searches the masters with SCAN, one page at a time, and shows each key's type, size, TTL and owner.
//
// Keys are bytes, and stay bytes until they are shown. A page costs a bounded number of commands, however many keys there are.
import {missing, NAME_MAX, NAME_SHOWN} from "./keys.js";
import {closePreview, inDatabase, showPreview, TYPES} from "./preview.js";
import {ReplyError} from "./resp.js";
import {button, byId, bytes, count, duration, element, fill, printable, several} from "./text.js";

/** @typedef {import("./cluster.js").Cluster} Cluster */
/** @typedef {import("./cluster.js").Node} Node */
/** @typedef {import("./resp.js").Reply} Reply */

const PAGE = 50, SCAN_COUNT = 500, SCANS_PER_PAGE = 40;

/**
 * @typedef {object} Search
 * @property {string} pattern
 * @property {number} database
 * @property {{node: Node, cursor: string}[]} unfinished masters that have more keys to scan
 * @property {{node: Node, name: Uint8Array}[]} found keys that have not been shown yet
 * @property {Map<string, string>} failures why a master could not be searched, by its address
 * @property {number} shown
 * @property {boolean} busy
 */

export class KeyBrowser {
    /** @type {Search | undefined} */
    #search;

    /** @param {Cluster} cluster */
    constructor(cluster) {
        this.cluster = cluster;
    }

    clear() {
        this.#search = undefined;
        fill("found", [], "Enter a pattern, as for SCAN MATCH. An empty pattern finds all keys.");
        byId("search-state").textContent = byId("found-missing").textContent = "";
        byId("next").hidden = true;
        closePreview();
    }

    /** @param {string} pattern @param {number} database */
    search(pattern, database) {
        const masters = this.cluster.masters(), down = masters.filter((n) => n.state === "down");
        this.clear();
        if (this.cluster.mode === "unknown") {
            fill("found", [], `The masters are unknown. ${this.cluster.problem}`);
            return;
        }
        this.#search = {pattern, database, unfinished: masters.filter((n) => !down.includes(n)).map((node) => ({node, cursor: "0"})),
            found: [], failures: new Map(down.map((n) => [n.address, "down"])), shown: 0, busy: false};
        this.nextPage();
    }

    async nextPage() {
        const search = this.#search;
        if (search === undefined || search.busy)
            return;
        search.busy = true;
        byId("search-state").textContent = "Searching …";
        for (let i = 0; i < SCANS_PER_PAGE && search === this.#search && search.found.length < PAGE && search.unfinished.length > 0; i++)
            await scan(search);
        const page = search.found.splice(0, PAGE);
        const rows = await Promise.all([...new Set(page.map((key) => key.node))]
            .map((node) => describe(search, node, page.filter((key) => key.node === node).map((key) => key.name))));
        search.busy = false;
        if (search === this.#search)
            show(search, rows.flat());
    }
}

/** @param {Search} search @param {(string | HTMLElement)[][]} rows */
function show(search, rows) {
    const more = search.found.length > 0 || search.unfinished.length > 0, first = search.shown + 1;
    search.shown += rows.length;
    fill("found", rows, more ? "No match in this part of the keys." : search.failures.size > 0 ? "No match on the masters that answered."
        : first > 1 ? "No more keys match." : "No key matches.");
    byId("search-state").textContent = (rows.length > 0 ? `Keys ${count(first)} to ${count(search.shown)}. ` : "")
        + (more ? "The search is not finished." : "The search is finished.");
    byId("next").hidden = !more;
    byId("found-missing").textContent = missing(search.failures);
}

/** One SCAN on the next master. @param {Search} search */
async function scan(search) {
    const [{node, cursor}] = search.unfinished.splice(0, 1);
    try {
        const [reply] = await inDatabase(node.id, search.database, [["SCAN", cursor, "MATCH", search.pattern, "COUNT", SCAN_COUNT]]);
        if (reply instanceof ReplyError)
            throw new Error(reply.text);
        const [next, names] = /** @type {[Uint8Array, Uint8Array[]]} */ (reply), nextCursor = new TextDecoder().decode(next);
        for (const name of names)
            search.found.push({node, name});
        if (nextCursor !== "0")
            search.unfinished.push({node, cursor: nextCursor});
    } catch (e) {
        search.failures.set(node.address, /** @type {Error} */ (e).message);
    }
}

/** A number that a node replied with, or why there is none. @param {Reply | undefined} reply @param {(n: number) => string} format */
function fact(reply, format) {
    if (typeof reply === "number")
        return format(reply);
    const error = reply instanceof ReplyError ? reply.text : "";
    return element("span", {className: "unknown", title: error}, error.startsWith("NOPERM") ? "no permission" : "unknown");
}

/** The rows of the table for keys of one master. @param {Search} search @param {Node} node @param {Uint8Array[]} names */
async function describe(search, node, names) {
    const asked = names.filter((name) => name.length <= NAME_MAX);
    const ask = (/** @type {import("./resp.js").Command[]} */ commands) => inDatabase(node.id, search.database, commands)
        .catch((e) => commands.map(() => new ReplyError(e.message)));
    const facts = await ask(asked.flatMap((name) => [["TYPE", name], ["MEMORY", "USAGE", name], ["PTTL", name]]));
    const types = asked.map((_, i) => TYPES.get(String(facts[3 * i])));
    const lengths = await ask(asked.map((name, i) => [types[i]?.length ?? "TYPE", name]));
    return names.map((name) => {
        const i = asked.indexOf(name), text = printable(name, NAME_SHOWN) || "(the empty name)";
        if (i < 0)
            return [`${text} (the name has ${bytes(name.length)}, too much to look up here)`, "", "", "", "", node.address];
        const [type, size, ttl] = facts.slice(3 * i), unit = types[i]?.unit;
        if (type === "none")
            return [text, "deleted meanwhile", "", "", "", node.address];
        return [button(text, text, () => showPreview(node.id, search.database, name)), typeof type === "string" ? type : fact(type, count),
            unit === undefined ? "" : fact(lengths[i], (n) => unit === "entry" && n !== 1 ? `${count(n)} entries` : several(n, unit)),
            fact(size, bytes), fact(ttl, (ms) => ms === -1 ? "none" : duration(Math.max(0, ms) / 1000)), node.address];
    });
}
