// The time, the storage and the sending of a page's edits, in simulated time.

import assert from "node:assert/strict";
import { test } from "node:test";

import { isProblem } from "@plimsoll/client";
import { dehydrate, hydrate, MutationObserver } from "@tanstack/query-core";
import { jwt, now, openPage, statuses, World } from "./model.js";

const DAY_MS = 24 * 3_600_000;

const listed = (live) => live.edits().map(({ state, post }) => `${post.artifact_id} ${state}`);
const newest = (world) => world.facts.at(-1);
const ids = (count) => Array.from({ length: count }, (_, number) => `card/${String(number).padStart(4, "0")}`);

/** Opens the list in a new page of the same browser. */
async function reopen(world, options) {
  await world.pass(0);
  const store = world.store(undefined, options);
  const list = store.mount(store.live.listQuery());
  await world.pass(2_000);
  return { ...store, list };
}

// As in google/ground-android#299, where the edit that was uploaded last overwrote a newer one.
for (const skewMs of [0, 365 * DAY_MS, -365 * DAY_MS]) {
  test(`an offline click shows at once, and loses to a later decision, with a clock ${skewMs} ms ahead`, async (t) => {
    const { world, live, queries, list } = await openPage(t);
    world.skewClock(skewMs);
    await world.pass(5_000);
    world.setOnline(false);
    const mutation = new MutationObserver(queries, { mutationFn: live.post });
    const posting = mutation.mutate({ artifact_id: "a", status: "approved", attributes: { owner: "ann", rank: 1 } });
    assert.deepEqual([statuses(list.data()), listed(live)], [["a approved"], ["a pending"]]);
    await world.pass(1_000);
    world.post("a", "rejected", { attributes: { owner: "bob" } });
    await world.pass(3_600_000);
    assert.deepEqual(statuses(list.data()), ["a approved"]);
    world.setOnline(true);
    assert.equal((await world.settle(posting)).value.superseded, true);
    await world.pass(1_000);
    assert.deepEqual([statuses(list.data()), list.data()[0].attributes], [["a rejected"], { owner: "bob", rank: 1 }]);
    assert.deepEqual([listed(live), world.received.length], [["a lost"], 1]);
    live.dismiss(live.edits()[0].id);
    assert.deepEqual([live.edits(), world.storedEdits.length], [[], 0]);
  });
}

test("an edit no longer says why it waited once the network is back", async (t) => {
  const { world, live } = await openPage(t);
  world.setOnline(false);
  void live.post({ artifact_id: "a", status: "approved" });
  await world.pass(1_000);
  assert.match(live.edits()[0].reason, /offline/);
  world.setOnline(true);
  assert.deepEqual([listed(live), live.edits()[0].reason], [["a pending"], undefined]);
});

test("an offline click wins over an earlier decision that its page never saw", async (t) => {
  const { world, live, list } = await openPage(t);
  world.setOnline(false);
  await world.pass(60_000);
  world.post("a", "rejected");
  await world.pass(1_000);
  void live.post({ artifact_id: "a", status: "approved" });
  await world.pass(60_000);
  world.setOnline(true);
  await world.pass(1_000);
  assert.deepEqual([statuses(list.data()), live.edits()], [["a approved"], []]);
});

test("a click after the computer has slept gets its time, although the steady clock stood still", async (t) => {
  const { world, live } = await openPage(t);
  world.setOnline(false);
  // Only the wall clock and the nodes notice the hour.
  world.sleep(3_600_000);
  const clickedAt = now();
  void live.post({ artifact_id: "a", status: "approved" });
  await world.pass(60_000);
  world.setOnline(true);
  await world.pass(1_000);
  assert.ok(Math.abs(Date.parse(world.received[0].occurred_at) - clickedAt) < 50, world.received[0].occurred_at);
});

