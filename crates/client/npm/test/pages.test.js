// The first rows of long lists, their counts, and single rows, in simulated time.

import assert from "node:assert/strict";
import { test } from "node:test";

import { dehydrate, hydrate } from "@tanstack/query-core";
import { Entries } from "../dist/entries.js";
import { comparison } from "../dist/order.js";
import { satisfies, World } from "./model.js";

const idOf = (number) => `card/${String(number).padStart(4, "0")}`;
const numbers = ({ rows }) => rows.map(({ artifact_id }) => Number(artifact_id.slice(5)));
const range = (from, to) => Array.from({ length: to - from }, (_, index) => from + index);

/** A tab, and some drafts of Ann. `show` mounts a query, and waits for its data. */
function openTab(t, count) {
  const world = World.of(t);
  world.openTab();
  for (const node of world.nodes) node.pageRows = 1_000;
  for (const number of range(0, count)) world.post(idOf(number), "draft", { attributes: { owner: "ann" } });
  const store = world.store();
  const show = async (query, listener) => {
    const view = store.mount(query, listener);
    await world.pass(2_000);
    return view;
  };
  const reads = () => world.requests.splice(0).filter((request) => !request.endsWith("changes"));
  return { world, show, reads, ...store };
}

test("a page takes one read, and changes take none", async (t) => {
  const { world, live, show, reads } = openTab(t, 3_000);
  const page = await show(live.pageQuery({ limit: 3 }));
  assert.deepEqual([numbers(page.data()), page.data().hasMore, reads()], [[0, 1, 2], true, ["near /projections"]]);
  const before = page.data();
  for (const number of range(100, 3_000)) world.post(idOf(number), "approved");
  await world.pass(2_000);
  assert.equal(page.data(), before);
  world.post(idOf(1), null);
  await world.pass(100);
  assert.deepEqual([numbers(page.data()), reads()], [[0, 2, 3], []]);
  assert.equal(page.data().rows[0], before.rows[0]);
});

test("a whole list that is long stays whole, and names pageQuery once", async (t) => {
  const warn = t.mock.method(console, "warn", () => {});
  const { live, show } = openTab(t, 11_001);
  await show(live.pageQuery("card/"));
  assert.equal(warn.mock.callCount(), 0);
  assert.equal((await show(live.listQuery("card/"))).data().length, 11_001);
  const texts = warn.mock.calls.map(({ arguments: [text] }) => text);
  assert.match(texts.join("\n"), /^plimsoll: listQuery .* "card\/"\. pageQuery .*$/);
});

// As in TanStack/db#872 and #1044, where a deleted row stayed or was not replaced.
test("a page is filled again when its rows leave, and says when it has become the whole list", async (t) => {
  const { world, live, show } = openTab(t, 200);
  const claims = new Set();
  const page = await show(live.pageQuery({ limit: 3 }), ({ data }) => claims.add(data.hasMore));
  for (const end of [60, 120, 196]) {
    for (const number of range(0, end)) world.post(idOf(number), null);
    await world.pass(3_000);
    assert.deepEqual(numbers(page.data()), range(end, end + 3));
  }
  assert.deepEqual([...claims], [true]);
  world.post(idOf(199), null);
  await world.pass(100);
  assert.deepEqual([numbers(page.data()), page.data().hasMore], [[196, 197, 198], false]);
});

test("a page whose spare rows were the last ones finds out that it is whole", async (t) => {
  const { world, live, show } = openTab(t, 60);
  const page = await show(live.pageQuery({ limit: 3 }));
  for (const number of range(3, 60)) world.post(idOf(number), null);
  await world.pass(3_000);
  assert.deepEqual([numbers(page.data()), page.data().hasMore, live.isLive()], [[0, 1, 2], false, true]);
});

// As in TanStack/db#461 and #1779, where a filter or earlier data left holes in a page.
for (const order of ["id", "since"]) {
  test(`a page by ${order} and a count agree with the store through random changes, gaps and polls`, async (t) => {
    const { world, live, show } = openTab(t, 300);
    let state = 7;
    const random = (below) => {
      state = (state * 48_271) % 2_147_483_647;
      return state % below;
    };
    const attribute = ["owner=ann"];
    const page = await show(live.pageQuery({ attribute, order, limit: 10 }));
    const count = await show(live.countQuery({ attribute }));
    for (let round = 0; round < 60; round++) {
      const fault = random(6);
      if (fault === 0) world.gap();
      for (const node of world.nodes) Object.assign(node, { workMs: random(3) * 400 }).set(fault === 1 ? "full" : "up");
      const annsShare = random(10);
      for (let burst = 0; burst < 4; burst++) {
        for (const _ of range(0, random(150))) {
          const attributes = { owner: random(10) < annsShare ? "ann" : "bob" };
          world.post(idOf(random(300)), random(5) === 0 ? null : "draft", { attributes });
        }
        await world.pass(random(700));
      }
      await world.pass(fault === 1 ? 65_000 : 15_000);
      const newest = [...new Map(world.facts.map((fact) => [fact.artifact_id, fact])).values()];
      const all = newest.filter((fact) => fact.status !== null && satisfies(fact, attribute));
      const key = order === "id" ? "artifact_id" : "version";
      all.sort((one, other) => (one[key] < other[key] ? -1 : 1));
      assert.deepEqual(
        [page.data().rows.map((row) => row.committed_version), page.data().hasMore, count.data().total],
        [all.slice(0, 10).map((fact) => fact.version), all.length > 10, all.length],
        `round ${round}`,
      );
    }
  });
}

