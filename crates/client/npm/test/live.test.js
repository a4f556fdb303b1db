// Live queries at chosen moments, in simulated time.

import assert from "node:assert/strict";
import { test } from "node:test";

import { describeFreshness } from "@plimsoll/client";
import { LiveQueries } from "@plimsoll/client/query";
import { dehydrate, hydrate, onlineManager } from "@tanstack/query-core";
import { jwt, openPage, statuses, World } from "./model.js";

test("a change during the first fetch is not lost", async (t) => {
  const { world, live, mount } = await openPage(t);
  world.post("b", "draft");
  world.near.workMs = 300;
  const [detail, list] = [mount(live.projectionQuery("b")), mount(live.listQuery("b"))];
  await world.pass(100);
  world.post("b", "merged");
  await world.pass(1_000);
  assert.deepEqual([detail.data().status, statuses(list.data())], ["merged", ["b merged"]]);
});

test("a change does not cancel the fetch of a router's loader", async (t) => {
  const { world, live, queries } = await openPage(t);
  world.near.workMs = 300;
  setTimeout(() => world.post("a", "merged"), 100);
  const { value } = await world.settle(queries.fetchQuery({ ...live.projectionQuery("a"), staleTime: 0 }));
  assert.equal(value.status, "merged");
});

test("a paused fetch is reported, and goes on when TanStack Query is online again", async (t) => {
  const { world, live, detail } = await openPage(t);
  onlineManager.setOnline(false);
  world.post("a", "merged");
  await world.pass(9_000);
  assert.deepEqual([live.freshness().state, live.isLive(), detail.data().status], ["behind", false, "draft"]);
  onlineManager.setOnline(true);
  await world.pass(200);
  assert.deepEqual([live.freshness().state, detail.data().status], ["current", "merged"]);
});

test("an optimistic update stays until the next version arrives", async (t) => {
  const { world, live, queries, list } = await openPage(t);
  queries.setQueryData(live.listQuery().queryKey, ([row]) => [{ ...row, status: "saving" }]);
  await world.pass(1_000);
  assert.deepEqual(statuses(list.data()), ["a saving"]);
  world.post("a", "merged");
  await world.pass(100);
  assert.deepEqual(statuses(list.data()), ["a merged"]);
});

test("a listener that throws does not stop other queries", async (t) => {
  const { world, live, mount, list } = await openPage(t);
  t.mock.method(console, "error", () => {});
  mount(live.cursorQuery("a"), ({ data }) => assert.notEqual(data, null));
  await world.pass(100);
  world.post("a", null);
  await world.pass(100);
  assert.deepEqual(list.data(), []);
});

test("constant changes raise no alarm, even when each fetch is overtaken", async (t) => {
  const { world, states, detail, list } = await openPage(t);
  world.near.workMs = 300;
  for (let number = 1; number <= 300; number++) {
    world.post("a", String(number));
    await world.pass(100);
  }
  await world.pass(2_000);
  assert.deepEqual([states, detail.data().status, statuses(list.data())], [[], "300", ["a 300"]]);
  assert.equal(list.data()[0].since, detail.data().since);
});

test("a burst of 10,000 changes makes few renders and no reads, and keeps unchanged rows", async (t) => {
  const { world, live, mount, list } = await openPage(t);
  const [unchanged] = list.data();
  let renders = 0;
  mount(live.listQuery(), () => renders++);
  for (let number = 0; number < 10_000; number++) world.post(`b/${number}`, "draft");
  await world.pass(500);
  assert.deepEqual([list.data().length, world.requests], [10_001, []]);
  assert.equal(list.data()[0], unchanged);
  assert.ok(renders <= 5, `${renders} renders`);
});

test("a page that is cut off stays at its node, and can say for how long", async (t) => {
  const { world, live, detail } = await openPage(t);
  world.cut();
  await world.pass(15_000);
  assert.equal(live.isLive(), false);
  await world.pass(25_000);
  assert.equal(describeFreshness(live.freshness()), "No contact with far for 39 s");
  assert.deepEqual([detail.data().status, world.requests], ["draft", []]);
});

test("after a gap at a node that lags, a list keeps newer rows and drops retired ones", async (t) => {
  const { world, list } = await openPage(t);
  world.cut();
  world.post("b", "draft");
  await world.pass(100);
  world.near.set("down");
  world.gap();
  world.post("a", null, { at: world.far });
  await world.pass(30_000);
  assert.deepEqual(statuses(list.data()), ["b draft"]);
});

test("a page follows a store that was restored from a backup", async (t) => {
  const { world, live, detail, list } = await openPage(t);
  world.post("a", "merged");
  world.post("b", "draft");
  await world.pass(1_000);
  world.gap();
  for (const node of world.nodes) node.restore(1);
  await world.pass(3_000);
  assert.deepEqual([detail.data().status, statuses(list.data()), live.isLive()], ["draft", ["a draft"], true]);
});

