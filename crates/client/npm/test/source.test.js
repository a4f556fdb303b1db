// Readers whose source changes, at a real node.

import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";

import { Plimsoll } from "@plimsoll/client";
import { LiveQueries } from "@plimsoll/client/query";
import { QueryClient, QueryObserver } from "@tanstack/query-core";
import { Node, TOKEN, transition, until } from "./node.js";

const READER = "secret-of-a-reader-of-the-tests";

/** A node with two artifacts, and a reader whose rights `grant` changes. */
async function start(t) {
  const node = await Node.prepare();
  t.after(() => node.end());
  const file = join(node.folder, "plimsoll.toml");
  const grant = async (tenant, prefixes) => {
    const reader = `tenant = "${tenant}"\nsecret = "${READER}"\nscopes = ["projections:read"]\nprefixes = ${JSON.stringify(prefixes)}`;
    await writeFile(file, `[[tokens]]\ntenant = "acme"\nsecret = "${TOKEN}"\n[[tokens]]\n${reader}\n`, { mode: 0o600 });
    node.process?.kill("SIGHUP");
  };
  await grant("acme", ["web/"]);
  node.settings = ["--config", file];
  await node.start(null);
  const writer = new Plimsoll({ endpoints: node.url, token: TOKEN });
  for (const artifact of ["web/login", "api/orders"])
    await writer.post("/projections/transitions", transition(artifact));
  return { node, grant };
}

/** Live queries that count the refusals of their positions. `list` mounts one, and returns a function for its ids. */
function openPage(t, node, token) {
  const page = { refusals: 0 };
  const counting = async (...request) => {
    const response = await fetch(...request);
    if (response.status === 410) page.refusals += 1;
    return response;
  };
  const queries = new QueryClient();
  const live = new LiveQueries(new Plimsoll({ endpoints: node.url, token, fetch: counting }), queries);
  t.after(() => live.stop());
  page.list = (prefix) => {
    const observer = new QueryObserver(queries, live.listQuery(prefix));
    t.after(observer.subscribe(() => {}));
    return () => String(observer.getCurrentResult().data?.map(({ artifact_id }) => artifact_id));
  };
  return page;
}

test("a live list reloads when its token gets other prefixes or another tenant", async (t) => {
  const { node, grant } = await start(t);
  const ids = openPage(t, node, READER).list("");
  await until("the list is read", () => ids() === "web/login");
  await grant("acme", ["api/"]);
  await until("it has the other prefix", () => ids() === "api/orders");
  await grant("other", ["api/"]);
  await until("it has the other tenant", () => ids() === "");
});

test("a live list reloads when another store takes the address", async (t) => {
  const { node } = await start(t);
  const ids = openPage(t, node, TOKEN).list("");
  await until("the list is read", () => ids() === "api/orders,web/login");
  await node.kill();
  await node.forget();
  await node.start(null);
  await new Plimsoll({ endpoints: node.url, token: TOKEN }).post("/projections/transitions", transition("other"));
  await until("it has only the new store's artifact", () => ids() === "other");
});

test("a live list without a token reloads when other prefixes become public", async (t) => {
  const { node } = await start(t);
  const publish = async (prefix) => {
    await node.kill();
    node.settings = ["--anon-projections", `acme:${prefix}`];
    await node.start();
  };
  await publish("web/");
  const ids = openPage(t, node, undefined).list("");
  await until("the list is read", () => ids() === "web/login");
  await publish("api/");
  await until("it has the other prefix", () => ids() === "api/orders");
});

test("a page that widens its prefix keeps its position", async (t) => {
  const { node } = await start(t);
  const page = openPage(t, node, TOKEN);
  const web = page.list("web/");
  await until("the first list is read", () => web() === "web/login");
  const api = page.list("api/");
  await until("the second list is read", () => api() === "api/orders");
  assert.equal(page.refusals, 0);
});

test("a follower that resumes with another prefix gets a gap", async (t) => {
  const { node } = await start(t);
  const plimsoll = new Plimsoll({ endpoints: node.url, token: TOKEN });
  const first = async (options) => {
    for await (const event of plimsoll.followChanges({ listed: false, ...options })) return event;
  };
  const { position: since } = await first({ prefix: "web/" });
  assert.equal((await first({ prefix: "web/", since })).isResumed, true);
  assert.equal((await first({ prefix: "api/", since })).type, "gap");
});
