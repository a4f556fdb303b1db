// The console of a team whose token is limited to prefixes. A test of the node checks each page for the data of other teams.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { dirname } from "node:path";
import { after, before, test } from "node:test";

import { isSound, launch, open, shows, signIn } from "./support/browser.js";
import { ADMIN, BINARY, Cluster } from "./support/cluster.js";
import { pullRequest } from "./support/story.js";

const SCOPES = ["projections:read", "projections:write", "projections:repair"];

let browser, node, web, tab;

const visit = (address, at = tab) => at.goto(`${node.url}/console${address}`);
const follow = (name, within = "main") =>
  Promise.all([tab.waitForEvent("load"), tab.locator(within).getByRole("link", { name }).first().click()]);
const createToken = (name, fields) => node.call("POST", "/tokens", { name, tenant: "acme", scopes: SCOPES, ...fields });

before(async () => {
  const settings = { PLIMSOLL_TOKENS: `acme:${ADMIN}:read+write+admin+tokens:ops` };
  const started = await Promise.all([launch(), Cluster.start(["eu"], { settings })]);
  [browser, node] = [started[0], started[1].nodes[0]];
  const name = { target_repo: "acme/web", idempotency_key: "login" };
  const opened = { kind: "resolved", ...name, number: 7, url: pullRequest(7), created_at: new Date().toISOString() };
  await node.post("teams/web/login", "In review", { kind: "pending", ...name }, opened);
  await node.post("shared/style", "Accepted");
  await node.post("teams/payroll/raises", "Secret");
  await node.direct("payroll", "Secret.");
  web = await createToken("web", { prefixes: ["teams/web/", "shared/"], write_prefixes: ["teams/web/"] });
  tab = await open(browser, node, "/console", { token: web.secret });
});

after(() => browser.close());

test("each link that a team is shown leads to a page that it may open, without the data of others", async () => {
  await shows(tab, [/All\s+2/, "Find an artifact", "teams/web/login In review", "Nothing."]);
  await shows(tab, ["begin with shared/ or teams/web/", "Signed in as web"], "footer");
  assert.deepEqual(await tab.locator(".top nav a").allInnerTexts(), ["Artifacts", "Activity", "Cluster"]);
  const found = new Set();
  for (const address of ["", "/artifacts", "/artifact?id=teams/web/login", "/activity", "/cluster"]) {
    await visit(address);
    await isSound(tab);
    const links = await tab.locator("a[href^='/']").evaluateAll((all) => all.map((one) => one.href));
    for (const link of links) found.add(link);
  }
  for (const link of found) {
    const response = await tab.request.get(link);
    assert.equal(response.status(), 200, link);
    assert.doesNotMatch(await response.text(), /payroll|secret\b(?! that you)|ledger/i, link);
  }
  await visit("/artifact?id=teams/web/login");
  assert.equal(await tab.locator("#refs a").getAttribute("href"), pullRequest(7));
  await follow("teams", ".path");
  await shows(tab, "1 of 1");
});

test("a page outside its rights says so, keeps the session, and opens with another token", async () => {
  const own = await open(browser, node, "/console", { token: web.secret });
  for (const [address, rule] of [
    ["/directives", "lacks the scope read"],
    ["/artifacts?prefix=teams/payroll/", "only artifacts whose ids begin with"],
    ["/artifact?id=teams/payroll/raises", "only artifacts whose ids begin with"],
  ]) {
    assert.equal((await visit(address, own)).status(), 403);
    await shows(own, ["Your token cannot open this page", rule]);
    await shows(own, "Signed in as web", "footer");
  }
  await isSound(own);
  await own.getByRole("link", { name: "sign in with another token" }).click();
  await signIn(own);
  await shows(own, "Secret");
  await own.close();
});

test("commands are shown only for what the token may repair, and work with it", async () => {
  for (const id of ["teams/web/typo", "shared/typo"]) {
    await node.post(id, "draft");
    await node.call("DELETE", `/projections/${encodeURIComponent(id)}`);
  }
  const poster = await createToken("web-ci", { scopes: SCOPES.slice(0, 2), prefixes: ["teams/web/"] });
  const other = await open(browser, node, "/console", { token: poster.secret });
  for (const [at, address] of [
    [tab, "/artifact?id=shared/typo"],
    [tab, "/activity?prefix=shared/"],
    [other, "/artifact?id=teams/web/typo"],
    [other, "/activity?prefix=teams/web/"],
  ]) {
    await visit(address, at);
    await shows(at, "Deleted");
    assert.equal(await at.locator(".command").count(), 0, address);
  }
  await other.close();
  await visit("/activity?author=ops");
  await shows(tab, "it changes only the artifacts whose ids begin with teams/web/", "#undo");
  await isSound(tab);
  await visit("/artifact?id=teams/web/typo");
  const env = { PATH: `${dirname(BINARY)}:${process.env.PATH}`, PLIMSOLL_URL: node.url, PLIMSOLL_TOKEN: web.secret };
  execFileSync("sh", ["-c", await tab.locator("#undelete .copy").getAttribute("data-copy")], { env, stdio: "pipe" });
  await shows(tab, /draft for \d/, ".lead");
});

test("a team without artifacts is told its prefix, and its page follows them until its token is revoked", async () => {
  const { secret, token } = await createToken("new", { prefixes: ["teams/new/"] });
  const own = await open(browser, node, "/console", { token: secret });
  await shows(own, "No artifact has an id that begins with teams/new/");
  await node.post("teams/payroll/later", "Secret");
  await node.post("teams/new/first", "draft");
  await shows(own, [/All\s+1/, "teams/new/first"]);
  assert.doesNotMatch(await own.content(), /payroll/);
  await node.call("DELETE", `/tokens/${token.id}`);
  await shows(own, "Your token is no longer accepted");
  await own.close();
});
