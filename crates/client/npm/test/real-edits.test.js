// Edits at real nodes: behind a load balancer, in a partition, and with a token that cannot read.

import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";

import { Plimsoll } from "@plimsoll/client";
import { LiveQueries } from "@plimsoll/client/query";
import { QueryClient, QueryObserver } from "@tanstack/query-core";
import { NodeClock } from "../dist/clock.js";
import { devRun, Node, transition, until } from "./node.js";

for (const last of ["approved", "rejected"]) {
  test(`an edit stays until the version includes it, and is then ${last}`, async (t) => {
    const { eu, ap, token, dev } = await devRun(t);
    const atEu = new Plimsoll({ endpoints: eu, token });
    await atEu.post("/projections/transitions", transition("spec", "draft"));
    const balanced = (url, options) => fetch(options.body?.includes("approved") ? url.replace(eu, ap) : url, options);
    const queries = new QueryClient();
    const live = new LiveQueries(new Plimsoll({ endpoints: eu, token, fetch: balanced }), queries);
    t.after(() => live.stop());
    const shown = [];
    const list = new QueryObserver(queries, live.listQuery());
    list.subscribe(({ data }) => data && shown.at(-1) !== data[0].status && shown.push(data[0].status));
    const row = () => list.getCurrentResult().data?.[0];
    await until("the list is live", () => row() && live.isLive());

    await dev("cut", "ap");
    await live.post({ artifact_id: "spec", status: "approved" });
    const { committed_version } = await live.post({ artifact_id: "spec", attributes: { owner: "ann" } });
    await until(
      "a greater version without the status has arrived",
      () => row().committed_version === committed_version,
    );
    if (last === "rejected") await atEu.post("/projections/transitions", transition("spec", last));
    await dev("heal");
    await until("the node's status is shown", () => row().status === last && !row().optimistic);
    assert.deepEqual(shown, [...new Set(["draft", "approved", last])]);
  });
}

test("of two people with one token only the loser is told, and the winner's lists take the older decision", async (t) => {
  const { eu, ap, token, dev } = await devRun(t);
  const [loser, winner] = [ap, eu].map((endpoints) => {
    const queries = new QueryClient();
    const live = new LiveQueries(new Plimsoll({ endpoints, token }), queries);
    t.after(() => live.stop());
    const show = (query) => {
      const observer = new QueryObserver(queries, query);
      observer.subscribe(() => {});
      return () => observer.getCurrentResult().data;
    };
    const filter = { conflicted: true };
    return { live, rows: show(live.listQuery(filter)), count: show(live.countQuery(filter)) };
  });
  await until("both are live", () => [loser, winner].every(({ live, rows }) => rows() && live.isLive()));
  await dev("cut", "ap");
  const lost = await loser.live.post({ artifact_id: "spec", status: "approved" });
  // A page's estimate of the time is early by as much as a heartbeat took to arrive.
  await sleep(2_000);
  const won = await winner.live.post({ artifact_id: "spec", status: "rejected" });
  assert.deepEqual(winner.rows(), []);
  await dev("heal");
  await until("both list it", () => [loser, winner].every(({ rows, count }) => rows()[0] && count()?.total === 1));
  const [row] = winner.rows();
  assert.deepEqual([row.status, row.lost[0].transition_id], ["rejected", lost.transition_id]);
  assert.equal(row.committed_version.slice(0, 52), won.committed_version.slice(0, 52));
  await until("the loser is told", () => loser.live.edits()[0]?.winner?.status === "rejected");
  assert.deepEqual(winner.live.edits(), []);

  await loser.live.post({ artifact_id: "spec", status: "approved" });
  await until("it is settled", () => winner.rows().length === 0 && winner.count().total === 0);
  assert.deepEqual([loser.live.edits().length, winner.live.edits()], [1, []]);
});

test("a page whose token can only write learns the node's time", async (t) => {
  const node = await Node.prepare();
  await node.start("acme:only-for-writing:projections:write");
  t.after(() => node.end());
  const clock = new NodeClock();
  await clock.read(new Plimsoll({ endpoints: node.url, token: "only-for-writing" }), AbortSignal.timeout(60_000));
  assert.ok(Math.abs(clock.nowMs - Date.now()) < 10_000);
});
