// Signing in and out, several clients, and the notice, in simulated time.

import assert from "node:assert/strict";
import { test } from "node:test";

import { LiveQueries } from "@plimsoll/client/query";
import { jwt, now, openPage, statuses, World } from "./model.js";

/** Records each text of the notice. */
function recordNotices(live) {
  const notices = [];
  live.subscribeNotice(() => notices.push(live.notice()));
  return notices;
}

test("renewing a token changes nothing on the page, whatever claims change", async (t) => {
  const token = () => {
    const period = Math.floor(now() / 20_000);
    return jwt("acme", { sub: "ann", expires: (period + 1) * 20_000, fva: [period, -1] });
  };
  const { world, live, mount, states } = await openPage(t, { client: { token } });
  const notices = recordNotices(live);
  const shown = new Set();
  mount(live.listQuery(), ({ data }) => shown.add(data?.length));
  for (let count = 0; count < 100; count++) {
    await world.settle(live.post({ artifact_id: "a", attributes: { count } }));
    await world.pass(977);
  }
  assert.deepEqual([states, notices, [...shown], live.edits()], [[], [], [1], []]);
  assert.ok(!world.requests.includes("near /projections"), "the list is not read again");
});

test("a user who switches to another tenant gets its data, and takes no edit along", async (t) => {
  let tenant = "acme";
  const { world, live, list } = await openPage(t, { client: { token: () => jwt(tenant, { sub: "ann", tenant }) } });
  world.post("b", "theirs", { tenant: "other" });
  world.setOnline(false);
  const posting = live.post({ artifact_id: "a", status: "approved" });
  await world.pass(1_000);
  tenant = "other";
  world.setOnline(true);
  assert.equal((await world.settle(posting)).error.name, "PostponedError");
  await world.pass(20_000);
  assert.deepEqual([statuses(list.data()), live.edits(), world.received], [["b theirs"], [], []]);
  tenant = "acme";
  await world.pass(6_000);
  assert.deepEqual([statuses(list.data()), newestOf(world)], [["a approved"], "acme ann approved"]);
});

test("an edit fails if no node can say that the next token has its tenant", async (t) => {
  let tenant = "acme";
  const { world, live } = await openPage(t, {
    client: { token: () => jwt(tenant, { sub: "ann", tenant }) },
    hidesRights: true,
  });
  world.setOnline(false);
  live.post({ artifact_id: "a", status: "approved" }).catch(() => {});
  await world.pass(1_000);
  tenant = "other";
  world.setOnline(true);
  await world.pass(20_000);
  assert.deepEqual([live.edits()[0].state, world.received], ["failed", []]);
});

for (const claim of ["sid", "session_state"]) {
  test(`an edit of a page that has never reached a node survives a sign-in with another ${claim}`, async (t) => {
    const world = World.of(t);
    world.openTab();
    world.setOnline(false);
    let session = "first";
    const { live } = world.store({ token: () => jwt("acme", { sub: "ann", [claim]: session }) });
    const posting = live.post({ artifact_id: "a", status: "approved" });
    await world.pass(60_000);
    session = "second";
    await world.pass(60_000);
    world.setOnline(true);
    assert.deepEqual([(await world.settle(posting)).error, newestOf(world)], [undefined, "acme ann approved"]);
  });
}

test("an edit of a page that has never reached a node survives a sign-in by another method", async (t) => {
  const world = World.of(t);
  world.openTab();
  world.setOnline(false);
  let method = { acr: "1", amr: ["pwd"] };
  const { live, mount } = world.store({ token: () => jwt("acme", { sub: "ann", ...method }) });
  mount(live.listQuery());
  live.post({ artifact_id: "a", status: "approved" }).catch(() => {});
  await world.pass(60_000);
  method = { acr: "0", amr: ["pwd", "otp"] };
  await world.pass(60_000);
  world.setOnline(true);
  await world.pass(20_000);
  assert.deepEqual([live.edits(), newestOf(world)], [[], "acme ann approved"]);
});

test("a click just after the token has become empty waits for its user", async (t) => {
  let token = jwt("acme", { sub: "ann" });
  const { world, live } = await openPage(t, { client: { token: () => token } });
  token = "";
  await world.settle(live.post({ artifact_id: "a", status: "approved" }));
  await world.pass(10_000);
  token = jwt("acme", { sub: "ann" });
  await world.pass(10_000);
  assert.equal(newestOf(world), "acme ann approved");
});

