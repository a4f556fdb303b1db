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

const PHONE = { viewport: { width: 390, height: 664 }, hasTouch: true };

const set = (artifact, status, fields = {}, client = colleague) =>
  client.post("/projections/transitions", { body: { ...transition(artifact, status).body, ...fields } });
const click = (page, name) => page.getByRole("button", { name }).click();
const isSaved = (page) => page.locator("body:has(footer:empty):not(:has([role=alert]))").waitFor();

async function signedIn(user, endpoints) {
  const { stdout } = await run.dev("token", user, "--claim", 'groups=["web"]');
  return new Plimsoll({ endpoints, token: stdout.trim() });
}

/** Cuts the page's region off, lets the user approve a card there, and closes the tab. */
async function approveInPartition(t, profile, artifact, title) {
  await set(artifact, "in_review", { title });
  const page = await open(profile, "ann", artifact);
  // The other side must have the card too.
  await run.dev("heal");
  await run.dev("cut", "ap");
  t.after(() => run.dev("heal"));
  await click(page, "Approve");
  await shows(page, "aside", /Status: approvedApprove/);
  await isSaved(page);
  await page.close();
}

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
  for (const tab of tabs)
    await shows(tab, "[role=alert]", new RegExp(`You moved ${deleted} to approved, but .+ deleted it`));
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
    await shows(page, "[role=alert]", new RegExp(`You moved ${later} to approved, but .+ moved it to rejected`));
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
  assert.doesNotMatch(await next.evaluate(() => JSON.stringify(localStorage)), /plimsoll-edit|eyJ|"ann"/);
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

test("an approval that loses in a partition is reported in a new tab, readably on a phone, until it is dismissed", async (t) => {
  const artifact = "teams/web/partition";
  const title = "Log in <b>without</b> a password, on every device that a customer has";
  const profile = await newProfile(t, chromium, PHONE);
  await approveInPartition(t, profile, artifact, title);
  await set(artifact, "rejected", {}, await signedIn("eve", run.eu));
  await run.dev("heal");

  // The same user in another browser has not made this edit.
  const elsewhere = await open(await newProfile(t, chromium), "ann", artifact);
  await shows(elsewhere, "aside", /Status: rejected.*ann moved it to approved/);
  const page = await open(profile, "ann", "teams/web/login");
  const notice = page.getByRole("alert");
  await shows(page, "[role=alert]", `You moved ${title} to approved, but eve moved it to rejected.`);
  const [box, panel] = [await notice.boundingBox(), await page.locator("aside").boundingBox()];
  assert.ok(
    box.x >= 0 && box.x + box.width <= 390 && box.y >= 0 && box.y + box.height <= panel.y,
    JSON.stringify([box, panel]),
  );
  for (const button of await page.getByRole("button").all()) assert.ok((await button.boundingBox()).height >= 44);
  await hasCard(page, "rejected", /a customer has\s+conflict/);
  await notice.getByRole("link", { name: title }).click();
  await shows(page, "aside h2", title);
  assert.equal(await elsewhere.getByRole("alert").count(), 0);

  await click(page, "Dismiss");
  await isSaved(page);
  assert.equal(await page.evaluate(() => localStorage.length), 0);
  await click(page, "Reject");
  await elsewhere.locator("aside mark").waitFor({ state: "detached" });
});

test("an approval that has lost is reported even if a colleague has settled the conflict since", async (t) => {
  const artifact = "teams/web/settled";
  const profile = await newProfile(t, chromium);
  await approveInPartition(t, profile, artifact, "Settled");
  const eve = await signedIn("eve", run.eu);
  await set(artifact, "rejected", {}, eve);
  await run.dev("heal");
  await set(artifact, "rejected", {}, eve);
  await run.dev("heal");
  assert.equal((await colleague.projection(artifact)).lost, undefined);
  const page = await open(profile, "ann", artifact);
  await shows(page, "[role=alert]", "You moved Settled to approved, but eve moved it to rejected.");
});

test("an approval that loses to a deletion in a partition is reported with the card's title", async (t) => {
  const artifact = "teams/web/gone";
  const profile = await newProfile(t, chromium);
  await approveInPartition(t, profile, artifact, "Dark mode");
  await new Plimsoll({ endpoints: run.eu, token: run.token }).delete("/projection", {
    query: { artifact_id: artifact },
  });
  await run.dev("heal");
  const page = await open(profile, "ann", "teams/web/login");
  await shows(page, "[role=alert]", /You moved Dark mode to approved, but .+ deleted it/);
});

