// Responses that are not a node's: those of captive portals, gateways and service workers, in front of a real node.

import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, request as forward } from "node:http";
import { after, before, test } from "node:test";

import { Plimsoll, UnansweredError } from "@plimsoll/client";
import { LiveQueries } from "@plimsoll/client/query";
import { QueryClient, QueryObserver } from "@tanstack/query-core";
import { Node, TOKEN, transition, until } from "./node.js";

let node;
let direct;

before(async () => {
  node = await Node.start();
  direct = new Plimsoll({ endpoints: node.url, token: TOKEN });
});

after(() => node.end());

const answer = (status, type, body, more) => (_, response) =>
  response.writeHead(status, { "content-type": type, ...more }).end(body);
const json = (status, body, more) => answer(status, "application/json", JSON.stringify(body), more);

/** Passes all requests on, unless it has `intercept`. `hidden` are the headers that it takes out of the responses. */
async function startProxy(t, hidden = []) {
  const proxy = { intercepted: 0 };
  const server = createServer((request, response) => {
    const { method, headers, url } = request;
    if (proxy.intercept !== undefined && !url.endsWith("redirected")) {
      proxy.intercepted += Number(url.includes("transitions"));
      return proxy.intercept(request.resume(), response);
    }
    const onward = forward(node.url + url.replace(/\?redirected$/, ""), { method, headers }, (answered) => {
      for (const name of hidden) delete answered.headers[name];
      answered.on("error", () => response.destroy()).pipe(response.writeHead(answered.statusCode, answered.headers));
    });
    response.on("close", () => onward.destroy());
    request.pipe(onward.on("error", () => response.destroy()));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close().closeAllConnections());
  return Object.assign(proxy, { url: `http://127.0.0.1:${server.address().port}` });
}

const RECEIPT = { artifact_id: "another", transition_id: "another", committed_version: "1", updated_at: "1" };

// As in Spomky-Labs/pwa-bundle#241, where a captive portal's 200 took a write out of the queue.
const FOREIGN = {
  "a page to sign in": answer(200, "text/html", "<p>Welcome to the hotel"),
  "a 202 with other JSON": json(202, { queued: true }),
  "a 200 with other JSON": json(200, { status: "ok", items: "none" }),
  "a 200 with null": json(200, null),
  "an empty 200": answer(200, "text/plain", ""),
  "a 200 with broken JSON": answer(200, "application/json", '{"artifact_id":'),
  "a 204": answer(204, "text/plain"),
  "a 304 that was not asked for": answer(304, "application/json"),
  "a 400 of a proxy": answer(400, "text/html", "<h1>Bad Request"),
  "a gateway's problem": answer(403, "application/problem+json", '{"type":"about:blank","status":403}'),
};

const FOREIGN_TO_EDITS = {
  ...FOREIGN,
  "the receipt of another post": json(201, RECEIPT, { "plimsoll-node": "00c0ffee00c0ffee" }),
  "lines of another server": answer(200, "application/x-ndjson", '{"status":201}\n{"status":400}\nnull\n'.repeat(2)),
  "a redirect that turns a post into a read": ({ url }, response) =>
    response.writeHead(302, { location: `${url}?redirected` }).end(),
  "a redirect that drops the token": ({ url }, response) => response.writeHead(307, { location: node.url + url }).end(),
};

test("edits stay pending until a node has them", { concurrency: true }, async (t) => {
  const runs = [];
  for (const [index, [name, intercept]] of Object.entries(FOREIGN_TO_EDITS).entries()) {
    for (const count of [1, 5]) {
      const run = t.test(`${count} after ${name}`, async (t) => {
        const prefix = `edits/${index}/${count}/`;
        const ids = Array.from({ length: count }, (_, number) => prefix + number);
        const proxy = await startProxy(t);
        const queries = new QueryClient();
        const live = new LiveQueries(new Plimsoll({ endpoints: proxy.url, token: TOKEN }), queries);
        t.after(() => live.stop());
        const list = new QueryObserver(queries, live.listQuery(prefix));
        list.subscribe(() => {});
        await until("the list is live", () => list.getCurrentResult().data && live.isLive());
        proxy.intercept = intercept;
        const posting = Promise.all(ids.map((artifact_id) => live.post({ artifact_id, status: "approved" })));
        await until("there was a retry", () => proxy.intercepted >= 2);
        assert.deepEqual(
          live.edits().map(({ state }) => state),
          ids.map(() => "pending"),
        );
        proxy.intercept = undefined;
        await posting;
        const { items } = await direct.get("/projections", { query: { prefix } });
        assert.deepEqual([items.length, live.edits()], [count, []]);
      });
      runs.push(run);
    }
  }
  await Promise.all(runs);
});

for (const [name, intercept] of Object.entries(FOREIGN)) {
  test(`${name} is no result of a call, and the next endpoint is asked`, async (t) => {
    const proxy = Object.assign(await startProxy(t), { intercept });
    const client = (...others) => new Plimsoll({ endpoints: [proxy.url, ...others], token: TOKEN, keepOrder: true });
    const calls = [
      (plimsoll) => plimsoll.post("/projections/transitions", transition("read")),
      (plimsoll) => plimsoll.projection("read"),
      (plimsoll) => plimsoll.cursors(["read"]),
      (plimsoll) => plimsoll.get("/projections"),
      (plimsoll) => plimsoll.statusGroups(),
      (plimsoll) => plimsoll.rights(),
      (plimsoll) => plimsoll.put("/directives/{id}", { path: { id: "read" }, body: { goal: "Log in." } }),
    ];
    for (const call of calls) {
      await assert.rejects(call(client()), UnansweredError, String(call));
      await call(client(node.url));
    }
    for await (const { type } of client(node.url).followChanges({ listed: false })) return assert.equal(type, "ready");
  });
}

test("a proxy may hide the node's name, or redirect a post without changing it", async (t) => {
  const proxy = await startProxy(t, ["plimsoll-node"]);
  const plimsoll = new Plimsoll({ endpoints: proxy.url, token: TOKEN });
  const queries = new QueryClient();
  const live = new LiveQueries(plimsoll, queries);
  t.after(() => live.stop());
  live.subscribe(() => {});
  await until("the feed is open", () => live.isLive());
  const ids = ["hidden/1", "hidden/2", "hidden/3"];
  await Promise.all(ids.map((artifact_id) => live.post({ artifact_id, status: "draft" })));
  assert.equal((await queries.fetchQuery(live.countQuery("hidden/"))).total, 3);
  await plimsoll.delete("/projection", { query: { artifact_id: ids[0] } });
  proxy.intercept = ({ url }, response) => response.writeHead(307, { location: `${url}?redirected` }).end();
  await live.post({ artifact_id: ids[1], status: "approved", transition_id: crypto.randomUUID().toUpperCase() });
  await assert.rejects(live.post({ artifact_id: ids[1], status: "x".repeat(1_000) }), /status/);
});
