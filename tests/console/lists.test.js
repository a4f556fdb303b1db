// Lists that are longer than a page. `npm run measure` has the full amounts.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";

import { launch, open, shows } from "./support/browser.js";
import { Cluster } from "./support/cluster.js";
import { pullRequest } from "./support/story.js";

let browser, node;

before(async () => {
  const started = await Promise.all([launch(), Cluster.start()]);
  [browser, node] = [started[0], started[1].nodes[0]];
});

after(() => browser.close());

const follow = (tab, name) => Promise.all([tab.waitForEvent("load"), tab.getByRole("link", { name }).click()]);

test("filters, searches and counts cover all of many artifacts", async () => {
  await node.postMany(10_050, (number) => [`spec-${`${number}`.padStart(5, "0")}`, number % 5_020 ? "draft" : "rare"]);
  const tab = await open(browser, node, "/console/artifacts");
  const names = () => tab.locator("tbody th a").allInnerTexts();
  await shows(tab, ["draft 10,047", "spec-10049", "Rows 1 to 100 of 10,050"]);
  await follow(tab, "Next page");
  assert.deepEqual([(await names()).length, (await names())[0]], [100, "spec-09949"]);
  await tab.goto(`${node.url}/console/artifacts?status=rare`);
  assert.deepEqual(await names(), ["spec-10040", "spec-05020", "spec-00000"]);
  await tab.goto(`${node.url}/console/artifacts?order=id&search=-10049`);
  assert.deepEqual(await names(), ["spec-10049"]);
  await tab.close();
});

test("an old revision and a directive of a later page are in the tree", async () => {
  for (let number = 1; number <= 12; number++) {
    await node.direct("plans/z", `Plan ${number}.`, { pr_url: pullRequest(number) });
  }
  await Promise.all(Array.from({ length: 100 }, (_, number) => node.direct(`plans/a${number}`, "Plan.")));
  const tab = await open(browser, node, "/console/revision?id=plans/z&version=1");
  await shows(tab, "v1.md", ".tree [aria-current]");
  await follow(tab, "Older");
  assert.deepEqual(await tab.locator("#part a").allInnerTexts(), ["v2.md", "v1.md"]);
  await tab.goBack();
  await follow(tab, "More");
  assert.deepEqual(await tab.locator("#part > li > a").allInnerTexts(), ["z"]);
  await tab.close();
});

test("the latest changes name their authors, and a retirement leads to the retired artifact", async () => {
  await node.post("specs/kept", "draft");
  await node.post("specs/dropped", "approved");
  await node.call("DELETE", "/projections/specs%2Fdropped");
  const tab = await open(browser, node);
  await shows(tab, ["specs/kept draft by ops", "specs/dropped was deleted by ops"], "#lately");
  await follow(tab, "specs/dropped");
  await shows(tab, [/Deleted .* ago by ops/, "plimsoll artifacts undelete specs/dropped", "approved by ops"]);
  await tab.close();
});
