// Decisions that two regions make while they are apart: where the console shows the lost ones, and the commands that settle them.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { dirname } from "node:path";
import { after, before, test } from "node:test";

import { isSound, launch, newTab, open, shows } from "./support/browser.js";
import { ADMIN, BINARY, Cluster, until } from "./support/cluster.js";
import { SCRIPT } from "./support/story.js";

const ANN = "token-of-ann-in-the-console-tests";
const BEN = "token-of-ben-in-the-console-tests";
const HOSTILE = "hostile-token-of-the-console-tests";

const HOSTILE_ID = "-it's $HOME";
const HOSTILE_STATUS = `--${SCRIPT} $(echo no)`;

const numbered = (prefix, length) => Array.from({ length }, (_, number) => prefix + number);

/** As many artifacts as the first page shows. */
const REUSED = numbered("reused/", 5);

/** More than the page of all conflicts has rows. */
const MANY = 55;

const settings = {
  PLIMSOLL_TOKENS: [
    `acme:${ADMIN}:read+write+admin:ops`,
    `acme:${ANN}:write:ann`,
    `acme:${BEN}:write:ben`,
    `acme:${HOSTILE}:write:${SCRIPT}`,
  ].join(","),
  PLIMSOLL_ANON_PROJECTIONS: "acme",
};

let browser, eu, ap, tab;

const as = (token) => ({ authorization: `Bearer ${token}` });
const pathOf = (id) => `/projections/${encodeURIComponent(id)}`;
const remove = (node, token, id) => node.call("DELETE", pathOf(id), undefined, as(token));

function post(node, token, artifact_id, status, fields = {}) {
  const transition = { artifact_id, transition_id: crypto.randomUUID(), status, ...fields };
  return node.call("POST", "/projections/transitions", transition, as(token));
}

async function merged() {
  const digest = async (node) => (await node.get("/cluster")).digest;
  await until("the nodes are equal", async () => (await digest(eu)) === (await digest(ap)));
}

/** The writes of `inEu` and then those of `inAp`, each while the other node is down. So those in ap win. */
async function apart(inEu, inAp) {
  await merged();
  await ap.kill();
  await inEu();
  await eu.kill();
  await ap.start({ settings });
  await inAp();
  await eu.start({ settings });
  await merged();
}

const visit = (address, at = tab) => at.goto(`${ap.url}/console${address}`);
const visitArtifact = (id, at = tab) => visit(`/artifact?id=${encodeURIComponent(id)}`, at);
const loading = (act) => Promise.all([tab.waitForEvent("load"), act()]);
const follow = (name, within = "main") => loading(() => tab.locator(within).getByRole("link", { name }).click());
const listed = async () => (await tab.locator(".documents tbody th a").allInnerTexts()).sort();
const gone = (selector, at = tab) => at.locator(selector).waitFor({ state: "detached" });
const marked = (list) => tab.locator(`${list} li`).filter({ has: tab.locator(".pill", { hasText: /^lost$/ }) });

/** Pastes the command of a decision into a shell, and returns it. */
async function paste(side) {
  const text = await tab.locator(`.decisions .${side} .copy`).getAttribute("data-copy");
  const env = { PATH: `${dirname(BINARY)}:${process.env.PATH}`, PLIMSOLL_URL: eu.url, PLIMSOLL_TOKEN: ADMIN };
  execFileSync("sh", ["-c", text], { env, cwd: eu.cluster.folder, stdio: "pipe" });
  return text;
}

before(async () => {
  const started = await Promise.all([launch(), Cluster.start(["eu", "ap"], { hasLedger: false, settings })]);
  [browser, [eu, ap]] = [started[0], started[1].nodes];
  for (const id of ["login", "agreed", "deleted", "revived", "unchanged", HOSTILE_ID]) {
    await post(eu, ANN, id, "draft", { occurred_at: "2020-01-01T00:00:00Z" });
  }
  await apart(
    async () => {
      await post(eu, ANN, "login", "approved");
      await post(eu, ANN, "agreed", "approved");
      await post(eu, ANN, "deleted", "approved");
      await remove(eu, ANN, "revived");
      await post(eu, ANN, "unchanged", "draft", { occurred_at: "2020-01-02T00:00:00Z" });
      await post(eu, HOSTILE, HOSTILE_ID, HOSTILE_STATUS);
    },
    async () => {
      await post(ap, BEN, "login", "rejected");
      await post(ap, BEN, "agreed", "approved");
      await remove(ap, BEN, "deleted");
      await post(ap, BEN, "revived", "approved");
      await post(ap, BEN, "unchanged", "rejected", { occurred_at: "2020-01-03T00:00:00Z" });
      await post(ap, HOSTILE, HOSTILE_ID, SCRIPT, { by_person: true });
    },
  );
  tab = await open(browser, ap, "/console/sign-in");
});

