// A team that keeps only specs: the first page, the tabs, the look of statuses, and histories.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { after, before, test } from "node:test";

import { isSound, launch, open, shows } from "./support/browser.js";
import { ADMIN, BINARY, Cluster } from "./support/cluster.js";
import { pullRequest } from "./support/story.js";

const STATUSES = ["Draft", "Accepted (7/12)", "Deferred", "Rejected", "Superseded by 9", "Not accepted"];
const TASKS = ["Not started (0/12)", "In progress (7/12)", "Done (12/12)", "Done (3/2024)", "In progress (0/0)"];

let browser, node, tab;

const visit = (address) => tab.goto(`${node.url}/console${address}`);
const texts = async (selector) => (await tab.locator(selector).allInnerTexts()).map((one) => one.replace(/\s+/g, " "));

function post(artifact_id, year, fields) {
  const transition = { artifact_id, transition_id: crypto.randomUUID(), produced_refs: [], ...fields };
  return node.call("POST", "/projections/transitions", { ...transition, occurred_at: `${year}-03-01T00:00:00Z` });
}

before(async () => {
  const started = await Promise.all([launch(), Cluster.start()]);
  [browser, node] = [started[0], started[1].nodes[0]];
  await post("pep-0572", 2022, { status: "Final" });
  await post("pep-0572", 2023, { title: "Assignment Expressions", transition_id: "track-first" });
  for (const [number, status] of STATUSES.entries()) await post(`adr/${number}`, 2020 - number, { status });
  for (const [number, status] of TASKS.entries()) await post(`tasks/${number}`, 2010 - number, { status });
  tab = await open(browser, node, "/");
});

after(() => browser.close());

test("a browser at the root gets the first page, with counts that lead to the list, and true ages", async () => {
  assert.equal(tab.url(), `${node.url}/console`);
  assert.deepEqual(await texts("main h2"), ["Artifacts", "Regions", "Needs attention", "Lately"]);
  await shows(tab, [/All\s+12/, /done\s+2/], "#statuses");
  assert.deepEqual((await texts("#lately .when")).slice(0, 2), ["1 Mar 2022", "1 Mar 2020"]);
  await isSound(tab);
  await tab.getByRole("link", { name: "done 2" }).click();
  await shows(tab, "2 of 2");
});

test("common statuses differ in colour, and only task lists have a bar", async () => {
  await visit("/artifacts?prefix=adr/");
  const colours = await tab.locator(".status").evaluateAll((all) => all.map((one) => getComputedStyle(one).color));
  assert.equal(new Set(colours).size, STATUSES.length);
  await visit("/artifacts");
  const bars = await tab.locator(".progress rect").evaluateAll((all) => all.map((one) => one.getAttribute("width")));
  assert.deepEqual(bars, ["0.0%", "58.3%", "100.0%"]);
  await isSound(tab);
});

test("a number after a status keeps its colour", async () => {
  const [own] = (await Cluster.start()).nodes;
  await own.post("builds/1", "Failed 137");
  const other = await open(browser, own, "/console/artifacts");
  assert.equal(await other.locator(".status.tone-refused").innerText(), "Failed 137");
  await other.close();
});

test("the heading Earlier appears only below something later", async () => {
  await visit("/artifacts");
  assert.deepEqual(await texts(".period"), []);
  await node.post("fresh", "Draft");
  await shows(tab, "fresh");
  assert.deepEqual(await texts(".period"), ["Last 24 hours", "Earlier"]);
});

test("on a phone, the choice of a status is not clipped", async () => {
  await tab.setViewportSize({ width: 390, height: 900 });
  await visit("/artifacts");
  const spare = await tab.getByRole("combobox").evaluate((select) => {
    const width = select.offsetWidth;
    Object.assign(select.style, { flex: "none", width: "max-content" });
    return width - select.offsetWidth;
  });
  assert.ok(spare >= 0, `${spare} px`);
});

test("a link is shown as a link on every page, and the first title of a document is no change", async () => {
  const env = { PLIMSOLL_URL: node.url, PLIMSOLL_TOKEN: ADMIN };
  execFileSync(BINARY, ["set", "pep-0572", "--pull-request", pullRequest(3)], { env });
  await visit("/where?q=pep+572");
  const [link, status, ...others] = await texts("#history li");
  assert.match(link, /ago Linked acme\/web#3 by ops$/);
  assert.match(status, /^1 Mar 2022 Final posted/);
  assert.deepEqual(others, []);
  await visit(`/where?q=${pullRequest(3)}`);
  await shows(tab, "Linked acme/web#3");
  assert.equal(await tab.getByText("Final", { exact: true }).count(), 1);
  await visit("");
  await shows(tab, "ago Assignment Expressions was linked to acme/web#3", "#lately li:first-child");
});

test("a title is compared with the one on an older page of the history", async () => {
  await post("long", 2001, { status: "Draft", title: "Log in" });
  for (let step = 0; step < 30; step++) await post("long", 2002, { status: `Step ${step}` });
  await post("long", 2003, { title: "Log in" });
  await post("long", 2004, { title: "Sign in", transition_id: "track-second" });
  await visit("/artifact?id=long");
  assert.deepEqual(await texts("#history q"), ["Sign in"]);
});

test("a section gets its tab with its first data, and is in the footer until then", async () => {
  await visit("");
  assert.deepEqual(await texts(".top nav a"), ["Artifacts", "Activity", "Cluster"]);
  assert.deepEqual(await texts("#unused a"), ["Environments", "Trunk", "Directives", "Packages"]);
  await node.direct("login", "Log in.");
  await node.call("PUT", "/environments/staging", { commit: "acme/web@4f1c2e9" });
  node.push("site", "acme/web@4f1c2e9", { "index.html": "Hello" });
  await shows(tab, "Packages", ".top nav");
  const tabs = ["Artifacts", "Activity", "Environments", "Directives", "Packages", "Cluster"];
  assert.deepEqual(await texts(".top nav a"), tabs);
  await tab.getByRole("link", { name: "Trunk" }).click();
  await shows(tab, "Trunk", ".top [aria-current]");
});
