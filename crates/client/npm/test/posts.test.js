// Optimistic posts, in simulated time.

import assert from "node:assert/strict";
import { test } from "node:test";

import { isProblem } from "@plimsoll/client";
import { openPage, statuses, World } from "./model.js";

/** Records each status that the detail view and the list show for "a". */
function recordStatuses({ live, mount }) {
  const seen = { detail: [], list: [] };
  const note = (into, status) => status === into.at(-1) || into.push(status);
  mount(live.projectionQuery("a"), ({ data }) => note(seen.detail, data?.status));
  mount(live.listQuery(), ({ data }) => note(seen.list, data?.find((row) => row.artifact_id === "a")?.status));
  return seen;
}

test("a post shows at once, and never flips back while other rows change and its version is late", async (t) => {
  const page = await openPage(t);
  const { world, live, queries, detail, list } = page;
  const seen = recordStatuses(page);
  for (const feed of world.near.feeds) feed.isSilent = true;
  const posting = live.post({ artifact_id: "a", status: "merged", title: "Log in" });
  assert.deepEqual([detail.data().title, detail.data().optimistic.confirmed.status], ["Log in", "draft"]);
  await world.settle(posting);
  await world.pass(3_000);
  assert.ok(list.data()[0].optimistic, "accepted, but not here yet");
  world.post("b", "draft");
  world.near.breakFeeds();
  void queries.invalidateQueries();
  await world.pass(3_000);
  assert.deepEqual(seen, { detail: ["merged"], list: ["merged"] });
  assert.deepEqual([detail.data().optimistic, list.data()[0].optimistic], [undefined, undefined]);
});

test("a refused or superseded post is taken back, to the newest state of the node", async (t) => {
  for (const status of ["refused", "superseded"]) {
    await t.test(status, async (t) => {
      const { world, live, detail, list } = await openPage(t);
      world.near.roundTripMs = 600;
      const posting = live.post({ artifact_id: "a", status });
      world.post("a", "theirs");
      await world.pass(200);
      assert.deepEqual(statuses(list.data()), [`a ${status}`]);
      const { value, error } = await world.settle(posting);
      assert.ok(status === "refused" ? isProblem(error, "invalid-field") : value.superseded);
      await world.pass(1_000);
      assert.deepEqual([detail.data().status, statuses(list.data())], ["theirs", ["a theirs"]]);
    });
  }
});

test("a repeat of an undone transition is taken back whole, even before the node's version arrives", async (t) => {
  const { world, live, detail, list } = await openPage(t);
  for (const feed of world.near.feeds) feed.isSilent = true;
  world.post("a", "theirs");
  await world.settle(live.post({ artifact_id: "a", status: "undone", title: "Wrong", attributes: { owner: "bot" } }));
  for (const { status, title, attributes, optimistic } of [detail.data(), list.data()[0]]) {
    assert.deepEqual([status, title, attributes, optimistic], ["draft", undefined, undefined, undefined]);
  }
});

test("quick posts are sent in their order, and a refused one takes only its own change back", async (t) => {
  const page = await openPage(t);
  const { world, live, detail } = page;
  const seen = recordStatuses(page);
  world.near.roundTripMs = 600;
  const refused = live.post({ artifact_id: "a", status: "refused", title: "Wrong" }).catch(() => {});
  void live.post({ artifact_id: "a", status: "first" });
  await world.settle(refused);
  assert.deepEqual([detail.data().status, detail.data().title], ["first", undefined]);
  world.near.roundTripMs = 10;
  await world.settle(live.post({ artifact_id: "a", status: "second" }));
  await world.pass(2_000);
  assert.deepEqual(seen.list, ["refused", "first", "second"]);
  assert.equal(world.facts.at(-1).status, "second");
});

test("a new artifact gets its place in the list, and a later delete does not bring the post back", async (t) => {
  const { world, live, mount, list } = await openPage(t);
  const detail = mount(live.projectionQuery("0"));
  await world.pass(100);
  const posting = live.post({ artifact_id: "0", status: "new" });
  assert.deepEqual([statuses(list.data()), detail.data().status], [["0 new", "a draft"], "new"]);
  await world.settle(posting);
  world.post("0", null);
  await world.pass(500);
  assert.deepEqual([statuses(list.data()), detail.data()], [["a draft"], null]);
});

test("a post that its node has lost is not shown for ever", async (t) => {
  const { world, live, list } = await openPage(t);
  world.cut();
  for (const feed of world.near.feeds) feed.isSilent = true;
  await world.settle(live.post({ artifact_id: "a", status: "lost" }));
  world.facts.pop();
  world.near.restore(1);
  world.heal();
  await world.pass(40_000);
  assert.deepEqual(statuses(list.data()), ["a draft"]);
});