after(() => browser.close());

test("each lost decision needs attention, also if a deletion has won", async () => {
  await visit("");
  const rows = [
    /eu\s*login has a lost decision\s*approved by ann lost to a later status/,
    /deleted has a lost decision\s*approved by ann lost to a deletion/,
    /revived has a lost decision\s*Its deletion by ann lost to a later status/,
    /2 Jan 2020\s*eu\s*unchanged has a lost decision/,
    `${HOSTILE_STATUS} by ${SCRIPT} lost`,
  ];
  await shows(tab, rows, "#attention li");
  assert.doesNotMatch(await tab.innerText("#attention"), /agreed|All conflicts/);
  await isSound(tab);
});

test("the list marks conflicted artifacts, and filters by them without another row of controls", async () => {
  await visit("/artifacts");
  await shows(tab, /rejected\s*Lost: approved/, '[data-key="id login"]');
  await shows(tab, "Lost: a deletion", '[data-key="id revived"]');
  await shows(tab, `Lost: ${HOSTILE_STATUS}`);
  assert.doesNotMatch(await tab.innerText('[data-key="id agreed"]'), /Lost/);
  await isSound(tab);

  await tab.setViewportSize({ width: 390, height: 664 });
  const topOf = async (locator) => Math.round((await locator.boundingBox()).y);
  const controls = async () => ({
    rows: await tab.locator("main nav").count(),
    tops: new Set(await Promise.all((await tab.locator("#fields a").all()).map(topOf))).size,
  });
  const unfiltered = await controls();
  await follow("conflicted", "#fields");
  assert.deepEqual(await listed(), [HOSTILE_ID, "login", "revived", "unchanged"]);
  await shows(tab, /All\s+4/, ".groups");
  assert.deepEqual([unfiltered, await controls()], Array(2).fill({ ...unfiltered, tops: 1 }));
  await isSound(tab);

  await tab.locator("[name=search]").fill("agreed");
  await loading(() => tab.getByRole("button", { name: "Search" }).click());
  await shows(tab, "No artifact matches.");
  await follow("Remove the filter conflicted");
  assert.deepEqual(await listed(), ["agreed"]);
  await visit("/artifacts?conflicted=false");
  assert.deepEqual(await listed(), ["agreed"]);
  await shows(tab, "not conflicted", "#fields");
});

test("the page of an artifact has both decisions side by side, also behind many later writes", async () => {
  for (const size of numbered("", 40)) await post(ap, BEN, "login", undefined, { attributes: { size } });
  await visitArtifact("login");
  await shows(tab, /rejected by ben in ap\s*\d+ \w+ \d{4}, \d\d:\d\d:\d\d UTC/, ".decisions .won");
  await shows(tab, /approved by ann in eu\s*\d+ \w+ \d{4}, \d\d:\d\d:\d\d UTC/, ".decisions .lost");
  const commands = await tab.locator(".decisions code").allInnerTexts();
  assert.deepEqual(commands, ["plimsoll set login rejected", "plimsoll set login approved"]);
  await isSound(tab);
  const [won, lost] = await Promise.all((await tab.locator(".decisions > li").all()).map((card) => card.boundingBox()));
  assert.ok(won.y === lost.y && won.x + won.width < lost.x, JSON.stringify([won, lost]));
});

test("a reader without a token sees the decisions, but not their authors", async () => {
  const anonymous = await newTab(browser);
  await visitArtifact("login", anonymous);
  await shows(anonymous, ["rejected in ap", "approved in eu"], ".decisions");
  await visit("/conflicts", anonymous);
  assert.doesNotMatch(await anonymous.innerText("main"), /\b(ann|ben)\b/);
  await anonymous.close();
});

test("the page of a deleted artifact has the status that its deletion beat", async () => {
  await visitArtifact("deleted");
  await shows(tab, "Deleted by ben in ap", ".decisions .won");
  await shows(tab, "approved by ann in eu", ".decisions .lost");
  await shows(tab, "plimsoll artifacts undelete deleted");
  assert.match(await marked("#history").innerText(), /approved by ann/);
  await isSound(tab);
});

