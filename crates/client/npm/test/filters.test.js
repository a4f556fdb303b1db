// Filtered lists and optimistic attributes, in simulated time.

import assert from "node:assert/strict";
import { test } from "node:test";

import { openPage, statuses, World } from "./model.js";

const OF_ANN = { attribute: ["owner=ann"] };

/** A tab with the list of Ann's artifacts. She has "a", and Bob has "b". `seen` has the ids after each change. */
async function openList(t, { before = () => {}, options } = {}) {
  const world = World.of(t);
  world.openTab();
  const assign = (artifact, owner) => world.post(artifact, "draft", { attributes: { owner } });
  assign("a", "ann");
  assign("b", "bob");
  before(world);
  const store = world.store();
  const seen = [];
  const list = store.mount({ ...store.live.listQuery(OF_ANN), ...options }, ({ data }) => {
    const ids = data?.map(({ artifact_id }) => artifact_id).join(" ");
    if (ids !== seen.at(-1)) seen.push(ids);
  });
  await world.pass(1_000);
  world.requests.length = 0;
  return { world, assign, list, seen, ...store };
}

function silenceFeed(world) {
  for (const feed of world.near.feeds) feed.isSilent = true;
}

function refuseFeeds(world) {
  for (const node of world.nodes) node.set("full");
}

test("rows enter and leave without a request, and other changes leave the list alone", async (t) => {
  const { world, assign, list, seen } = await openList(t);
  assign("b", ["bob", "ann"]);
  assign("a", null);
  await world.pass(500);
  const rows = list.data();
  assign("c", "anna");
  await world.pass(500);
  assert.equal(list.data(), rows);
  assert.deepEqual([seen, world.requests], [["a", "b"], []]);
});

for (const [when, interrupt] of [
  ["during a gap", (world) => world.gap()],
  ["while polling", refuseFeeds],
]) {
  for (const state of ["current", "cut off"]) {
    test(`rows enter and leave ${when}, at a node that is ${state}`, async (t) => {
      const { world, assign, list } = await openList(t, { before: (world) => state === "cut off" && world.cut() });
      assign("c", "bob");
      await world.pass(100);
      interrupt(world);
      assign("a", "bob");
      assign("b", "ann");
      await world.pass(8_000);
      assert.deepEqual(statuses(list.data()), ["b draft"]);
      world.near.set("up");
      await world.pass(30_000);
      world.requests.length = 0;
      await world.pass(60_000);
      assert.deepEqual(world.requests, []);
    });
  }
}

test("rows enter and leave while the list is loading", async (t) => {
  const { world, assign, seen } = await openList(t, { before: (world) => (world.near.workMs = 2_000) });
  assign("a", "bob");
  assign("b", "ann");
  await world.pass(10_000);
  assert.deepEqual(seen, ["b"]);
});

test("rows that have left in a gap share one request, and a node that lags does not bring them back", async (t) => {
  const { world, assign, seen } = await openList(t);
  assign("b", "ann");
  await world.pass(500);
  world.cut();
  world.gap();
  assign("a", "bob");
  assign("b", "bob");
  await world.pass(5_000);
  const reads = world.requests.filter((request) => !request.endsWith("changes"));
  assert.deepEqual(reads, ["near /projections", "near /projections/cursors"]);
  world.near.set("down");
  world.gap();
  await world.pass(30_000);
  assert.deepEqual(seen, ["a", "a b", ""]);
});

for (const structuralSharing of [false, true]) {
  test(`a post takes a row out at once and for good, with structuralSharing ${structuralSharing}`, async (t) => {
    const { world, live, list, seen } = await openList(t, { options: { structuralSharing } });
    silenceFeed(world);
    void live.post({ artifact_id: "a", attributes: { owner: null } });
    assert.deepEqual(list.data(), []);
    await world.pass(5_000);
    assert.deepEqual(world.requests, ["near /projections/transitions"]);
    await world.pass(60_000);
    assert.deepEqual(seen, ["a", ""]);
  });
}

