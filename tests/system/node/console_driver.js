// A browser on a node's console, for harness/browser.py. It reads one JSON request a line and answers each with one JSON line.
'use strict';
const readline = require('readline');
const {chromium} = require('playwright-core');
const {AxeBuilder} = require('@axe-core/playwright');

const quiet = ['--disable-gpu', '--disable-quic', '--no-first-run', '--disable-background-networking', '--disable-component-update',
  '--disable-sync'];

// Runs in the page: its texts, and how many slots of the map have each colour.
function read() {
  const all = (selector, from = document) => [...from.querySelectorAll(selector)];
  const rows = (table) => all('tbody tr', table).map((row) =>
    Object.fromEntries([...row.cells].map((cell, i) => [table.tHead.rows[0].cells[i].textContent, cell.innerText])));
  const map = document.getElementById('map'), pixels = map.getContext('2d').getImageData(0, 0, map.width, map.height).data, colours = {};
  for (let i = 0; i < pixels.length; i += 4) {
    const colour = '#' + [...pixels.subarray(i, i + 3)].map((part) => part.toString(16).padStart(2, '0')).join('');
    colours[colour] = (colours[colour] ?? 0) + 1;
  }
  return {
    ...Object.fromEntries(all('table').map((table) => [table.id, rows(table)])),
    ...Object.fromEntries(all('p[id], span[id], h2[id]').map((e) => [e.id, e.textContent])),
    severity: document.getElementById('state').className,
    figures: Object.fromEntries(all('#figures > div').map((tile) => [tile.children[0].textContent, tile.children[1].textContent])),
    rates: Object.fromEntries(all('#rates figure').map((figure) => [figure.firstChild.firstChild.textContent, {
      now: figure.querySelector('strong').textContent, note: figure.querySelector('small').textContent,
      points: figure.querySelector('path').getAttribute('d').split(/[ML]/).length - 1}])),
    preview: all('#preview-value li').map((line) => line.textContent),
    checks: Object.fromEntries(all('#checks li').map((check) => check.textContent.split(': '))),
    findings: all('#findings li').map((finding) => finding.innerText),
    visible: document.body.innerText,
    colours,
    everything: document.body.textContent,
  };
}

(async () => {
  const browser = await chromium.launch({executablePath: process.argv[2], args: quiet});
  const tab = await (await browser.newContext({viewport: {width: 1280, height: 900}})).newPage();
  const problems = [];
  tab.setDefaultTimeout(120000);
  tab.on('pageerror', (e) => problems.push(e.message));
  tab.on('dialog', () => problems.push('a text of a user ran as a script'));
  tab.on('request', (r) => /^(http:\/\/127\.0\.0\.1:\d+\/(console|$)|data:)/.test(r.url()) || problems.push(`asks ${r.url()}`));
  const actions = {
    open: (url) => tab.goto(url).then(() => null),
    read: async () => ({...await tab.evaluate(read), problems}),
    fill: (label, text) => tab.getByLabel(label, {exact: true}).fill(text),
    press: (name) => tab.getByRole('button', {name, exact: true}).click(),
    photograph: (path) => tab.screenshot({path, fullPage: true}).then(() => null),
    violations: async () => (await new AxeBuilder({page: tab}).analyze()).violations.map((v) => `${v.id}: ${v.nodes[0].html}`),
  };
  for await (const line of readline.createInterface({input: process.stdin})) {
    const [action, ...parameters] = JSON.parse(line);
    console.log(JSON.stringify(await actions[action](...parameters).then((result) => ({result}), (e) => ({error: e.message}))));
  }
  await browser.close();
})().catch((e) => {
  console.error(e.stack || e);
  process.exit(1);
});
