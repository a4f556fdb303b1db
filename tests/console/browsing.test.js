// Finding artifacts in a list of several pages: names, values, statuses, orders and pages.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";

import { isSound, launch, open, shows } from "./support/browser.js";
import { Cluster } from "./support/cluster.js";

const SPECS = [
  ["specs/a", "In review", { title: "Zebra crossing", attributes: { owner: "ann", labels: ["api", "mail"] } }],
  ["specs/b", "in_review", { title: "apple pay", attributes: { owner: "ben", labels: ["api"] } }],
  ["specs/c", "In review", { attributes: { owner: "chen", labels: ["mail"] } }],
  ["specs/d", "Draft", { title: "Mango 10", attributes: { owner: "ann" } }],
  ["specs/e", "Accepted (with changes)", { title: "Mango 9, a draft" }],
];
const BUILD_STATUSES = ["done", "done", "failed", "running"];

let browser, node, tab;

const visit = (address) => tab.goto(`${node.url}/console${address}`);
const loading = (act) => Promise.all([tab.waitForEvent("load"), act()]);
const follow = (name, within = "main") =>
  loading(() => tab.locator(within).getByRole("link", { name }).first().click());
const ids = () => tab.locator("tbody tr:not(.period)").evaluateAll((all) => all.map((row) => row.dataset.key.slice(3)));
const specs = (letters) => [...letters].map((letter) => `specs/${letter}`);
const offers = () => tab.locator("#values a:not(.not)").allTextContents();
const rows = () => tab.locator(".shown span").last().innerText();
const pageLinks = () => tab.locator(".shown").last().locator("a").allInnerTexts();

before(async () => {
  const started = await Promise.all([launch(), Cluster.start()]);
  [browser, node] = [started[0], started[1].nodes[0]];
  await node.postMany(SPECS.length, (number) => SPECS[number]);
  await node.postMany(334, (number) => [`builds/${1000 + number}`, BUILD_STATUSES[number % 4]]);
  tab = await open(browser, node);
});

after(() => browser.close());

test("the attributes on offer are those of the folder, also if no row of the page has them", async () => {
  await visit("/artifacts");
  assert.ok((await ids()).every((id) => id.startsWith("builds/")));
  await shows(tab, ["labels", "owner"], "#fields");
  await shows(tab, ["labels", "owner"], "#columns");
  await visit("/artifacts?prefix=builds/");
  assert.deepEqual(await tab.locator("#fields a").allInnerTexts(), ["status"]);
});

test("after a click on a value, the other values are still on offer", async () => {
  await visit("/artifacts?prefix=specs/&order=id&show=owner,labels");
  await follow("ann", "tbody");
  await follow("owner", "#fields");
  assert.deepEqual(await offers(), ["ann 2", "ben 1", "chen 1", "no value 1"]);
  assert.equal(await tab.locator("#values [aria-current]").textContent(), "ann 2");
  await follow("ben 1", "#values");
  assert.deepEqual(await ids(), specs("abd"));
  await follow("ben", "tbody");
  assert.deepEqual(await ids(), specs("b"));

  await visit("/artifact?id=specs/c");
  await follow("chen", "#attributes");
  await follow("owner", "#fields");
  assert.equal((await offers()).length, 4);
});

test("a click on a second item of a list narrows the rows further", async () => {
  await visit("/artifacts?prefix=specs/&order=id&show=labels");
  await follow("api", "tbody");
  await follow("mail", "tbody");
  assert.deepEqual(await ids(), specs("a"));
});

test("the menu has each status once, and finds all its spellings", async () => {
  await visit("/artifacts?prefix=specs/&order=id");
  assert.deepEqual(await tab.locator("option").allInnerTexts(), ["All statuses", "in review", "accepted", "draft"]);
  for (const [label, found] of [
    ["in review", "abc"],
    ["draft", "d"],
    ["All statuses", "abcde"],
  ]) {
    await tab.getByRole("combobox").selectOption({ label });
    await loading(() => tab.getByRole("button", { name: "Search" }).click());
    assert.deepEqual(await ids(), specs(found));
  }
});

test("on a phone, each status is in view, and the page says which one is chosen", async () => {
  const phone = await open(browser, node, "/console/artifacts?group=In_Review", {
    viewport: { width: 390, height: 664 },
  });
  const ends = await phone
    .locator(".groups li")
    .evaluateAll((all) => all.map((one) => one.getBoundingClientRect().right));
  assert.deepEqual([ends.length, ends.filter((end) => end > 390)], [7, []]);
  assert.equal(await phone.getByRole("combobox").inputValue(), "in review");
  assert.match(await phone.locator(".groups [aria-current]").innerText(), /in review\s+3/);
  for (const name of ["Title", "Status"]) await shows(phone, name, "thead a");
  await phone.close();
});

