import assert from "node:assert/strict";
import { createServer } from "node:http";
import { after, before, test } from "node:test";

import { isProblem, Plimsoll, ProblemError, UnansweredError } from "@plimsoll/client";
import { devRun, Node, TOKEN, transition, until } from "./node.js";
import { fromNode } from "./scripted.js";

let node;
let plimsoll;

before(async () => {
  node = await Node.start();
  plimsoll = new Plimsoll({ endpoints: `${node.url}/`, token: () => TOKEN });
});

after(() => node.end());

/** A server that answers all requests alike, and counts them. */
async function serve(answer) {
  const server = createServer((request, response) => {
    server.asked = (server.asked ?? 0) + 1;
    request.resume();
    answer(response);
  });
  await new Promise((resolve) => server.listen(0, "127.0.0.1", resolve));
  server.url = `http://127.0.0.1:${server.address().port}`;
  return server;
}

test("an artifact is read by any name", async () => {
  for (const artifact of ["spec/login flow", "changes", "..", "ä%2F?#"]) {
    const accepted = await plimsoll.post("/projections/transitions", transition(artifact));
    assert.equal((await plimsoll.projection(artifact)).status, "in_review");
    assert.equal((await plimsoll.cursor(artifact)).committed_version, accepted.committed_version);
    if (artifact !== "..") {
      const path = { artifact_id: artifact };
      const projection = await plimsoll.get("/projections/{artifact_id}", { path });
      assert.equal(projection.committed_version, accepted.committed_version);
    }
  }
  const path = { artifact_id: ".." };
  await assert.rejects(plimsoll.get("/projections/{artifact_id}", { path }), TypeError);
});

test("what is not projected is told from what is no route", async () => {
  assert.equal(await plimsoll.projection("none"), null);
  assert.equal(await plimsoll.cursor("none"), null);
  assert.deepEqual([...(await plimsoll.cursors(["none"]))], [["none", null]]);
  const elsewhere = new Plimsoll({ endpoints: `${node.url}/elsewhere`, token: TOKEN });
  await assert.rejects(elsewhere.cursor("none"), (error) => isProblem(error, "no-such-route"));
  await assert.rejects(plimsoll.get("/projections/{artifact_id}", { path: { artifact_id: "none" } }), (error) => {
    assert.ok(isProblem(error, "not-projected") && !isProblem(error, "no-such-route"));
    assert.ok(error.headers.get("x-request-id"));
    return true;
  });
});

test("a late transition is superseded, and a callback changes no status", async () => {
  const post = (body) => plimsoll.post("/projections/transitions", { body });
  const ref = { target_repo: "acme/web", idempotency_key: "k" };
  const newer = await post({ ...transition("late", "approved").body, occurred_at: "2026-02-01T00:00:00Z" });
  const produced_refs = [{ kind: "pending", ...ref }];
  const older = await post({ ...transition("late").body, produced_refs, occurred_at: "2026-01-01T00:00:00Z" });
  assert.deepEqual([newer.superseded, older.superseded], [undefined, true]);
  const resolution = { number: 96, url: "https://forge.example/96", created_at: "2026-01-01T00:00:01Z" };
  const resolved = { kind: "resolved", ...ref, ...resolution };
  await post({ artifact_id: "late", transition_id: "late-callback", produced_refs: [resolved] });
  const projection = await plimsoll.projection("late");
  assert.deepEqual([projection.status, projection.produced_refs], ["approved", [resolved]]);
  assert.match(projection.occurred_at, /^2026-02-01T/);
  assert.deepEqual(
    (await plimsoll.history("late")).items.map(({ status, callback }) => [status, callback]),
    [
      ["approved", true],
      ["approved", undefined],
      ["in_review", undefined],
    ],
  );
});

test("a retired artifact is listed, and its history can be read", async () => {
  for (const artifact_id of ["retired/earlier", "retired/later"]) {
    await plimsoll.post("/projections/transitions", transition(artifact_id));
    await plimsoll.delete("/projections/{artifact_id}", { path: { artifact_id } });
  }
  assert.equal(await plimsoll.history("retired/later"), null);
  assert.equal(await plimsoll.history("none", { retired: true }), null);
  const { items, retirement } = await plimsoll.history("retired/later", { retired: true });
  assert.deepEqual([items.length, items[0].status], [1, "in_review"]);
  const { retired_at: since, author } = retirement;
  assert.deepEqual(await plimsoll.retirements({ since, author }), [retirement]);
  assert.deepEqual(await plimsoll.retirements({ author: "another" }), []);
});

