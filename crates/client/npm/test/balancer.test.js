// Readers behind a real nginx that takes turns between three distant nodes, while these fail.

import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";

import { Plimsoll } from "@plimsoll/client";
import { startBrowser } from "./browser.js";
import { DistantNodes } from "./distant.js";
import { Nginx } from "./nginx.js";
import { postAll, TOKEN, transition, until } from "./node.js";

/** Each round changes artifacts of its own, so that no later change makes up for one that was missed. */
const ROUNDS = ["calm", "cut-here", "cut-there", "doomed", "survived", "restart-0", "restart-1", "restart-2"];
/** So many that the read of one reaches each node. */
const AMENDED = Array.from({ length: 9 }, (_, number) => `amended/${number}`);
const SHOWN = [
  ...AMENDED,
  ...ROUNDS.flatMap((round) => ["posted", "late", "retired", "new"].map((kind) => `${round}/${kind}`)),
  ...Array.from({ length: 10 }, (_, number) => `quiet/${number}`),
];

/** With these the list has two pages. */
const UNSHOWN = Array.from({ length: 1_000 }, (_, number) => `unshown/${number}`);

const post = ({ client }, artifact, status, more = {}) =>
  client.post("/projections/transitions", { body: { ...transition(artifact, status).body, ...more } });

function postOldRef(node, artifact) {
  const produced_refs = [{ kind: "pending", target_repo: "acme/web", idempotency_key: artifact }];
  return post(node, artifact, "in_review", { produced_refs, occurred_at: "2026-01-01T00:00:00Z" });
}

/** Changes the artifacts of a round at one node. An older transition with a ref arrives there late, from another. */
async function change(round, node, other) {
  await postOldRef(other, `${round}/late`);
  await post(node, `${round}/late`, "merged");
  await post(node, `${round}/posted`, "merged");
  await node.client.delete("/projections/{artifact_id}", { path: { artifact_id: `${round}/retired` } });
  await post(node, `${round}/new`, "draft");
}

/** Runs in the page: shows both queries of each artifact, and notes each step back. */
async function showAll({ endpoints, token, artifacts }) {
  const { Plimsoll } = await import("@plimsoll/client");
  const { LiveQueries } = await import("@plimsoll/client/query");
  const { QueryClient, QueryObserver } = await import("@tanstack/query-core");
  const queries = new QueryClient();
  const live = new LiveQueries(new Plimsoll({ endpoints, token }), queries);
  const shown = { projection: {}, cursor: {}, stepsBack: [] };
  for (const artifact of artifacts) {
    for (const kind of ["projection", "cursor"]) {
      new QueryObserver(queries, live[`${kind}Query`](artifact)).subscribe(({ data }) => {
        const before = shown[kind][artifact];
        const isBack = data
          ? data.updated_at < before?.updated_at || (before === null && artifact.endsWith("/retired"))
          : before && !artifact.endsWith("/retired");
        if (isBack) shown.stepsBack.push({ kind, artifact, before, data });
        shown[kind][artifact] = data;
      });
    }
  }
  globalThis.look = () => ({ ...shown, isLive: live.isLive(), isIdle: queries.isFetching() === 0 });
}

/** Keeps the versions of all artifacts, from `followChanges` alone. */
function follow(endpoints, signal) {
  const follower = { versions: {}, counts: { present: 0, gap: 0, ready: 0, change: 0, broken: 0 } };
  const run = async () => {
    for await (const event of new Plimsoll({ endpoints, token: TOKEN }).followChanges({ signal })) {
      follower.counts[event.type] += 1;
      if (event.committed_version) follower.versions[event.artifact_id] = event.committed_version;
      if (event.committed_version === null) delete follower.versions[event.artifact_id];
    }
  };
  return Object.assign(follower, { ended: run() });
}

/** Waits until both readers have what the list has, and shows the difference if they never do. */
async function assertEqualToList(cluster, look, follower) {
  await cluster.converged();
  const { client } = cluster.nodes[0];
  const wanted = { versions: {}, projection: {}, cursor: {} };
  for (let query = { limit: 1_000 }; query.page !== null;) {
    const { items, next } = await client.get("/projections", { query });
    for (const { artifact_id, committed_version } of items) wanted.versions[artifact_id] = committed_version;
    query.page = next ?? null;
  }
  for (const artifact of SHOWN) {
    wanted.projection[artifact] = await client.projection(artifact);
    wanted.cursor[artifact] = await client.cursor(artifact);
  }
  const differences = async () => {
    const had = { versions: follower.versions, ...(await look()) };
    return Object.entries(wanted).flatMap(([kind, all]) =>
      Object.keys({ ...all, ...had[kind] })
        .filter((artifact) => !isDeepStrictEqual(had[kind][artifact], all[artifact]))
        .map((artifact) => `${kind} of ${artifact}: ${JSON.stringify(had[kind][artifact])}`),
    );
  };
  await until("the readers are equal to the list", async () => (await differences()).length === 0).catch(() => {});
  assert.deepEqual(await differences(), []);
  return wanted;
}

/** Posts what there is at first, and waits until each node gives positions that the others take. */
async function fill(cluster) {
  const { nodes } = cluster;
  await cluster.converged();
  const artifacts = [...SHOWN.filter((artifact) => !artifact.endsWith("/new")), ...UNSHOWN];
  await postAll(nodes[0].client, artifacts, "draft");
  await cluster.converged();
  for (const [number, { client }] of nodes.entries()) {
    await until("a position is valid at the next node", async () => {
      const next = nodes[(number + 1) % nodes.length].client;
      const { position } = await first(client.followChanges({ listed: false }));
      return (await first(next.followChanges({ listed: false, since: position }))).type === "ready";
    });
  }
  return artifacts.length;
}