test("a row that the page has edited in the cache survives the changes of other rows", async (t) => {
  const { world, live, queries, list } = await openPage(t);
  queries.setQueryData(live.listQuery().queryKey, ([row]) => [{ ...row, status: "saving" }]);
  world.post("b", "draft");
  await world.pass(1_000);
  assert.deepEqual(statuses(list.data()), ["a saving", "b draft"]);
});

test("the posts of a former user are neither shown nor sent with the next user's token", async (t) => {
  let token = "acme";
  const { world, live, list } = await openPage(t, { client: { token: () => token } });
  world.near.roundTripMs = 600;
  const posts = ["first", "second"].map((status) => live.post({ artifact_id: "a", status }));
  await world.pass(1);
  token = "other";
  const { value } = await world.settle(Promise.allSettled(posts));
  await world.pass(3_000);
  assert.deepEqual([value[1].status, list.data()], ["rejected", []]);
  assert.ok(world.facts.every(({ tenant }) => tenant === "acme"));
});

test("the first post of a new user is sent", async (t) => {
  let token = "acme";
  const { world, live, list } = await openPage(t, { client: { token: () => token } });
  token = "other";
  const { error } = await world.settle(live.post({ artifact_id: "b", status: "theirs" }));
  await world.pass(1_000);
  assert.deepEqual([error, statuses(list.data())], [undefined, ["b theirs"]]);
});

test("a list that is opened later does not show a post whose artifact was deleted since", async (t) => {
  const { world, live, mount } = await openPage(t);
  await world.settle(live.post({ artifact_id: "a", status: "merged" }));
  await world.pass(500);
  world.post("a", null);
  const later = mount(live.listQuery("a"));
  await world.pass(500);
  assert.deepEqual(later.data(), []);
});

test("without a feed a post is confirmed by a poll at once, and does not flip back when the feed returns", async (t) => {
  const world = World.of(t, { near: 300 });
  world.post("a", "draft");
  world.near.set("full");
  const page = world.store();
  const seen = recordStatuses(page);
  const list = page.mount(page.live.listQuery());
  await world.pass(100_000);
  await world.settle(page.live.post({ artifact_id: "a", status: "merged" }));
  await world.pass(1_000);
  assert.deepEqual([statuses(list.data()), list.data()[0].optimistic], [["a merged"], undefined]);
  world.near.workMs = 8_000;
  await world.settle(page.live.post({ artifact_id: "a", status: "released" }));
  world.near.set("up");
  await world.pass(60_000);
  assert.deepEqual(seen.list.filter(Boolean), ["draft", "merged", "released"]);
});

test("without a feed a post that is accepted during a poll is confirmed by another one at once", async (t) => {
  const world = World.of(t, { near: 10 });
  world.post("a", "draft");
  world.near.set("full");
  const { live, mount } = world.store();
  const list = mount(live.listQuery());
  await world.pass(100_000);
  world.requests.length = 0;
  world.near.workMs = 1_000;
  while (!world.requests.includes("near /projections")) await world.pass(100);
  await world.pass(100);
  world.near.workMs = 0;
  await world.settle(live.post({ artifact_id: "a", status: "merged" }));
  await world.pass(2_000);
  assert.deepEqual([statuses(list.data()), list.data()[0].optimistic], [["a merged"], undefined]);
});

test("queries that are cached but unmounted keep a post until they have the node's version", async (t) => {
  for (const feed of ["timely", "late", "blocked"]) {
    await t.test(`with a ${feed} feed`, async (t) => {
      const { world, live, queries, mount, detail, list } = await openPage(t);
      detail.unmount();
      list.unmount();
      if (feed === "late") for (const open of world.near.feeds) open.isSilent = true;
      if (feed === "blocked") for (const node of world.nodes) node.set("full");
      const cached = () =>
        [live.listQuery(), live.projectionQuery("a")].flatMap(({ queryKey }) => queries.getQueryData(queryKey));
      await world.settle(live.post({ artifact_id: "a", status: "merged" }));
      for (let ms = 0; ms < 20_000; ms += 50) {
        assert.deepEqual(statuses(cached()), ["a merged", "a merged"]);
        await world.pass(50);
      }
      assert.doesNotMatch(JSON.stringify(cached()), /optimistic/);

      world.post("a", null);
      const later = mount(live.listQuery("a"));
      await world.pass(2_000);
      assert.deepEqual(later.data(), [], "the post is forgotten");
    });
  }
});

test("a post of only a title is kept, although the node calls it superseded", async (t) => {
  const { world, live, list } = await openPage(t);
  for (const feed of world.near.feeds) feed.isSilent = true;
  const { committed_version } = world.post("a", "draft");
  const receiptFor = (body) => ({ ...JSON.parse(body), committed_version, updated_at: "", superseded: true });
  t.mock.method(world.near, "respond", async (_, { body }) => Response.json(receiptFor(body)));
  await world.settle(live.post({ artifact_id: "a", title: "Log in" }));
  await world.pass(1_000);
  assert.equal(list.data()[0].title, "Log in");
});
