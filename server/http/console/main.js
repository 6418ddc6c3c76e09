// @ts-check
// main.js - draws the page again every two seconds: summary, slots, nodes, rates, events, moves; and what signing in adds.
import {cancelMoves, rebalance, save, say} from "./actions.js";
import {KeyBrowser} from "./browse.js";
import {Cluster, figure, hasReported, isRunning} from "./cluster.js";
import {call, isSignedIn, signIn, signOut} from "./connection.js";
import {Events} from "./events.js";
import {Findings} from "./findings.js";
import {clearKeys, showHottest, showLargest, showSlow} from "./keys.js";
import {drawNodes} from "./nodes.js";
import {Rates} from "./rates.js";
import {ownerColour, SlotMap, STRIPES} from "./slot_map.js";
import {drawSummary} from "./summary.js";
import {byId, bytes, duration, element, fill, several, unknown} from "./text.js";

/** @typedef {import("./cluster.js").Node} Node */

const EVERY_MS = 2000, SLOTS_EVERY = 5; // the figures of single slots are asked for every fifth time, or when the map shows them
const CHECK_EVERY = 5; // the checks also run when a node changes its state

const cluster = new Cluster();
const rates = new Rates();
const events = new Events();
const findings = new Findings();
const browser = new KeyBrowser(cluster);
const map = new SlotMap(byId("map"), showSlot);

/** @param {number} shard */
function nameOf(shard) {
    const master = cluster.master(shard);
    return master === undefined ? "no master" : cluster.service(shard) === "served" ? master.address : `${master.address} (${master.state})`;
}

function showSlot(/** @type {number} */ slot) {
    const owner = cluster.owner[slot], keys = cluster.keys[slot];
    const text = `Slot ${slot}: ${owner < 0 ? "no owner" : nameOf(owner)}${Number.isNaN(keys) ? "" : `, ${several(keys, "key")}`}`
        + (cluster.moving[slot] ? ", being moved" : "");
    byId("slot").textContent = text;
    byId("map").setAttribute("aria-valuenow", String(slot));
    byId("map").setAttribute("aria-valuetext", text);
}

function drawLegend() {
    const shards = [...new Set(cluster.owner)].filter((s) => s >= 0), served = shards.filter((s) => cluster.service(s) === "served");
    const mark = (/** @type {string} */ colour, /** @type {string} */ text) => {
        const square = element("i", {});
        square.style.background = colour;
        return element("li", {}, square, text);
    };
    const striped = (/** @type {string[]} */ [light, dark]) => `repeating-linear-gradient(135deg, ${light} 0 3px, ${dark} 3px 6px)`;
    const byFigure = {keys: "keys", commands: "processor time"}[/** @type {"keys" | "commands"} */ (map.by)];
    const marks = byFigure !== undefined ? [mark("rgb(222 232 245)", `no ${byFigure}`), mark("rgb(32 82 170)", `most ${byFigure}`),
        mark(striped(STRIPES.unknown), "unknown")] : served.map((s) => mark(ownerColour(s) + (map.by === "moves" ? "46" : ""), nameOf(s)));
    if (map.by === "moves")
        marks.push(mark("rgb(176 24 122)", "being moved"));
    for (const s of shards.filter((s) => !served.includes(s)))
        marks.push(mark(striped(cluster.service(s) === "down" ? STRIPES.down : STRIPES.unknown), nameOf(s)));
    if (cluster.owner.includes(-1))
        marks.push(mark("rgb(128 128 128 / 24%)", "no owner"));
    byId("legend").replaceChildren(...marks);
}

function drawMoves() {
    const name = (/** @type {string} */ id) => cluster.node(id)?.address ?? id;
    fill("moves", cluster.moves.map((m) => {
        const part = m.total > 0 ? Math.min(1, m.keys / m.total) : 0;
        return [name(m.source), name(m.target), m.ranges.replaceAll(" ", ", "), m.message ? `${m.state}: ${m.message}` : m.state,
            element("progress", {value: isRunning(m) ? part : 1, ariaLabel: `${Math.round(100 * part)} %`}), `${bytes(m.rate)}/s`,
            isRunning(m) && m.left >= 0 ? duration(m.left / 1000) : ""];
    }), cluster.movesKnown ? "No slots were moved." : "Unknown: not every master has reported its moves.");
}

/** @param {Node} n @param {string} field */
function since(n, field) {
    return figure(n, field) > 0 ? `${duration(Math.max(0, Date.now() / 1000 - figure(n, field)))} ago` : "none reported";
}

