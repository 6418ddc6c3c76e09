// @ts-check
// slot_map.js - the 16384 slots as a picture, one pixel each; the browser scales it. The arrow keys move a cursor over it.
import {SLOTS} from "./cluster.js";

/** @typedef {import("./cluster.js").Cluster} Cluster */

/** Colours that differ in lightness too, so that they are told apart without seeing colour. None is red or grey. */
const OWNERS = ["#3b7dd8", "#e8a33d", "#2a9d74", "#8e6bbf", "#5bb8d4", "#a8883a", "#d678a8", "#6b7f3a", "#4a5a8c",
    "#b8d060", "#8a4a2a"];
const NOBODY = [128, 128, 128, 60];
/** Slots without a working master are striped, so that no shard's colour can be taken for them. */
export const STRIPES = {down: ["#d92b20", "#3a0a08"], unknown: ["#b4b8be", "#6b7078"]};

/** @param {number} shard */
export function ownerColour(shard) {
    return OWNERS[shard % OWNERS.length];
}

/** @param {string} hex */
function rgb(hex) {
    return [1, 3, 5].map((i) => parseInt(hex.slice(i, i + 2), 16));
}

/** From pale to strong, by the logarithm: a slot with ten times the keys is one step darker. @param {number} value @param {number} most */
function scale(value, most) {
    const part = most > 0 ? Math.log1p(value) / Math.log1p(most) : 0;
    return [Math.round(222 - 190 * part), Math.round(232 - 150 * part), Math.round(245 - 75 * part), 255];
}

export class SlotMap {
    /** @type {"owner" | "keys" | "commands" | "moves"} */
    by = "owner";
    slot = 0;

    /** @param {HTMLCanvasElement} canvas @param {(slot: number) => void} chosen */
    constructor(canvas, chosen) {
        this.canvas = canvas;
        this.chosen = chosen;
        canvas.addEventListener("pointermove", (e) => this.choose(this.#slotAt(e)));
        canvas.addEventListener("pointerdown", (e) => this.choose(this.#slotAt(e)));
        canvas.addEventListener("keydown", (e) => this.#key(e));
    }

    /** @param {PointerEvent} e */
    #slotAt(e) {
        const box = this.canvas.getBoundingClientRect();
        const column = Math.floor((e.clientX - box.left) / box.width * this.canvas.width);
        const row = Math.floor((e.clientY - box.top) / box.height * this.canvas.height);
        return row * this.canvas.width + column;
    }

    /** @param {KeyboardEvent} e */
    #key(e) {
        const row = this.canvas.width;
        const steps = {ArrowRight: 1, ArrowLeft: -1, ArrowDown: row, ArrowUp: -row, PageDown: 8 * row, PageUp: -8 * row,
            Home: -SLOTS, End: SLOTS};
        const step = steps[/** @type {keyof typeof steps} */ (e.key)];
        if (step === undefined)
            return;
        e.preventDefault();
        this.choose(this.slot + step);
    }

    /** @param {number} slot */
    choose(slot) {
        this.slot = Math.min(Math.max(slot, 0), SLOTS - 1);
        this.chosen(this.slot);
    }

    /** @param {Cluster} cluster */
    draw(cluster) {
        const narrow = matchMedia("(max-width: 700px)").matches;
        const width = narrow ? 128 : 256;
        if (this.canvas.width !== width) {
            this.canvas.width = width;
            this.canvas.height = SLOTS / width;
        }
        const context = this.canvas.getContext("2d");
        if (context === null)
            return;
        const image = context.createImageData(width, SLOTS / width);
        const figures = this.by === "keys" ? cluster.keys : cluster.commands;
        const most = figures.reduce((a, b) => b > a ? b : a, 0);
        for (let slot = 0; slot < SLOTS; slot++)
            image.data.set(this.#colour(cluster, slot, figures, most), 4 * slot);
        context.putImageData(image, 0, 0);
    }

    /** @param {Cluster} cluster @param {number} slot @param {Float64Array} figures @param {number} most */
    #colour(cluster, slot, figures, most) {
        const owner = cluster.owner[slot];
        if (owner < 0)
            return NOBODY;
        const service = cluster.service(owner), byFigure = this.by === "keys" || this.by === "commands";
        if (service !== "served" || (byFigure && Number.isNaN(figures[slot]))) {
            const diagonal = slot % this.canvas.width + Math.floor(slot / this.canvas.width);
            return [...rgb(STRIPES[service === "down" ? "down" : "unknown"][(diagonal >> 1) % 2]), 255];
        }
        if (this.by === "owner")
            return [...rgb(ownerColour(owner)), 255];
        if (this.by === "moves")
            return cluster.moving[slot] ? [176, 24, 122, 255] : [...rgb(ownerColour(owner)), 70];
        return scale(figures[slot], most);
    }
}
