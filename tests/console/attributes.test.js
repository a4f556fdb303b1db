// Attributes on the page of an artifact, as filters and columns of the list, and in histories.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";

import { isSound, launch, open, shows } from "./support/browser.js";
import { Cluster } from "./support/cluster.js";

const NAME = '"><img src>, <b>&amp;';
const VALUE = "<script>alert(1)</script> C++ & a=b,c #1 100% &shown=";

let browser, node, tab;

function post(artifact_id, fields) {
  const transition = { artifact_id, transition_id: crypto.randomUUID(), produced_refs: [], ...fields };
  return node.call("POST", "/projections/transitions", transition);
}

const times = (length, act) => Promise.all(Array.from({ length }, (_, number) => act(number)));
const visit = (address) => tab.goto(`${node.url}/console${address}`);
const loading = (act) => Promise.all([tab.waitForEvent("load"), act()]);
const follow = (name, within = "main") =>
  loading(() => tab.locator(within).getByRole("link", { name }).first().click());
const titles = () => tab.locator("tbody th a").allInnerTexts();
const columns = () => tab.locator("th.attribute").allTextContents();

async function search(text) {
  await tab.getByLabel("Title, id or attribute").fill(text);
  await loading(() => tab.keyboard.press("Enter"));
}

before(async () => {
  const started = await Promise.all([launch(), Cluster.start()]);
  [browser, node] = [started[0], started[1].nodes[0]];
  await post("shop/a", { status: "draft", attributes: { owner: "ann", priority: 2, labels: ["search", "api"] } });
  await post("shop/b", { status: "accepted", attributes: { owner: "ann", labels: ["mail"] } });
  await post("shop/c", { status: "draft", attributes: { owner: "ben", labels: ["api"] } });
  tab = await open(browser, node);
});

after(() => browser.close());

test("the values of a field are offered with their counts, to choose several or to leave one out", async () => {
  await visit("/artifacts?prefix=shop/&order=id");
  await follow("labels", "#fields");
  const offers = () => tab.locator("#values a:not(.not)").allTextContents();
  assert.deepEqual(await offers(), ["api 2", "mail 1", "search 1"]);
  await follow("mail 1", "#values");
  await follow("search 1", "#values");
  assert.deepEqual([await titles(), (await offers()).length], [["shop/a", "shop/b"], 3]);
  await follow("not api", "#values");
  assert.deepEqual(await titles(), ["shop/b"]);
  await isSound(tab);
  await visit("/artifacts?prefix=shop/&order=id&values=attribute:priority");
  await follow("no value 2", "#values");
  await follow("status", "#fields");
  await follow("not accepted", "#values");
  await search("shop");
  assert.deepEqual([await titles(), await tab.locator(".shown").innerText()], [["shop/c"], "1 of 1"]);
});

test("a column sorts the list, and a filter that is not understood is explained", async () => {
  await visit("/artifacts?prefix=shop/&show=owner");
  await follow("owner", "thead");
  assert.deepEqual(await titles(), ["shop/a", "shop/b", "shop/c"]);
  await follow("owner", "thead");
  assert.deepEqual(await titles(), ["shop/c", "shop/a", "shop/b"]);
  await visit("/artifacts?attribute=Owner=ann");
  assert.match(await tab.locator(".of-filter").innerText(), /named "Owner".*attribute=owner=ann/);
});

test("a list begins with its documents even if each has a folder, and a store of statuses asks for no change", async () => {
  await times(20, (number) => post(`rfcs/${number}/README`, { status: "draft" }));
  await visit("/artifacts?prefix=rfcs/");
  const folders = tab.locator(".folders a:visible");
  assert.equal(await folders.count(), 0);
  await tab.locator("#folders summary").click();
  assert.equal(await folders.count(), 20);
  await visit("");
  await shows(tab, "Find an artifact", "h1");
});

test("a click on a value lists and counts the artifacts that have it, until the filter is removed", async () => {
  await visit("/artifact?id=shop/a");
  await follow("api", "#attributes");
  assert.deepEqual(await titles(), ["shop/c", "shop/a"]);
  await follow("Show the column owner");
  await follow("Show the column priority");
  assert.match(tab.url(), /\?any_attribute=labels=api&show=owner,priority$/);
  await follow("ann", "tbody");
  await shows(tab, [/All\s+1/, "1 of 1", "labels: api", "owner: ann"]);
  await follow("Remove the filter labels");
  await follow("Hide the column owner");
  assert.deepEqual([await titles(), await columns()], [["shop/b", "shop/a"], ["priority"]]);
});

