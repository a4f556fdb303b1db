// An edit is sent only if TanStack Query would send it, in simulated time.

import assert from "node:assert/strict";
import { test } from "node:test";

import { dehydrate, hydrate, MutationObserver } from "@tanstack/query-core";
import { jwt, now, openPage, statuses } from "./model.js";

const APPROVE = { artifact_id: "a", status: "approved" };

function mutate(queries, options, variables) {
  const outcome = new MutationObserver(queries, options).mutate(variables);
  outcome.catch(() => {});
  return outcome;
}

/** Stands for a dialog that the user answers later, or for a slow request. */
function later() {
  const it = {};
  it.wait = () => new Promise((resolve, reject) => Object.assign(it, { resolve, reject }));
  return it;
}

for (const owner of ["the mutation", "the cache"]) {
  test(`an offline edit is neither shown, stored nor sent if onMutate of ${owner} cancels it`, async (t) => {
    const { world, live, queries, list } = await openPage(t);
    const dialog = later();
    if (owner === "the cache") queries.getMutationCache().config.onMutate = dialog.wait;
    world.setOnline(false);
    mutate(queries, { mutationFn: live.post, ...(owner === "the mutation" && { onMutate: dialog.wait }) }, APPROVE);
    await world.pass(5_000);
    assert.deepEqual([statuses(list.data()), world.storedEdits.length], [["a draft"], 0]);
    dialog.reject(new Error("cancelled"));
    await world.pass(0);
    world.setOnline(true);
    await world.pass(60_000);
    assert.deepEqual([world.received, live.edits(), world.dispatch("beforeunload")], [[], [], false]);
  });
}

for (const when of ["before the click", "during onMutate"]) {
  test(`a confirmed edit is shown and survives its page, if the network went away ${when}`, async (t) => {
    const { world, live, queries, list, crash } = await openPage(t);
    const dialog = later();
    const variables = { ...APPROVE };
    if (when === "before the click") world.setOnline(false);
    mutate(queries, { mutationFn: live.post, mutationKey: ["post"], onMutate: dialog.wait }, variables);
    await world.pass(500);
    world.setOnline(false);
    variables.title = "Set by onMutate";
    dialog.resolve({ some: "context" });
    await world.pass(60_000);
    assert.deepEqual([statuses(list.data()), world.storedEdits.length], [["a approved"], 1]);
    const persisted = structuredClone(dehydrate(queries, { shouldDehydrateQuery: () => false }));
    crash();
    await world.pass(0);
    const next = world.store();
    next.queries.setMutationDefaults(["post"], { mutationFn: next.live.post, onMutate: assert.fail });
    hydrate(next.queries, persisted);
    next.mount(next.live.listQuery());
    await world.pass(100);
    world.setOnline(true);
    await world.pass(10_000);
    const transitions = new Map(world.received.map(({ transition_id, title }) => [transition_id, title]));
    assert.deepEqual([...transitions.values()], ["Set by onMutate"]);
  });
}

test("an edit waits for its scope, keeps the time of its click, and guards the page meanwhile", async (t) => {
  const { world, live, queries } = await openPage(t);
  const [scope, earlier] = [{ id: "review" }, later()];
  mutate(queries, { scope, mutationFn: earlier.wait });
  const clickedAt = now();
  const posting = mutate(queries, { scope, mutationFn: live.post }, APPROVE);
  await world.pass(60_000);
  assert.deepEqual([world.received, world.dispatch("beforeunload")], [[], true]);
  earlier.resolve();
  await world.settle(posting);
  assert.ok(Math.abs(Date.parse(world.received[0].occurred_at) - clickedAt) < 50);
  assert.equal(world.dispatch("beforeunload"), false);
});

test("the first offline edit of a scope is stored, and equal later ones follow in their order", async (t) => {
  const { world, live, queries } = await openPage(t);
  world.setOnline(false);
  const order = ["draft", "approved", "rejected", "approved"];
  for (const status of order) mutate(queries, { scope: { id: "a" }, mutationFn: live.post }, { ...APPROVE, status });
  await world.pass(1_000);
  assert.equal(world.storedEdits.length, 1);
  world.setOnline(true);
  await world.pass(5_000);
  assert.deepEqual([world.received.map(({ status }) => status), world.facts.at(-1).status], [order, "approved"]);
});

test("a conditional edit does not fail because of the earlier edit of its scope", async (t) => {
  const { world, live, queries, detail } = await openPage(t);
  const options = { scope: { id: "a" }, mutationFn: live.post };
  const edit = (status) => mutate(queries, options, { ...APPROVE, status, if_match: detail.data().committed_version });
  const { error } = await world.settle(Promise.all(["first", "second", "third"].map(edit)));
  assert.deepEqual([error, world.facts.at(-1).status], [undefined, "third"]);
});

for (const obstacle of ["its scope", "its onMutate", "the function around post"]) {
  test(`an edit that waits for ${obstacle} while another user signs in is sent when its user returns`, async (t) => {
    let sub = "ann";
    const { world, live, queries } = await openPage(t, { client: { token: () => jwt("acme", { sub }) } });
    const [scope, earlier] = [{ id: "review" }, later()];
    const options = {
      "its scope": { scope, mutationFn: live.post },
      "its onMutate": { onMutate: earlier.wait, mutationFn: live.post },
      "the function around post": { mutationFn: (post) => live.post({ ...post }) },
    }[obstacle];
    if (options.scope) mutate(queries, { scope, mutationFn: earlier.wait });
    await world.pass(0);
    world.setOnline(false);
    const posting = mutate(queries, options, APPROVE);
    await world.pass(1_000);
    sub = "bob";
    await world.pass(10_000);
    earlier.resolve?.();
    await world.pass(1_000);
    world.setOnline(true);
    assert.equal((await world.settle(posting)).error.name, "PostponedError");
    await world.pass(60_000);
    assert.deepEqual([world.received, live.edits()], [[], []]);
    sub = "ann";
    await world.pass(10_000);
    const sent = world.received.map(({ user, status }) => `${user} ${status}`);
    assert.deepEqual([sent, world.storedEdits.length], [["ann approved"], 0]);
  });
}

test("a mutation that is removed from the cache before its edit is shown sends nothing", async (t) => {
  const { world, live, queries } = await openPage(t);
  const dialog = later();
  world.setOnline(false);
  mutate(queries, { mutationFn: live.post, onMutate: dialog.wait }, APPROVE);
  mutate(queries, { scope: { id: "a" }, mutationFn: later().wait });
  mutate(queries, { scope: { id: "a" }, mutationFn: live.post }, APPROVE);
  await world.pass(100);
  queries.getMutationCache().clear();
  dialog.resolve();
  await world.pass(100);
  world.setOnline(true);
  await world.pass(60_000);
  assert.deepEqual([world.received, world.dispatch("beforeunload")], [[], false]);
});
