import assert from "node:assert/strict";
import { after, afterEach, before, test } from "node:test";

import { Plimsoll } from "@plimsoll/client";
import { LiveQueries } from "@plimsoll/client/query";
import { QueryClient, QueryObserver } from "@tanstack/query-core";
import { devRun, Node, postAll, TOKEN, transition, until } from "./node.js";

let node;

before(async () => {
  node = await Node.start();
});

after(() => node.end());

const pages = [];

afterEach(() => {
  for (const page of pages.splice(0)) page.close();
});

/** A page that shows artifacts, and counts what it asks for. */
class Page {
  constructor(endpoints, token = TOKEN) {
    this.asked = [];
    const fetcher = (url, given) => {
      this.asked.push(`${given.method} ${new URL(url).pathname}`);
      return fetch(url, given).then(async (response) => {
        await this.hold?.(url);
        return response;
      });
    };
    this.plimsoll = new Plimsoll({ endpoints, token, fetch: fetcher, keepOrder: true });
    this.client = new QueryClient();
    this.client.mount();
    this.live = new LiveQueries(this.plimsoll, this.client);
    pages.push(this);
  }

  show(query) {
    const observer = new QueryObserver(this.client, query);
    observer.subscribe(() => {});
    return () => observer.getCurrentResult();
  }

  post(artifact, status) {
    return this.plimsoll.post("/projections/transitions", transition(artifact, status));
  }

  close() {
    this.live.stop();
    this.client.unmount();
    this.client.clear();
  }
}

test("what changed is fetched again, and nothing else", async () => {
  const page = new Page(node.url);
  await page.post("a", "draft");
  await page.post("b", "draft");
  const [a, b] = ["a", "b"].map((artifact) => page.show(page.live.projectionQuery(artifact)));
  const none = page.show(page.live.projectionQuery("none"));
  const cursor = page.show(page.live.cursorQuery("a"));
  await until("all are there", () => [a, b, none, cursor].every((shown) => shown().isSuccess));
  assert.deepEqual([a().data.status, b().data.status, none().data], ["draft", "draft", null]);
  assert.equal(cursor().data.committed_version, a().data.committed_version);
  page.asked.length = 0;
  const { committed_version, updated_at } = await page.post("a", "merged");
  await until("the page shows it", () => a().data.status === "merged");
  assert.deepEqual(cursor().data, { artifact_id: "a", committed_version, updated_at });
  assert.deepEqual(page.asked, ["POST /projections/transitions", "GET /projection"]);
  await page.post("none", "draft");
  await until("it is there now", () => none().data?.status === "draft");
  await page.plimsoll.delete("/projections/{artifact_id}", { path: { artifact_id: "a" } });
  await until("it is gone", () => a().data === null && cursor().data === null);
});

test("an answer that a change has overtaken is not what stays", async () => {
  const page = new Page(node.url);
  await page.post("overtaken", "draft");
  const cursor = page.show(page.live.cursorQuery("overtaken"));
  await until("it is there", () => cursor().isSuccess && page.live.isLive());
  page.hold = async (url) => {
    if (!url.includes("/projection?")) return;
    page.hold = undefined;
    const { committed_version } = await page.post("overtaken", "merged");
    await until("the page has heard of it", () => cursor().data.committed_version === committed_version);
  };
  const projection = page.show(page.live.projectionQuery("overtaken"));
  await until("it is there", () => projection().isSuccess);
  assert.equal(projection().data.status, "merged");
});

test("a page with a thousand artifacts asks for their cursors at once", async () => {
  const page = new Page(node.url);
  await page.post("n-1", "draft");
  page.show(page.live.cursorQuery("first"));
  await until("changes are followed", () => page.live.isLive());
  await until("it is there", () => page.client.isFetching() === 0);
  page.asked.length = 0;
  const shown = Array.from({ length: 1_000 }, (_, number) => page.show(page.live.cursorQuery(`n-${number}`)));
  await until("all are there", () => shown.every((one) => one().isSuccess));
  assert.equal(shown.filter((one) => one().data !== null).length, 1);
  assert.deepEqual(page.asked, ["GET /projections/changes", "POST /projections/cursors"], "the feed widens once");
});