async function first(following) {
  for await (const event of following) return event;
}

test("a page and a follower end equal to the list, and read it only once", async (t) => {
  const { browser, url, end } = await startBrowser();
  t.after(end);
  const cluster = new DistantNodes();
  t.after(() => cluster.end());
  await cluster.start(["--cors-origins", url]);
  const { nodes } = cluster;
  const listed = await fill(cluster);
  const nginx = await Nginx.start(nodes);
  t.after(() => nginx.end());

  // The follower begins at a node that is ahead of those that answer for the two pages of the list.
  const isLast = (response) => response.headers.get("x-node").endsWith(`:${nodes.at(-1).port}`);
  await until("it is the turn of the first node", async () => isLast(await fetch(`${nginx.url}/readyz`)));
  cluster.cutOff(nodes[0]);
  for (const artifact of ["unshown/0", "unshown/999"]) await post(nodes[0], artifact, "merged");
  const stopping = new AbortController();
  t.after(() => stopping.abort());
  const follower = follow(nginx.url, stopping.signal);
  await sleep(500);
  cluster.heal();

  const page = await browser.newPage();
  const errors = [];
  page.on("pageerror", (error) => errors.push(error));
  let followed;
  page.on("response", (response) => {
    if (!response.url().endsWith("/projections/changes") || !response.ok()) return;
    followed = nodes.find(({ port }) => response.headers()["x-node"].endsWith(`:${port}`));
  });
  await page.goto(`${url}/test/blank.html`);
  await page.evaluate(showAll, { endpoints: nginx.url, token: TOKEN, artifacts: SHOWN });
  const look = () => page.evaluate(() => globalThis.look());
  const shows = (kind, artifact) => until(`the page has ${artifact}`, async () => (await look())[kind][artifact]);
  await until("both have loaded", async () => {
    const { isLive, isIdle } = await look();
    return isLive && isIdle && followed && follower.counts.ready > 0;
  });
  const loaded = (await nginx.requests()).length;
  const others = (node) => nodes.filter((other) => other !== node);

  // The reads of the page reach nodes that do not have the changes yet.
  await change("calm", followed, others(followed)[0]);
  await assertEqualToList(cluster, look, follower);

  // Old transitions add refs, and leave the stamps as they are. One node lacks them when the page reads.
  const [early, lagging] = others(followed);
  cluster.cutOff(early);
  await Promise.all(AMENDED.map((artifact) => postOldRef(early, artifact)));
  await Promise.all(AMENDED.map((artifact) => post(followed, artifact, "merged")));
  await until("the last node has the statuses", async () => {
    const projections = await Promise.all(AMENDED.map((artifact) => lagging.client.projection(artifact)));
    return projections.every(({ status }) => status === "merged");
  });
  const amended = async (kind) => {
    const shown = (await look())[kind];
    return AMENDED.map((artifact) => shown[artifact]);
  };
  await until("the page has the statuses", async () =>
    (await amended("projection")).every(({ status }) => status === "merged"),
  );
  const before = await amended("cursor");
  cluster.cutOff(lagging);
  await until("the page has heard of the refs", async () => {
    return (await amended("cursor")).every((cursor, number) => !isDeepStrictEqual(cursor, before[number]));
  });
  cluster.heal();
  await assertEqualToList(cluster, look, follower);

  // A partition, with changes on both sides.
  cluster.cutOff(followed);
  await change("cut-here", followed, others(followed)[0]);
  await change("cut-there", others(followed)[0], followed);
  await shows("cursor", "cut-here/new");
  cluster.heal();
  await assertEqualToList(cluster, look, follower);

  // The node of the page dies with changes that it has told, and that no other node has.
  const doomed = followed;
  cluster.cutOff(doomed);
  await change("doomed", doomed, others(doomed)[0]);
  await shows("cursor", "doomed/new");
  await doomed.kill();
  cluster.heal();
  await change("survived", ...others(doomed));
  await shows("projection", "survived/new");
  await doomed.start();
  await assertEqualToList(cluster, look, follower);

  // A rolling restart.
  for (const [number, node] of nodes.entries()) {
    await Promise.all([node.kill("SIGTERM"), change(`restart-${number}`, ...others(node))]);
    await node.start();
  }
  const { projection } = await assertEqualToList(cluster, look, follower);

  for (const round of ROUNDS) assert.equal(projection[`${round}/late`].produced_refs.length, 1);
  assert.deepEqual([(await look()).stepsBack, errors], [[], []]);
  assert.deepEqual([follower.counts.gap, follower.counts.present], [0, listed]);
  assert.ok(follower.counts.broken > 0);
  // The log has a feed once it has ended.
  stopping.abort();
  await Promise.all([follower.ended, page.close()]);
  const requests = await nginx.requests();
  const served = (path) => requests.filter((request) => request.path === path && request.status === 200);
  assert.equal(served("/projections/changes").filter(({ since }) => since === "").length, 2, "each began only once");
  assert.ok(new Set(served("/projections/changes").map(({ node }) => node)).size > 1, "the feeds changed nodes");
  assert.equal(served("/projections").length, 2, "each page of the list was read once");
  const needless = requests.slice(loaded).filter(({ query }) => query.includes("quiet"));
  assert.deepEqual(needless, [], "only artifacts that changed were fetched again");
});
