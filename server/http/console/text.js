// @ts-check
// text.js - figures as people read them, and elements whose content is always text.

/** @param {number} n */
export function count(n) {
    return Math.round(n).toLocaleString("en");
}

/** "1 slot", "2 slots". @param {number} n @param {string} noun */
export function several(n, noun) {
    return `${count(n)} ${noun}${n === 1 ? "" : "s"}`;
}

/** @param {number} n */
export function bytes(n) {
    const units = ["B", "kB", "MB", "GB", "TB", "PB"];
    let unit = 0;
    while (n >= 1000 && unit < units.length - 1) {
        n /= 1000;
        unit++;
    }
    return `${unit === 0 || n >= 100 ? Math.round(n) : n.toFixed(1)} ${units[unit]}`;
}

/** @param {number} seconds */
export function duration(seconds) {
    if (seconds < 1)
        return `${Math.round(1000 * seconds)} ms`;
    if (seconds < 120)
        return `${Math.round(seconds)} s`;
    if (seconds < 7200)
        return `${Math.round(seconds / 60)} min`;
    return seconds < 172800 ? `${Math.round(seconds / 3600)} h` : `${Math.round(seconds / 86400)} d`;
}

/**
 * An element; strings become text, never markup.
 * @param {string} tag @param {Record<string, any>} properties @param {(Node | string)[]} content
 */
export function element(tag, properties, ...content) {
    const e = Object.assign(document.createElement(tag), properties);
    e.append(...content);
    return e;
}

/** The word that stands where a figure is not known. */
export function unknown() {
    return element("span", {className: "unknown"}, "unknown");
}

/** A figure, which is NaN if it is not known. @param {number} n @param {(n: number) => string} show */
export function measured(n, show) {
    return Number.isNaN(n) ? unknown() : show(n);
}

/** Characters that are invisible or that reorder the text around them. */
const ESCAPED = /[\p{C}\p{Zl}\p{Zp}]/u;

/** @param {Uint8Array} data */
function hex(data) {
    return Array.from(data, (b) => `\\x${b.toString(16).padStart(2, "0")}`).join("");
}

/**
 * A key or value as text: UTF-8 where it is that, and \xNN for other bytes, as redis-cli writes them. What is cut off becomes "…".
 * @param {Uint8Array} data @param {number} most bytes to show
 */
export function printable(data, most) {
    const utf8 = new TextDecoder("utf-8", {fatal: true, ignoreBOM: true});
    let text = "", at = 0;
    while (at < Math.min(data.length, most)) {
        const piece = data.subarray(at, at + (data[at] < 0xc0 ? 1 : data[at] < 0xe0 ? 2 : data[at] < 0xf0 ? 3 : 4));
        try {
            const character = utf8.decode(piece);
            text += character === "\\" ? "\\\\" : ESCAPED.test(character) ? hex(piece) : character;
            at += piece.length;
        } catch {
            text += hex(piece.subarray(0, 1));
            at++;
        }
    }
    return at < data.length ? `${text}…` : text;
}

/** The element of the page with this id. @param {string} id @returns {any} */
export function byId(id) {
    const e = document.getElementById(id);
    if (e === null)
        throw new Error(`the page has no ${id}`);
    return e;
}

/**
 * A button that does something to what `key` names. fill() gives it the focus back when its table is drawn again.
 * @param {string} key @param {string} text @param {() => void} press
 */
export function button(key, text, press) {
    const b = element("button", {type: "button", onclick: press}, text);
    b.dataset.key = key;
    return b;
}

/** Replaces a table's rows; each is a list of cells. @param {string} id @param {(Node | string)[][]} rows @param {string} nothing */
export function fill(id, rows, nothing) {
    const table = /** @type {HTMLTableElement} */ (byId(id));
    const columns = table.tHead?.rows[0].cells.length ?? 1;
    const focused = table.contains(document.activeElement) ? /** @type {HTMLElement} */ (document.activeElement).dataset.key : undefined;
    table.tBodies[0].replaceChildren(...rows.map((cells) => element("tr", {}, ...cells.map((c) => element("td", {}, c)))));
    if (rows.length === 0)
        table.tBodies[0].append(element("tr", {}, element("td", {colSpan: columns, className: "nothing"}, nothing)));
    if (focused !== undefined)
        [...table.querySelectorAll("button")].find((b) => b.dataset.key === focused)?.focus();
}

/** @param {number} n */
export function seconds(n) {
    return `${n < 10 ? n.toFixed(1) : count(n)} s`;
}