test("each heading sorts the list, and a second click reverses it", async () => {
  await visit("/artifacts?prefix=specs/");
  for (const [heading, ascending, descending] of [
    ["Title", "bedac", "adebc"],
    [/^Status/, "edacb", "bacde"],
    ["Id", "abcde", "edcba"],
  ]) {
    for (const [sort, expected] of Object.entries({ ascending, descending })) {
      await follow(heading, "thead");
      assert.deepEqual(await ids(), specs(expected), `${heading}, ${sort}`);
      await shows(tab, heading, `th[aria-sort=${sort}]`);
    }
  }
  await isSound(tab);
});

test("a search finds a status, alone or beside other matches", async () => {
  for (const address of [
    "/where?q=in+review",
    "/where?q=In_Review",
    "/where?q=review",
    "/artifacts?search=in+review",
  ]) {
    await visit(address);
    assert.deepEqual((await ids()).sort(), specs("abc"), address);
  }
  await visit("/where?q=draft");
  assert.deepEqual(await ids(), specs("e"));
  await isSound(tab);
  await follow("draft 1", "#named");
  assert.deepEqual(await ids(), specs("d"));
  await visit("/artifacts?prefix=builds/&search=in+review");
  await shows(tab, "No artifact has in review");
  await visit("/where?q=accepted+with+changes");
  assert.deepEqual(await ids(), specs("e"));
  for (const address of ["/where?q=done/42", "/artifacts?search=draft:+payments"]) {
    await visit(address);
    assert.deepEqual(await ids(), [], address);
  }
});

test("each page says which rows it has, and leads back with the same filters and order", async () => {
  await visit("/artifacts?prefix=builds/&order=-id");
  const pages = [];
  for (const [expected, ...links] of [
    ["Rows 1 to 100 of 334", "Next page"],
    ["Rows 101 to 200 of 334", "Previous page", "Next page"],
    ["Rows 201 to 300 of 334", "First page", "Previous page", "Next page"],
    ["Rows 301 to 334 of 334", "First page", "Previous page"],
  ]) {
    if (pages.length > 0) await follow("Next page");
    assert.deepEqual([await rows(), await pageLinks()], [expected, links]);
    pages.push([expected, await ids()]);
  }
  await isSound(tab);
  assert.equal(new Set(pages.flatMap(([, found]) => found)).size, 334);
  for (const page of pages.toReversed().slice(1)) {
    await follow("Previous page");
    assert.deepEqual([await rows(), await ids()], page);
  }
});

test("a new filter or order begins at the first page, and the total follows each filter", async () => {
  for (const [name, within, expected] of [
    [/^done/, ".groups", "Rows 1 to 100 of 168"],
    ["Title", "thead", "Rows 1 to 100 of 334"],
  ]) {
    await visit("/artifacts?prefix=builds/");
    await follow("Next page");
    await follow(name, within);
    assert.equal(await rows(), expected);
  }
  await visit("/artifacts?prefix=builds/&except_status=failed");
  assert.equal(await rows(), "Rows 1 to 100 of 251");
});

test("a page whose rows are gone still leads back", async () => {
  await node.postMany(101, (number) => [`gone/${100 + number}`, "draft"]);
  await visit("/artifacts?prefix=gone/&order=id");
  await follow("Next page");
  await node.call("DELETE", "/projections/gone%2F200");
  await shows(tab, "The list now ends before this page");
  await follow("Previous page");
  assert.equal(await rows(), "100 of 100");
});

test("unique statuses, names and values leave the page small, and its counts right", async () => {
  await node.postMany(1_200, (number) => [
    `unique/${number}`,
    number === 0 ? "removed" : `Build ${number}`,
    { attributes: { commit: `c${number}`, [`label-${number}`]: true } },
  ]);
  await visit("/artifacts?prefix=unique/&values=attribute:commit");
  await shows(tab, [/All\s+1,199/, "1,153 smaller groups", "removed 1", "Rows 1 to 100 of 1,199"]);
  await shows(tab, "500 most frequent of 1,199 values", "#values");
  assert.equal(await tab.locator("#fields a:visible").count(), 11);
  await tab.locator("#fields summary").click();
  await shows(tab, "500 most frequent of 1,201 names", "#fields");
  await follow(/^label-1100$/, "#fields");
  assert.deepEqual(await offers(), ["true 1", "no value 1,198"]);
  await shows(tab, "label-1100", "#fields > a");
});
