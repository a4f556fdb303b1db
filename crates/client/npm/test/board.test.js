// The example's signed-in users edit in a browser, against the nodes and the issuer of `plimsoll dev run`.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";

import { Plimsoll } from "@plimsoll/client";
import { hasCard, isCurrent, newProfile, serveExample, shows, startBrowser } from "./browser.js";
import { devRun, freePort, transition, until } from "./node.js";

const YEAR_MS = 365 * 24 * 3_600_000;

const endings = [];
let chromium;
let example;
let run;
let colleague;

before(async () => {
  const PORT = await freePort();
  chromium = await startBrowser();
  run = await devRun({ after: (end) => endings.push(end) }, ["--cors-origins", `http://localhost:${PORT}`]);
  example = await serveExample({ ...run.env, PORT, TOKEN_SECONDS: 10 });
  colleague = new Plimsoll({ endpoints: run.ap, token: run.token });
});

after(() => Promise.all([chromium.end(), example.end(), ...endings.map((end) => end())]));

const set = (artifact, status) => colleague.post("/projections/transitions", transition(artifact, status));
const click = (page, name) => page.getByRole("button", { name }).click();
const isSaved = (page) => page.locator("footer:empty").waitFor({ state: "attached" });

async function history(artifact) {
  const { items } = await colleague.history(artifact);
  return items.map(({ status, author }) => `${status} by ${/ann|bob|eve/.exec(author) ?? "a colleague"}`);
}

/** Opens a card in a new tab. */
async function open(profile, user, artifact) {
  const page = await profile.newPage();
  await page.goto(`${example.url}/#${artifact}`);
  await shows(page, "nav", "Sign in as");
  await click(page, user);
  await shows(page, "aside", "Status:");
  // The columns load after the card, and cannot load once a test has gone offline.
  await page.getByText("Loading…").first().waitFor({ state: "detached" });
  await isCurrent(page);
  return page;
}

async function approveOffline(profile, page, artifact) {
  await profile.setOffline(true);
  await shows(page, "[role=status]", "Not connected");
  await click(page, "Approve");
  await hasCard(page, "approved", artifact);
  await shows(page, "footer", "not saved yet: 1");
}

test("a user reads the cards of both teams, and can change only those of their own", async (t) => {
  const page = await open(await newProfile(t, chromium), "ann", "teams/api/limits");
  await page.locator("fieldset:disabled").waitFor();
  await page.getByRole("link", { name: "Log in with a passkey" }).click();
  await click(page, "Approve");
  await shows(page, "aside", /Status: approvedowner: annApprove/);
  assert.equal((await history("teams/web/login"))[0], "approved by ann");
  await click(page, "bob");
  await page.locator("fieldset:disabled").waitFor();
});

test("a card that was never opened can be edited offline, and a deletion meanwhile is reported in all tabs", async (t) => {
  const [kept, deleted] = ["teams/web/kept", "teams/web/deleted"];
  for (const artifact of [kept, deleted]) await set(artifact, "draft");
  const profile = await newProfile(t, chromium);
  const tabs = [await profile.newPage(), await profile.newPage()];
  for (const tab of tabs) {
    await tab.goto(example.url);
    await click(tab, "ann");
    await hasCard(tab, "in_review", "Rate limits");
    await hasCard(tab, "draft", deleted);
    await isCurrent(tab);
  }
  const [, page] = tabs;
  await profile.setOffline(true);
  await shows(page, "[role=status]", "Not connected");
  await page.getByRole("link", { name: "Rate limits" }).click();
  await page.locator("fieldset:disabled").waitFor();
  for (const artifact of [kept, deleted]) {
    await page.getByRole("link", { name: artifact }).click();
    await shows(page, "aside h2", artifact);
    await click(page, "Approve");
    await shows(page, "aside", "Status: approved (saving)");
    await hasCard(page, "approved", artifact);
  }
  await shows(page, "footer", "not saved yet: 2");
  await colleague.delete("/projection", { query: { artifact_id: deleted } });
  await profile.setOffline(false);
  for (const tab of tabs) await shows(tab, "[role=alert]", `${deleted} has lost: the artifact was deleted`);
  await shows(page, "aside", `${deleted} has no status`);
  await click(page, "Dismiss");
  for (const tab of tabs) await isSaved(tab);
  assert.deepEqual(await history(kept), ["approved by ann", "draft by a colleague"]);
});

test("a card moves to each column, and an empty name changes no owner", async (t) => {
  const artifact = "teams/web/search";
  const page = await open(await newProfile(t, chromium), "ann", artifact);
  const before = await history(artifact);
  for (const name of ["", "  "]) {
    await page.getByLabel("New owner").fill(name);
    await click(page, "Assign");
  }
  const moves = { Approve: "approved", "Move to review": "in_review", Reject: "rejected", "Move to draft": "draft" };
  for (const [button, column] of Object.entries(moves)) {
    await click(page, button);
    await hasCard(page, column, "Search as you type eve");
  }
  await isSaved(page);
  assert.equal((await history(artifact)).length, before.length + 4);
  await click(page, "Remove owner");
  await shows(page, "aside", /Status: draftApprove/);
});