test("quick changes of tabs leave one feed, which catches up at once without a read of the list", async (t) => {
  const { world, live, list } = await openPage(t);
  for (let ms = 0; ms < 20; ms++) {
    world.setVisibility(ms % 2 ? "hidden" : "visible");
    await world.pass(ms);
  }
  await world.pass(3_600_000);
  assert.deepEqual([live.freshness().state, world.openFeeds], ["paused", []]);
  world.post("b", "draft");
  world.requests.length = 0;
  world.setVisibility("visible");
  await world.pass(100);
  assert.deepEqual([statuses(list.data()), world.requests], [["a draft", "b draft"], ["near /projections/changes"]]);
});

test("with whileHidden only leaving the page pauses the feed, and any pageshow resumes it", async (t) => {
  const { world } = await openPage(t, { options: { whileHidden: true } });
  const feedsAfter = async (step) => {
    step();
    await world.pass(100);
    return world.openFeeds.length;
  };
  assert.equal(await feedsAfter(() => world.setVisibility("hidden")), 1);
  assert.equal(await feedsAfter(() => world.dispatch("pagehide")), 0);
  assert.equal(await feedsAfter(() => world.dispatch("pageshow")), 1);
});

test("a tab that is opened in the background loads without a feed", async (t) => {
  const world = World.of(t);
  world.openTab();
  world.setVisibility("hidden");
  world.post("a", "draft");
  const { live, mount } = world.store();
  const detail = mount(live.projectionQuery("a"));
  await world.pass(200);
  assert.deepEqual([detail.data().status, world.openFeeds], ["draft", []]);
  world.post("a", "merged");
  world.setVisibility("visible");
  await world.pass(200);
  assert.equal(detail.data().status, "merged");
});

test("the end of a long time offline cuts the back-off short", async (t) => {
  const { world, live, detail } = await openPage(t);
  world.setOnline(false);
  world.post("a", "merged");
  await world.pass(600_000);
  world.setOnline(true);
  await world.pass(200);
  assert.deepEqual([detail.data().status, live.isLive(), world.openFeeds], ["merged", true, ["near"]]);
});

test("a renewed JWT changes nothing, and another user's brings that tenant's data", async (t) => {
  let tenant = "acme";
  const token = () => jwt(tenant, { sub: tenant, exp: Date.now(), trace: crypto.randomUUID() });
  const { world, states, detail, list } = await openPage(t, { client: { token } });
  world.post("b", "theirs", { tenant: "other" });
  await world.pass(60_000);
  assert.deepEqual([states, world.requests], [[], []]);
  tenant = "other";
  await world.pass(5_500);
  assert.deepEqual([detail.data(), statuses(list.data())], [null, ["b theirs"]]);
});

test("no query keeps the data of a former user, even when the new user's cannot be read", async (t) => {
  let token = "acme";
  const { world, live, queries, detail, list } = await openPage(t, { client: { token: () => token } });
  detail.unmount();
  for (const node of world.nodes) node.set("failing_reads");
  token = "other";
  await world.pass(5_500);
  assert.deepEqual([list.data(), queries.getQueryData(live.projectionQuery("a").queryKey)], [undefined, undefined]);
});

test("after a sign-out, reset queries stay empty and the feed closes", async (t) => {
  let isSignedIn = true;
  const token = () => (isSignedIn ? "acme" : Promise.reject(new Error("signed out")));
  const { world, live, queries, list } = await openPage(t, { client: { token } });
  isSignedIn = false;
  void queries.resetQueries();
  world.post("b", "draft");
  await world.pass(6_000);
  assert.deepEqual([list.data(), world.openFeeds, live.isLive()], [undefined, [], false]);
});

test("an invalidation takes an optimistic update back", async (t) => {
  const { world, live, queries, detail } = await openPage(t);
  queries.setQueryData(live.projectionQuery("a").queryKey, (data) => ({ ...data, status: "saving" }));
  await world.settle(queries.invalidateQueries());
  assert.equal(detail.data().status, "draft");
});

test("a second instance, and the page's own queries with similar keys, disturb nothing", async (t) => {
  const { world, live, queries, mount } = await openPage(t);
  const second = new LiveQueries(world.client(), queries);
  mount(second.projectionQuery("b"));
  const queryFn = t.mock.fn(() => ({}));
  mount({ queryKey: [...live.projectionQuery("a").queryKey, "history"], queryFn });
  await world.pass(5_000);
  world.requests.length = 0;
  await world.pass(60_000);
  assert.deepEqual([live.isLive(), second.isLive(), world.requests, queryFn.mock.callCount()], [true, true, [], 1]);
  second.stop();
});