test("a command that keeps the status settles the conflict in open pages, and the lost decision stays marked", async () => {
  const others = await Promise.all([tab.context().newPage(), tab.context().newPage()]);
  const rows = ['#attention a[href$="id=unchanged"]', '[data-key="id unchanged"]'];
  await Promise.all([visit("", others[0]), visit("/artifacts?conflicted=true", others[1])]);
  await Promise.all(others.map((other, place) => other.locator(rows[place]).waitFor()));
  await visitArtifact("unchanged");
  // A history omits other repeats of a status.
  assert.match(await marked("#history").innerText(), /2 Jan 2020.*draft.* by ann/s);

  assert.equal(await paste("won"), "plimsoll set unchanged rejected");
  await gone("#lost");
  await Promise.all(others.map((other, place) => gone(rows[place], other)));
  await Promise.all(others.map((other) => other.close()));
  await shows(tab, "rejected", ".head .lead");
  assert.match(await marked("#history").innerText(), /2 Jan 2020.*draft.* by ann/s);
  await follow("All its writes");
  assert.match(await marked("#writes").innerText(), /unchanged draft .* by ann/);
  await isSound(tab);
});

test("markup in a status and an author stays text, and the command brings that status back", async () => {
  await visitArtifact(HOSTILE_ID);
  await shows(tab, `${SCRIPT} by ${SCRIPT} in ap`, ".decisions .won");
  await shows(tab, `${HOSTILE_STATUS} by ${SCRIPT} in eu`, ".decisions .lost");
  assert.equal(await tab.locator("main img").count(), 0);
  await isSound(tab);
  await paste("lost");
  await gone("#lost");
  assert.equal((await ap.get(pathOf(HOSTILE_ID))).status, HOSTILE_STATUS);
});

test("a lost deletion is in the history and the activity, and its command deletes the artifact", async () => {
  await visitArtifact("revived");
  await shows(tab, "Deleted by ann in eu", ".decisions .lost");
  assert.match(await marked("#history").innerText(), /Deleted by ann/);
  await isSound(tab);
  assert.equal(await paste("lost"), "plimsoll artifacts delete revived");
  await shows(tab, /Deleted .* in eu by ops/, ".head");
  assert.equal(await tab.locator("#lost").count(), 0);
  await follow("All its writes");
  assert.match(await marked("#writes").innerText(), /revived Deleted by ann/);
});

test("a lost decision stays ahead of newer conflicts of ids", async () => {
  const reuse = (node, status) => Promise.all(REUSED.map((id) => post(node, ANN, id, status, { transition_id: id })));
  await apart(
    () => reuse(eu, "approved"),
    () => reuse(ap, "rejected"),
  );
  await visit("");
  await shows(
    tab,
    [/login has a lost decision.*reused\/\d has two transitions with one id/, "All conflicts"],
    "#attention",
  );
});

test("new conflicts appear in open pages, and the first page leads to all of them", async () => {
  const many = numbered("many/", MANY);
  const decide = (node, status) => Promise.all(many.map((id) => post(node, ADMIN, id, status, { by_person: true })));
  const artifact = await tab.context().newPage();
  await apart(
    () => decide(eu, "approved"),
    async () => {
      await decide(ap, "rejected");
      await Promise.all([visit(""), visitArtifact("many/7", artifact)]);
      await shows(artifact, "rejected", ".head .lead");
      assert.equal(await artifact.locator("#lost").count(), 0);
      assert.doesNotMatch(await tab.innerText("#attention"), /many/);
    },
  );
  await shows(artifact, "approved by ops in eu", ".decisions .lost");
  await artifact.close();
  await tab
    .locator("#attention li", { hasText: /many\/\d+ has a lost decision/ })
    .nth(4)
    .waitFor();
  assert.equal(await tab.locator("#attention li", { hasText: /Conflict/ }).count(), 5);

  await follow("All conflicts");
  await isSound(tab);
  const ids = () => tab.locator("#conflicts a > bdi").allInnerTexts();
  const first = await ids();
  await follow("Older conflicts");
  const all = [...first, ...(await ids())];
  const expected = ["deleted", "login", ...REUSED, ...many];
  assert.deepEqual(all.sort(), expected.sort());
});