test("a page asks only once for a sign-in, after a sign-out and after a session has ended", async (t) => {
  const page = await open(await newProfile(t, chromium), "ann", "teams/web/login");
  const asksOnce = async (selector) => {
    await shows(page, selector, "Sign in");
    const text = await page.locator("body").innerText();
    assert.equal(text.match(/sign in/gi).length, 1, text);
    assert.doesNotMatch(text, /out of date|Log in with a passkey|has ended/);
  };
  await click(page, "Sign out");
  await asksOnce("nav");
  await click(page, "bob");
  await page.locator("fieldset:disabled").waitFor();
  await page.route("**/token?*", (route) => route.fulfill({ status: 401 }));
  await page.reload();
  await asksOnce("[role=status]");
});

for (const [clock, skewMs] of Object.entries({ right: 0, early: -YEAR_MS, late: YEAR_MS })) {
  test(`an offline click loses only to what was decided later, with a clock that is ${clock}`, async (t) => {
    const [before, later] = [`teams/web/before-${clock}`, `teams/web/later-${clock}`];
    for (const artifact of [before, later]) await set(artifact, "draft");
    const profile = await newProfile(t, chromium);
    await profile.addInitScript((ms) => {
      const trueNow = Date.now;
      Date.now = () => trueNow() + ms;
    }, skewMs);
    const page = await open(profile, "ann", before);
    await page.getByRole("link", { name: later }).click();
    await shows(page, "aside", later);
    await approveOffline(profile, page, later);
    for (const artifact of [before, later]) await set(artifact, "rejected");
    // The page's estimate of the time is early by as much as a heartbeat took to arrive.
    await page.waitForTimeout(2_000);
    await page.getByRole("link", { name: before }).click();
    await click(page, "Approve");
    await profile.setOffline(false);
    await shows(page, "[role=alert]", `${later} has lost: a later change has replaced its status`);
    await hasCard(page, "rejected", later);
    await click(page, "Dismiss");
    await isSaved(page);
    assert.deepEqual((await history(later)).slice(0, 2), ["rejected by a colleague", "approved by ann"]);
    assert.deepEqual((await history(before)).slice(0, 2), ["approved by ann", "rejected by a colleague"]);
  });
}

test("an edit survives its tab, and waits for its own user", async (t) => {
  const artifact = "teams/web/closed";
  await set(artifact, "draft");
  const profile = await newProfile(t, chromium);
  const page = await open(profile, "ann", artifact);
  // A tab that closes is no longer offline, and its last request would arrive.
  await run.dev("stop", "ap");
  await click(page, "Approve");
  await shows(page, "footer", "not saved yet: 1");
  assert.doesNotMatch(await page.evaluate(() => JSON.stringify(localStorage)), /eyJ|"ann"/);
  await page.close();
  await run.dev("start", "ap");
  const next = await open(profile, "eve", artifact);
  await next.getByLabel("New owner").fill("eve");
  await click(next, "Assign");
  await isSaved(next);
  await shows(next, "aside", "Status: draft");
  await click(next, "ann");
  await shows(next, "aside", /Status: approvedowner: eveApprove/);
  assert.ok((await history(artifact)).includes("approved by ann"));
  assert.equal(await next.evaluate(() => localStorage.length), 0);
});

test("a second tab shows the edit of the first, and both together send one transition", async (t) => {
  const artifact = "teams/web/tabs";
  await set(artifact, "draft");
  const profile = await newProfile(t, chromium);
  const tabs = [await open(profile, "ann", artifact), await open(profile, "ann", artifact)];
  await approveOffline(profile, tabs[1], artifact);
  await hasCard(tabs[0], "approved", artifact);
  await profile.setOffline(false);
  for (const tab of tabs) await isSaved(tab);
  assert.deepEqual(await history(artifact), ["approved by ann", "draft by a colleague"]);
});

test("renewals show nothing, and a session that has ended asks for a sign-in and keeps its edit", async (t) => {
  const artifact = "teams/web/session";
  await set(artifact, "draft");
  const page = await open(await newProfile(t, chromium), "ann", artifact);
  await page.evaluate(() => {
    window.notices = new Set();
    const notice = document.querySelector("[role=status]");
    new MutationObserver(() => window.notices.add(notice.textContent)).observe(notice, { childList: true });
  });
  // The node ends the feed when its token expires.
  await page.waitForResponse(/changes/);
  await page.route("**/token?*", (route) => route.fulfill({ status: 401 }));
  await shows(page, "[role=status]", "Sign in");
  assert.deepEqual(await page.evaluate(() => [...window.notices]), ["Sign in to see the current board."]);
  await click(page, "Approve");
  await shows(page, "footer", "not saved yet: 1");
  await page.unroute("**/token?*");
  await click(page, "ann");
  await isSaved(page);
  await until("it has arrived", async () => (await history(artifact))[0] === "approved by ann");
});