test("an edit never precedes the version that its user saw, nor the user's edit before it", async (t) => {
  const { world, live } = await openPage(t);
  // Each heartbeat takes 400 ms, so the page's estimate of the time is that much too early.
  world.near.heartbeatAgeMs = 400;
  await world.pass(5_000);
  const { committed_version } = world.post("a", "theirs");
  await world.pass(100);
  await world.settle(Promise.all(["first", "second"].map((status) => live.post({ artifact_id: "a", status }))));
  const times = [committed_version.slice(0, 35), ...world.received.map(({ occurred_at }) => occurred_at)];
  assert.deepEqual([times, newest(world).status], [[...new Set(times)].sort(), "second"]);
});

test("only an attribute that has lost is reported, and not one that the user has changed again", async (t) => {
  const { world, live } = await openPage(t);
  world.setOnline(false);
  for (const rank of [1, 2]) void live.post({ artifact_id: "a", attributes: { rank } });
  void live.post({ artifact_id: "a", title: "Mine", attributes: { owner: "ann" } });
  await world.pass(1_000);
  world.post("a", undefined, { attributes: { owner: "bob" } });
  world.setOnline(true);
  await world.pass(2_000);
  assert.deepEqual(
    live.edits().map(({ reason }) => reason),
    ["a later change has replaced its owner"],
  );
});

// As in TanStack/query#6238 and #5847, which are about mutations that wait while the browser is offline.
test("a retry by TanStack Query is the same transition, with the same time", async (t) => {
  const { world, live, queries } = await openPage(t);
  const approve = { artifact_id: "a", status: "approved" };
  const respond = t.mock.method(world.near, "respond");
  respond.mock.mockImplementationOnce(async (_, { body }) => {
    world.received.push(JSON.parse(body));
    const headers = { "content-type": "application/problem+json" };
    return Response.json({ type: "urn:plimsoll:problem:under-replicated", status: 504 }, { status: 504, headers });
  });
  await world.settle(new MutationObserver(queries, { mutationFn: live.post, retry: 1 }).mutate(approve));
  const [first, retry] = world.received.splice(0);
  assert.deepEqual([retry.transition_id, retry.occurred_at], [first.transition_id, first.occurred_at]);
  await world.settle(live.post(approve));
  assert.notEqual(world.received.pop().transition_id, first.transition_id, "the same object is a new click later");
});

for (const kind of ["live.post", "a copy of its variables", "only a status"]) {
  test(`a paused mutation with ${kind} keeps its time and its user, even when it is retried`, async (t) => {
    let sub = "ann";
    const { world, live, queries } = await openPage(t, { client: { token: () => jwt("acme", { sub }) } });
    const [mutationFn, variablesOf] = {
      "live.post": [live.post, (status) => ({ artifact_id: "a", status })],
      "a copy of its variables": [(post) => live.post({ ...post }), (status) => ({ artifact_id: "a", status })],
      "only a status": [(status) => live.post({ artifact_id: "a", status }), (status) => status],
    }[kind];
    const clickOffline = async (status) => {
      world.setOnline(false);
      const clickedAt = now();
      new MutationObserver(queries, { mutationFn, retry: 3 }).mutate(variablesOf(status)).catch(() => {});
      await world.pass(20_000);
      return clickedAt;
    };
    const clicks = [await clickOffline("first"), await clickOffline("second")];
    world.setOnline(true);
    await world.pass(1_000);
    clicks.push(await clickOffline("third"));
    sub = "bob";
    world.setOnline(true);
    await world.pass(60_000);
    assert.equal(world.received.length, 2);
    sub = "ann";
    await world.pass(6_000);
    const isAtClick = (time, index) => Math.abs(Date.parse(time) - clicks[index]) < 50;
    assert.deepEqual(
      world.received.map(({ status, user, occurred_at }, index) => [status, user, isAtClick(occurred_at, index)]),
      ["first", "second", "third"].map((status) => [status, "ann", true]),
    );
  });
}

test("all posts of one paused mutation have the time of its click", async (t) => {
  const { world, live, queries } = await openPage(t);
  world.setOnline(false);
  const mutationFn = (status) => Promise.all(["a", "b", "c"].map((artifact_id) => live.post({ artifact_id, status })));
  void new MutationObserver(queries, { mutationFn }).mutate("approved");
  await world.pass(1_000);
  world.post("c", "rejected");
  world.setOnline(true);
  await world.pass(2_000);
  assert.deepEqual([listed(live), world.received.length], [["c lost"], 3]);
});

