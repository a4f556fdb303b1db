// The counts by status and the lists of artifacts, for each tenant.

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";

import { launch, open, shows } from "./support/browser.js";
import { ADMIN, Cluster, OTHER_TENANT, READER, until } from "./support/cluster.js";

let browser, node;

const showsTotal = (tab, total) => shows(tab, new RegExp(`All\\s+${total}(?!\\d)`), "#statuses");

before(async () => {
  const started = await Promise.all([launch(), Cluster.start()]);
  [browser, node] = [started[0], started[1].nodes[0]];
});

after(() => browser.close());

test("each tenant has its own counts, which stay current when the first page closes", async () => {
  const first = await open(browser, node);
  await node.post("spec-1", "draft");
  await showsTotal(first, 1);
  const second = await open(browser, node);
  const other = await open(browser, node, "/console", { token: OTHER_TENANT });
  await first.close();
  await node.post("spec-2", "draft");
  await showsTotal(second, 2);
  const transition = { artifact_id: "theirs", transition_id: "1", status: "draft", produced_refs: [] };
  await node.call("POST", "/projections/transitions", transition, { authorization: `Bearer ${OTHER_TENANT}` });
  await showsTotal(other, 1);
  await node.call("DELETE", "/projections/spec-1");
  await showsTotal(second, 1);
  await Promise.all([second.close(), other.close()]);
});

test("a list belongs to one tenant and one address, and a reload shows each write", async () => {
  const address = "/console/artifacts?prefix=listed/";
  await node.post("listed/alpha", "draft");
  const own = await open(browser, node);
  const other = await open(browser, node, "/console", { token: OTHER_TENANT });
  const load = async (query, tab = own) => {
    const response = await tab.goto(node.url + address + query);
    assert.equal(response.status(), 200);
    const page = await response.text();
    return ["alpha", "beta"].filter((name) => page.includes(name));
  };
  assert.deepEqual(await load(""), ["alpha"]);
  assert.deepEqual(await load("", other), []);
  await node.post("listed/beta", "accepted");
  assert.deepEqual(await load(""), ["alpha", "beta"]);
  assert.deepEqual(await load("&group=accepted"), ["beta"]);
  await node.call("DELETE", "/projections/listed%2Fbeta");
  assert.deepEqual(await load(""), ["alpha"]);
  await Promise.all([own.close(), other.close()]);
});

test("the counts stay right when the token of the first page moves to another tenant", async () => {
  const file = join(node.cluster.folder, "tokens");
  const giveReaderTo = (tenant) => writeFileSync(file, `acme:${ADMIN}:read+write\n${tenant}:${READER}:read\n`);
  giveReaderTo("acme");
  const settings = { PLIMSOLL_TOKENS: undefined, PLIMSOLL_TOKENS_FILE: file };
  const [own] = (await Cluster.start(["eu"], { settings })).nodes;
  const first = await open(browser, own, "/console", { token: READER });
  await own.post("spec-1", "draft");
  await showsTotal(first, 1);
  const second = await open(browser, own);
  giveReaderTo("globex");
  const read = () => own.call("GET", "/status-groups", undefined, { authorization: `Bearer ${READER}` });
  await until("the token has moved", async () => (await read()).items.length === 0);
  await own.post("spec-2", "draft");
  await showsTotal(second, 2);
});
