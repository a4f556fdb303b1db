import assert from "node:assert/strict";
import { test } from "node:test";

import { isProblem, Plimsoll } from "@plimsoll/client";
import { problem, scripted } from "./scripted.js";

const path = { artifact_id: "a" };
const lines = () => new Response("", { headers: { "content-type": "application/x-ndjson" } });
const retired = () => new Response(null, { status: 204 });

test("posts, batches and retirements ask for the regions of the client, and reads do not", async () => {
  const empty = () => Response.json({});
  const node = scripted([empty(), empty(), lines(), retired(), empty()]);
  const plimsoll = new Plimsoll({ ...node.options, ack: "regions=2" });
  await plimsoll.post("/projections/transitions", { body: {} });
  await plimsoll.post("/projections/transitions", { body: {}, header: { "Plimsoll-Ack": 3 } });
  await plimsoll.post("/projections/transitions/batch", { body: "{}\n" });
  await plimsoll.delete("/projections/{artifact_id}", { path });
  await plimsoll.cursor("a");
  assert.deepEqual(node.sent("plimsoll-ack"), ["regions=2", "3", "regions=2", "regions=2", null]);
});

test("an under-replicated write fails without a retry", async () => {
  const short = () => problem(504, "under-replicated");
  const plimsoll = new Plimsoll({ ...scripted([short(), short()]).options, ack: "regions=2" });
  const isShort = (error) => isProblem(error, "under-replicated");
  await assert.rejects(plimsoll.post("/projections/transitions", { body: {} }), isShort);
  await assert.rejects(plimsoll.delete("/projection", { query: path }), isShort);
});