test("an offline click does not bring back a card that was deleted before it", async (t) => {
  const artifact = "teams/web/revived";
  await set(artifact, "draft", { title: "Print view" });
  const profile = await newProfile(t, chromium);
  const page = await open(profile, "ann", artifact);
  await profile.setOffline(true);
  await shows(page, "[role=status]", "Not connected");
  await colleague.delete("/projection", { query: { artifact_id: artifact } });
  // The page's estimate of the time is early by as much as a heartbeat took to arrive.
  await page.waitForTimeout(2_000);
  await click(page, "Reject");
  await hasCard(page, "rejected", "Print view");
  await profile.setOffline(false);
  await shows(page, "[role=alert]", /You moved Print view to rejected, but .+ deleted it/);
  assert.equal(await colleague.projection(artifact), null);
});

test("an offline approval has not lost if a colleague has approved too", async (t) => {
  const artifact = "teams/web/agreed";
  await set(artifact, "draft");
  const profile = await newProfile(t, chromium);
  const page = await open(profile, "ann", artifact);
  await approveOffline(profile, page, artifact);
  await set(artifact, "approved");
  await profile.setOffline(false);
  await isSaved(page);
  assert.deepEqual((await history(artifact)).slice(0, 2), ["approved by a colleague", "approved by ann"]);
});

test("of two offline clicks in two tabs the later shows in both, and neither has lost", async (t) => {
  const artifact = "teams/web/two-clicks";
  await set(artifact, "draft");
  const profile = await newProfile(t, chromium);
  const tabs = [await open(profile, "ann", artifact), await open(profile, "ann", artifact)];
  await approveOffline(profile, tabs[0], artifact);
  await click(tabs[1], "Move to review");
  for (const tab of tabs) await shows(tab, "footer", "not saved yet: 2");
  for (const tab of tabs) await hasCard(tab, "in_review", artifact);
  await profile.setOffline(false);
  for (const tab of tabs) await isSaved(tab);
  assert.deepEqual((await history(artifact)).slice(0, 2), ["in_review by ann", "approved by ann"]);
});

test("an edit that a full disk holds up says why, and a sign-out warns about it", async (t) => {
  const artifact = "teams/web/full";
  await set(artifact, "draft", { title: "Backups" });
  const page = await open(await newProfile(t, chromium), "ann", artifact);
  const json = { type: "urn:plimsoll:problem:disk-full", status: 507, title: "Disk full", detail: "the disk is full" };
  const headers = { "access-control-allow-origin": example.url };
  await page.route("**/projections/transitions", (route) =>
    route.fulfill({ status: 507, contentType: "application/problem+json", headers, json }),
  );
  await click(page, "Approve");
  await shows(page, "[role=alert]", "You moved Backups to approved. That is not saved yet: the disk is full.");
  const warnings = [];
  page.on("dialog", (dialog) => (warnings.push(dialog.message()) === 1 ? dialog.dismiss() : dialog.accept()));
  await click(page, "Sign out");
  await shows(page, "nav", "You are ann");
  await click(page, "Sign out");
  await shows(page, "nav", "Sign in as");
  assert.match(warnings[1], /not saved yet: 1\. They wait until ann signs in again/);
  await page.unroute("**/projections/transitions");
  await click(page, "ann");
  await until("it has arrived", async () => (await history(artifact))[0] === "approved by ann");
});

test("the keyboard leads from a card to its panel, and back", async (t) => {
  await set("teams/web/a-keyboard", "draft", { title: "Shortcuts" });
  const page = await open(await newProfile(t, chromium), "ann", "teams/web/login");
  const focused = () => page.evaluate(() => document.activeElement.textContent);
  // The second time, the card is selected already.
  for (let count = 0; count < 2; count++) {
    await page.getByRole("link", { name: "Shortcuts" }).press("Enter");
    await shows(page, "aside:focus", /ShortcutsStatus/);
  }
  for (const name of ["Close", "Approve"]) {
    await page.keyboard.press("Tab");
    assert.equal(await focused(), name);
  }
  await page.getByRole("button", { name: "Close" }).press("Enter");
  await shows(page, "aside", "Select a card");
  assert.equal(await focused(), "Shortcuts");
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