test("a time that is ahead of the node's clock is posted again when the node says so", async () => {
  const soon = (ms) => ({
    body: { ...transition("ahead").body, occurred_at: new Date(Date.now() + ms).toISOString() },
  });
  const statuses = [];
  const counting = async (url, request) => {
    const response = await fetch(url, request);
    statuses.push(response.status);
    return response;
  };
  const client = new Plimsoll({ endpoints: node.url, token: TOKEN, fetch: counting, patienceMs: 20_000 });
  await client.post("/projections/transitions", soon(5_000));
  assert.deepEqual(statuses, [503, 201]);
  const beyondPatience = client.post("/projections/transitions", soon(55_000));
  await assert.rejects(beyondPatience, (error) => isProblem(error, "ahead-of-clock"));
});

test("a node without a repository follows none", async () => {
  assert.deepEqual(await plimsoll.repositories(), []);
  await assert.rejects(plimsoll.compare({ from: "production" }), /no repository is followed/);
});

test("a change is followed from its merge to an environment", async () => {
  const merge_commit = "4f1c2e9".padEnd(40, "0");
  assert.equal(await plimsoll.where("acme/web#7"), null);
  const body = { pr_url: "https://github.com/acme/web/pull/7", pr_state: "merged", merge_commit };
  await plimsoll.put("/pull-requests/state", { body });
  const path = { name: "eu/production" };
  await plimsoll.put("/environments/{name}", { path, body: { commit: "acme/web@4f1c2e9" } });
  const { steps } = await plimsoll.where("acme/web#7");
  assert.deepEqual(
    steps.map(({ state, name }) => [state, name]),
    [
      ["merged", null],
      ["running", "eu/production"],
    ],
  );
  await plimsoll.delete("/environments/{name}", { path });
  assert.deepEqual((await plimsoll.get("/environments")).items, []);
});

test("a spec has a row for each ref, or for those of one repository", async () => {
  const repositories = ["acme/api", "acme/web"];
  const produced_refs = repositories.map((target_repo) => ({ kind: "pending", target_repo, idempotency_key: "k" }));
  const body = { artifact_id: "specs/rows", transition_id: "rows", status: "accepted", produced_refs };
  await plimsoll.post("/projections/transitions", { body });
  const names = async (of) => (await plimsoll.where(of)).refs.map(({ name }) => name);
  assert.deepEqual(await names("specs/rows.md"), repositories);
  assert.deepEqual(await names({ of: "specs/rows", repository: "acme/web" }), ["acme/web"]);
});

test("a deployment whose answer is lost is sent again, and does not replace a later one", async () => {
  const path = { name: "staging" };
  let sent = 0;
  const losing = async (url, request) => {
    const response = await fetch(url, request);
    if (request?.method !== "PUT" || ++sent > 1) return response;
    await plimsoll.put("/environments/{name}", { path, body: { commit: "acme/web@9a342dd" } });
    throw new TypeError("the connection was lost");
  };
  const client = new Plimsoll({ endpoints: node.url, token: TOKEN, fetch: losing });
  const header = { Prefer: "respond-async" };
  await client.put("/environments/{name}", { path, header, body: { commit: "acme/web@4f1c2e9" } });
  assert.equal(sent, 2);
  assert.equal((await plimsoll.get("/environments/{name}", { path })).commit, "acme/web@9a342dd");
});

test("an idempotency key is a UUID of version 7, and only a retry repeats it", async () => {
  const keys = [];
  const fetch = async (_, { headers }) => {
    if (keys.push(headers.get("idempotency-key")) === 1) throw new TypeError("the connection was lost");
    return fromNode(Response.json({}));
  };
  const client = new Plimsoll({ endpoints: node.url, fetch });
  const began = Date.now();
  await client.post("/validation/queues/{queue}/ingest", { path: { queue: "web/main" } });
  await client.post("/validation/queues/{queue}/ingest", { path: { queue: "web/main" } });
  assert.equal(keys[0], keys[1]);
  assert.notEqual(keys[0], keys[2]);
  assert.match(keys[0], /^[\da-f]{8}-[\da-f]{4}-7[\da-f]{3}-[89ab][\da-f]{3}-[\da-f]{12}$/);
  const time = Number.parseInt(keys[0].replace("-", "").slice(0, 12), 16);
  assert.ok(began <= time && time <= Date.now());
});

test("many cursors are read", async () => {
  await plimsoll.post("/projections/transitions", transition("many-7"));
  const asked = Array.from({ length: 2_500 }, (_, number) => `many-${number}`);
  const found = await plimsoll.cursors(asked);
  assert.equal(found.size, 2_500);
  assert.deepEqual(
    [...found].filter(([, cursor]) => cursor).map(([artifact]) => artifact),
    ["many-7"],
  );
});