test("a post moves a row between two lists at once, and a refusal moves it back", async (t) => {
  const { world, live, mount, list, seen } = await openList(t);
  const ofBob = mount(live.listQuery({ attribute: ["owner=bob"] }));
  await world.pass(500);
  const both = () => [statuses(list.data()), statuses(ofBob.data())];
  await world.settle(live.post({ artifact_id: "b", status: "refused", attributes: { owner: "ann" } }));
  assert.deepEqual(both(), [["a draft"], ["b draft"]]);
  void live.post({ artifact_id: "b", attributes: { owner: "ann" } });
  assert.deepEqual(both(), [["a draft", "b draft"], []]);
  assert.deepEqual(list.data()[1].optimistic.confirmed.attributes, { owner: "bob" });
  await world.pass(1_000);
  assert.deepEqual([seen, list.data()[1].optimistic], [["a", "a b", "a", "a b"], undefined]);
});

test("a poll takes out a posted row that another writer has changed since", async (t) => {
  const { world, assign, live, seen } = await openList(t, { before: refuseFeeds });
  await world.pass(20_000);
  world.near.workMs = 500;
  void live.post({ artifact_id: "b", status: "draft", attributes: { owner: "ann" } });
  await world.pass(200);
  assign("b", "eve");
  await world.pass(5_000);
  assert.deepEqual(seen, ["a", "a b", "a"]);
});

test("queued posts are merged by name with each other, and with the changes of other writers", async (t) => {
  const { world, live, list } = await openList(t);
  world.near.roundTripMs = 600;
  const labels = ["api"];
  const refused = live.post({ artifact_id: "a", status: "refused", attributes: { rank: 1, old: true } });
  void live.post({ artifact_id: "a", attributes: { labels, old: null, owner: undefined } });
  labels.push("too late");
  world.post("a", undefined, { attributes: { done: false } });
  await world.pass(100);
  const kept = { done: false, labels: ["api"], owner: "ann" };
  assert.deepEqual(list.data()[0].attributes, { ...kept, rank: 1 });
  await world.settle(refused);
  assert.deepEqual(list.data()[0].attributes, kept);
  await world.pass(2_000);
  assert.deepEqual(world.facts.at(-1).attributes, kept);
});

test("the attributes of a post stay when its status is superseded", async (t) => {
  const { world, live, detail } = await openPage(t);
  silenceFeed(world);
  await world.settle(live.post({ artifact_id: "a", status: "superseded", attributes: { rank: 0 } }));
  assert.deepEqual([detail.data().status, detail.data().attributes], ["draft", { rank: 0 }]);
  await world.settle(live.post({ artifact_id: "a", attributes: { rank: null } }));
  assert.ok(!("attributes" in detail.data()));
});

test("a post shows the earlier of its since and its time", async (t) => {
  const { world, live, mount } = await openPage(t);
  const detail = mount(live.projectionQuery("new"));
  await world.pass(100);
  silenceFeed(world);
  const shown = async (post) => {
    await world.settle(live.post({ artifact_id: "new", ...post }));
    return detail.data().since;
  };
  const [early, late] = ["2026-01-01T12:00:00+09:00", "2026-01-01T08:00:00Z"];
  assert.equal(await shown({ status: "draft", since: late, occurred_at: early }), early);
  assert.equal(await shown({ attributes: { rank: 1 } }), early);
  assert.equal(await shown({ status: "draft", since: late }), late);
});

test("a value that JSON would change is neither shown nor sent", async (t) => {
  const { world, live, seen } = await openList(t);
  const posters = [live.post, (body) => world.client().post("/projections/transitions", { body })];
  const values = [Number.NaN, Number.POSITIVE_INFINITY, new Date("never"), () => {}, 1n, [undefined], {}];
  for (const post of posters) {
    for (const owner of values) {
      await assert.rejects(post({ artifact_id: "a", attributes: { owner } }), /TypeError: attributes\.owner must be/);
    }
    await assert.rejects(post({ artifact_id: "a", attributes: new Map([["owner", "bob"]]) }), /plain object/);
  }
  await world.pass(500);
  assert.deepEqual([seen, world.requests], [["a"], []]);
});