test("a bad id fails only its own query", async () => {
  const page = new Page(node.url);
  await page.post("__proto__", "draft");
  const bad = ["", "x".repeat(2_000), "\ud800", "new\nline"].map((id) => page.show(page.live.cursorQuery(id)));
  const good = ["__proto__", "constructor"].map((id) => page.show(page.live.cursorQuery(id)));
  await until("all are answered", () => bad.every((one) => one().isError) && good.every((one) => one().isSuccess));
  assert.deepEqual([good[0]().data.artifact_id, good[1]().data], ["__proto__", null]);
  assert.equal(page.live.isLive(), true);
});

test("a list that has followed changes equals one that is read afterwards", async () => {
  const page = new Page(node.url);
  await postAll(
    page.plimsoll,
    Array.from({ length: 1_100 }, (_, number) => `list/${number}`),
    "draft",
  );
  const list = page.show(page.live.listQuery("list/"));
  await until("it is there", () => list().data?.length === 1_100);
  const post = (artifact, more) =>
    page.plimsoll.post("/projections/transitions", { body: { ...transition(artifact).body, ...more } });
  await post("list/1", { status: "Accepted (2026)" });
  await post("list/2", { status: undefined, title: "Only a title", url: "https://forge.example/2" });
  await page.plimsoll.delete("/projection", { query: { artifact_id: "list/3" } });
  await post("listed-elsewhere");
  await post("list/new", { occurred_at: "2026-01-01T00:00:00Z" });
  await until("the last change is there", () => list().data.at(-1).since?.startsWith("2026-01-01"));
  const later = new Page(node.url);
  assert.deepEqual(list().data, await later.client.fetchQuery(later.live.listQuery("list/")));
});

test("a page knows whether it is live, and catches up after a break", async (t) => {
  const { eu, us, token, dev } = await devRun(t);
  const [page, other] = [new Page(eu, token), new Page(us, token)];
  await page.post("broken", "draft");
  const shown = page.show(page.live.projectionQuery("broken"));
  const heard = [];
  page.live.subscribe(() => heard.push(page.live.isLive()));
  await until("it is there", () => shown().isSuccess && page.live.isLive());
  await dev("stop", "eu");
  await until("the page knows", () => !page.live.isLive());
  await other.post("broken", "merged");
  await dev("start", "eu");
  await until("the page shows it", () => shown().data.status === "merged");
  // A poll can bring the change before the feed is back.
  await until("the page is live again", () => page.live.isLive());
  assert.deepEqual(heard, [true, false, true]);
});

test("a page shows what changes faster than it can be fetched", async () => {
  const page = new Page(node.url);
  await page.post("fast", "0");
  const shown = page.show(page.live.projectionQuery("fast"));
  await until("it is there", () => shown().isSuccess && page.live.isLive());
  page.hold = (url) => url.includes("/projection?") && new Promise((resolve) => setTimeout(resolve, 100));
  const seen = new Set();
  for (let number = 1; number <= 60; number++) {
    await page.post("fast", String(number));
    await new Promise((resolve) => setTimeout(resolve, 20));
    seen.add(shown().data.status);
  }
  assert.ok(seen.size > 2, `it showed ${[...seen]}`);
  await until("the last one is there", () => shown().data.status === "60");
});

test("a page goes on once its token is good again, and shows what it could not fetch", async () => {
  let token = "wrong";
  const page = new Page(node.url, () => token);
  const shown = page.show(page.live.projectionQuery("renewed"));
  await until("it is refused", () => shown().isError);
  token = TOKEN;
  await page.post("renewed", "draft");
  await until("it is there", () => shown().data?.status === "draft");
});