test("rows enter and leave an open list as their attributes change", async () => {
  await visit("/artifacts?attribute=owner=chen");
  await shows(tab, ["No artifact matches.", "owner: chen"]);
  await post("shop/c", { attributes: { owner: "chen" } });
  await shows(tab, "shop/c", "tbody");
  await post("shop/c", { attributes: { owner: null } });
  await shows(tab, "No artifact matches.");
});

test("folders, groups, search, order and pages keep filters and columns, also if the API ends pages early", async () => {
  const large = { one: "x".repeat(4000), two: "y".repeat(4000) };
  const attributes = (number) => ({ ...large, team: number < 103 ? "core" : "edge" });
  await times(110, (number) => post(`many/${number}`, { status: "proposed", attributes: attributes(number) }));
  assert.ok((await node.get("/projections?prefix=many/&limit=100")).items.length < 100);
  await visit("/artifacts?attribute=team=core&show=team,one");
  await follow("many/", ".folders");
  await follow("proposed", ".groups");
  await search("xxx");
  await follow("Id", "thead");
  await shows(tab, "Rows 1 to 100 of 103");
  const first = await titles();
  await follow("Next page");
  assert.deepEqual(await columns(), ["team", "one"]);
  await follow("Hide the column one");
  await shows(tab, "Rows 101 to 103 of 103");
  assert.deepEqual([(await titles()).length, new Set([...first, ...(await titles())]).size], [3, 103]);
});

test("names and values with markup stay text on the page of an artifact", async () => {
  const attributes = { [NAME]: VALUE, ["__proto__"]: [VALUE, ""], none: [], long: "é".repeat(2000) };
  await post("markup", { status: "draft", attributes });
  await visit("/artifact?id=markup");
  for (const part of ["#attributes", "#history"]) await shows(tab, [NAME, VALUE, "__proto__", "empty list"], part);
  assert.equal(await tab.locator("main :is(script, img), [data-key=long] a").count(), 0);
  await isSound(tab);
});

test("a filter and a column with markup stay text, and survive the search form", async () => {
  await post("markup", { status: "draft", attributes: { [NAME]: VALUE } });
  await visit("/artifact?id=markup");
  await follow(VALUE, "#attributes");
  await follow(NAME, "#columns");
  await search("");
  assert.deepEqual([await titles(), await columns()], [["markup"], [NAME]]);
  await shows(tab, `${NAME}: ${VALUE}`, "#filters");
  await shows(tab, VALUE, "td.attribute");
  assert.equal(await tab.locator("main :is(script, img)").count(), 0);
  await isSound(tab);
});

test("the link of each kind of value finds its artifact", async () => {
  const attributes = { large: 1e20, small: 0.000001, flag: false, blank: "", spaced: " a " };
  await post("kinds", { status: "draft", attributes });
  for (const name of Object.keys(attributes)) {
    await visit("/artifact?id=kinds");
    await follow(/./, `#attributes [data-key=${name}]`);
    assert.deepEqual(await titles(), ["kinds"], name);
  }
});

test("a bad filter is refused with its rule, and columns are limited", async () => {
  await visit("/artifacts?attribute=owner");
  await shows(tab, "must be NAME=VALUE");
  await visit("/artifacts?prefix=shop/&show=a,,a,b,c&show=d,e,f,g");
  assert.deepEqual(await columns(), [..."abcdef"]);
});

test("the history has changes of attributes, and a removed pull request is marked until it is restored", async () => {
  const name = { target_repo: "acme/web", idempotency_key: "first" };
  const opened = { number: 7, url: "https://github.com/acme/web/pull/7", created_at: new Date().toISOString() };
  const pending = { kind: "pending", ...name };
  await post("linked", { status: "draft", attributes: { owner: "dee", size: 1 }, produced_refs: [pending] });
  await post("linked", { produced_refs: [{ kind: "resolved", ...name, ...opened }] });
  await post("linked", { attributes: { owner: "eve", size: null } });
  await post("linked", { removed_refs: [name] });
  await visit("/artifact?id=linked");
  await shows(tab, "acme/web#7 removed", "#refs");
  await shows(tab, ["Removed acme/web#7", "Set owner to eve. Cleared size"], "#history");
  await post("linked", { restored_refs: [name] });
  await shows(tab, "Restored acme/web#7", "#history");
  assert.doesNotMatch(await tab.innerText("#refs"), /removed/);
});

test("many changes of attributes hide a status neither from the first page nor from the picture", async () => {
  await post("busy", { status: "draft" });
  await post("busy", { status: "accepted" });
  await times(40, (votes) => post("busy", { attributes: { votes } }));
  await visit("");
  await shows(tab, "busy accepted", "#lately");
  await visit("/artifact?id=busy");
  await shows(tab, ["draft", "accepted"], ".stays");
});
