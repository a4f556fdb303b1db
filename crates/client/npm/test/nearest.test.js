// Which node gets a request, in simulated time.

import assert from "node:assert/strict";
import { test } from "node:test";

import { UnansweredError } from "@plimsoll/client";
import { World } from "./model.js";
import { transition } from "./node.js";

const post = (plimsoll) => plimsoll.post("/projections/transitions", transition("a"));
const retire = (plimsoll) => plimsoll.delete("/projection", { query: { artifact_id: "a" } });

/** The outcome of a call, and the nodes that have got it. */
async function outcomeOf(world, call) {
  const outcome = await world.settle(call);
  return { ...outcome, nodes: world.requests.splice(0).map((request) => request.split(" ")[0]) };
}

/** A client that has measured a near and a far node. */
async function warmedUp(t, options) {
  const world = World.of(t, { far: 200, near: 10 });
  const plimsoll = world.client(options);
  await outcomeOf(world, post(plimsoll));
  await world.pass(1_000);
  return { world, plimsoll };
}

test("even the first post goes to the nearest node, without a wait for far or hung ones", async (t) => {
  const world = World.of(t, { hung: 5, far: 300, near: 10 });
  world.hung.set("hung");
  const { nodes, ms } = await outcomeOf(world, post(world.client()));
  assert.deepEqual(nodes, ["near"]);
  assert.ok(ms < world.far.roundTripMs, `${ms} ms`);
});

test("nodes that are about equally near keep their order, and with keepOrder all do", async (t) => {
  const world = World.of(t, { far: 300, first: 60, second: 50 });
  for (const [keepOrder, wanted] of [
    [false, "first"],
    [true, "far"],
  ]) {
    const plimsoll = world.client({ keepOrder });
    for (let minute = 0; minute < 3; minute++) {
      assert.deepEqual((await outcomeOf(world, post(plimsoll))).nodes, [wanted]);
      await world.pass(60_000);
    }
  }
});

test("a slow first connection does not change the order", async (t) => {
  const world = World.of(t, { first: 160, second: 2 });
  setTimeout(() => (world.first.roundTripMs = 2), 10);
  assert.deepEqual((await outcomeOf(world, post(world.client()))).nodes, ["first"]);
});

test("a client that has moved finds its new nearest node", async (t) => {
  const { world, plimsoll } = await warmedUp(t);
  world.near.roundTripMs = 600;
  for (let count = 0; count < 3; count++) {
    await outcomeOf(world, post(plimsoll));
    await world.pass(30_000);
  }
  assert.deepEqual((await outcomeOf(world, post(plimsoll))).nodes, ["far"]);
});

test("a hung node is skipped after about a second, and used again when it is back", async (t) => {
  const { world, plimsoll } = await warmedUp(t);
  world.near.set("hung");
  const { nodes, ms } = await outcomeOf(world, post(plimsoll));
  assert.deepEqual(nodes, ["near", "far"]);
  assert.ok(ms < 1_100 + world.far.roundTripMs, `${ms} ms`);
  await world.pass(6_000);
  world.near.set("up");
  assert.deepEqual((await outcomeOf(world, post(plimsoll))).nodes, ["far"]);
  assert.deepEqual((await outcomeOf(world, post(plimsoll))).nodes, ["near"]);
});

test("a slow request is not given up while its node responds, or while no other does", async (t) => {
  const { world, plimsoll } = await warmedUp(t);
  world.near.workMs = 8_000;
  assert.deepEqual((await outcomeOf(world, post(plimsoll))).nodes, ["near"]);
  setTimeout(() => world.nodes.map((node) => node.set("hung")), 100);
  const { nodes, error } = await outcomeOf(world, post(plimsoll));
  assert.deepEqual([nodes, error], [["near"], undefined]);
});

test("a retirement goes to another node only if the first has certainly not got it", async (t) => {
  for (const [condition, wanted] of [
    ["hung", 1],
    [502, 1],
    [408, 1],
    ["down", 2],
    [404, 2],
  ]) {
    await t.test(String(condition), async (t) => {
      const { world, plimsoll } = await warmedUp(t);
      world.near.set(condition);
      assert.equal((await outcomeOf(world, retire(plimsoll))).nodes.length, wanted);
    });
  }
});

test("a conditional post waits for its node", async (t) => {
  const { world, plimsoll } = await warmedUp(t);
  world.near.set("hung");
  const call = plimsoll.post("/projections/transitions", { ...transition("a"), header: { "If-Match": "*" } });
  assert.ok((await world.settle(call)).ms > 10_000);
});

test("a client that is seldom used returns to the nearest node too", async (t) => {
  const { world, plimsoll } = await warmedUp(t);
  world.near.set("down");
  await outcomeOf(world, post(plimsoll));
  world.near.set("up");
  await world.pass(3_600_000);
  assert.deepEqual((await outcomeOf(world, post(plimsoll))).nodes, ["near"]);
});

test("a proxy's refusal leads to the next node", async (t) => {
  for (const status of [401, 403, 404, 429, 502]) {
    await t.test(String(status), async (t) => {
      const { world, plimsoll } = await warmedUp(t);
      world.near.set(status);
      assert.deepEqual((await outcomeOf(world, post(plimsoll))).nodes, ["near", "far"]);
      assert.deepEqual((await outcomeOf(world, post(plimsoll))).nodes, ["far"]);
    });
  }
});

test("wrong URLs fail after one round", async (t) => {
  const world = World.of(t);
  for (const node of world.nodes) node.set(404);
  const { nodes, error } = await outcomeOf(world, post(world.client()));
  assert.deepEqual(nodes, ["near", "far"]);
  assert.ok(error instanceof UnansweredError);
});

test("a token function that hangs fails its attempt, and blames no node", async (t) => {
  let hangs = 0;
  const { world, plimsoll } = await warmedUp(t, { token: () => (hangs-- > 0 ? new Promise(() => {}) : "acme") });
  hangs = 1;
  assert.deepEqual((await outcomeOf(world, post(plimsoll))).nodes, ["near"]);
  hangs = 100;
  assert.match((await outcomeOf(world, post(plimsoll))).error.message, /token function has not returned/);
  const cancelling = new AbortController();
  setTimeout(() => cancelling.abort(), 100);
  assert.equal((await outcomeOf(world, plimsoll.cursor("a", cancelling.signal))).ms, 100);
});

test("an idle feed leaves a hung node, and returns to it each time", async (t) => {
  const world = World.of(t, { far: 200, near: 10 });
  world.store().live.subscribe(() => {});
  await world.pass(1_000);
  for (let outage = 0; outage < 2; outage++) {
    assert.deepEqual(world.requests.splice(0), ["near /projections/changes"]);
    world.near.set("hung");
    await world.pass(12_000);
    assert.deepEqual(world.requests.splice(0), ["far /projections/changes"]);
    world.near.set("up");
    await world.pass(15_000);
    assert.deepEqual(world.openFeeds, ["near"]);
  }
});
