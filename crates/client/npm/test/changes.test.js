import assert from "node:assert/strict";
import { createServer } from "node:http";
import { after, before, test } from "node:test";

import { isOlder, isProblem, Plimsoll } from "@plimsoll/client";
import { devRun, Node, TOKEN, transition } from "./node.js";

let node;
let plimsoll;

before(async () => {
  node = await Node.start();
  plimsoll = new Plimsoll({ endpoints: node.url, token: TOKEN });
});

after(() => node.end());

/** Takes events up to one of a type, and gives them without those of `broken`. */
async function upTo(type, following) {
  const events = [];
  for (;;) {
    const { value, done } = await following.next();
    assert.ok(!done, `the feed ended after ${JSON.stringify(events)}`);
    if (value.type !== "broken" || type === "broken") events.push(value);
    if (value.type === type) return events;
  }
}

const post = (artifact, status) => plimsoll.post("/projections/transitions", transition(artifact, status));

test("what there is comes first, then each change", async () => {
  const first = await post("first");
  const following = plimsoll.followChanges();
  const [present, ready] = await upTo("ready", following);
  assert.deepEqual([present.type, present.artifact_id, present.status], ["present", "first", "in_review"]);
  assert.equal(present.committed_version, first.committed_version);
  assert.equal(ready.isResumed, false);
  const second = await post("second");
  const [change] = await upTo("change", following);
  assert.deepEqual([change.artifact_id, change.committed_version], ["second", second.committed_version]);
  await plimsoll.delete("/projections/{artifact_id}", { path: { artifact_id: "first" } });
  assert.equal((await upTo("change", following))[0].committed_version, null);
  await following.return();
});

test("nothing is missed over a restart of the node, and over one of the page", async () => {
  const following = plimsoll.followChanges({ listed: false });
  await upTo("ready", following);
  const change = upTo("change", following);
  await node.kill();
  await node.start();
  await post("after-restart");
  const [ready, told] = await change;
  assert.deepEqual([ready.type, ready.isResumed], ["ready", true]);
  assert.equal(told.artifact_id, "after-restart");
  await following.return();
  await post("while-away");
  // The node that knows the position is not the nearest one now.
  const other = await Node.start();
  const two = new Plimsoll({ endpoints: [other.url, node.url], token: TOKEN, keepOrder: true });
  const resumed = two.followChanges({ since: told.position });
  assert.equal((await upTo("change", resumed)).at(-1).artifact_id, "while-away");
  await resumed.return();
  const away = new Plimsoll({ endpoints: [other.url, "http://127.0.0.1:1"], token: TOKEN, patienceMs: 0 });
  const begun = away.followChanges({ since: told.position });
  assert.deepEqual(
    (await upTo("ready", begun)).map(({ type }) => type),
    ["gap", "ready"],
  );
  await begun.return();
  await other.end();
});

test("a position that is gone is a gap, after which all is told", async () => {
  const other = await Node.start();
  const two = new Plimsoll({ endpoints: other.url, token: TOKEN });
  const following = two.followChanges();
  await upTo("ready", following);
  const gap = upTo("gap", following);
  await other.kill();
  await other.forget();
  await other.start();
  await two.post("/projections/transitions", transition("anew"));
  await gap;
  const [present, ready] = await upTo("ready", following);
  assert.deepEqual([present.artifact_id, ready.isResumed], ["anew", false]);
  await following.return();
  await other.end();
});

test("a connection that has died silently is given up", async (t) => {
  const { eu, token, dev } = await devRun(t);
  const behind = new Plimsoll({ endpoints: eu, token });
  const following = behind.followChanges({ listed: false, silenceMs: 500 });
  await upTo("ready", following);
  await dev("hang", "eu");
  const [broken] = await upTo("broken", following);
  assert.match(broken.error.message, /nothing has come/);
  await dev("start", "eu");
  await behind.post("/projections/transitions", transition("after-silence"));
  assert.equal((await upTo("change", following)).at(-1).artifact_id, "after-silence");
  await following.return();
});

