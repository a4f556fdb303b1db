// Open pages: they follow changes, and say when their node or its quorum is gone.

import assert from "node:assert/strict";
import { rmSync, statfsSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";

import { isSound, launch, open, shows, signIn } from "./support/browser.js";
import { Cluster, until } from "./support/cluster.js";
import { pullRequest } from "./support/story.js";

let browser, cluster, eu, us, ap;

before(async () => {
  [browser, cluster] = await Promise.all([launch(), Cluster.start(["eu", "us", "ap"], { hasQueue: true })]);
  [eu, us, ap] = cluster.nodes;
});

after(() => browser.close());

const BAR = "#node-gone";

/** With this reserve, a disk that has less free space counts as full. */
const RESERVE_MIB_MAX = 1_048_576;

test("changes at another node appear without a reload, and leave the reader's work alone", async () => {
  await us.post("spec-b", "draft");
  const tab = await open(browser, eu, "/console/artifacts");
  tab.on("load", () => tab.faults.push("reloaded"));
  await tab.locator("[name=search]").fill("half a wo");
  await tab.getByRole("link", { name: "spec-b" }).focus();
  await us.post("spec-a", "approved");
  await ap.post("spec-b", "merged");
  await shows(tab, [/^spec-a\s*approved/, /^spec-b\s*merged/], "tbody tr");
  assert.equal(await tab.locator("[name=search]").inputValue(), "half a wo");
  assert.equal(await tab.evaluate(() => document.activeElement.textContent), "spec-b");
  await us.call("DELETE", "/projections/spec-a");
  await tab.getByRole("link", { name: "spec-a" }).waitFor({ state: "detached" });
  assert.deepEqual(tab.faults, []);
  await tab.close();
});

test("the page of an artifact does not go back when its stream comes from a node that is behind", async () => {
  await eu.post("spec-ahead", "draft");
  const tab = await open(browser, eu, "/console/artifact?id=spec-ahead");
  const version = await tab.locator("[data-version]").getAttribute("data-version");
  const streamed = tab.waitForRequest((request) => request.resourceType() === "eventsource");
  await tab.evaluate(() => document.dispatchEvent(new Event("visibilitychange")));
  assert.equal(new URL((await streamed).url()).searchParams.get("shown"), version);
  const firstEvent = (shown) =>
    new Promise((resolve) => {
      const stream = new EventSource(`${location.href}&shown=${encodeURIComponent(shown)}`);
      const end = ({ type }) => {
        stream.close();
        resolve(type);
      };
      for (const name of ["page", "heartbeat"]) stream.addEventListener(name, end);
    });
  assert.equal(await tab.evaluate(firstEvent, version.replace(/^\d{4}/, "2200")), "heartbeat");
  assert.equal(await tab.evaluate(firstEvent, version.replace(/.{16}$/, "f".repeat(16))), "page");
  await tab.close();
});

test("a change that does not exist yet appears, and moves on", async () => {
  const tab = await open(browser, ap, `/console/where?q=${pullRequest(7)}`);
  await shows(tab, "This node knows no step of this pull request");
  await us.direct("login", "Log in.", { pr_url: pullRequest(7) });
  await shows(tab, "and not merged");
  await cluster.merge("Log in (#7)", "green");
  await shows(tab, "Green", "[aria-current=step]");
  await tab.close();
});

test("an open folder stays open, and current", async () => {
  await eu.direct("logout", "Log out.", { pr_url: pullRequest(8) });
  const tab = await open(browser, eu, "/console/directive?id=login");
  await tab.locator("[data-key=logout] summary").click();
  await shows(tab, "v1.md open", "[data-key=logout]");
  await us.direct("logout", "Log out everywhere.", { pr_url: pullRequest(9), state: "merged" });
  await shows(tab, ["revisions/ 2", "v2.md merged"], "[data-key=logout]");
  await tab.close();
});

test("a hidden tab gives up its connection, and catches up when it is seen", async () => {
  const streams = async () => /^plimsoll_event_streams (\d+)$/m.exec(await us.get("/metrics"))[1];
  const tab = await open(browser, us, "/console/artifacts");
  const setHidden = (hidden) => {
    Object.defineProperty(document, "hidden", { value: hidden, configurable: true });
    document.dispatchEvent(new Event("visibilitychange"));
  };
  await until("the tab has a stream", async () => (await streams()) === "1");
  await tab.evaluate(setHidden, true);
  await until("the stream has ended", async () => (await streams()) === "0");
  await us.post("spec-hidden", "draft");
  await tab.evaluate(setHidden, false);
  await shows(tab, "spec-hidden");
  await tab.close();
});

test("a node that hangs is noticed, and a page that waits for it sends its frame first", async () => {
  const [hanging, waiting] = [await open(browser, ap), await open(browser, eu)];
  const [{ name, value }] = await waiting.context().cookies();
  await ap.freeze();
  try {
    const response = await fetch(`${eu.url}/console/replicas?id=spec-b`, { headers: { cookie: `${name}=${value}` } });
    assert.match(await response.text(), /class="loading".*does not answer/s);
    await shows(hanging, "the node in ap does not answer", BAR);
  } finally {
    ap.process.kill("SIGCONT");
  }
  await hanging.locator(BAR).waitFor({ state: "hidden" });
  await Promise.all([hanging.close(), waiting.close()]);
});

test("when its node is killed, a page keeps its data, tells their age, and offers the other nodes", async () => {
  const tab = await open(browser, ap, "/console/artifact?id=spec-b");
  const other = await open(browser, ap, "/console/artifact?id=spec-b");
  await ap.kill();
  await shows(tab, "does not answer", `${BAR} span span`);
  await shows(tab, [/You see data from \d+ s ago/, "Continue at eu or us"], BAR);
  await shows(tab, "merged");
  const age = await tab.locator(`${BAR} time`).innerText();
  await until("the age has grown", async () => (await tab.locator(`${BAR} time`).innerText()) !== age);
  await isSound(tab);

  await other.locator(BAR).getByRole("link", { name: "us" }).click();
  await signIn(other);
  assert.equal(other.url(), `${us.url}/console/artifact?id=spec-b`);
  await shows(other, /ap does not answer/, "li");

  await us.post("spec-b", "released");
  await ap.start();
  await shows(tab, "released");
  await tab.locator(BAR).waitFor({ state: "hidden" });
  await Promise.all([tab.close(), other.close()]);
});

test("without a quorum, pages show what the node has, and say so", async () => {
  const [home, directive] = [await open(browser, eu), await open(browser, eu, "/console/directive?id=login")];
  await Promise.all([us.kill(), ap.kill()]);
  await shows(home, "No contact with any other region", "#attention li:only-child");
  const report = { commit: `acme/web@${cluster.git("rev-parse", "HEAD")}` };
  await eu.call("PUT", "/environments/eu-production", report, { prefer: "respond-async" });
  await shows(home, "eu-production pending", ".places");
  await shows(directive, ["This node has no quorum of the ledger", "Log in."]);
  await shows(directive, "No contact with any other region", "footer");
  await isSound(home);
  await isSound(directive);
  await home.locator("#attention").getByRole("link", { name: "No contact with" }).click();
  await shows(home, ["eu is probably cut off", "1 of 3 voters is in contact", "They have 2 of 3 voters"]);
  await isSound(home);

  await us.start();
  await directive.locator(".notice").waitFor({ state: "detached" });
});

test("a cluster without a ledger shows its artifacts, and how to form one", async () => {
  const [node] = (await Cluster.start(["eu-central-1", "us-east-2"], { hasLedger: false })).nodes;
  await node.post("spec-a", "draft");
  const tab = await open(browser, node);
  await shows(tab, ["Nothing. All regions are up to date.", "eu-central-1 spec-a draft"]);
  await isSound(tab);
  await tab.getByRole("link", { name: "Directives" }).click();
  await shows(tab, ["This cluster has no ledger yet", "plimsoll cluster init"]);
  await isSound(tab);
  await node.call("POST", "/cluster/ledger");
  await shows(tab, "There are no directives yet");
});

test("a node with a full disk says so, and a download that fails does not follow its address", async (context) => {
  const { bavail, bsize } = statfsSync(tmpdir());
  if (bavail * bsize >= RESERVE_MIB_MAX * 2 ** 20) return context.skip("the disk has more room than any reserve");
  const [node] = (await Cluster.start()).nodes;
  await node.post("spec-a", "draft");
  const { id } = node.push("site", "acme/web@1", { "index.html": "Hello" });
  const [home, artifact] = [await open(browser, node), await open(browser, node, "/console/artifact?id=spec-a")];
  await node.kill();
  await node.start({ settings: { PLIMSOLL_RESERVE_MIB: `${RESERVE_MIB_MAX}` } });
  await shows(home, "This node's disk is full", "#attention");
  await shows(artifact, "This node's disk is full", ".notice");
  await isSound(home);

  await node.kill();
  rmSync(join(node.cluster.folder, node.host, "blobs"), { recursive: true });
  await node.start();
  await artifact.locator(".notice").waitFor({ state: "detached" });
  await home.goto(`${node.url}/console/package?id=${id}`);
  await home.getByRole("link", { name: "index.html" }).click();
  await shows(home, "Reload this page to try again.");
  assert.equal(await home.locator("body[data-live]").count(), 0);
});
