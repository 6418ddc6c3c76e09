// @ts-check
// rates.js - what the cluster did in the last five minutes: one line for each figure, drawn as SVG.
//
// Each node keeps its own history (INFO history), so the lines are complete when the page opens. This file adds them up.
import {figure} from "./cluster.js";
import {bytes, count, element, several, unknown} from "./text.js";

/** @typedef {import("./cluster.js").Node} Node */

const SPAN_MS = 300000, STEP_MS = 2000, STEPS = SPAN_MS / STEP_MS;
const SVG = "http://www.w3.org/2000/svg";

const LINES = [
    {name: "Commands per second", field: "history_commands_per_sec", show: count},
    {name: "Received per second", field: "history_input_bytes_per_sec", show: bytes},
    {name: "Sent per second", field: "history_output_bytes_per_sec", show: bytes},
    {name: "Log written per second", field: "history_log_bytes_per_sec", show: bytes},
];

/** @param {Node} node */
function hasHistory(node) {
    return figure(node, "history_step_ms") === STEP_MS;
}

export class Rates {
    /** @type {Map<string, {at: number, lines: number[][]}>} the last report of each node; it stays when the node stops answering */
    #reports = new Map();
    #now = 0;

    /** @param {Node[]} nodes */
    add(nodes) {
        this.#now = Date.now();
        for (const node of nodes.filter(hasHistory)) {
            const lines = LINES.map((line) => (node.info.get(line.field) ?? "").split(" ").filter((word) => word !== "").map(Number));
            this.#reports.set(node.id, {at: this.#now, lines});
        }
        for (const [id, report] of this.#reports)
            if (this.#now - report.at > SPAN_MS)
                this.#reports.delete(id);
    }

    /** The sum for each step, oldest first; NaN where no node has a figure. @param {number} number of the line */
    #sums(number) {
        const sums = new Array(STEPS).fill(NaN);
        for (const {at, lines} of this.#reports.values()) {
            const first = STEPS - Math.ceil((this.#now - at) / STEP_MS) - lines[number].length;
            lines[number].forEach((value, i) => {
                if (first + i >= 0 && first + i < STEPS)
                    sums[first + i] = (sums[first + i] || 0) + value;
            });
        }
        return sums;
    }

    /** @param {HTMLElement} place @param {Node[]} nodes */
    draw(place, nodes) {
        const reporting = nodes.filter(hasHistory).length;
        const partial = reporting > 0 && reporting < nodes.length ? `; now from ${reporting} of ${several(nodes.length, "node")}` : "";
        place.replaceChildren(...LINES.map((line, i) => {
            const sums = this.#sums(i), known = sums.filter((v) => !Number.isNaN(v)), last = sums[STEPS - 1];
            const caption = element("figcaption", {}, line.name, element("strong", {}, Number.isNaN(last) ? unknown() : line.show(last)));
            return element("figure", {}, caption, chart(sums, Math.max(1, ...known)),
                element("small", {}, known.length > 0 ? `Peak ${line.show(Math.max(...known))}${partial}` : ""));
        }));
    }
}

/** @param {number[]} values NaN leaves a gap @param {number} most */
function chart(values, most) {
    const svg = document.createElementNS(SVG, "svg"), path = document.createElementNS(SVG, "path");
    svg.setAttribute("viewBox", `0 0 ${STEPS - 1} 40`);
    svg.setAttribute("preserveAspectRatio", "none");
    svg.setAttribute("aria-hidden", "true");
    path.setAttribute("d", values.map((v, i) => Number.isNaN(v) ? ""
        : `${i > 0 && !Number.isNaN(values[i - 1]) ? "L" : "M"}${i},${(39 - 37 * v / most).toFixed(1)}`).join(""));
    svg.append(path);
    return svg;
}
