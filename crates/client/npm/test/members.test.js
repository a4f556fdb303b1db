// What members answer that lag or die, each at a chosen moment.

import assert from "node:assert/strict";
import { test } from "node:test";

import { isOlder, isPortable, isProblem, Plimsoll } from "@plimsoll/client";
import { LiveQueries } from "@plimsoll/client/query";
import { QueryClient, QueryObserver } from "@tanstack/query-core";
import { until } from "./node.js";
import { fromNode, HEARTBEAT, problem } from "./scripted.js";

const version = (second, digest = "5") =>
  `2026-04-22T18:04:0${second}.000000000+00:00/${"a".repeat(16)}/${digest.repeat(16)}`;
const plain = (node, sequence = 0) => `${node.repeat(16)}-${"0".repeat(16)}-${sequence}`;
const portable = (node, sequence = 0) => `${plain(node, sequence)}-0-${"0".repeat(32)}`;
const artifact = (committed_version, artifact_id = "a") => ({ artifact_id, committed_version });

/** One connection to the feed, which begins at a position. */
class Feed {
  constructor(position) {
    const body = new ReadableStream({ start: (stream) => (this.stream = stream) });
    this.response = new Response(body, { headers: { "content-type": "text/event-stream" } });
    this.send(position, HEARTBEAT, "position");
  }

  send(position, data, name = "change") {
    this.stream.enqueue(new TextEncoder().encode(`id: ${position}\nevent: ${name}\ndata: ${JSON.stringify(data)}\n\n`));
    return this;
  }
}

/** A client whose requests for the feed get `feeds` in turn. All others go to `read`. */
function client(feeds, read, options = {}) {
  const fetch = async (url, { headers, signal }) => {
    const { origin, pathname: path, searchParams } = new URL(url);
    const request = { origin, path, headers, signal, ...Object.fromEntries(searchParams) };
    if (path !== "/projections/changes") return fromNode(await read(request));
    const next = feeds.shift();
    const feed = typeof next === "function" ? next(request) : next;
    if (feed instanceof Feed) signal.addEventListener("abort", () => feed.stream.error(signal.reason));
    return feed.response ?? feed;
  };
  return new Plimsoll({ endpoints: "http://balancer.test", fetch, keepOrder: true, ...options });
}

async function take(count, following) {
  const events = [];
  for await (const event of following) if (events.push(event) === count) break;
  return events;
}

const types = (events) => events.map(({ type }) => type);

/** Shows the projection of "a", and returns all that it has shown. */
function show(t, plimsoll) {
  const queries = new QueryClient();
  const live = new LiveQueries(plimsoll, queries);
  t.after(() => live.stop());
  const shown = [];
  new QueryObserver(queries, live.projectionQuery("a")).subscribe(({ data, error }) => {
    const now = error ?? (data ? data.committed_version : data);
    if (now !== shown.at(-1)) shown.push(now);
  });
  const shows = (wanted) => until(`it shows ${wanted}`, () => shown.at(-1) === wanted && queries.isFetching() === 0);
  return { shown, shows, refetch: () => queries.refetchQueries() };
}

test("versions are ordered by time and node, and not by their digests", () => {
  assert.ok(isOlder(version(1, "f"), version(2, "0")) && !isOlder(version(2, "0"), version(1, "f")));
  assert.ok(isOlder(version(1), version(1).replace("/aaaa", "/baaa")));
  assert.ok(!isOlder(version(1, "0"), version(1, "f")) && !isOlder(version(1, "f"), version(1, "0")));
  assert.ok(isPortable(portable("1")) && !isPortable(plain("1")));
});

test("a follower leaves out older versions, and tells repeats and other digests", async () => {
  const retired = (retired_version) => ({ ...artifact(null), retired_version });
  const older = [artifact(version(1)), retired(version(1))];
  const told = [artifact(version(2)), artifact(version(2, "0")), retired(version(4))];
  const feed = new Feed(portable("1"));
  for (const change of [...older, ...told, artifact(version(3)), artifact(version(5))])
    feed.send(portable("1"), change);
  const plimsoll = client([feed], () => Response.json({ items: [artifact(version(2))], next: null }));
  const changes = (await take(6, plimsoll.followChanges())).slice(2).map(({ type, position, ...change }) => change);
  assert.deepEqual(changes, [...told, artifact(version(5))]);
});

test("the list goes on with the next page if the node of the feed dies", async () => {
  const asked = [];
  const read = ({ page, position }) => {
    asked.push([page, position]);
    if (page === undefined) return Response.json({ items: [artifact(version(1))], next: "b" });
    if (position === portable("1")) return problem(504, "not-yet-replicated");
    return Response.json({ items: [artifact(version(1), "b")], next: null });
  };
  const plimsoll = client([new Feed(portable("1")), new Feed(portable("2"))], read, { patienceMs: 0 });
  const events = await take(4, plimsoll.followChanges());
  assert.deepEqual(types(events), ["present", "broken", "present", "ready"]);
  assert.equal(events[3].isResumed, false);
  assert.deepEqual(asked, [
    [undefined, portable("1")],
    ["b", portable("1")],
    ["b", portable("2")],
  ]);
});

