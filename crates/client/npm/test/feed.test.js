// The feed of a page when it is blocked, late or too narrow, in simulated time.

import assert from "node:assert/strict";
import { test } from "node:test";

import { describeFreshness, freshnessOf } from "@plimsoll/client";
import { openPage, statuses, World } from "./model.js";

const count = (world, path) => world.requests.filter((request) => request.endsWith(` ${path}`)).length;

test("a page without a feed polls, backs off for its lists, and returns to the feed", async (t) => {
  for (const condition of ["buffered_feeds", "full"]) {
    await t.test(condition, async (t) => {
      const { world, live, mount, detail, list } = await openPage(t);
      const cursor = mount(live.cursorQuery("a"));
      await world.pass(100);
      for (const node of world.nodes) node.set(condition);
      const { committed_version } = world.post("a", "merged");
      await world.pass(16_000);
      assert.deepEqual([detail.data().status, statuses(list.data())], ["merged", ["a merged"]]);
      assert.deepEqual([cursor.data().committed_version, live.isLive()], [committed_version, false]);

      world.requests.length = 0;
      await world.pass(300_000);
      assert.ok(count(world, "/projections/cursors") <= 120 && count(world, "/projections") <= 22);
      assert.equal(count(world, "/projection"), 0, "an unchanged projection is not read again");
      world.post("a", null);
      world.post("b", "draft");
      await world.pass(31_000);
      assert.deepEqual([detail.data(), statuses(list.data())], [null, ["b draft"]]);

      for (const node of world.nodes) node.set("up");
      await world.pass(25_000);
      world.requests.length = 0;
      await world.pass(60_000);
      assert.deepEqual(
        [live.freshness().state, world.requests.filter((path) => !/changes/.test(path))],
        ["current", []],
      );
    });
  }
});

test("polls that fail leave the queries as they are", async (t) => {
  const { world, detail, list } = await openPage(t);
  for (const node of world.nodes) node.set("down");
  await world.pass(120_000);
  assert.deepEqual([detail.result().status, list.result().status], ["success", "success"]);
});

test("a feed that keeps breaking does not restart a list that is still loading", async (t) => {
  const world = World.of(t, { near: 10 });
  for (let number = 10; number < 40; number++) world.post(`a/${number}`, "draft");
  world.near.workMs = 3_000;
  const { live, mount } = world.store();
  const list = mount(live.listQuery());
  for (let seconds = 0; seconds < 32; seconds += 2) {
    await world.pass(2_000);
    world.near.breakFeeds();
    if (seconds === 10) world.post("a/10", "merged");
  }
  await world.pass(10_000);
  assert.deepEqual([list.data().length, list.data()[0].status, live.isLive()], [30, "merged", true]);
  assert.equal(count(world, "/projections"), 10);
});

test("a cut and then a silent feed are reported within 15 s of the cut", async (t) => {
  const { world, live } = await openPage(t);
  world.cut();
  await world.pass(13_000);
  assert.equal(live.freshness().state, "current");
  world.near.set("buffered_feeds");
  await world.pass(2_000);
  assert.equal(live.freshness().state, "behind");
});

test("a short cut and then a slow fetch are reported within 15 s of the cut", async (t) => {
  const { world, live, detail } = await openPage(t);
  world.cut();
  world.post("a", "merged", { at: world.far });
  await world.pass(12_000);
  for (const node of world.nodes) node.set("hung_reads");
  world.heal();
  await world.pass(3_000);
  assert.deepEqual([live.freshness().state, detail.data().status], ["behind", "draft"]);
});

test("the usual staleness of a large cluster raises no alarm, even with slow fetches", async (t) => {
  const { world, live } = await openPage(t);
  world.usualStalenessMs = 6_000;
  world.near.workMs = 1_500;
  for (let number = 0; number < 3_000; number++) {
    if (number % 37 === 0) world.post("a", String(number));
    await world.pass(100);
    assert.equal(live.freshness().state, "current");
  }
});

test("a member that is down is told from a missing region", () => {
  const describe = (headers) => describeFreshness(freshnessOf(new Headers(headers)));
  const stale = { "plimsoll-freshness": "stale", "plimsoll-staleness-ms": "20000" };
  assert.equal(describe({ ...stale, "plimsoll-regions-degraded": "us" }), "No recent data from some nodes in us");
  assert.equal(describe({ ...stale, "plimsoll-regions-missing": "us" }), "No contact with us");
  assert.equal(describe({ "plimsoll-staleness-ms": "0" }), null);
});

test("the feed has the common prefix of the queries, widens at once and narrows later, without a warning", async (t) => {
  const world = World.of(t, { near: 10 });
  const { live, queries, mount } = world.store();
  const list = mount(live.listQuery("specs/web/"));
  mount(live.projectionQuery("specs/web/login"));
  await world.pass(1_000);
  assert.deepEqual(world.prefixes, ["specs/web/"]);
  const warnings = t.mock.fn();
  live.subscribe(warnings);

  world.post("specs/api/a", "draft");
  const wider = mount(live.listQuery("specs/api/"));
  await world.pass(1);
  world.post("specs/web/login", "draft");
  world.post("specs/api/b", "draft");
  await world.pass(200);
  assert.deepEqual(world.prefixes, ["specs/"]);
  assert.deepEqual(statuses([...list.data(), ...wider.data()]).sort(), [
    "specs/api/a draft",
    "specs/api/b draft",
    "specs/web/login draft",
  ]);

  wider.unmount();
  queries.removeQueries(live.listQuery("specs/api/"));
  await world.pass(31_000);
  assert.deepEqual([world.prefixes, warnings.mock.callCount()], [["specs/web/"], 0]);
});

test("the prefix never ends within a character", async (t) => {
  const world = World.of(t, { near: 10 });
  const { live, mount } = world.store();
  const [first] = ["a/😀", "a/😁"].map((artifact) => mount(live.projectionQuery(artifact)));
  await world.pass(1_000);
  world.post("a/😀", "draft");
  await world.pass(1_000);
  assert.deepEqual([world.prefixes, first.data().status], [["a/"], "draft"]);
});

test("a quiet feed that changes its prefix resumes at its last heartbeat, and misses nothing", async (t) => {
  const world = World.of(t, { near: 10 });
  const { live, queries, mount } = world.store();
  const postElsewhere = () => {
    for (let number = 0; number < 100; number++) world.post("busy", String(number));
  };
  const detail = mount(live.projectionQuery("specs/quiet"));
  await world.pass(1_000);
  world.post("specs/early", "draft");
  postElsewhere();
  await world.pass(5_000);

  world.post("specs/late", "draft");
  const list = mount(live.listQuery("specs/"));
  await world.pass(1);
  world.post("specs/quiet", "draft");
  await world.pass(1_000);
  assert.deepEqual(statuses(list.data()), ["specs/early draft", "specs/late draft", "specs/quiet draft"]);
  assert.deepEqual([detail.data().status, world.near.replayed], ["draft", 2]);

  postElsewhere();
  list.unmount();
  queries.removeQueries(live.listQuery("specs/"));
  await world.pass(31_000);
  assert.deepEqual([world.prefixes, world.near.replayed], [["specs/quiet"], 2]);
});