function drawBackups() {
    const rows = cluster.nodes.filter((n) => cluster.master(n.shard) === n || figure(n, "rdb_saves") > 0).map((n) => {
        const error = n.info.get("archive_last_error") || n.info.get("archive_restore_problem") || "";
        const lag = figure(n, "archive_lag_seconds");
        if (!hasReported(n))
            return [n.address, unknown(), unknown(), unknown(), unknown()];
        return [n.address, figure(n, "backups_running") > 0 ? "running" : since(n, "backup_saved_time"), since(n, "backup_verified_time"),
            n.info.get("archive_enabled") !== "1" ? "off" : error !== "" ? element("span", {className: "bad"}, error)
                : lag >= 0 ? `${duration(lag)} behind` : n.role === "master" ? "not yet" : "",
            figure(n, "rdb_saves") > 0 ? since(n, "rdb_last_save_time") : ""];
    });
    fill("backups", rows, "Unknown.");
}

function drawUser() {
    for (const e of document.querySelectorAll(".signed-in"))
        /** @type {HTMLElement} */ (e).hidden = !isSignedIn();
    byId("user").hidden = isSignedIn();
    byId("sign-out").hidden = !isSignedIn();
}

function draw() {
    document.body.className = cluster.needsUser ? "locked" : "";
    drawSummary(cluster);
    byId("slots-section").hidden = byId("moves-section").hidden = cluster.group.size > 0 || !cluster.nodes.some((n) => n.id !== "");
    byId("nodes").classList.toggle("without-slots", byId("slots-section").hidden);
    map.draw(cluster);
    drawLegend();
    showSlot(map.slot);
    drawNodes(cluster, findings.roundTrips);
    rates.draw(byId("rates"), cluster.nodes);
    events.draw(cluster);
    drawMoves();
    drawBackups();
}

let updating = Promise.resolve();

/** One update runs at a time, so that an old answer never replaces a newer one. @param {boolean} slots */
function update(slots) {
    updating = updating.then(async () => {
        await cluster.refresh(slots);
        rates.add(cluster.nodes);
        events.add(cluster.nodes);
        draw();
    }).catch((e) => {
        byId("state").textContent = `This page is out of date: ${e.message}`;
        byId("state").className = "bad";
    });
    return updating;
}

async function check() {
    if (cluster.needsUser)
        return;
    await findings.refresh();
    drawNodes(cluster, findings.roundTrips);
}

async function refresh(/** @type {number} */ turn) {
    if (!document.hidden) {
        const states = () => cluster.nodes.map((n) => n.state).join(), before = states();
        await update(turn % SLOTS_EVERY === 0 || map.by === "keys" || map.by === "commands");
        if (turn % CHECK_EVERY === 0 || states() !== before)
            check();
        if (isSignedIn() && turn % SLOTS_EVERY === 0)
            showSlow(cluster);
    }
    setTimeout(refresh, EVERY_MS, turn + 1);
}

byId("user").onsubmit = async (/** @type {Event} */ e) => {
    e.preventDefault();
    try {
        say(`Signed in as ${await signIn(byId("name").value, byId("password").value)}.`);
        byId("password").value = "";
    } catch (error) {
        say(`Not signed in: ${/** @type {Error} */ (error).message}`);
        return;
    }
    drawUser();
    findings.clear("Checking …");
    await update(true);
    await Promise.all([check(), showSlow(cluster), showLargest(cluster), showHottest(cluster)]);
};
byId("sign-out").onclick = () => {
    signOut();
    say("");
    clearKeys();
    browser.clear();
    findings.clear("Checking …");
    drawUser();
    update(true).then(check);
};
byId("by").onchange = () => {
    map.by = byId("by").value;
    update(true);
};
byId("key").onchange = async () => {
    if (byId("key").value !== "")
        await call("", "CLUSTER", "KEYSLOT", byId("key").value).then((slot) => map.choose(Number(slot)), (e) => say(e.message));
};
byId("search").onsubmit = (/** @type {Event} */ e) => {
    e.preventDefault();
    browser.search(byId("pattern").value || "*", byId("database").valueAsNumber);
};
byId("next").onclick = () => browser.nextPage();
byId("rebalance").onclick = () => rebalance(cluster);
byId("cancel").onclick = () => cancelMoves(cluster);
byId("save").onclick = () => save(cluster);
byId("sample").onclick = () => showLargest(cluster);
byId("sample-hottest").onclick = () => showHottest(cluster);
browser.clear();
findings.clear("Checking …");
drawUser();
refresh(0);