test("equal clicks are different edits, even if the browser's clock stands still", async (t) => {
  const { world, live, queries } = await openPage(t);
  world.setOnline(false);
  for (const status of ["approved", "rejected", "approved"]) {
    void new MutationObserver(queries, { mutationFn: live.post }).mutate({ artifact_id: "a", status });
  }
  world.setOnline(true);
  await world.pass(2_000);
  assert.deepEqual([newest(world).status, world.received.length], ["approved", 3]);
});

test("a page without any query dates and stores an offline click too", async (t) => {
  const world = World.of(t);
  world.openTab();
  const { live, queries } = world.store();
  await world.pass(0);
  world.setOnline(false);
  const posting = new MutationObserver(queries, { mutationFn: live.post }).mutate({ artifact_id: "a", status: "mine" });
  await world.pass(60_000);
  assert.equal(world.storedEdits.length, 1);
  world.post("a", "theirs");
  world.setOnline(true);
  assert.equal((await world.settle(posting)).value.superseded, true);
});

for (const nextUser of ["ann", "bob"]) {
  test(`a mutation that the application persists is one transition of its user, when ${nextUser} reloads`, async (t) => {
    const tokenOf = (sub) => ({ token: () => jwt("acme", { sub }) });
    const { world, live, queries, crash } = await openPage(t, { client: tokenOf("ann") });
    world.setOnline(false);
    const mutation = new MutationObserver(queries, { mutationFn: live.post, mutationKey: ["post"] });
    mutation.mutate({ artifact_id: "a", status: "approved" }).catch(() => {});
    await world.pass(60_000);
    const state = structuredClone(dehydrate(queries, { shouldDehydrateQuery: () => false }));
    crash();
    await world.pass(0);
    const next = world.store(tokenOf(nextUser));
    next.queries.setMutationDefaults(["post"], { mutationFn: next.live.post });
    hydrate(next.queries, state);
    next.mount(next.live.listQuery());
    await world.pass(100);
    world.setOnline(true);
    await world.pass(10_000);
    const transitions = new Map(world.received.map(({ transition_id, user }) => [transition_id, user]));
    assert.deepEqual([...transitions.values()], nextUser === "ann" ? ["ann"] : []);
  });
}

for (const change of [
  { attributes: { owner: "ann" } },
  { status: "approved" },
  { status: "approved", title: "Mine" },
]) {
  test(`an edit of ${Object.keys(change).join(" and ")} that a deletion hides is reported as that`, async (t) => {
    const { world, live } = await openPage(t);
    const reasons = new Set();
    live.subscribeEdits(() => live.edits().map(({ state, reason }) => state === "lost" && reasons.add(reason)));
    world.setOnline(false);
    void live.post({ artifact_id: "a", ...change });
    await world.pass(1_000);
    world.post("a", null);
    world.setOnline(true);
    await world.pass(2_000);
    assert.deepEqual([listed(live), [...reasons]], [["a lost"], ["the artifact was deleted"]]);
    assert.deepEqual(live.edits()[0].winner, { deleted: true });
  });
}

test("a lost status is reported even if no node says what has replaced it", async (t) => {
  const { world, live } = await openPage(t);
  const respond = world.near.respond.bind(world.near);
  const withoutHistories = (url, request) =>
    url.pathname === "/projection/transitions" ? new Promise(() => {}) : respond(url, request);
  t.mock.method(world.near, "respond", withoutHistories);
  world.far.set("down");
  await world.settle(live.post({ artifact_id: "a", status: "superseded" }));
  assert.equal(live.edits()[0].reason, "a later change or a deletion has replaced its status");
});

