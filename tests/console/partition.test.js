// The page of the cluster: a cut that the node is not told about, and the trial of `plimsoll dev`.

import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { after, before, test } from "node:test";

import { isSound, launch, newTab, open, shows } from "./support/browser.js";
import { BINARY, Cluster } from "./support/cluster.js";

let browser;

before(async () => {
  browser = await launch();
});

after(() => browser.close());

test("a region that stops answering is in the headline long before its connection ends", async (t) => {
  // With heartbeats a minute apart, only probes can notice anything.
  const cluster = await Cluster.start(["eu", "us", "ap"], { settings: { PLIMSOLL_PULSE_MS: "60000" } });
  const [eu, , ap] = cluster.nodes;
  const [tab, home] = [await open(browser, eu, "/console/cluster"), await open(browser, eu)];
  await shows(tab, "In contact with all regions", "h1");
  await shows(home, ["In contact with all regions", /eu\s*This region/, /ap\s*Up to date/], "#contact");

  // A stopped process keeps its connections open, as a network that drops packets does.
  ap.process.kill("SIGSTOP");
  const cutAt = Date.now();
  await shows(tab, "No contact with ap", "h1");
  t.diagnostic(`the headline took ${Date.now() - cutAt} ms`);
  await shows(tab, ["silent for", "2 of 3 voters are in contact", "In ap, if it is running"]);
  await shows(tab, "No contact with ap", "footer");
  await shows(home, "No contact with ap", "#attention");
  await shows(home, "No contact with ap", "#staleness");
  await shows(home, /ap\s*No contact/, "#contact .map");
  await isSound(tab);

  ap.process.kill("SIGCONT");
  await shows(tab, "In contact with all regions", "h1");
  await Promise.all([tab.close(), home.close()]);
});

test("on a phone, the warning and the first row of a list are on the first screen", async () => {
  const [eu, us] = (await Cluster.start(["eu", "us", "ap"])).nodes;
  const statuses = ["draft", "proposed", "accepted", "final", "rejected", "deferred", "withdrawn", "active", "merged"];
  await eu.postMany(120, (number) => [`team-${number % 4}/spec-${number}`, statuses[number % statuses.length]]);
  // What Safari leaves of the screen of an iPhone.
  const viewport = { width: 390, height: 664 };
  const tab = await open(browser, eu, "/console/artifacts", { viewport });
  us.process.kill("SIGSTOP");
  await shows(tab, "No contact with us", "#staleness");
  for (const selector of ["#staleness", ".documents tbody th"]) {
    const { y, height } = await tab.locator(selector).first().boundingBox();
    assert.ok(y + height <= viewport.height, `${selector} ends at ${y + height} px`);
  }
  await isSound(tab);
  await tab.locator(".shown").scrollIntoViewIfNeeded();
  assert.equal((await tab.locator("#staleness").boundingBox()).y, 0);
  us.process.kill("SIGCONT");
  await tab.locator("#staleness").waitFor({ state: "detached" });
  await tab.close();
});

test("the buttons of plimsoll dev cut a region off, the earlier status is reported as lost, and both attributes survive", async (t) => {
  const dev = spawn(BINARY, ["dev", "--listen", "127.0.0.1:0"], { stdio: ["ignore", "pipe", 2] });
  t.after(() => dev.kill());
  let address;
  for await (const line of createInterface({ input: dev.stdout })) {
    address = line.match(/^Try a partition in a browser: (.*)/)?.[1];
    if (address) break;
  }
  const tab = await newTab(browser);
  await tab.goto(address);
  const press = (region, name) => tab.locator(`.sides [data-key=${region}]`).getByRole("button", { name }).click();
  const answers = () => tab.locator(".sides .answer").allInnerTexts();
  await shows(tab, "All regions agree.");

  const post = (headers) =>
    fetch(new URL("trial", address), { method: "POST", body: "cut=ap", headers, redirect: "manual" });
  for (const headers of [{ origin: "https://other.example" }, { "sec-fetch-site": "same-site" }]) {
    assert.equal((await post(headers)).status, 403);
  }

  await press("ap", "Cut off");
  await shows(tab, ["ap is cut off.", "No contact with ap"]);
  await press("eu", "Accepted");
  await shows(tab, "Accepted", ".sides [data-key=us] .answer");
  await press("ap", "Rejected");
  await shows(tab, "The regions disagree.");
  assert.deepEqual(await answers(), ["Accepted", "Accepted", "Rejected"]);
  await isSound(tab);
  if (process.env.README_SCREENSHOT) {
    await tab.setViewportSize({ width: 1100, height: 930 });
    await tab.evaluate(() => window.scrollTo(0, 0));
    await tab.screenshot({ path: `${process.env.README_SCREENSHOT}/partition.png` });
  }

  await tab.getByRole("button", { name: "Reconnect ap" }).click();
  await shows(tab, [/Rejected won, because it was set \d+ m?s later/, "In contact with all regions"]);
  assert.deepEqual(await answers(), ["Rejected", "Rejected", "Rejected"]);
  await shows(tab, /Rejected by \S+ in ap/, ".decisions .won");
  await shows(tab, /Accepted by \S+ in eu/, ".decisions .lost");
  await isSound(tab);
  await tab.getByRole("link", { name: "the conflict" }).click();
  await shows(tab, "plimsoll set web/specs/gift-wrapping Accepted", ".decisions .lost");
  await tab.goto(address);
  await press("us", "Rejected");
  await shows(tab, "All regions agree.", ".outcome");

  for (const body of ["region=eu&attribute=owner=zoe", "region=eu&attribute=x=ann", "region=x&attribute=owner=ann"]) {
    assert.equal((await fetch(new URL("trial", address), { method: "POST", body })).status, 400, body);
  }

  const chosen = () => tab.locator(".setting [aria-pressed]").allInnerTexts();
  await press("ap", "Cut off");
  await press("eu", "ben");
  await shows(tab, "ben", ".sides [data-key=us] [aria-pressed]");
  await press("ap", "high");
  await shows(tab, "The regions disagree.");
  assert.deepEqual(await chosen(), ["ben", "low", "ben", "low", "ann", "high"]);
  await tab.getByRole("button", { name: "Reconnect ap" }).click();
  await shows(tab, ["both sides are merged", "in eu owner: ben kept", "in ap priority: high kept"], ".outcome");
  assert.deepEqual(await chosen(), ["ben", "high", "ben", "high", "ben", "high"]);
  assert.doesNotMatch(await tab.innerText(".outcome"), /Rejected/, "that was the first cut");

  // A write after the cut is no rival of one during the cut.
  await press("ap", "Cut off");
  await press("ap", "Draft");
  await shows(tab, "Draft", ".sides [data-key=ap] .answer");
  await tab.getByRole("button", { name: "Reconnect ap" }).click();
  await shows(tab, "All regions agree.", ".outcome");
  const env = { PLIMSOLL_URL: new URL(address).origin, PLIMSOLL_TOKEN: "dev-token" };
  execFileSync(BINARY, ["set", "web/specs/gift-wrapping", "Accepted"], { env });
  await shows(tab, "Accepted", ".sides [data-key=ap] .answer");
  await shows(tab, "All regions agree.", ".outcome");

  // The short tour has left the data of the other pages.
  for (const [page, text] of Object.entries({ packages: "history", directives: "login-flow", trunk: "Shorten" })) {
    await tab.goto(new URL(page, address).href);
    await shows(tab, text);
  }
  await tab.close();
});
