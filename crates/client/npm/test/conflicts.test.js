// Edits that meet the decisions of others, in simulated time.

import assert from "node:assert/strict";
import { test } from "node:test";

import { jwt, openPage, statuses, World } from "./model.js";

const DAY_MS = 24 * 3_600_000;
const APPROVE = { artifact_id: "a", status: "approved" };
const LOST_TO_EVE = [["a", "approved", { status: "rejected", author: "eve" }]];

const reports = (live) => live.edits().map(({ post, winner }) => [post.artifact_id, post.status, winner]);

/** The user approves "a" in a partition. Then Eve decides on the other side. */
async function disagree({ world, live }, status = "rejected") {
  world.cut();
  await world.settle(live.post(APPROVE));
  await world.pass(1_000);
  world.post("a", status, { at: world.far, author: "eve" });
}

async function newTab(world, { client, prefix = "" } = {}) {
  const store = world.store(client);
  const list = store.mount(store.live.listQuery(prefix));
  await world.pass(3_000);
  return { ...store, list };
}

/** Tells all tabs what has changed in the storage while a function ran, as a browser tells the other tabs. */
async function withStorageEvents(world, change) {
  const before = new Map(world.stored);
  change();
  await world.pass(10);
  for (const [key, newValue] of [...world.stored].filter(([key]) => !before.has(key))) {
    world.dispatch("storage", { key, oldValue: null, newValue });
  }
  await world.pass(10);
}

test("each edit is a person's, alone, in a batch, and on a server", async (t) => {
  const { world, live } = await openPage(t);
  await world.settle(live.post(APPROVE));
  await world.settle(Promise.all(["b", "c", "d"].map((artifact_id) => live.post({ artifact_id, status: "new" }))));
  live.stop();
  await world.settle(live.post(APPROVE));
  assert.deepEqual(
    world.received.map(({ by_person }) => by_person),
    Array(5).fill(true),
  );
});

test("a decision that loses in a partition is reported after the heal, until it is dismissed", async (t) => {
  const page = await openPage(t);
  const { world, live, list, detail } = page;
  await disagree(page);
  await world.pass(60_000);
  assert.deepEqual(live.edits(), []);
  world.heal();
  await world.pass(2_000);
  assert.deepEqual(reports(live), LOST_TO_EVE);
  const [{ id, state, reason, post }] = live.edits();
  assert.deepEqual([state, reason], ["lost", 'eve has set its status to "rejected"']);
  for (const row of [list.data()[0], detail.data()]) assert.equal(row.lost[0].transition_id, post.transition_id);
  assert.deepEqual(reports((await newTab(world)).live), LOST_TO_EVE);
  live.dismiss(id);
  world.post("a", undefined, { title: "Log in" });
  assert.deepEqual([(await newTab(world)).live.edits(), live.edits(), world.stored.size], [[], [], 0]);
});

for (const [since, change, expected] of [
  ["nothing has happened", () => {}, LOST_TO_EVE],
  ["Eve has kept her status", (world) => world.post("a", "rejected", { author: "eve" }), LOST_TO_EVE],
  ["Eve has brought the lost status back", (world) => world.post("a", "approved"), []],
  [
    "the lost status was brought back, and has moved on",
    (world) => ["approved", "merged"].map((status) => world.post("a", status)),
    [],
  ],
  ["three weeks have passed", (world) => world.sleep(21 * DAY_MS), LOST_TO_EVE],
]) {
  test(`a tab that opens after the heal has ${expected.length} reports if ${since}`, async (t) => {
    const page = await openPage(t);
    await disagree(page);
    page.crash();
    page.world.heal();
    change(page.world);
    assert.deepEqual(reports((await newTab(page.world)).live), expected);
  });
}

test("a loss is reported only to its own user, and only in the browser that has made the edit", async (t) => {
  const clientOf = (sub) => ({ token: () => jwt("acme", { sub }) });
  const page = await openPage(t, { client: clientOf("ann") });
  const { world } = page;
  await disagree(page);
  page.crash();
  world.heal();
  const otherBrowser = world.store(clientOf("ann"), { storage: false });
  otherBrowser.mount(otherBrowser.live.listQuery());
  const bob = await newTab(world, { client: clientOf("bob") });
  assert.deepEqual([bob.live.edits(), otherBrowser.live.edits()], [[], []]);
  assert.deepEqual(reports((await newTab(world, { client: clientOf("ann") })).live), LOST_TO_EVE);
});