function newestOf({ received }) {
  const { tenant, user, status } = received.at(-1);
  return `${tenant} ${user} ${status}`;
}

for (const storage of [true, false]) {
  test(`an offline edit waits for its user while another is signed in, with storage ${storage}`, async (t) => {
    let sub = "ann";
    const client = { token: () => jwt("acme", { sub }) };
    const { world, live, list } = await openPage(t, { client, options: { storage } });
    world.setOnline(false);
    live.post({ artifact_id: "a", status: "approved" }).catch(() => {});
    await world.pass(1_000);
    sub = "bob";
    world.setOnline(true);
    await world.pass(60_000);
    assert.deepEqual([statuses(list.data()), live.edits(), world.received], [["a draft"], [], []]);
    sub = "ann";
    await world.pass(6_000);
    assert.deepEqual([statuses(list.data()), newestOf(world)], [["a approved"], "acme ann approved"]);
  });
}

for (const ending of ["the token expires", "the function throws"]) {
  test(`a session is over when ${ending}, and its edits wait for the next sign-in`, async (t) => {
    let isOver = false;
    const token = () => {
      if (isOver && ending === "the function throws") throw new Error("login required");
      return jwt("acme", { sub: "ann", expires: isOver ? 0 : 10_000 * Math.floor(now() / 10_000 + 1) });
    };
    const { world, live, list } = await openPage(t, { client: { token } });
    const notices = recordNotices(live);
    isOver = true;
    await world.pass(15_000);
    const posting = live.post({ artifact_id: "a", status: "approved" });
    await world.pass(60_000);
    assert.deepEqual([live.freshness().isSignedOut, notices], [true, ["Not signed in"]]);
    assert.deepEqual([statuses(list.data()), live.edits()[0].state], [["a approved"], "pending"]);
    isOver = false;
    assert.ok((await world.settle(posting)).ms < 6_000);
    await world.pass(6_000);
    assert.deepEqual([live.freshness().isSignedOut, live.notice(), live.edits()], [undefined, null, []]);
  });
}

test("neither a dead node nor an issuer that cannot be reached counts as a sign-out", async (t) => {
  let isReachable = true;
  const token = () => (isReachable ? "acme" : Promise.reject(new TypeError("Failed to fetch")));
  const { world, live } = await openPage(t, { client: { token } });
  const notices = recordNotices(live);
  for (const node of world.nodes) node.set("down");
  await world.pass(30_000);
  isReachable = false;
  await world.pass(30_000);
  assert.deepEqual(notices, ["Not connected"]);
});

test("the notice leaves out short interruptions, and a tab that returns", async (t) => {
  const { world, live } = await openPage(t);
  const notices = recordNotices(live);
  world.near.breakFeeds();
  await world.pass(10_000);
  world.setVisibility("hidden");
  await world.pass(600_000);
  world.setVisibility("visible");
  await world.pass(10_000);
  assert.deepEqual(notices, []);
  world.setOnline(false);
  await world.pass(2_100);
  assert.deepEqual(notices, ["Not connected"]);
  await world.pass(60_000);
  world.setOnline(true);
  await world.pass(1_000);
  assert.equal(notices.at(-1), null);
});

test("two clients on one QueryClient never show each other's rows or edits", async (t) => {
  const world = World.of(t, { near: 10 });
  world.openTab();
  world.post("a", "of acme");
  world.post("a", "of other", { tenant: "other" });
  const { live, queries, mount } = world.store();
  const clients = [live, new LiveQueries(world.client({ token: () => "other" }), queries)];
  const seen = clients.map((client) => {
    const all = new Set();
    mount(client.listQuery(), ({ data }) => data && all.add(data[0].status));
    mount(client.projectionQuery("a"), ({ data }) => data && all.add(data.status));
    return all;
  });
  await world.pass(1_000);
  await world.settle(clients[1].post({ artifact_id: "a", status: "edited" }));
  await world.pass(10_000);
  assert.deepEqual(seen, [new Set(["of acme"]), new Set(["of other", "edited"])]);
  assert.deepEqual(live.listQuery().queryKey, ["plimsoll", "live-list", ""]);
  const named = new LiveQueries(world.client(), queries, { name: "eu" });
  assert.deepEqual(named.cursorQuery("a").queryKey, ["plimsoll", "cursor", "a", { client: "eu" }]);
  for (const client of [clients[1], named]) client.stop();
});