test("a dismissal reaches a tab that shows the report, one that missed the event, and one that still sends the edit", async (t) => {
  const { world, live } = await openPage(t);
  for (const node of world.nodes) node.set("failing_reads");
  live.post({ artifact_id: "a", status: "refused" }).catch(() => {});
  await world.pass(30_000);
  const tabs = [await reopen(world), await reopen(world)];
  for (const node of world.nodes) node.set("up");
  while (!tabs.some((tab) => listed(tab.live)[0] === "a failed")) await world.pass(10);
  const all = [live, ...tabs.map((tab) => tab.live)];
  assert.ok(all.some((tab) => listed(tab)[0] === "a pending"));
  const dismiss = (tab) => {
    const [[key, oldValue]] = world.stored;
    tab.dismiss(tab.edits()[0].id);
    return { key, oldValue, newValue: null };
  };
  world.dispatch("storage", dismiss(all.find((tab) => listed(tab)[0] === "a failed")));
  await world.pass(30_000);
  assert.deepEqual([all.flatMap(listed), world.storedEdits.length], [[], 0]);

  for (const isHeard of [true, false]) {
    await world.settle(live.post({ artifact_id: "a", status: "refused" }));
    world.dispatch("online");
    await world.pass(1_000);
    assert.deepEqual(all.flatMap(listed), ["a failed", "a failed", "a failed"]);
    const event = dismiss(live);
    world.dispatch(isHeard ? "storage" : "online", event);
    assert.deepEqual(all.flatMap(listed), []);
  }
});

test("an edit that repeats the shown status shows its age, and leaves it to the node to keep it", async (t) => {
  const { world, live, detail } = await openPage(t);
  const { since } = detail.data();
  void live.post({ artifact_id: "a", status: "draft", title: "Log in" });
  assert.equal(detail.data().since, since);
  for (const status of ["merged", "draft"]) void live.post({ artifact_id: "a", status });
  await world.pass(1_000);
  assert.deepEqual(
    world.received.map(({ since }) => since),
    [undefined, undefined, undefined],
  );
});

test("a node that refuses times still takes a click that was just made", async (t) => {
  const { world, live } = await openPage(t);
  world.near.refusedFields = ["occurred_at"];
  assert.equal((await world.settle(live.post({ artifact_id: "a", status: "draft" }))).error, undefined);
  world.setOnline(false);
  void live.post({ artifact_id: "a", status: "late" }).catch(() => {});
  await world.pass(60_000);
  world.setOnline(true);
  await world.pass(1_000);
  assert.deepEqual([newest(world).status, listed(live)], ["draft", ["a failed"]]);
});

test("a conditional edit fails after a change of others, but not after the user's own", async (t) => {
  const { world, live, detail } = await openPage(t);
  const edit = (status) => live.post({ artifact_id: "a", status, if_match: detail.data().committed_version });
  for (const feed of world.near.feeds) feed.isSilent = true;
  assert.equal((await world.settle(Promise.all([edit("first"), edit("second")]))).error, undefined);
  assert.equal((await world.settle(edit("third"))).error, undefined);
  world.post("a", "theirs");
  assert.ok(isProblem((await world.settle(edit("fourth"))).error, "projection-moved"));
  assert.deepEqual([newest(world).status, listed(live)], ["theirs", ["a failed"]]);
});

// As in anolilab/lunora#79 and TanStack/db#1602, where queued writes were lost with their page.
test("edits survive their page, and so does the report of one that fails", async (t) => {
  const { world, live, crash } = await openPage(t, { client: { token: "acme.secret" } });
  world.setOnline(false);
  for (const status of ["first", "second", "refused"]) live.post({ artifact_id: "a", status }).catch(() => {});
  await world.pass(1_000);
  crash();
  assert.doesNotMatch(JSON.stringify([...world.stored]), /secret/);
  await world.pass(DAY_MS);
  world.setOnline(true);
  assert.deepEqual(
    [statuses((await reopen(world)).list.data()), world.storedEdits.length],
    [["a draft"], 3],
    "another token",
  );
  for (let count = 0; count < 2; count++) {
    const next = world.store({ token: "acme.secret" });
    const list = next.mount(next.live.listQuery());
    await world.pass(2_000);
    assert.deepEqual([statuses(list.data()), listed(next.live)], [["a second"], ["a failed"]]);
    next.crash();
  }
  assert.equal(world.received.length, 2);
});