test("a component that is mounted twice does not have its artifact fetched once more later", async () => {
  const page = new Page(node.url);
  await page.post("mounted", "draft");
  page.show(page.live.cursorQuery("other"));
  await until("changes are followed", () => page.live.isLive());
  const answered = new Promise((resolve) => {
    page.hold = (url) => url.includes("/projection?") && new Promise((goOn) => resolve(goOn));
  });
  const unmount = new QueryObserver(page.client, page.live.projectionQuery("mounted")).subscribe(() => {});
  const goOn = await answered;
  // TanStack Query cancels the query now.
  unmount();
  page.hold = undefined;
  goOn();
  const shown = page.show(page.live.projectionQuery("mounted"));
  await until("it is there", () => shown().isSuccess);
  page.asked.length = 0;
  // A query that fails is repeated after two seconds.
  await new Promise((resolve) => setTimeout(resolve, 3_000));
  assert.deepEqual(page.asked, []);
});

test("a node that lags takes nothing back", async (t) => {
  const { eu, us, ap, token, dev } = await devRun(t);
  const [near, behind] = [eu, us].map((endpoints) => new Plimsoll({ endpoints, token }));
  const page = new Page([eu, us], token);
  const post = (artifact, status) => near.post("/projections/transitions", transition(artifact, status));
  await post("old", "draft");
  await until("the other node has it", () => behind.cursor("old"));
  await dev("cut", "us");
  await post("old", "merged");
  await post("new", "draft");
  const third = new Plimsoll({ endpoints: ap, token });
  await until("the third node has both", () => third.cursor("new"));
  const [old, young] = ["old", "new"].map((artifact) => page.show(page.live.projectionQuery(artifact)));
  const cursor = page.show(page.live.cursorQuery("new"));
  await until("all are there", () => [old, young, cursor].every((shown) => shown().isSuccess));
  assert.deepEqual([old().data.status, young().data.status], ["merged", "draft"]);
  const { committed_version } = cursor().data;
  await dev("stop", "eu");
  await until("the other node is followed", () => page.live.freshness().state === "cut_off");
  assert.equal((await behind.projection("old")).status, "draft", "it lags");
  await page.client.refetchQueries();
  const shown = () => [old().data?.status, young().data?.status, cursor().data?.committed_version];
  assert.deepEqual(shown(), ["merged", "draft", committed_version]);
  await dev("heal");
  await third.post("/projections/transitions", transition("new", "merged"));
  await until("the page goes on", () => young().data?.status === "merged");
  assert.equal(old().data.status, "merged");
});

test("an undo takes values and artifacts out of the queries, and a redo brings them back", async () => {
  const page = new Page(node.url);
  await page.post("undo/old", "draft");
  const queries = [page.live.listQuery("undo/"), page.live.listQuery({ prefix: "undo/", attribute: ["owner=bot"] })];
  queries.push(...["undo/old", "undo/new"].map((artifact) => page.live.projectionQuery(artifact)));
  const shown = queries.map((query) => page.show(query));
  const text = (row) =>
    [row.artifact_id, row.status, row.title, row.attributes?.owner, row.optimistic].join(" ").trim();
  const shows = (...expected) =>
    until(`the page shows ${JSON.stringify(expected)}`, () => {
      const texts = shown.map((result) => result().isSuccess && [result().data ?? []].flat().map(text));
      return JSON.stringify(texts) === JSON.stringify(expected);
    });
  const good = "undo/old draft";
  await shows([good], [], [good], []);

  const [added, changed] = ["undo/new", "undo/old"].map((artifact) => `${artifact} wrong Title bot`);
  const fields = { status: "wrong", title: "Title", attributes: { owner: "bot" } };
  const posts = ["undo/new", "undo/old"].map((artifact) => ({ ...transition(artifact).body, ...fields }));
  const repair = async (verb) => {
    for (const { transition_id } of posts) {
      const { changed } = await page.plimsoll.post(`/writes/${verb}`, { body: { selection: { transition_id } } });
      assert.equal(changed, 1);
    }
  };
  for (const post of posts) await page.live.post(post);
  await shows([added, changed], [added, changed], [changed], [added]);
  await repair("undo");
  await shows([good], [], [good], []);
  for (const post of posts) assert.equal((await page.live.post(post)).undone, true);
  await shows([good], [], [good], []);
  await repair("redo");
  await shows([added, changed], [added, changed], [changed], [added]);
});
