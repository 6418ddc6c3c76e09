// @ts-check
// resp.js - RESP as the server reads and writes it: requests out of words, replies into values.

/** @typedef {string | Uint8Array | number | boolean | null | ReplyError | any[] | Map<any, any>} Reply */
/** @typedef {(string | number | Uint8Array)[]} Command */

/** An error reply. It is returned, not thrown: one command of many may fail. */
export class ReplyError {
    /** @param {string} text */
    constructor(text) {
        this.text = text;
    }
}

/** @param {Command[]} commands @returns {Blob} */
export function encode(commands) {
    const utf8 = new TextEncoder();
    return new Blob(commands.flatMap((words) => [`*${words.length}\r\n`, ...words.flatMap((word) => {
        const bytes = word instanceof Uint8Array ? word.slice() : utf8.encode(String(word));
        return [`$${bytes.length}\r\n`, bytes, "\r\n"];
    })]));
}

/**
 * All replies in the bytes. Throws where they end too early.
 * @param {Uint8Array} bytes @param {boolean} binary bulk strings stay bytes, as keys and values must @returns {Reply[]}
 */
export function decode(bytes, binary = false) {
    const utf8 = new TextDecoder();
    let at = 0;

    /** @param {number} size */
    function takeBytes(size) {
        if (at + size + 2 > bytes.length)
            throw new Error("the answer is cut short");
        at += size + 2;
        return bytes.subarray(at - size - 2, at - 2);
    }

    /** @param {number} size */
    function take(size) {
        return utf8.decode(takeBytes(size));
    }

    function line() {
        const end = bytes.indexOf(13, at);
        if (end < 0)
            throw new Error("the answer is cut short");
        return take(end - at);
    }

    /** @param {number} count @returns {Reply[]} */
    function many(count) {
        const values = [];
        for (let i = 0; i < count; i++)
            values.push(one());
        return values;
    }

    /** @returns {Reply} */
    function one() {
        const head = line();
        const kind = head[0], rest = head.slice(1);
        switch (kind) {
        case "+":
        case "(":
            return rest;
        case "-":
            return new ReplyError(rest);
        case "!":
            return new ReplyError(take(Number(rest)));
        case ":":
        case ",":
            return Number(rest.replace("inf", "Infinity"));
        case "#":
            return rest === "t";
        case "_":
            return null;
        case "$":
            return rest === "-1" ? null : binary ? takeBytes(Number(rest)) : take(Number(rest));
        case "=":
            return take(Number(rest)).slice(4);
        case "*":
        case "~":
        case ">":
            return rest === "-1" ? null : many(Number(rest));
        case "%": {
            const flat = many(2 * Number(rest));
            return new Map(Array.from({length: flat.length / 2}, (_, i) => [flat[2 * i], flat[2 * i + 1]]));
        }
        default:
            throw new Error(`a reply begins with ${JSON.stringify(kind)}`);
        }
    }

    const replies = [];
    while (at < bytes.length)
        replies.push(one());
    return replies;
}

/** A map, whether the server wrote one or a flat list (RESP2). @param {Reply} reply @returns {Map<string, any>} */
export function mapOf(reply) {
    if (reply instanceof Map)
        return reply;
    const flat = Array.isArray(reply) ? reply : [];
    return new Map(Array.from({length: Math.floor(flat.length / 2)}, (_, i) => [String(flat[2 * i]), flat[2 * i + 1]]));
}
