// Undone and erased writes in the history of an artifact, and the activity page with its commands.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { dirname } from "node:path";
import { after, before, test } from "node:test";

import { isSound, launch, newTab, open, shows, signIn } from "./support/browser.js";
import { ADMIN, BINARY, Cluster, until } from "./support/cluster.js";

const JOB = "job-token-of-the-console-tests";
const SECRET = "hunter2";

let browser, node, tab;

function post(artifact_id, fields, token = ADMIN) {
  const transition = { artifact_id, transition_id: crypto.randomUUID(), produced_refs: [], ...fields };
  return node.call("POST", "/projections/transitions", transition, { authorization: `Bearer ${token}` });
}

const daysAgo = (days) => new Date(Date.now() - days * 86_400_000).toISOString();
const visit = (address) => tab.goto(`${node.url}/console${address}`);
const loading = (act) => Promise.all([tab.waitForEvent("load"), act()]);
const follow = (name) => loading(() => tab.locator("main").getByRole("link", { name }).first().click());
const listed = () => tab.locator("#writes .fact > a:first-child").allInnerTexts();
const command = (verb) => tab.locator(`#${verb} .copy`).getAttribute("data-copy");

/** Pastes a command of the page into a shell. */
function paste(text) {
  const env = { PATH: `${dirname(BINARY)}:${process.env.PATH}`, PLIMSOLL_URL: node.url, PLIMSOLL_TOKEN: ADMIN };
  execFileSync("sh", ["-c", `${text} --yes`], { env, cwd: node.cluster.folder, stdio: "pipe" });
}

async function filter(fields) {
  for (const [label, text] of Object.entries(fields)) await tab.getByLabel(label, { exact: true }).fill(text);
  await loading(() => tab.getByRole("button", { name: "Filter" }).click());
}

before(async () => {
  const PLIMSOLL_TOKENS = `acme:${ADMIN}:read+write+admin:ops,acme:${JOB}:write:job`;
  const settings = { PLIMSOLL_TOKENS, PLIMSOLL_ANON_PROJECTIONS: "acme" };
  const started = await Promise.all([launch(), Cluster.start(["eu"], { settings })]);
  [browser, node] = [started[0], started[1].nodes[0]];
  tab = await open(browser, node, "/console/sign-in");
});

after(() => browser.close());

test("an undone write is struck through, and counts neither as a stay nor as a previous value", async () => {
  await post("login", { status: "draft", attributes: { owner: "ann" }, occurred_at: daysAgo(5) });
  await post("login", { status: "wrong", attributes: { owner: "bot", size: 3 }, occurred_at: daysAgo(4) }, JOB);
  await post("login", { status: "approved", attributes: { owner: "ann", size: 3 }, occurred_at: daysAgo(3) });
  await visit("/artifact?id=login");
  await shows(tab, "wrong", ".stays");
  await shows(tab, "approved. Set owner to ann posted", "#history");

  await node.repair("undo", { author: "job" });
  await shows(tab, [/by job undone \d+ \w+ ago by ops/, "approved. Set size to 3 posted"], "#history");
  assert.deepEqual(await tab.locator("#history s").allInnerTexts(), ["wrong. Set owner to bot, size to 3"]);
  assert.deepEqual(await tab.locator(".stays li > bdi").allInnerTexts(), ["draft", "approved"]);
  await isSound(tab);

  await node.repair("redo", { author: "job" });
  await shows(tab, /by job earlier undone .* by ops redone \d+ \w+ ago by ops/, "#history");
  assert.equal(await tab.locator("#history s").count(), 0);
});

test("an erased value leaves the open pages, and its write keeps its row even if nothing is left of it", async () => {
  await post("leak", { status: "draft", title: "Connect" });
  await post("leak", { title: SECRET, url: `https://git.example/${SECRET}`, attributes: { key: SECRET } }, JOB);
  const others = await Promise.all(["", "/artifacts", "/activity"].map(() => tab.context().newPage()));
  for (const [place, address] of ["", "/artifacts", "/activity"].entries()) {
    await others[place].goto(`${node.url}/console${address}`);
    await shows(others[place], SECRET);
  }
  await visit("/artifact?id=leak");
  await node.repair("erase", {}, { containing: SECRET });
  const note = /No values left by job erased the attribute key, the title, the link to the document, .* ago by ops/;
  await shows(tab, note, "#history");
  await shows(others[2], note);
  await isSound(tab);
  for (const page of [tab, ...others]) await until("it is gone", async () => !(await page.content()).includes(SECRET));
  for (const other of others) await other.close();
});

