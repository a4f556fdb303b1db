// Signing in and out, and what the session is good for.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createServer } from "node:http";
import { createInterface } from "node:readline";
import { after, before, test } from "node:test";

import { isSound, launch, newTab, open, shows, signIn } from "./support/browser.js";
import { ADMIN, BINARY, Cluster, READER, WRITER } from "./support/cluster.js";

let browser, node;

async function startNode(settings) {
  const [started] = (await Cluster.start(["eu"], { settings })).nodes;
  await started.post("spec-login", "approved");
  return started;
}

before(async () => {
  [browser, node] = await Promise.all([launch(), startNode()]);
});

after(() => browser.close());

test("a refused token gets its reason, and the right one leads to the address that was opened", async () => {
  const tab = await newTab(browser);
  const response = await tab.goto(`${node.url}/console/artifact?id=spec-login&utm_source=chat`);
  assert.equal(response.status(), 401);
  assert.doesNotMatch(await tab.content(), /approved/);
  await isSound(tab);
  for (const [token, reason] of [
    ["wrong", "Check that you copied all of it"],
    [`acme:${ADMIN}`, "Enter only the secret"],
    [WRITER, "needs a token with the scope read"],
  ]) {
    await signIn(tab, token);
    await shows(tab, reason, "[role=alert]");
  }
  await isSound(tab);
  await signIn(tab, ` ${READER} `);
  await shows(tab, "approved");
  await shows(tab, "Signed in as viewer", "footer");

  await tab.getByRole("button", { name: "Sign out" }).click();
  await shows(tab, "Sign in", "h1");
  assert.deepEqual(await tab.context().cookies(), []);
  await tab.close();
});

test("scripts cannot read the cookie, it ends with the browser, and it does not open the API", async () => {
  const tab = await open(browser, node);
  assert.equal(await tab.evaluate(() => document.cookie), "");
  const [{ httpOnly, sameSite, expires, value }] = await tab.context().cookies();
  assert.deepEqual([httpOnly, sameSite, expires], [true, "Strict", -1]);
  for (const headers of [{ authorization: `Bearer ${value}` }, { cookie: `plimsoll_session=${value}` }]) {
    assert.equal((await fetch(`${node.url}/projections`, { headers })).status, 401);
  }
  await tab.close();
});

test("the cookie is for TLS only if the page is, and another site cannot sign a visitor in", async () => {
  const body = new URLSearchParams({ token: READER, next: "//forge.example" });
  const send = (headers) => fetch(`${node.url}/console/sign-in`, { method: "POST", body, headers, redirect: "manual" });
  const { headers } = await send({ origin: "https://plimsoll.example", "sec-fetch-site": "same-origin" });
  assert.match(headers.get("set-cookie"), /; Secure$/);
  assert.equal(headers.get("location"), "/console");
  assert.equal((await send({ origin: node.url })).status, 303);
  for (const site of [{ "sec-fetch-site": "cross-site" }, { origin: "http://other.example" }]) {
    const foreign = await send(site);
    assert.deepEqual([foreign.status, foreign.headers.get("set-cookie")], [403, null]);
  }
});

test("the policy allows nothing inline, and no other origin", async () => {
  const tab = await open(browser, node);
  const policy = (await tab.reload()).headers()["content-security-policy"];
  const sources = policy.split("; ").flatMap((directive) => directive.split(" ").slice(1));
  assert.deepEqual(new Set(sources), new Set(["'none'", "'self'"]));
  assert.match(policy, /^default-src 'none';.* frame-ancestors 'none'$/);
  await tab.close();
});

test("a link from another site, which brings no cookie, still shows the page", async () => {
  const link = `<a href="${node.url}/console/artifact?id=spec-login">spec</a>`;
  const chat = createServer((_, response) => response.setHeader("content-type", "text/html").end(link));
  await once(chat.listen(0, "127.0.0.1"), "listening");
  const tab = await open(browser, node);
  await tab.goto(`http://127.0.0.1:${chat.address().port}`);
  await tab.getByRole("link").click();
  await shows(tab, "approved");
  await shows(tab, "Artifacts", "nav");
  await tab.close();
  chat.close();
});

test("a session outlives a restart, and ends with its token", async () => {
  const own = await startNode();
  const tab = await open(browser, own, "/console/artifacts");
  await own.kill();
  await own.start();
  await own.post("spec-after", "draft");
  await shows(tab, "spec-after");

  await own.kill();
  await own.start({ settings: { PLIMSOLL_TOKENS: `acme:${READER}` } });
  await shows(tab, "Your token is no longer accepted");
  assert.doesNotMatch(await tab.content(), /spec-after/);
  await isSound(tab);
  await signIn(tab, READER);
  await shows(tab, "spec-after");
  await tab.close();
});

