// The pages of environments, over a history with a backport and a revert.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";

import { isSound, launch, open, shows } from "./support/browser.js";
import { Cluster, OTHER_TENANT } from "./support/cluster.js";
import { pullRequest, SCRIPT } from "./support/story.js";

const MARKUP = `**Bold** [link](https://acme.example) @name ${SCRIPT}`;

let browser, cluster, node, tab, first, head;

const deploy = (name, commit) => node.call("PUT", `/environments/${name}`, { commit: `acme/web@${commit}` });
const visit = (address) => tab.goto(`${node.url}/console${address}`);
const row = (number) => `[data-key="acme/web#${number}"]`;

before(async () => {
  [browser, cluster] = await Promise.all([launch(), Cluster.start(["eu"], { hasQueue: true, runner: "external" })]);
  [node] = cluster.nodes;
  first = await cluster.merge("Load pictures lazily (#1)");
  const reverted = await cluster.merge("Shorten the login code (#2)");
  await cluster.merge(`Revert "Shorten the login code" (#3)\n\nThis reverts commit ${reverted}.`);
  await cluster.merge(`${MARKUP} (#4)`);
  head = await cluster.merge("Stop charging twice (#5)");
  const message = `Stop charging twice (#6)\n\n(cherry picked from commit ${head})`;
  const backport = cluster.git("commit-tree", "HEAD^{tree}", "-p", reverted, "-m", message);
  cluster.git("tag", "v1.0.1", backport);
  await deploy("staging", head);
  await deploy("production", first);
  await deploy("production", backport);
  tab = await open(browser, node);
});

after(() => browser.close());

test("the matrix shows a backport and a revert, and titles stay text", async () => {
  await shows(tab, ["v1.0.1", "The next deployment adds 1 change and removes 1"], ".places");
  await visit("/environments");
  await shows(tab, ["It waits for production", "reverted by #3", MARKUP]);
  const cells = await tab
    .locator(".board tbody tr")
    .evaluateAll((rows) =>
      rows.map((row) => [row.dataset.key, ...[...row.querySelectorAll(".cell")].map((cell) => cell.className)]),
    );
  assert.deepEqual(cells, [
    ["acme/web#5", "cell has tip", "cell has"],
    ["acme/web#4", "cell has", "cell"],
    ["acme/web#2", "cell", "cell has tip"],
    ["acme/web#1", "cell has", "cell has"],
  ]);
  assert.equal(await tab.locator(row(5)).getByRole("link", { name: "as backport #6" }).count(), 1);
  await isSound(tab);
});

test("an environment tells what waits, and what each deployment brought or removed", async () => {
  await visit("/environment?name=production");
  await shows(tab, [MARKUP, /Leaves.*#2.*reverted by #3/], "#waiting li");
  await shows(tab, [/v1\.0\.1.*Brought 2 changes.*as backport #6/, "The first deployment"], "#history li");
  await deploy("production", first);
  await shows(tab, "Removed 2 changes", "#history");
  await isSound(tab);
});

test("the last deployment of a page is compared with the first of the next", async () => {
  for (let count = 0; count < 11; count++) await deploy("canary", count % 2 ? head : first);
  await visit("/environment?name=canary");
  await shows(tab, "Brought 2 changes", "#history .rows > li:nth-child(10)");
  await tab.getByRole("link", { name: "Older deployments" }).click();
  await node.call("DELETE", "/environments/canary");
  await shows(tab, ["The first deployment", "was deleted"]);
});

test("the search finds titles and environments", async () => {
  await visit("/where?q=bold");
  await shows(tab, [MARKUP, "running in staging"]);
  await visit("/where?q=PRODUCT");
  await shows(tab, "production", ".places");
});

test("a pull request whose merge was never reported is merged on every page", async () => {
  await node.direct("pictures", "Load them lazily.", { pr_url: pullRequest(1) });
  await visit("/directive?id=pictures");
  await shows(tab, ["acme/web#1 is merged", "v1.md merged"]);
});

test("the trunk of an external queue names authors and environments", async () => {
  await visit("/trunk");
  await shows(tab, /Not reported.*Stop charging twice.*by tests.*staging/, "#line li");
});

test("a new tag and a new commit appear without a reload", async () => {
  await visit("/environments");
  cluster.git("tag", "v1.1.0");
  await shows(tab, "v1.1.0", ".places");
  await cluster.merge("Add Portuguese (#7)");
  await shows(tab, "Not in staging", row(7));
});

test("thirty environments fit, also one that runs no known commit", async () => {
  await Promise.all(Array.from({ length: 27 }, (_, number) => deploy(`region-${number}`, head)));
  await node.call("PUT", "/environments/cache", { image: "vendor/cache:7" });
  await shows(tab, /vendor\/cache:7.*Not a known commit/, ".places li");
  assert.deepEqual([await tab.locator(".places li").count(), await tab.locator(".place").count()], [30, 29]);
  await isSound(tab);
  await visit("");
  await shows(tab, "All 30 environments");
});

test("the lists of the API are bounded, and belong to one tenant", async () => {
  for (const list of ["/rollout/environments", "/rollout/changes"]) {
    assert.equal((await node.get(`${list}?limit=2`)).items.length, 2);
    await assert.rejects(node.get(`${list}?limit=101`), /must be 1 to 100/);
    await assert.rejects(node.get(`${list}?repository=acme/other`), /is not followed/);
    const other = await node.call("GET", list, undefined, { authorization: `Bearer ${OTHER_TENANT}` });
    assert.deepEqual(other.items, []);
  }
});

test("a red revert at the head is named, though it has no row", async () => {
  const portuguese = cluster.git("rev-parse", "HEAD");
  const commit = await cluster.merge(`Revert "Add Portuguese" (#8)\n\nThis reverts commit ${portuguese}.`);
  await node.call("POST", "/validation/queues/web%2Fmain/requests", { commit, colour: "red" });
  await visit("/environments");
  await shows(tab, /The head of main is red: Revert "Add Portuguese"/, ".head");
  await isSound(tab);
});