test("a refused feed ends, and so does one that nobody needs any more", async () => {
  const stranger = new Plimsoll({ endpoints: node.url, token: "wrong" });
  await assert.rejects(stranger.followChanges().next(), (error) => isProblem(error, "unauthenticated"));
  const stopping = new AbortController();
  const following = plimsoll.followChanges({ listed: false, signal: stopping.signal });
  await upTo("ready", following);
  stopping.abort();
  assert.equal((await following.next()).done, true);
});

test("a node that refuses the feed alone is not asked again and again", async () => {
  let asked = 0;
  const full = createServer((request, response) => {
    asked += request.url.startsWith("/projections") ? 1 : 0;
    const problem = { type: "urn:plimsoll:problem:rate-limited", title: "Too many requests", status: 429, detail: "" };
    response.writeHead(429, { "content-type": "application/problem+json" }).end(JSON.stringify(problem));
  });
  const ended = createServer((_, response) => response.writeHead(200, { "content-type": "text/event-stream" }).end());
  const urls = [];
  for (const server of [full, ended]) {
    await new Promise((resolve) => server.listen(0, "127.0.0.1", resolve));
    urls.push(`http://127.0.0.1:${server.address().port}`);
  }
  const stopping = new AbortController();
  const events = [];
  setTimeout(() => stopping.abort(), 1_500);
  const posting = setInterval(() => post("busy"), 100);
  const { signal } = stopping;
  const two = new Plimsoll({ endpoints: [urls[0], node.url], token: TOKEN, keepOrder: true });
  for await (const event of two.followChanges({ listed: false, signal })) events.push(event.type);
  clearInterval(posting);
  assert.equal(events.filter((type) => type === "gap").length, 1, `${events}`);
  assert.ok(asked < 5, `${asked} requests`);
  const restless = new Plimsoll({ endpoints: urls[1], token: TOKEN });
  const [broken] = await upTo("broken", restless.followChanges());
  assert.match(broken.error.message, /ended the feed/);
  full.close();
  ended.close();
});

test("a page goes back to the nearest node once it is back", async () => {
  const other = await Node.start();
  const two = new Plimsoll({ endpoints: [node.url, other.url], token: TOKEN, patienceMs: 500, keepOrder: true });
  const following = two.followChanges({ listed: false });
  await upTo("ready", following);
  await node.kill();
  const elsewhere = await upTo("ready", following);
  assert.deepEqual(
    elsewhere.map(({ type }) => type),
    ["gap", "ready"],
  );
  await node.start();
  const direct = new Plimsoll({ endpoints: other.url, token: TOKEN });
  const posting = setInterval(() => direct.post("/projections/transitions", transition("there")), 200);
  await upTo("gap", following);
  clearInterval(posting);
  await upTo("ready", following);
  await post("here-again");
  assert.equal((await upTo("change", following)).at(-1).artifact_id, "here-again");
  await following.return();
  await other.end();
});

test("a prefix leaves out other artifacts, and a change has its status or the version of its retirement", async () => {
  for (const artifact of ["specs/a", "specs-old/a"]) await post(artifact);
  const following = plimsoll.followChanges({ prefix: "specs/" });
  const [present, ready] = await upTo("ready", following);
  assert.deepEqual([present.artifact_id, ready.type], ["specs/a", "ready"]);
  for (const artifact of ["specs-old/a", "specs/a"]) await post(artifact, "merged");
  const [change] = await upTo("change", following);
  assert.deepEqual([change.artifact_id, change.status], ["specs/a", "merged"]);
  const path = { artifact_id: "specs/a" };
  await plimsoll.delete("/projections/{artifact_id}", { path });
  const [{ retired_version }] = await upTo("change", following);
  assert.ok(isOlder(change.committed_version, retired_version));
  const read = plimsoll.get("/projections/{artifact_id}", { path });
  await assert.rejects(read, ({ problem }) => problem.retired_version === retired_version);
  await following.return();
});