test("a repeat that gave a write an earlier time is named", async () => {
  await post("dated", { transition_id: "dated", status: "draft" });
  await post("dated", { transition_id: "dated", status: "draft", occurred_at: daysAgo(2) }, JOB);
  await visit("/artifact?id=dated");
  await shows(tab, /by ops backdated in a repeat .* ago by job/, "#history");
});

test("an artifact without a remaining status has its history, and the command that brings it back", async () => {
  const artifact_id = "-it's $(new)";
  await post(artifact_id, { status: "draft" }, JOB);
  await visit(`/artifact?id=${encodeURIComponent(artifact_id)}`);
  await node.repair("undo", { artifact_id });
  await shows(tab, ["Each write that gave it a status was undone", /draft by job undone/]);
  await isSound(tab);
  paste(await command("redo"));
  await shows(tab, /draft for \d/, ".lead");
});

test("an undone deletion is in the history of the artifact that has come back", async () => {
  await post("back", { status: "draft" });
  await node.call("DELETE", "/projections/back", undefined, { authorization: `Bearer ${JOB}` });
  await visit("/artifact?id=back");
  await shows(tab, "by job", ".lead");
  await node.repair("undo", { artifact_id: "back", deletions: true });
  await shows(tab, /Deleted by job undone .* by ops.*draft by ops/, "#history");
  await visit("");
  await shows(tab, "back draft", "#lately");
  assert.doesNotMatch(await tab.innerText("#lately"), /deleted/);
});

test("a deleted artifact shows the undone post that had brought it back", async () => {
  await post("twice", { status: "draft" });
  await node.call("DELETE", "/projections/twice");
  await post("twice", { status: "wrong", title: "Wrong" }, JOB);
  await node.repair("undo", { artifact_id: "twice", author: "job" });
  await visit("/artifact?id=twice");
  await shows(tab, /Deleted .* by ops/, ".lead");
  await shows(tab, /wrong.* by job undone/, "#later");
  await shows(tab, "draft by ops", "#history");
  await isSound(tab);
  await follow("All its writes");
  assert.deepEqual(await tab.locator("#writes .what").allInnerTexts(), ["Status", "Deletion", "Status"]);
  await shows(tab, "draft by ops hidden by a deletion", "#writes");
});

test("the activity page filters writes, and its command undoes exactly those", async () => {
  const prefix = "it's  $HOME/";
  await post(`${prefix}early`, { status: "draft" }, JOB);
  await post(`${prefix}a`, { status: "draft", attributes: { owner: "ann" } });
  await post(`${prefix}a`, { attributes: { owner: "bot" } }, JOB);
  await post(`${prefix}b`, { status: "draft" }, JOB);
  await post("elsewhere", { status: "draft" }, JOB);
  await visit("");
  await follow("All writes");
  await shows(tab, /Attributes.*Set owner to bot by job/, "#writes li");
  assert.equal(await tab.locator(".command").count(), 0);

  await loading(() => tab.locator("#writes li", { hasText: "to bot" }).locator(".when").first().click());
  await follow("job");
  await filter({ "Id begins with": prefix });
  assert.deepEqual(await listed(), ["it's $HOME/b", "it's $HOME/a"]);
  const undo = await command("undo");
  assert.match(undo, /^plimsoll artifacts undo --author job --since \S+Z --prefix "it's {2}"'\$HOME\/'$/);
  assert.equal(await tab.innerText("#undo code"), undo);
  await isSound(tab);

  paste(undo);
  await shows(tab, "Bring them back");
  assert.deepEqual([await tab.locator("#writes s").count(), await tab.locator("#undo").count()], [2, 0]);
  const { items } = await node.get(`/projections?prefix=${encodeURIComponent(prefix)}`);
  const left = items.map(({ artifact_id, attributes }) => [artifact_id.slice(prefix.length), attributes?.owner]);
  assert.deepEqual(left, [
    ["a", "ann"],
    ["early", undefined],
  ]);
  await node.get("/projections/elsewhere");
});

test("the activity page has a tab, and ignores the spaces around a pasted name unless an id has them", async () => {
  for (const id of ["pasted/a", "pasted b"]) await post(id, { status: "draft" }, JOB);
  await visit("/artifacts");
  await loading(() => tab.locator(".top").getByRole("link", { name: "Activity" }).click());
  await shows(tab, "Activity", ".top [aria-current]");
  await filter({ Author: "job ", "Id begins with": " pasted/" });
  assert.deepEqual(await listed(), ["pasted/a"]);
  assert.equal(await command("undo"), "plimsoll artifacts undo --author job --prefix pasted/");
  await filter({ Author: "job ", "Id begins with": "pasted " });
  assert.deepEqual(await listed(), ["pasted b"]);
});

