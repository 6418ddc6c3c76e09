// @ts-check
// findings.js - shows what the node's own checks and planner say (../advice.c). The page judges and plans nothing itself.
import {advice} from "./connection.js";
import {byId, element, several} from "./text.js";

/**
 * @typedef {{check: string, status: string, accepted: boolean, nodes: string[], problem: string, remedy: string}} Finding
 * @typedef {{checks: Record<string, string>, findings: Finding[], truncated: boolean}} Report
 */

const NODES_SHOWN = 8;
/** @type {Record<string, [string, string]>} The words and the CSS class of each status. */
const STATUSES = {ok: ["passed", "good"], unknown: ["not checked", "unknown"], warning: ["warning", "warning"],
    critical: ["critical", "bad"], not_applicable: ["not in use", "unused"]};

/** Text between backticks is a command. @param {string} text */
function withCommands(text) {
    return text.split("`").map((part, i) => i % 2 === 0 ? part : element("code", {}, part));
}

/** Several checks can be incomplete for the same reason, which is then shown once. @param {Finding[]} findings */
function merged(findings) {
    /** @type {Map<string, Finding>} */
    const all = new Map();
    for (const f of findings) {
        const key = JSON.stringify({...f, check: ""}), same = all.get(key);
        all.set(key, same === undefined ? f : {...f, check: `${same.check}, ${f.check}`});
    }
    return [...all.values()];
}

/** @param {Finding} f */
function item(f) {
    const [words, severity] = f.accepted ? ["accepted", "unknown"] : STATUSES[f.status], more = f.nodes.length - NODES_SHOWN;
    const nodes = f.nodes.slice(0, NODES_SHOWN).join(", ") + (more > 0 ? ` and ${more} more` : "");
    return element("li", {}, element("span", {className: severity}, words),
        element("div", {}, element("strong", {}, `${f.check}: `), f.problem, " ", element("span", {className: "where"}, nodes),
            element("small", {}, ...withCommands(f.remedy))));
}

/** @param {string} text @param {string} severity */
function drawBadge(text, severity) {
    Object.assign(byId("findings-count"), {textContent: text, className: severity});
}

/** @param {Report} report */
function drawReport(report) {
    const open = report.findings.filter((f) => !f.accepted), found = open.filter((f) => f.status !== "unknown");
    if (found.length > 0)
        drawBadge((report.truncated ? "More than " : "") + several(found.length, "finding"), STATUSES[found[0].status][1]);
    else
        drawBadge(open.length > 0 ? "Partly checked" : "No findings", open.length > 0 ? "unknown" : "good");
    byId("checks").replaceChildren(...Object.entries(report.checks).map(([name, status]) => {
        const [words, severity] = STATUSES[status];
        return element("li", {className: severity, title: words}, name, element("span", {className: "unseen"}, `: ${words}`));
    }));
    byId("findings").replaceChildren(...merged(report.findings).map(item));
}

export class Findings {
    /** @type {Record<string, number>} Microseconds for a PING from the node that served the page, by node ID. */
    roundTrips = {};
    /** @type {AbortController | undefined} */
    #running;
    #drawn = "";

    /** Also drops the answer to a running request, which may be another user's. @param {string} note */
    clear(note) {
        this.#running?.abort();
        this.#running = undefined;
        this.roundTrips = {};
        this.#drawn = "";
        drawBadge("Not checked", "unknown");
        for (const id of ["checks", "findings", "next-step"])
            byId(id).replaceChildren();
        byId("findings-note").textContent = note;
    }

    /** The parameters in the page's address are the options of the checks. */
    async refresh() {
        if (this.#running !== undefined)
            return;
        const {signal} = this.#running = new AbortController();
        try {
            const answer = await advice(`check${location.search}`), text = JSON.stringify(answer.report);
            signal.throwIfAborted();
            if (text !== this.#drawn) // drawing would end the selection of a command that the reader is copying
                drawReport(answer.report);
            this.#drawn = text;
            this.#running = undefined;
            this.roundTrips = answer.round_trips_us;
            byId("findings-note").textContent = "";
            byId("next-step").textContent = answer.next_step;
        } catch (e) {
            if (!signal.aborted)
                this.clear(`Nothing could be checked: ${/** @type {Error} */ (e).message}`);
        }
    }
}
