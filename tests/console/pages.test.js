// Each view with real data, as a reader uses it.

import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { after, before, test } from "node:test";

import { isSound, launch, open, shows } from "./support/browser.js";
import { OTHER_TENANT, READER } from "./support/cluster.js";
import { NAMES, pullRequest, SCRIPT, tell, views } from "./support/story.js";

let browser, story, eu, ap, tab;

before(async () => {
  [browser, story] = await Promise.all([launch(), tell()]);
  [eu, , ap] = story.cluster.nodes;
  tab = await open(browser, eu, "/console", { permissions: ["clipboard-read", "clipboard-write"] });
});

after(() => browser.close());

const follow = (name, within = tab) => within.getByRole("link", { name, exact: true }).first().click();

test("each view shows its data at its own address, and is accessible", async () => {
  for (const [address, ...texts] of Object.values(views(story))) {
    await tab.goto(eu.url + address);
    await shows(tab, texts);
    await isSound(tab);
  }
});

test("another node shows the same, also without the script", async () => {
  const plain = await open(browser, ap, "/console", { javaScriptEnabled: false });
  for (const [address, ...texts] of Object.values(views(story))) {
    await plain.goto(ap.url + address);
    if (address === "/console/artifact?id=specs/watch") await follow("Ask the other regions", plain);
    await shows(plain, texts.at(-1));
  }
  await plain.close();
});

test("the line stands at the step that waits, and steps name their regions", async () => {
  for (const [number, stage] of [
    [21, "Merged"],
    [5, "Green"],
    [2, "Running"],
  ]) {
    await tab.goto(`${eu.url}/console/where?q=${pullRequest(number)}`);
    assert.equal(await tab.locator("[aria-current=step]").getAttribute("data-key"), stage);
  }
  await tab.goto(`${eu.url}/console/where?q=${pullRequest(1)}`);
  const regions = (stage) => tab.locator(`[data-key="${stage}"] .where`).allInnerTexts();
  assert.deepEqual(await Promise.all(["Asked for", "Packaged", "Running"].map(regions)), [
    ["us"],
    ["us"],
    ["eu", "us"],
  ]);
});

test("any name leads from the list to its page", async () => {
  for (const name of [...NAMES, SCRIPT]) {
    await tab.goto(`${eu.url}/console/artifacts`);
    await follow(name);
    await shows(tab, name, "h1");
    await shows(tab, "History");
  }
});

test("markup in a goal is shown, and neither runs nor loads", async () => {
  await tab.goto(`${eu.url}/console/directives`);
  await follow(SCRIPT);
  await shows(tab, ["<script>alert(1)</script>", "<img src=x onerror=alert(1)>"], "article");
  assert.equal(await tab.locator("main :is(script, img, [href^=javascript])").count(), 0);
  assert.equal(await tab.getByRole("link", { name: "Image: chart" }).count(), 1);
  await isSound(tab);
});

test("a folder of revisions is read when it is opened, and is not there while it is empty", async () => {
  await tab.goto(`${eu.url}/console/directive?id=queues/lending`);
  const entry = (id) => tab.locator(`[data-key="queues/${id}"]`);
  assert.equal(await entry("lending").locator("summary").count(), 0);
  assert.doesNotMatch(await entry("build-budget").textContent(), /v1\.md/);
  await entry("build-budget").locator("summary").click();
  await shows(tab, ["v4.md open", "v3.md merged", "v2.md closed", "v1.md merged"], "nav.tree");

  await follow("v2.md");
  await shows(tab, ["There is no budget.", "Changes since revision 1"], "article");
  assert.equal(await tab.getByRole("link", { name: "acme/web#20" }).getAttribute("href"), pullRequest(20));
  assert.deepEqual(await tab.locator(".diff ins").allInnerTexts(), ["- There is no budget."]);
  await follow("another directive");
  await shows(tab, "Idle queues lend their budget.");
});