test("an age becomes a time in the address and the command, and a text that is no time gets no command", async () => {
  await post("recent", { status: "draft" });
  await visit("/activity");
  await filter({ Since: "2h", Until: "2200-01-01" });
  const since = new URL(tab.url()).searchParams.get("since");
  assert.ok(Math.abs(Date.now() - 7_200_000 - Date.parse(since)) < 600_000, since);
  assert.equal(
    await command("undo"),
    `plimsoll artifacts undo --since ${since} --until 2200-01-01T23:59:59.999999999Z`,
  );
  await filter({ Until: "1 h ago" });
  await shows(tab, "No write matches");
  await filter({ Until: "3h" });
  await shows(tab, "must not be before since", "[role=alert]");
  assert.equal(await tab.locator(".command").count(), 0);
  await filter({ Since: "<b>soon" });
  await shows(tab, "<b>soon is not a time", "[role=alert]");
  assert.equal(await tab.locator(".command").count(), 0);
  await isSound(tab);
});

/** The artifacts of all pages. Each page comes from the next of the nodes, as behind a load balancer. */
async function listedOnAllPages(nodes, first) {
  const ids = [];
  for (let address = first, count = 0; address; count += 1) {
    await tab.goto(nodes[count % nodes.length].url + address);
    ids.push(...(await listed()));
    [address] = await tab.locator("[rel=next]").evaluateAll((links) => links.map((link) => link.getAttribute("href")));
  }
  return ids;
}

const countingDown = (prefix, length) => Array.from({ length }, (_, place) => `${prefix}${length - 1 - place}`);

test("the pages have each selected write once and in order, even if an undo has moved some in the log", async () => {
  await node.postMany(120, (number) => [`many/${number}`, "draft"]);
  await node.postMany(3_000, (number) => [`other/${number}`, "draft"]);
  for (const digit of [9, 1, 2, 3, 4]) await node.repair("undo", { prefix: `many/${digit}` });
  assert.deepEqual(await listedOnAllPages([node], "/console/activity?prefix=many/"), countingDown("many/", 120));
});

test("the pages of an author have the writes of others that its repeats have backdated", async () => {
  const ids = countingDown("replayed/", 60);
  const transition = (id) => ({ transition_id: id, status: "draft" });
  for (const id of ids) await post(id, transition(id));
  for (const id of ids.toReversed()) await post(id, { ...transition(id), occurred_at: daysAgo(1) }, JOB);
  assert.deepEqual(await listedOnAllPages([node], "/console/activity?author=job&prefix=replayed/"), ids);
});

test("each page can come from another node, whose log has another order", async () => {
  const cluster = await Cluster.start(["eu", "us"], { hasLedger: false });
  const [eu, us] = cluster.nodes;
  await us.kill();
  await eu.postMany(70, (number) => [`spec/${number}`, "draft"]);
  await eu.kill();
  await us.start();
  for (let number = 70; number < 140; number += 1) await us.post(`spec/${number}`, "draft");
  await eu.start();
  for (const member of cluster.nodes) {
    await until("it has all", async () => (await member.get("/projections?limit=200")).items.length === 140);
    await tab.goto(`${member.url}/console`);
    await signIn(tab);
  }
  for (const nodes of [cluster.nodes, cluster.nodes.toReversed()]) {
    assert.deepEqual(await listedOnAllPages(nodes, "/console/activity"), countingDown("spec/", 140));
  }
  cluster.end();
});

test("the page of an author has the writes that it has undone, but no command for them", async () => {
  await post("audited/one", { status: "draft" }, JOB);
  await node.repair("undo", { prefix: "audited/" });
  await visit("/activity?author=ops&prefix=audited/");
  assert.deepEqual([await listed(), await tab.locator(".command").count()], [["audited/one"], 0]);
});

test("a visitor without a token sees neither authors nor undone writes", async () => {
  await post("public/a", { status: "draft" });
  await post("public/a", { status: "mistaken" }, JOB);
  await post("public/b", { status: "mistaken" }, JOB);
  await node.repair("undo", { author: "job", prefix: "public/" });
  const visitor = await newTab(browser);
  for (const [address, text] of [
    ["/artifact?id=public/a", "History"],
    ["/artifact?id=public/b", "There is no such artifact"],
    ["/activity?prefix=public/", "public/a draft"],
    ["/activity?author=someone", "Sign in"],
  ]) {
    await visitor.goto(`${node.url}/console${address}`);
    await shows(visitor, text);
    assert.doesNotMatch(await visitor.innerText("main"), /mistaken|job|ops/);
  }
  await visitor.close();
});