test("open projections need no sign-in, and the rest does", async () => {
  const own = await startNode({ PLIMSOLL_ANON_PROJECTIONS: "acme" });
  const tab = await newTab(browser);
  await tab.goto(own.url);
  await shows(tab, [/approved\s+1/, "This is the only node", "Sign in to see what needs attention"]);
  await tab.goto(`${own.url}/console/artifacts`);
  await shows(tab, "spec-login");
  await tab.goto(`${own.url}/console/artifact?id=spec-login`);
  await shows(tab, "History");
  assert.doesNotMatch(await tab.innerText("main"), /by ops/);
  await own.call("DELETE", "/projections/spec-login");
  await shows(tab, "There is no such artifact");
  await tab.getByRole("link", { name: "Directives" }).click();
  await shows(tab, "Sign in", "h1");
  await tab.close();
});

test("a page is one request for the rate limit", async () => {
  const [own] = (await Cluster.start(["eu"], { settings: { PLIMSOLL_RATE_PER_SECOND: "1", PLIMSOLL_RATE_BURST: "2" } }))
    .nodes;
  const body = new URLSearchParams({ token: READER });
  const signedIn = await fetch(`${own.url}/console/sign-in`, { method: "POST", body, redirect: "manual" });
  const load = () => fetch(`${own.url}/console`, { headers: { cookie: signedIn.headers.get("set-cookie") } });
  assert.match(await (await load()).text(), /Nothing here yet/);
  const statuses = (await Promise.all(Array.from({ length: 30 }, load))).map((response) => response.status);
  assert.ok(statuses.includes(429), `${statuses}`);
  const follow = async () => {
    const headers = { cookie: signedIn.headers.get("set-cookie"), accept: "text/event-stream" };
    for await (const first of (await fetch(`${own.url}/console`, { headers })).body)
      return Buffer.from(first).toString();
  };
  assert.ok((await Promise.all(Array.from({ length: 30 }, follow))).includes("event: busy\ndata:\n\n"));
});

test("plimsoll dev prints an address that needs no sign-in, and tells a story", async (t) => {
  const dev = spawn(BINARY, ["--output", "json", "dev", "--listen", "127.0.0.1:0"], { stdio: ["ignore", "pipe", 2] });
  t.after(() => dev.kill());
  let printed;
  for await (const line of createInterface({ input: dev.stdout })) {
    printed = JSON.parse(line);
    if (printed.console) break;
  }
  const tab = await newTab(browser);
  await tab.goto(printed.console);
  await shows(tab, ["has two pull requests for the same change", "eu-production runs"]);
  await isSound(tab);
  await tab.locator("#q-help").getByRole("link").click();
  await shows(tab, "In eu-production, not yet in us-production");
  await tab.getByRole("link", { name: "Environments" }).click();
  await shows(tab, ["reverted by #6", "Runs in eu-production #9", "adds 2 changes and removes 1", "Green since"]);
  if (process.env.README_SCREENSHOT) {
    await tab.setViewportSize({ width: 1100, height: 600 });
    await tab.screenshot({ path: `${process.env.README_SCREENSHOT}/console.png`, fullPage: true });
  }
  await tab.goto(`${printed.console}/artifact?id=spec-remember-device`);
  await shows(tab, ["acme/auth#52 counts", "acme/auth#51 was replaced"]);
  await isSound(tab);
  const links = await tab.getByRole("link", { name: "acme/auth#51" }).evaluateAll((all) => all.map((one) => one.href));
  assert.ok(links.length > 1);
  for (const link of links) assert.equal((await tab.goto(link)).status(), 200, link);
  await shows(tab, ["acme/auth#51", "replaced, removed or undone", "Open it at github.com"]);
  await isSound(tab);
  await tab.goto(`${printed.console}/where?q=acme/web%232`);
  await shows(tab, "Its own build failed");
  await tab.goto(`${printed.console}/packages`);
  assert.doesNotMatch((await tab.locator("main section").allInnerTexts()).join(), /plimsoll-validation/);
  await tab.goto(`${printed.console}/trunk`);
  await tab.getByRole("link", { name: "Log 2" }).click();
  await shows(tab, "a login code needs 6 digits", ".log");
  await isSound(tab);
  await tab.getByRole("link", { name: "As plain text" }).click();
  await shows(tab, "a login code needs 6 digits", "body > pre");
  assert.equal((await fetch(`${printed.url}/projections`)).status, 401);
  await tab.close();
});