test("an open tab takes over the edits of one that was closed", async (t) => {
  const { world, live, crash } = await openPage(t);
  const other = await reopen(world);
  for (const node of world.nodes) node.set("failing_reads");
  live.post({ artifact_id: "a", status: "approved" }).catch(() => {});
  world.dispatch("storage", { key: [...world.stored.keys()][0] });
  await world.pass(100);
  crash();
  world.near.set("up");
  await world.pass(5_000);
  assert.deepEqual([statuses(other.list.data()), world.storedEdits.length], [["a approved"], 0]);
});

test("a page that is closed sends the edits that wait for their turn", async (t) => {
  const { world, live, crash } = await openPage(t);
  world.near.roundTripMs = 3_000;
  for (const status of ["first", "second", "third"]) live.post({ artifact_id: "a", status }).catch(() => {});
  await world.pass(1);
  world.dispatch("pagehide");
  await world.pass(1);
  crash();
  await world.pass(2_000);
  assert.equal(newest(world).status, "third");
});

test("an edit that an earlier release has stored is sent with the same age again", async (t) => {
  const { world, live, crash } = await openPage(t);
  world.setOnline(false);
  live.post({ artifact_id: "a", status: "draft" }).catch(() => {});
  await world.pass(1_000);
  crash();
  const since = "2020-01-01T00:00:00Z";
  for (const [key, text] of world.stored) {
    world.stored.set(key, text.replace('"post":{', `"keptSince":"${since}","post":{`));
  }
  world.setOnline(true);
  await reopen(world);
  await world.pass(2_000);
  assert.equal(world.received.at(-1).since, since);
});

test("the values of an edit leave the storage when it has lost, even if an earlier release has stored them", async (t) => {
  const { world, live, crash } = await openPage(t);
  const hasTitle = () => [...world.stored.values()].some((text) => text.includes("hunter2"));
  world.setOnline(false);
  void live.post({ artifact_id: "a", status: "approved", title: "hunter2" });
  await world.pass(1_000);
  assert.ok(hasTitle(), "a pending edit is stored whole");
  world.post("a", "rejected");
  world.setOnline(true);
  await world.pass(1_000);
  assert.deepEqual([listed(live), live.edits()[0].post.title, hasTitle()], [["a lost"], "hunter2", false]);
  crash();
  for (const [key, text] of world.stored) world.stored.set(key, text.replace('"post":{', '"post":{"title":"hunter2",'));
  assert.ok(hasTitle());
  assert.deepEqual([listed((await reopen(world)).live), hasTitle()], [["a lost"], false]);
});

test("stored edits are bounded in age, and their user is told", async (t) => {
  const { world, live, crash } = await openPage(t);
  world.setOnline(false);
  live.post({ artifact_id: "a", status: "approved" }).catch(() => {});
  await world.pass(1_000);
  crash();
  world.stored.set("plimsoll-edit-1:damaged", "{");
  world.stored.set("of the application", "{");
  await world.pass(7 * DAY_MS + 60_000);
  world.setOnline(true);
  const next = await reopen(world);
  assert.deepEqual([listed(next.live), world.received], [["a failed"], []]);
  assert.match(next.live.edits()[0].reason, /7 days/);
  assert.deepEqual(listed((await reopen(world)).live), ["a failed"]);
  world.sleep(8 * DAY_MS);
  await reopen(world);
  assert.deepEqual([...world.stored.keys()], ["of the application"]);
});

