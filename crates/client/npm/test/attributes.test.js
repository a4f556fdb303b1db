// Attributes at a real node.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";

import { isProblem, Plimsoll } from "@plimsoll/client";
import { LiveQueries } from "@plimsoll/client/query";
import { QueryClient, QueryObserver } from "@tanstack/query-core";
import { Reader } from "../dist/reader.js";
import { Node, TOKEN, transition, until } from "./node.js";

let node;
let plimsoll;

before(async () => {
  node = await Node.start();
  plimsoll = new Plimsoll({ endpoints: node.url, token: TOKEN });
});

after(() => node.end());

const post = (artifact, fields) =>
  plimsoll.post("/projections/transitions", { body: { ...transition(artifact).body, ...fields } });
const contents = (rows) => rows.map(({ artifact_id, attributes }) => [artifact_id, attributes]);

/** `show` loads a list, and returns a function that gives its result. */
function openPage(t) {
  const queries = new QueryClient();
  const live = new LiveQueries(plimsoll, queries);
  t.after(() => live.stop());
  const show = async (filter) => {
    const observer = new QueryObserver(queries, live.listQuery(filter));
    observer.subscribe(() => {});
    await until("the list has loaded", () => !observer.getCurrentResult().isPending);
    return () => observer.getCurrentResult();
  };
  return { live, show };
}

test("a live list filters the feed exactly as the node filters a read", async (t) => {
  const numbers = [2, -0, 0.1 + 0.2, 1e20, 1e21, 1e-6, 1e-7, 5e-324, Number.MAX_VALUE, 2 ** 63];
  const values = [...numbers, true, false, "2", "2.0", "", "a", "A", "a=b &+%", "é", "e\u0301", [], ["a", "b"], ["2"]];
  const texts = [...values.map(String), "1e21", "-0", "null", "undefined", '"a"'];
  const others = [["v=a", "v=b"], ["__proto__=a"], ["V=a"], ["missing=undefined"], [`constructor=${Object}`]];
  const filters = [...texts.map((text) => [`v=${text}`]), ...others].map((attribute) => ({
    prefix: "same/",
    attribute,
  }));
  const { show } = openPage(t);
  const [all, ...lists] = await Promise.all(["same/", ...filters].map(show));
  for (const [index, v] of values.entries()) await post(`same/${index}`, { attributes: { v, ["__proto__"]: v } });
  await until("all events have come", () => all().data.length === values.length);
  for (const [index, query] of filters.entries()) {
    const { items } = await plimsoll.get("/projections", { query });
    assert.deepEqual(contents(lists[index]().data), contents(items), `${query.attribute}`);
    if (index < numbers.length) assert.ok(items.length > 0, `${query.attribute}`);
  }
  const { items } = await plimsoll.statusGroups({ prefix: "same/", attribute: ["v=a", "v=b"] });
  assert.equal(items[0].count, 1);
});

test("negations, alternatives and groups follow the feed as the node filters a read", async (t) => {
  const filters = [
    { any_attribute: ["owner=ann", "owner=bob", "team=web"] },
    { except_attribute: ["owner=ann"] },
    { without_attribute: ["owner"] },
    { status: ["draft", "Superseded by 9"] },
    { except_status: ["draft"], except_group: ["✅ ACCEPTED"] },
    { group: ["Superceded in 2020", "accepted."] },
  ].map((filter) => ({ prefix: "kinds/", ...filter }));
  const { show } = openPage(t);
  const [all, ...lists] = await Promise.all(["kinds/", ...filters].map(show));
  const statuses = ["draft", "Accepted (2024-03-01)", "Superseded by 9", "in_review"];
  const owners = ["ann", ["bob", "eve"], [], null, "eve"];
  for (const round of [0, 1]) {
    for (let index = 0; index < 10; index++) {
      const attributes = { owner: owners[(index + round) % 5], team: index < 7 ? "web" : "api", round };
      await post(`kinds/${index}`, { status: statuses[(index + round) % 4], attributes });
    }
    await until("all events have come", () => all().data.filter((row) => row.attributes.round === round).length === 10);
    for (const [index, query] of filters.entries()) {
      const { items } = await plimsoll.get("/projections", { query });
      assert.ok(items.length > 0 && items.length < 10, JSON.stringify(query));
      assert.deepEqual(contents(lists[index]().data), contents(items), JSON.stringify(query));
    }
  }
  const { items, without_value } = await plimsoll.attributeValues("owner", { prefix: "kinds/" });
  assert.deepEqual([items[0], without_value], [{ value: "eve", count: 4 }, 4]);
});

test("a live list has the order of the node, for every order", async (t) => {
  const long = "x".repeat(260);
  const texts = [
    "3.9",
    "3.10",
    "007",
    "7",
    "0",
    "ann",
    "Ann",
    "anna",
    "a b",
    "É",
    "İ",
    "ΑΣ",
    "ασ",
    "😀",
    "～",
    "٣",
    "a/1",
  ];
  const values = [
    ...texts,
    -1,
    2,
    10,
    1e21,
    true,
    false,
    "",
    "a\tb",
    [],
    ["ann", "bob"],
    `${long}b`,
    `${long}a`,
    undefined,
  ];
  const fields = ["id", "since", "title", "status", "attribute:v", "attribute:constructor"];
  const orders = fields.flatMap((field) => [field, `-${field}`]);
  const { show } = openPage(t);
  const lists = await Promise.all(orders.map((order) => show({ prefix: "sorted/", order })));
  for (const [index, v] of values.entries()) {
    const status = ["in_review", "Stage 10", "In Review", "stage 9", "✅ Accepted"][index % 5];
    const since = `2020-01-01T00:00:00.00000000${index % 4}Z`;
    await post(`sorted/${texts[index] ?? index}`, { status, since, title: texts[index + 3], attributes: { v } });
  }
  const ids = (rows) => rows.map(({ artifact_id }) => artifact_id);
  for (const [index, order] of orders.entries()) {
    await until("all events have come", () => lists[index]().data.length === values.length);
    const { items } = await plimsoll.get("/projections", { query: { prefix: "sorted/", order } });
    assert.deepEqual(ids(lists[index]().data), ids(items), order);
  }
});

