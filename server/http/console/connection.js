// @ts-check
// connection.js - commands to any node of the cluster, through the node that served this page.
//
// Without an ACL user the server runs only what shows no keys and changes nothing (../console.c). Name and password are
// kept in this page's memory and go with each request; nothing is stored.
import {decode, encode, ReplyError} from "./resp.js";

/** @typedef {import("./resp.js").Reply} Reply */
/** @typedef {import("./resp.js").Command} Command */

/** The server answered the request with an error status. */
export class HttpError extends Error {
    /** @param {number} status @param {string} text */
    constructor(status, text) {
        super(text || `HTTP ${status}`);
        this.status = status;
    }
}

let authorization = "";

/** @param {string} name @param {string} password */
function basic(name, password) {
    const bytes = new TextEncoder().encode(`${name}:${password}`);
    return "Basic " + btoa(Array.from(bytes, (b) => String.fromCharCode(b)).join(""));
}

/** @param {string} path @param {RequestInit} request */
async function post(path, request) {
    /** @type {Record<string, string>} */
    const headers = {"Content-Type": "application/x-resp"};
    if (authorization !== "")
        headers.Authorization = authorization;
    const answer = await fetch(`/console/${path}`, {method: "POST", headers, ...request});
    if (!answer.ok)
        throw new HttpError(answer.status, (await answer.text()).trim());
    return answer;
}

/**
 * Runs the commands in their order; one reply for each. node: its id; "" is the node that served the page.
 * @param {string} node @param {Command[]} commands
 * @param {{binary?: boolean, limits?: {timeout_ms?: number, max_bytes?: number}}} options @returns {Promise<Reply[]>}
 */
export async function run(node, commands, {binary = false, limits = {}} = {}) {
    if (commands.length === 0)
        return [];
    const query = new URLSearchParams([["node", node], ...Object.entries(limits).map(([name, value]) => [name, String(value)])]);
    const answer = await post(`commands?${query}`, {body: encode(commands), signal: AbortSignal.timeout(10000)});
    return decode(new Uint8Array(await answer.arrayBuffer()), binary);
}

/** Findings or a plan, for which the node asks all other nodes. @param {string} path */
export async function advice(path) {
    return (await post(path, {signal: AbortSignal.timeout(60000)})).json();
}

/** One command; its error is thrown. @param {string} node @param {(string | number)[]} words @returns {Promise<Reply>} */
export async function call(node, ...words) {
    const [reply] = await run(node, [words]);
    if (reply instanceof ReplyError)
        throw new Error(reply.text);
    return reply;
}

/** @param {string} name @param {string} password @returns {Promise<string>} the user's name */
export async function signIn(name, password) {
    const before = authorization;
    authorization = basic(name || "default", password);
    try {
        return String(await call("", "ACL", "WHOAMI"));
    } catch (e) {
        if (/^NOPERM/.test(/** @type {Error} */ (e).message)) // the password was right, but the user may not run ACL WHOAMI
            return name || "default";
        authorization = before;
        throw e;
    }
}

export function signOut() {
    authorization = "";
}

export function isSignedIn() {
    return authorization !== "";
}