for (const [status, winner] of [
  ["rejected", { status: "rejected", author: "eve" }],
  [null, { deleted: true, author: "eve" }],
]) {
  test(`a loss to ${status ?? "a deletion"} is reported when the node stops withholding it`, async (t) => {
    const page = await openPage(t);
    const { world, live } = page;
    await disagree(page, status);
    // The node has Eve's write, and waits for a third region.
    world.withholdsReports = true;
    world.near.apply(world.facts.at(-1));
    await world.pass(120_000);
    assert.deepEqual(live.edits(), []);
    world.stopWithholding();
    world.heal();
    await world.pass(status === null ? 65_000 : 2_000);
    assert.deepEqual(reports(live), [["a", "approved", winner]]);
  });
}

for (const feed of ["has another prefix", "is refused"]) {
  test(`a loss is reported in a tab whose feed ${feed}, and the polling ends`, async (t) => {
    const page = await openPage(t);
    const { world } = page;
    await world.settle(page.live.post({ artifact_id: "also", status: "new" }));
    await disagree(page);
    page.crash();
    if (feed === "is refused") for (const node of world.nodes) node.set("full");
    const { live } = await newTab(world, { prefix: "other/" });
    await world.pass(300_000);
    world.heal();
    await world.pass(90_000);
    assert.deepEqual(reports(live), LOST_TO_EVE);
    for (const node of world.nodes) node.set("up");
    await world.pass(120_000);
    world.requests.length = 0;
    await world.pass(300_000);
    assert.deepEqual(world.requests, []);
  });
}

test("a loss that the feed reports before the receipt has arrived is not missed", async (t) => {
  const { world, live } = await openPage(t);
  world.cut();
  world.near.workMs = 1_000;
  void live.post(APPROVE);
  await world.pass(100);
  world.post("a", "rejected", { at: world.far, author: "eve" });
  world.heal();
  await world.pass(10_000);
  assert.deepEqual(reports(live), LOST_TO_EVE);
});

test("a decision that a colleague overrules knowingly is not reported, and is forgotten", async (t) => {
  const { world, live } = await openPage(t);
  await world.settle(live.post(APPROVE));
  await world.pass(1_000);
  world.post("a", "rejected", { author: "eve" });
  await world.pass(10_000);
  world.post("a", undefined, { title: "Log in" });
  await world.pass(2_000);
  assert.deepEqual([live.edits(), world.stored.size], [[], 0]);
});

test("a decision is not reported if the other side has decided the same", async (t) => {
  const page = await openPage(t);
  await disagree(page, "approved");
  page.world.heal();
  await page.world.pass(60_000);
  assert.deepEqual(page.live.edits(), []);
});

test("remembered decisions are bounded in number and in age, have no values, and cost a new tab one request", async (t) => {
  const { world, live, crash } = await openPage(t);
  const post = (number) => live.post({ artifact_id: `card/${number}`, status: "new", title: "hunter2" });
  await world.settle(Promise.all(Array.from({ length: 1_010 }, (_, number) => post(number))));
  await world.settle(post(1_009));
  const stored = [...world.stored.values()].join();
  assert.deepEqual(
    [world.stored.size, stored.includes('"card/9"'), stored.includes('"card/10"')],
    [1_000, false, true],
  );
  assert.doesNotMatch(stored, /hunter2/);
  crash();
  world.requests.length = 0;
  const next = await newTab(world, { prefix: "a" });
  assert.deepEqual(world.requests.sort(), [
    "near /projections",
    "near /projections/changes",
    "near /projections/cursors",
  ]);
  next.crash();
  world.sleep(31 * DAY_MS);
  await newTab(world, { prefix: "a" });
  assert.equal(world.stored.size, 0);
});

for (const feed of ["open", "refused"]) {
  test(`queries take an older loser that changes only the digest, with a feed that is ${feed}`, async (t) => {
    const { world, live, mount, list, detail } = await openPage(t);
    const row = mount(live.rowQuery("a"));
    const cursor = mount(live.cursorQuery("a"));
    const [conflicted, others] = [true, false].map((conflicted) => mount(live.listQuery({ conflicted })));
    const count = mount(live.countQuery({ conflicted: true }));
    await world.pass(1_000);
    world.cut();
    world.post("a", "approved", { at: world.far, author: "eve" });
    const { committed_version } = world.post("a", "rejected");
    await world.pass(1_000);
    const filtered = () => [statuses(conflicted.data()), statuses(others.data()), count.data().total];
    assert.deepEqual(filtered(), [[], ["a rejected"], 0]);
    if (feed === "refused") for (const node of world.nodes) node.set("full");
    // A third region is still missing, so the node stays stale.
    world.near.apply(world.facts.at(-2));
    await world.pass(feed === "open" ? 2_000 : 40_000);
    const version = cursor.data().committed_version;
    assert.deepEqual([version === committed_version, version.slice(0, 52)], [false, committed_version.slice(0, 52)]);
    for (const shown of [list.data()[0], detail.data(), row.data()]) assert.equal(shown.lost[0].author, "eve");
    assert.deepEqual(filtered(), [["a rejected"], [], 1]);
    void live.post({ artifact_id: "a", status: "rejected" });
    assert.deepEqual([filtered().slice(0, 2), row.data().lost], [[[], ["a rejected"]], undefined]);
    await world.pass(40_000);
    assert.deepEqual(filtered(), [[], ["a rejected"], 0]);
  });
}

