// The list of artifacts and the page of one, at a node that runs nothing else.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";

import { isSound, launch, open, shows } from "./support/browser.js";
import { Cluster } from "./support/cluster.js";

const TITLE = "<script>alert(1)</script> =1+1";
const URL_WITH_QUOTE = 'https://bank.example@git.example/"><img/src=x>';

let browser, node;

const daysAgo = (days) => new Date(Date.now() - days * 86_400_000).toISOString();

before(async () => {
  const started = await Promise.all([launch(), Cluster.start()]);
  [browser, node] = [started[0], started[1].nodes[0]];
  for (const [artifact_id, days, fields] of [
    ["web/docs/adr/1", 900, { status: "Proposed", title: "Use queues" }],
    ["web/docs/adr/1", 800, { status: "Accepted." }],
    ["web/docs/adr/2", 3.5, { status: "accepted (2.1)", title: TITLE, url: URL_WITH_QUOTE }],
    ["web/docs/adr/3", 9, { status: "removed", url: "https://git.example/3" }],
    ["api/pep-0703", 0.5, { status: "Draft", title: "Use more queues" }],
  ]) {
    const transition = { artifact_id, transition_id: crypto.randomUUID(), produced_refs: [], ...fields };
    await node.call("POST", "/projections/transitions", { ...transition, occurred_at: daysAgo(days) });
  }
  await node.kill();
  await node.start({ settings: { PLIMSOLL_ONLY: "projections" } });
});

after(() => browser.close());

const follow = (tab, name) => Promise.all([tab.waitForEvent("load"), tab.getByRole("link", { name }).first().click()]);
const titles = (tab) => tab.locator("tbody th a").allInnerTexts();

test("the first page has the counts and the latest changes, and does not miss the ledger", async () => {
  const tab = await open(browser, node);
  await shows(tab, [/All\s+3/, "This is the only node", "Nothing.", "12 h ago Use more queues Draft"]);
  assert.doesNotMatch(await tab.innerText("body"), /ledger|cannot|Not in use/);
  await isSound(tab);
  await tab.close();
});

test("the list has the newest status first, and each filter keeps the others", async () => {
  const tab = await open(browser, node, "/console/artifacts");
  assert.deepEqual(await tab.locator(".top nav a").allInnerTexts(), ["Artifacts", "Activity", "Cluster"]);
  assert.deepEqual(await titles(tab), ["Use more queues", TITLE, "Use queues"]);
  await shows(tab, [/All\s+3/, /accepted\s+2/, "oldest 2 years", "Last 24 hours", "3 of 3"]);
  await isSound(tab);
  await follow(tab, "web/docs/adr/");
  await follow(tab, "oldest");
  assert.deepEqual(await titles(tab), ["Use queues", TITLE]);
  assert.match(tab.url(), /prefix=web\/docs\/adr\/&group=accepted&order=since$/);
  await follow(tab, "removed");
  assert.deepEqual([await titles(tab), await tab.locator("td.source a").count()], [["web/docs/adr/3"], 0]);
  await follow(tab, "Cluster");
  await isSound(tab);
  await tab.close();
});

test("the main search goes to the one artifact that it finds, or lists several", async () => {
  const tab = await open(browser, node, "/console/where?q=PEP-0703");
  await shows(tab, "Use more queues", "h1");
  await tab.goto(`${node.url}/console/where?q=queues`);
  assert.deepEqual(await titles(tab), ["Use more queues", "Use queues"]);
  await tab.goto(`${node.url}/console/where?q=voucher`);
  await shows(tab, "in its title, id or attributes");
  await tab.close();
});

test("the page of an artifact draws its time in each status", async () => {
  const tab = await open(browser, node, "/console/artifact?id=web/docs/adr/1");
  await shows(tab, [/Proposed\s+3 months/, /Accepted\.\s+2 years so far/], ".stays");
  assert.equal(await tab.locator(".stays .now").getAttribute("x"), "11.1%");
  await isSound(tab);
  await tab.close();
});

test("a title stays text, and a URL is only a link that names its real host", async () => {
  const tab = await open(browser, node, "/console/artifact?id=web/docs/adr/2");
  await shows(tab, TITLE, "h1");
  const link = tab.getByRole("link", { name: "Open the document git.example" });
  assert.equal(await link.getAttribute("href"), URL_WITH_QUOTE);
  assert.equal(await tab.locator("main :is(script, img, .stays)").count(), 0);
  await isSound(tab);
  await tab.close();
});