test("a search goes to what it finds, and an artifact with several pull requests to their rows", async () => {
  for (const [text, found] of [
    [` ${story.site.manifest_digest} `, "Running in both environments"],
    ["specs/budget-setting", "waiting for a green build"],
    ["specs/watch", "Waiting for acme/web#2 to run in us-production"],
  ]) {
    await tab.goto(`${eu.url}/console`);
    await tab.getByRole("searchbox").fill(text);
    await tab.getByRole("button", { name: "Find" }).click();
    await shows(tab, found);
  }
});

test("filters offer what exists, and have an address", async () => {
  for (const [list, choice, search, button, rows] of [
    ["artifacts", "blocked", "ОПЛАТА", "Search", [NAMES[0]]],
    ["packages", "ci/docs", "ACME/web", "Filter", ["manual"]],
  ]) {
    await tab.goto(`${eu.url}/console/${list}`);
    await tab.getByRole("combobox").selectOption(choice);
    await tab.locator("[name=search]").fill(search);
    await Promise.all([tab.waitForEvent("load"), tab.getByRole("button", { name: button }).click()]);
    await tab.reload();
    const links = tab.locator(list === "artifacts" ? "tbody th a" : "main li a");
    assert.deepEqual(await links.allInnerTexts(), rows);
    assert.equal(await tab.getByRole("combobox").inputValue(), choice);
  }
});

test("a file is downloaded, and never shown as a page", async () => {
  await tab.goto(`${eu.url}/console/package?id=${story.site.id}`);
  for (const name of ["index.html", "site.tar"]) {
    const [download] = await Promise.all([tab.waitForEvent("download"), follow(name)]);
    assert.equal(download.suggestedFilename(), name);
    assert.match(await readFile(await download.path(), "utf8"), /<h1>Log in<\/h1>/);
  }
});

test("the keyboard alone finds a change, opens its package, and copies the command", async () => {
  const reach = async (name) => {
    const label = () => tab.evaluate(() => document.activeElement.ariaLabel ?? document.activeElement.textContent);
    for (let presses = 0; (await label()) !== name; presses++) {
      assert.ok(presses < 40, `Tab does not reach ${name}`);
      await tab.keyboard.press("Tab");
    }
    assert.equal(await tab.evaluate(() => getComputedStyle(document.activeElement).outlineStyle), "solid");
  };
  const enter = () => Promise.all([tab.waitForEvent("load"), tab.keyboard.press("Enter")]);
  await tab.goto(`${eu.url}/console/cluster`);
  await reach("Skip to the content");
  await tab.keyboard.press("Control+k");
  await tab.keyboard.type("acme/web#1");
  await enter();
  await reach("site");
  await enter();
  await reach("Copy the command");
  await tab.keyboard.press("Enter");
  await shows(tab, "Copied", ".said");
  const copied = await tab.evaluate(() => navigator.clipboard.readText());
  assert.equal(copied, `plimsoll packages pull ${story.site.manifest_digest} site`);
});

test("a reader sees the regions, and the nodes need the scope admin", async () => {
  const reader = await open(browser, eu, "/console/cluster", { token: READER });
  await shows(reader, ["In contact with all regions", "It has a quorum.", "needs a token with the scope admin"]);
  assert.doesNotMatch(await reader.innerText("main"), /voters|Leads|Try a partition/);
  await isSound(reader);
  await reader.close();
});

test("another tenant sees none of it, and is told how to begin", async () => {
  const other = await open(browser, eu, "/console", { token: OTHER_TENANT });
  for (const [address, text] of [
    ["", "Nothing here yet"],
    ["/environments", "There are no environments yet"],
    ["/environment?name=eu-production", "There is no such environment"],
    ["/artifacts", "There are no artifacts yet"],
    ["/directives", "There are no directives yet"],
    ["/packages", "There are no packages yet"],
    ["/trunk", "No queue is configured"],
    [`/download?package=${story.site.id}`, "There is no such package"],
  ]) {
    await other.goto(`${eu.url}/console${address}`);
    await shows(other, text);
    assert.doesNotMatch(await other.content(), /ci\/docs|web\/main|specs\/|blocked_by/);
    await isSound(other);
  }
  await other.close();
});