test("an offline edit names the colleague whose later change has won, and has not lost to the same status", async (t) => {
  const { world, live } = await openPage(t);
  world.setOnline(false);
  for (const artifact_id of ["a", "same"]) void live.post({ artifact_id, status: "approved" });
  void live.post({ artifact_id: "owned", status: "approved", attributes: { owner: "ann" } });
  await world.pass(1_000);
  world.post("a", "rejected", { author: "eve" });
  world.post("a", undefined, { author: "bob", title: "Log in" });
  world.post("same", "approved", { author: "eve" });
  world.post("owned", "approved", { author: "bob", attributes: { owner: "bob" } });
  world.setOnline(true);
  await world.pass(5_000);
  assert.deepEqual(reports(live), [...LOST_TO_EVE, ["owned", "approved", { author: "bob" }]]);
  assert.equal(live.edits()[1].reason, "bob has replaced its owner");
});

test("a report that was made before a slow node has told the winner gets it later", async (t) => {
  const { world, live } = await openPage(t);
  world.setOnline(false);
  const posting = live.post(APPROVE);
  await world.pass(1_000);
  world.post("a", "rejected", { author: "eve" });
  world.near.workMs = 4_000;
  world.setOnline(true);
  await world.settle(posting);
  assert.deepEqual(reports(live), [["a", "approved", undefined]]);
  await world.pass(10_000);
  assert.deepEqual(reports(live), LOST_TO_EVE);
});

for (const sender of ["its own tab", "a later tab"]) {
  test(`an offline edit that ${sender} sends does not revive an artifact that was deleted before the click`, async (t) => {
    const page = await openPage(t);
    const { world } = page;
    world.setOnline(false);
    world.post("a", null, { author: "eve" });
    await world.pass(5_000);
    page.live.post(APPROVE).catch(() => {});
    await world.pass(100);
    if (sender === "a later tab") page.crash();
    world.setOnline(true);
    const { live, list } = sender === "a later tab" ? await newTab(world) : page;
    await world.pass(3_000);
    assert.deepEqual([reports(live), list.data()], [[["a", "approved", { deleted: true, author: "eve" }]], []]);
  });
}

test("an offline edit revives an artifact whose deletion its user has seen", async (t) => {
  const { world, live, list, detail } = await openPage(t);
  // Its query keeps the artifact.
  detail.unmount();
  world.post("a", null);
  await world.pass(1_000);
  world.setOnline(false);
  void live.post(APPROVE);
  await world.pass(5_000);
  world.setOnline(true);
  await world.pass(3_000);
  assert.deepEqual([live.edits(), statuses(list.data())], [[], ["a approved"]]);
});

for (const hasEvents of [true, false]) {
  test(`the later of two offline clicks shows in both tabs, ${hasEvents ? "with" : "without"} events of the storage`, async (t) => {
    const first = await openPage(t);
    const { world } = first;
    const tabs = [first, await newTab(world)];
    world.setOnline(false);
    for (const [index, status] of ["approved", "in_review"].entries()) {
      const click = () => void tabs[index].live.post({ artifact_id: "a", status, attributes: { rank: index } });
      await (hasEvents ? withStorageEvents(world, click) : click());
      await world.pass(500);
    }
    // This makes each tab read the storage.
    if (!hasEvents) world.dispatch("online");
    const shown = () => tabs.map(({ list }) => statuses(list.data()));
    assert.deepEqual(shown(), [["a in_review"], ["a in_review"]]);
    world.setOnline(true);
    await world.pass(10_000);
    assert.deepEqual([shown(), tabs.flatMap(({ live }) => live.edits())], [[["a in_review"], ["a in_review"]], []]);
  });
}

test("an edit has not lost to the user's later click, which another tab has sent first", async (t) => {
  const world = World.of(t);
  world.openTab();
  world.post("a", "draft");
  let isBlocked = true;
  const { fetch } = world.client().options;
  const slow = (url, request) =>
    isBlocked && request.body ? Promise.reject(new TypeError("reset")) : fetch(url, request);
  const [first, second] = [await newTab(world, { client: { fetch: slow } }), await newTab(world)];
  const posting = first.live.post(APPROVE);
  await world.pass(500);
  await world.settle(second.live.post({ artifact_id: "a", status: "in_review" }));
  isBlocked = false;
  world.dispatch("online");
  assert.equal((await world.settle(posting)).value.superseded, true);
  await world.pass(5_000);
  assert.deepEqual([first.live.edits(), second.live.edits(), statuses(first.list.data())], [[], [], ["a in_review"]]);
});