test("the headers of an answer can be read", async () => {
  const { committed_version } = await plimsoll.post("/projections/transitions", transition("tagged"));
  const query = { artifact_id: "tagged" };
  const same = await plimsoll.request("get", "/projection", {
    query,
    header: { "If-None-Match": `"${committed_version}"` },
  });
  assert.deepEqual([same.status, same.data], [304, undefined]);
  const read = await plimsoll.request("get", "/projection", { query });
  assert.equal(read.headers.get("etag"), `"${committed_version}"`);
});

test("directives and files go both ways", async () => {
  const path = { id: "login" };
  const written = await plimsoll.put("/directives/{id}", { path, body: { goal: "People log in.\n" } });
  assert.equal(written.version, 1);
  const post = { name: "site", producer: "ci", subject: "acme/web", retention_class: "transient" };
  const { id } = await plimsoll.post("/packages", { body: post });
  const form = new FormData();
  form.append("relative_path", "a.txt");
  form.append("file", new Blob(["abc"]));
  const file = await plimsoll.post("/packages/{id}/files", { path: { id }, body: form });
  const download = await plimsoll.get("/files/{id}/download", { path: { id: file.id } });
  assert.equal(await download.text(), "abc");
  const { upload_url, id: upload } = await plimsoll.post("/uploads", { body: { length: 3 } });
  assert.ok(upload_url);
  const range = { "Content-Range": "bytes 0-2/3" };
  const bytes = new TextEncoder().encode("def");
  const sent = await plimsoll.patch("/uploads/{id}", { path: { id: upload }, header: range, body: bytes });
  assert.equal(sent.offset, 3);
});

test("the next node is asked where the nearest is away, and the nearest again once it is back", async (t) => {
  const { eu, us, token, dev } = await devRun(t);
  const asked = [];
  const fetcher = (url, given) => {
    if (!url.endsWith("/readyz")) asked.push(new URL(url).origin);
    return fetch(url, given);
  };
  const two = new Plimsoll({ endpoints: [eu, us], token, fetch: fetcher, keepOrder: true });
  await dev("stop", "eu");
  await two.cursor("none");
  await two.cursor("none");
  assert.deepEqual(asked, [eu, us, us]);
  await dev("start", "eu");
  await until("the nearest is asked", async () => {
    await two.cursor("none");
    return asked.at(-1) === eu;
  });
  const proxy = await serve((response) => response.writeHead(502, { "content-type": "text/html" }).end("<p>bad"));
  const behind = new Plimsoll({ endpoints: [proxy.url, node.url], token: TOKEN, keepOrder: true });
  await behind.post("/projections/transitions", transition("behind"));
  await behind.cursor("behind");
  assert.equal(proxy.asked, 1, "it is left alone for a while");
  proxy.close();
});

test("a request that nobody answers ends with an error, soon", async () => {
  const silent = await serve(() => {});
  const patient = new Plimsoll({ endpoints: silent.url, token: TOKEN, attemptMs: 50, patienceMs: 300 });
  await assert.rejects(patient.cursor("a"), UnansweredError);
  assert.ok(silent.asked > 1, "it is asked again");
  const asked = silent.asked;
  const path = { artifact_id: "a" };
  await assert.rejects(patient.delete("/projections/{artifact_id}", { path }), UnansweredError);
  assert.equal(silent.asked, asked + 1, "what might retire newer work is sent once");
  const signal = AbortSignal.timeout(50);
  await assert.rejects(new Plimsoll({ endpoints: silent.url }).cursor("a", signal), { name: "TimeoutError" });
  silent.closeAllConnections();
  silent.close();
});

test("a page that answers in the place of a node is no answer", async () => {
  const login = await serve((response) => response.writeHead(200, { "content-type": "text/html" }).end("<p>log in"));
  const strayed = new Plimsoll({ endpoints: login.url, patienceMs: 0 });
  await assert.rejects(strayed.projection("a"), /has answered with 200, and not as a node does/);
  login.close();
  await assert.rejects(
    plimsoll.get("/projections/{artifact_id}", { path: { id: "a" } }),
    /path.artifact_id is missing/,
  );
});

test("a refusal is told at once", async () => {
  const stranger = new Plimsoll({ endpoints: node.url, token: "wrong" });
  await assert.rejects(stranger.cursor("a"), (error) => error instanceof ProblemError && error.problem.status === 401);
  assert.throws(() => new Plimsoll({ endpoints: [] }), TypeError);
  assert.throws(() => new Plimsoll({ endpoints: "127.0.0.1:7171" }), TypeError);
});