test("offline edits move rows between pages, and spare rows take their places", async (t) => {
  const { world, live, show } = openTab(t, 100);
  const pageOf = (owner) => show(live.pageQuery({ attribute: [`owner=${owner}`], limit: 2 }));
  const [ann, bob] = [await pageOf("ann"), await pageOf("bob")];
  const both = () => [ann, bob].map((page) => [numbers(page.data()), page.data().hasMore]);
  world.setOnline(false);
  for (const number of [1, 0, 2]) void live.post({ artifact_id: idOf(number), attributes: { owner: "bob" } });
  const expected = [
    [[3, 4], true],
    [[0, 1], true],
  ];
  assert.deepEqual(both(), expected);
  world.setOnline(true);
  await world.pass(3_000);
  assert.deepEqual([both(), bob.data().rows[0].optimistic], [expected, undefined]);
});

for (const structuralSharing of [false, true]) {
  test(`a hydrated page becomes live and stays quiet, with structuralSharing ${structuralSharing}`, async (t) => {
    const { world, live, queries, show, reads } = openTab(t, 100);
    const server = world.store();
    await world.settle(server.queries.prefetchQuery(server.live.pageQuery({ limit: 2 })));
    server.crash();
    hydrate(queries, structuredClone(dehydrate(server.queries)));
    world.post(idOf(0), null);
    const page = await show({ ...live.pageQuery({ limit: 2 }), structuralSharing });
    await world.settle(live.post({ artifact_id: idOf(1), status: "approved" }));
    reads();
    await world.pass(60_000);
    assert.deepEqual([numbers(page.data()), page.data().rows[0].optimistic, reads()], [[1, 2], undefined, []]);
    assert.ok(live.isLive());
  });
}

// As in TanStack/db#1216, where a limit that was no number gave an empty list.
test("a limit that is no whole number is refused", (t) => {
  const { live } = openTab(t, 0);
  for (const limit of [0, -1, 1.5, Number.NaN, "10", null])
    assert.throws(() => live.pageQuery({ limit }), /limit must be/);
});

test("a count is read at most once a second, and constant changes raise no alarm", async (t) => {
  const { world, live, show, reads } = openTab(t, 10);
  const count = await show(live.countQuery());
  const states = [];
  live.subscribeFreshness(() => states.push(live.freshness().state));
  reads();
  for (const number of range(0, 600)) {
    world.post(idOf(number % 20), "draft");
    await world.pass(50);
  }
  await world.pass(2_000);
  assert.ok(reads().length <= 31);
  await world.pass(60_000);
  assert.deepEqual([count.data().total, states, reads()], [20, [], []]);
});

test("a longer page begins with the spare rows of a shorter one of the same list, even offline", async (t) => {
  const { world, live, show } = openTab(t, 100);
  await show(live.pageQuery({ limit: 2 }));
  world.setOnline(false);
  void live.post({ artifact_id: idOf(3), status: "approved" });
  const [longer, longest] = [await show(live.pageQuery({ limit: 5 })), await show(live.pageQuery({ limit: 200 }))];
  const otherList = await show(live.pageQuery({ limit: 5, order: "since" }));
  assert.deepEqual([numbers(longer.data()), longer.data().rows[3].status], [range(0, 5), "approved"]);
  assert.deepEqual(
    [numbers(longest.data()), longest.data().hasMore, otherList.data()],
    [range(0, 52), true, undefined],
  );
  world.setOnline(true);
  await world.pass(3_000);
  assert.deepEqual([numbers(longest.data()), longest.data().hasMore], [range(0, 100), false]);
});

test("a row comes from another query while there is no network, and never from a former user's", async (t) => {
  const { world, live, queries, show } = openTab(t, 3);
  await show(live.pageQuery());
  world.setOnline(false);
  void live.post({ artifact_id: "card/new", status: "draft" });
  const [row, created, unknown] = await Promise.all([idOf(1), "card/new", "none"].map((id) => show(live.rowQuery(id))));
  void live.post({ artifact_id: idOf(1), status: "approved" });
  assert.deepEqual([row.data().status, row.data().attributes], ["approved", { owner: "ann" }]);
  assert.deepEqual([created.data().status, unknown.data()], ["draft", undefined]);
  void queries.resetQueries();
  await world.pass(1_000);
  assert.deepEqual([row.data(), created.data()], [undefined, undefined]);
  world.setOnline(true);
  await world.pass(3_000);
  assert.deepEqual([row.data().status, row.data().optimistic, unknown.data()], ["approved", undefined, null]);
});

test("a list compares few rows for a change, and forgets artifacts that do not belong in it", () => {
  let comparisons = 0;
  const byId = comparison();
  const entries = new Entries((one, other) => ++comparisons && byId(one, other));
  const set = (artifact_id, isListed) =>
    Object.assign(entries.toChange(artifact_id), { row: { artifact_id }, isListed });
  for (const number of range(0, 20_000)) set(`${number}`, number % 2 === 0);
  entries.prune(["1"]);
  assert.ok(entries.artifacts.length <= 12_000 && entries.get("1") && !entries.get("3"));
  comparisons = 0;
  set("5000", true);
  assert.equal(entries.rows.length, 10_000);
  assert.ok(comparisons < 50, `${comparisons}`);
});