test("a portable position is a gap only if several members refuse it", async () => {
  const gone = () => problem(410, "position-gone");
  const options = { since: portable("1"), listed: false };
  const [ready] = await take(1, client([gone, gone, new Feed(portable("2"))]).followChanges(options));
  assert.deepEqual(ready, { type: "ready", position: portable("2"), isResumed: true });
  const restored = client([gone, gone, gone, new Feed(plain("2"))]);
  assert.deepEqual(types(await take(2, restored.followChanges(options))), ["gap", "ready"]);
});

test("a follower goes back to a nearer node without a gap", async () => {
  const near = ({ origin, headers }) => {
    assert.deepEqual([origin, headers.get("last-event-id")], ["http://near.test", portable("2")]);
    return new Feed(portable("1"));
  };
  const feeds = [problem(429, "rate-limited"), new Feed(portable("2")), near];
  const endpoints = ["http://near.test", "http://far.test"];
  const plimsoll = client(feeds, () => Response.json({ items: [], next: null }), { endpoints });
  assert.deepEqual(await take(2, plimsoll.followChanges()), [
    { type: "ready", position: portable("2"), isResumed: false },
    { type: "ready", position: portable("1"), isResumed: true },
  ]);
});

test("a read at a position is sent again until a member has it, and is no long poll", async () => {
  const answers = [problem(504, "not-yet-replicated"), problem(410, "position-gone")];
  const asked = [];
  const plimsoll = client([], ({ position, headers }) => {
    asked.push([position, headers.get("prefer")]);
    return answers.shift() ?? Response.json({});
  });
  const reader = plimsoll.atLeast(portable("1"));
  await reader.projection("a");
  assert.deepEqual(asked.splice(0), Array(3).fill([portable("1"), "wait=5"]));
  await reader.get("/projection/cursor", { query: { artifact_id: "a" }, header: { "If-None-Match": '"v"' } });
  assert.deepEqual(asked.splice(0), [[portable("1"), null]]);
  await Promise.all([reader.get("/cluster"), plimsoll.cursor("a"), plimsoll.atLeast(plain("1")).cursor("a")]);
  assert.deepEqual(asked.splice(0), Array(3).fill([undefined, null]));
  answers.push(problem(504, "not-yet-replicated"));
  const waiting = plimsoll.get("/projection/cursor", { query: { artifact_id: "a", contains: "t" } });
  await assert.rejects(waiting, (error) => isProblem(error, "not-yet-replicated"));
});

test("a node that hangs behind a load balancer does not use up the time for retries", async (t) => {
  t.mock.timers.enable({ apis: ["Date"] });
  let attempts = 0;
  const plimsoll = client([], () => {
    if (++attempts > 1) return Response.json(artifact(version(1)));
    t.mock.timers.tick(10_000);
    throw new Error("timed out");
  });
  assert.deepEqual(await plimsoll.cursor("a"), artifact(version(1)));
});

test("a query stops waiting for a node that has died, and fetches a version that is told again", async (t) => {
  const [dying, next] = [new Feed(portable("1")), new Feed(portable("2"))];
  const versions = { [portable("2", 1)]: version(2) };
  let readsAtNext = 0;
  const plimsoll = client(
    [dying, next],
    ({ position, signal }) => {
      if (position === portable("2")) readsAtNext += 1;
      if (position !== portable("1", 1)) return Response.json(artifact(versions[position] ?? version(1)));
      dying.stream.close();
      return new Promise((_, reject) => signal.addEventListener("abort", () => reject(signal.reason)));
    },
    { attemptMs: 100_000 },
  );
  const { shown, shows } = show(t, plimsoll);
  await shows(version(1));
  dying.send(portable("1", 1), artifact(version(2)));
  await until("it reads at the next node", () => readsAtNext > 0);
  await shows(version(1));
  next.send(portable("2", 1), artifact(version(2)));
  await shows(version(2));
  assert.deepEqual(shown, [version(1), version(2)]);
});

test("a query takes no lag for a retirement, and no retirement back", async (t) => {
  for (const position of [portable, plain]) {
    const feed = new Feed(position("1"));
    let answer = () => Response.json(artifact(version(2)));
    const { shown, shows, refetch } = show(
      t,
      client([feed], () => answer()),
    );
    await shows(version(2));
    for (const retired_version of [undefined, version(1)]) {
      answer = () => problem(404, "not-projected", { retired_version });
      await refetch();
    }
    assert.deepEqual(shown, [version(2)]);
    answer = () => Response.json(artifact(version(3)));
    feed.send(position("1", 1), { ...artifact(null), ...(position === portable && { retired_version: version(4) }) });
    await shows(null);
    await refetch();
    assert.deepEqual(shown, [version(2), null]);
  }
});

test("after a gap, an artifact that a node lacks counts as retired only if the node is current", async (t) => {
  const feed = new Feed(plain("1"));
  let staleness;
  let reads = 0;
  const read = ({ path }) => {
    if (staleness === undefined) return Response.json(artifact(version(1)));
    reads += 1;
    const response =
      path === "/projections/cursors" ? Response.json({ cursors: { a: null } }) : problem(404, "not-projected");
    response.headers.set("plimsoll-staleness-ms", staleness);
    return response;
  };
  const { shown, shows } = show(t, client([feed, problem(410, "position-gone"), new Feed(plain("2"))], read));
  await shows(version(1));
  staleness = 600_000;
  feed.stream.close();
  await until("it has asked twice", () => reads >= 2);
  assert.deepEqual(shown, [version(1)]);
  staleness = 0;
  await shows(null);
});