test("the browser asks before it closes a page with an edit that is not stored", async (t) => {
  const cases = {
    "the storage is off": 1,
    "the quota is used up": 1,
    "there are too many": 1_001,
    "all are stored": 1_000,
  };
  for (const [name, count] of Object.entries(cases)) {
    await t.test(name, async (t) => {
      const { world, live } = await openPage(t, { options: { storage: name !== "the storage is off" } });
      if (name === "the quota is used up") t.mock.method(localStorage, "setItem", () => assert.fail("full"));
      world.setOnline(false);
      for (const artifact_id of ids(count)) void live.post({ artifact_id, status: "new" });
      await world.pass(1_000);
      assert.deepEqual(
        [world.dispatch("beforeunload"), world.storedEdits.length],
        [count !== 1_000, count > 1 ? 1_000 : 0],
      );
      world.setOnline(true);
      await world.pass(2_000);
      assert.deepEqual(
        [world.dispatch("beforeunload"), world.received.length, world.storedEdits.length],
        [false, count, 0],
      );
    });
  }
});

// As in PackRat-AI/PackRat#2751, where one refused write held up the queue.
test("many edits share a request, and one that is refused fails alone", async (t) => {
  const { world, live } = await openPage(t);
  world.near.roundTripMs = 300;
  const posts = ids(150).map((artifact_id, index) => ({ artifact_id, status: index === 7 ? "refused" : "new" }));
  const { value } = await world.settle(Promise.allSettled(posts.map(live.post)));
  assert.equal(value.filter(({ status }) => status === "fulfilled").length, 149);
  assert.deepEqual(listed(live), ["card/0007 failed"]);
  assert.deepEqual(world.requests, ["near /projections/transitions/batch", "near /projections/transitions/batch"]);
});

test("edits get through a proxy that takes only small bodies", async (t) => {
  const world = World.of(t, { near: 10 });
  world.openTab();
  const { live } = await reopen(world);
  const respond = world.near.respond.bind(world.near);
  const limited = (url, request) =>
    request.body?.length > 1_000 ? new Response("", { status: 413 }) : respond(url, request);
  t.mock.method(world.near, "respond", limited);
  const { error } = await world.settle(
    Promise.all(ids(50).map((artifact_id) => live.post({ artifact_id, status: "new" }))),
  );
  assert.deepEqual([error, world.received.length], [undefined, 50]);
  void live.post({ artifact_id: "card/0000", status: "earlier", title: "x".repeat(1_000) });
  await world.settle(Promise.all(ids(5).map((artifact_id) => live.post({ artifact_id, status: "approved" }))));
  assert.deepEqual(
    [listed(live), world.received.length],
    [["card/0000 pending"], 55],
    "a large edit holds up no other",
  );
  assert.match(live.edits()[0].reason, /413/);
  world.near.respond.mock.restore();
  await world.pass(11_000);
  assert.deepEqual([live.edits(), newest(world).status, newest(world).title.length], [[], "approved", 1_000]);
});

test("200 edits in a list of 5,000 rows take less than a second of processor time", async (t) => {
  const world = World.of(t, { near: 10 });
  world.openTab();
  const { live, list } = await reopen(world);
  const artifacts = ids(5_000);
  for (const artifact of artifacts) world.post(artifact, "draft");
  await world.pass(5_000);
  assert.equal(list.data().length, 5_000);
  const before = process.cpuUsage();
  const moved = artifacts.filter((_, index) => index % 25 === 0);
  await world.settle(Promise.all(moved.map((artifact_id) => live.post({ artifact_id, status: "approved" }))));
  await world.pass(500);
  const { user, system } = process.cpuUsage(before);
  t.diagnostic(`${Math.round((user + system) / 1_000)} ms`);
  assert.equal(list.data().filter(({ status, optimistic }) => status === "approved" && !optimistic).length, 200);
  assert.ok(user + system < 1_000_000);
});

// Timers drop the fraction of a delay. One that fired early was set again for less than a millisecond, and so for no time at all.
test("an edit waits out its pause with one timer", async (t) => {
  const { world, live } = await openPage(t);
  const timers = t.mock.method(globalThis, "setTimeout");
  world.setOnline(false);
  const posting = live.post({ artifact_id: "a", status: "approved" });
  await world.pass(5_000);
  const delays = timers.mock.calls.map(({ arguments: [, ms] }) => ms);
  timers.mock.restore();
  const fractions = delays.filter((ms) => ms > 0 && ms < 1);
  assert.deepEqual(fractions, []);
  world.setOnline(true);
  await world.settle(posting);
});