test("a reader that falls behind its feed is told, and a node's slow clock raises no alarm", async (t) => {
  const world = World.of(t, { near: 10 });
  world.near.clockRate = 0.97;
  const states = [];
  const onFreshness = ({ state }) => state === states.at(-1) || states.push(state);
  const stopping = new AbortController();
  const readSlowly = async () => {
    for await (const _ of world.client().followChanges({ onFreshness, signal: stopping.signal })) {
      await new Promise((resolve) => setTimeout(resolve, 1_000));
    }
  };
  void readSlowly();
  await world.pass(3_600_000);
  assert.deepEqual(states.splice(0), ["connecting", "current"]);
  // In one burst, and bit by bit with heartbeats in between. The reader ends up 15 s behind.
  for (const [count, pauseMs, restMs] of [
    [60, 0, 15_000],
    [60, 500, 0],
  ]) {
    for (let number = 0; number < count; number++) {
      world.post(`a/${number}`, "draft");
      await world.pass(pauseMs);
    }
    await world.pass(restMs);
    assert.equal(states.at(-1), "behind");
    await world.pass(60_000);
    assert.equal(states.at(-1), "current");
  }
  stopping.abort();
});

test("opaque tokens that differ at each call do not reload the page", async (t) => {
  const { world, states } = await openPage(t, { client: { token: () => `acme.${crypto.randomUUID()}` } });
  await world.pass(60_000);
  assert.deepEqual([states, world.requests], [[], []]);
});

test("rendering on a server starts no feed, leaves no timer, and reads each time", async (t) => {
  const world = World.of(t, { near: 10 });
  const { live, queries } = world.store();
  for (const status of ["draft", "merged"]) {
    world.post("a", status);
    const all = [live.projectionQuery("a"), live.listQuery()].map((query) => queries.fetchQuery(query));
    const [projection, rows] = (await world.settle(Promise.all(all))).value;
    assert.deepEqual([projection.status, rows[0].status], [status, status]);
  }
  assert.deepEqual([live.isLive(), live.isLive()], [false, false]);
  await world.pass(1);
  assert.deepEqual([world.openFeeds, world.clock.countTimers()], [[], 0]);
});

test("an edge runtime starts no feed, even for an observer", async (t) => {
  globalThis.EdgeRuntime = "edge-runtime";
  t.after(() => delete globalThis.EdgeRuntime);
  const world = World.of(t);
  const { live, mount } = world.store();
  const detail = mount(live.projectionQuery("a"));
  await world.pass(1_000);
  assert.deepEqual([detail.data(), detail.result().isStale, world.openFeeds], [null, true, []]);
});

test("hydrated queries are confirmed with one request, and only the changed one is read", async (t) => {
  const world = World.of(t, { near: 10 });
  const ids = Array.from({ length: 50 }, (_, number) => world.post(`a/${number}`, "draft").artifact_id);
  const server = world.store();
  await world.settle(Promise.all(ids.map((id) => server.queries.prefetchQuery(server.live.projectionQuery(id)))));
  world.post("a/7", "merged");
  world.requests.length = 0;
  world.openTab();
  const { live, queries, mount } = world.store();
  // React's strict mode constructs one more, and drops it.
  new LiveQueries(world.client(), queries);
  hydrate(queries, dehydrate(server.queries));
  const rows = ids.map((id) => mount({ ...live.projectionQuery(id), refetchOnMount: false }));
  await world.pass(10_000);
  assert.equal(rows[7].data().status, "merged");
  assert.deepEqual(world.requests, ["near /projections/changes", "near /projections/cursors", "near /projection"]);
});

test("in Node.js the feed ends after its last observer, and resumes for the next", async (t) => {
  const world = World.of(t, { near: 10 });
  const { live, mount } = world.store();
  const first = mount(live.projectionQuery("a"));
  await world.pass(1_000);
  first.unmount();
  await world.pass(6_000);
  assert.deepEqual([world.openFeeds, world.clock.countTimers()], [[], 0]);
  world.post("a", "draft");
  const second = mount(live.projectionQuery("a"));
  await world.pass(200);
  assert.deepEqual([second.data().status, live.isLive()], ["draft", true]);
});

test("in Node.js, repeated calls of isLive keep the feed open until a minute after the last", async (t) => {
  const world = World.of(t, { near: 10 });
  const { live, queries } = world.store();
  const cursor = live.cursorQuery("a");
  await world.settle(queries.fetchQuery(cursor));
  for (let calls = 0; !live.isLive(); calls++) {
    assert.ok(calls < 5);
    await world.pass(100);
  }
  await world.pass(55_000);
  const { committed_version } = world.post("a", "draft");
  await world.pass(100);
  assert.equal(queries.getQueryData(cursor.queryKey).committed_version, committed_version);
  await world.pass(11_000);
  assert.deepEqual([world.openFeeds, world.clock.countTimers()], [[], 0]);
});

test("a server that calls isLive and posts for many users never gives one the data of another", async (t) => {
  const world = World.of(t, { near: 10 });
  let token = "acme";
  const { live, queries } = world.store({ token: () => token });
  const render = async () => {
    live.isLive();
    return statuses((await world.settle(queries.fetchQuery(live.listQuery()))).value);
  };
  await world.settle(live.post({ artifact_id: "secret", status: "draft" }));
  await render();
  await world.pass(600_000);
  await render();
  assert.deepEqual(world.openFeeds, []);
  for (let count = 0; count < 3; count++) assert.deepEqual(await render(), ["secret draft"]);
  token = "other";
  assert.deepEqual(await render(), []);
});