test("the age of a status selects the same rows in events as in reads and counts", async (t) => {
  const middle = "2020-01-01T09:00:00.000000002+09:00";
  const filters = [{ since_before: middle }, { since_after: middle }].map((filter) => ({ prefix: "aged/", ...filter }));
  const { show } = openPage(t);
  const lists = await Promise.all(filters.map(show));
  for (const nanos of [2, 1, 3])
    await post(`aged/${nanos}`, { since: `2020-01-01T00:00:00.00000000${nanos}Z`, attributes: { nanos } });
  for (const [index, id] of ["aged/1", "aged/3"].entries()) {
    await until("its row has come", () => lists[index]().data.length > 0);
    const { items } = await plimsoll.get("/projections", { query: filters[index] });
    assert.deepEqual([contents(lists[index]().data), items[0].artifact_id], [contents(items), id]);
    assert.deepEqual((await plimsoll.attributeNames(filters[index])).items, [{ name: "nanos", count: 1 }]);
  }
});

test("a pending status is placed in the group that the node then gives it", async (t) => {
  const statuses = ["SEV-1", "sev_2", "Stage 2", "Stage 2.7", "Rollout 10%", "Accepted 2024-03-01", "Done 1 May"];
  statuses.push("Superseded by 9", "Duplicate of 12", "Fixed #12", "Attempt #2", "Step 1 of 3", "✅ In Review (Ann)");
  const { live, show } = openPage(t);
  for (const [index, status] of statuses.entries()) {
    await post(`known/${index}`, { status });
    const [{ group }] = (await plimsoll.get("/projections", { query: { prefix: `known/${index}` } })).items;
    const prefix = `guessed/${index}/`;
    const [own, others] = [await show({ prefix, group: [group] }), await show({ prefix, except_group: [group] })];
    const posting = live.post({ artifact_id: `${prefix}a`, status });
    assert.deepEqual([own().data.length, others().data.length], [1, 0], `${status} is in ${group}`);
    await posting;
  }
});

test("a page is warned once about a filter that is not understood", async (t) => {
  const warn = t.mock.method(console, "warn", () => {});
  await post("warned/a", { attributes: { owner: "ann" } });
  const filter = { prefix: "warned/", attribute: ["owner!=bob"], exceptStatus: ["done"] };
  for (const _ of [1, 2]) await openPage(t).show(filter);
  const texts = warn.mock.calls.map(({ arguments: [text] }) => text);
  assert.equal(texts.length, 2);
  assert.match(texts[0], /ignores the filter "exceptStatus"/);
  assert.match(texts[1], /Did you mean except_attribute=owner=bob/);
});

test("a bad filter fails with the node's rule", async (t) => {
  const { error } = (await openPage(t).show({ attribute: ["owner"] }))();
  assert.ok(isProblem(error, "bad-request"));
  assert.match(error.message, /NAME=VALUE/);
});

test("a post shows what the node then stores", async (t) => {
  await post("mine", { attributes: { owner: "ann", old: true } });
  const { live, show } = openPage(t);
  const list = await show("mine");
  const state = () => list().data.map(({ attributes, since }) => [JSON.stringify(attributes), Date.parse(since)]);
  const attributes = { old: null, ["__proto__"]: ["a"], done: false };
  const posting = live.post({ artifact_id: "mine", status: "draft", since: "2020-01-01T00:00:00Z", attributes });
  const atOnce = state();
  await posting;
  await until("the post is confirmed", () => !list().data[0].optimistic);
  assert.deepEqual(state(), atOnce);
  assert.deepEqual((await plimsoll.history("mine")).items[0].attributes, attributes);
});

test("one row can be read among ids that begin alike", async () => {
  const ids = ["one", "one 1", "one/1", "one".padEnd(256, "e")];
  for (const id of ids) await post(id);
  const read = async (id) => (await new Reader(plimsoll).summary(id)).value?.artifact_id;
  assert.deepEqual(await Promise.all([...ids, "on"].map(read)), [...ids, undefined]);
});

test("an artifact of over a megabyte arrives in events and in lists", async (t) => {
  const filter = { prefix: "large", attribute: ["owner=ann"] };
  // This character takes six bytes in JSON, and only one in the store.
  for (let part = 0; part < 70; part++) {
    const entries = [..."abcd"].map((letter) => [`${letter}${part}`, "\u0001".repeat(660)]);
    await post("large", { attributes: Object.fromEntries(entries), exceed_limits: true });
  }
  const followed = await openPage(t).show(filter);
  for (const id of ["large", "larger"]) await post(id, { attributes: { owner: "ann" }, exceed_limits: true });
  await until("both rows have entered", () => followed().data.length === 2);
  assert.equal(Object.keys(followed().data[0].attributes).length, 281);
  assert.deepEqual((await openPage(t).show(filter))().data, followed().data);
});
