import assert from "node:assert/strict";
import { test } from "node:test";
import { inspect } from "node:util";

import { isProblem, Plimsoll } from "@plimsoll/client";
import { HEARTBEAT, problem, scripted } from "./scripted.js";

const expired = () => problem(401, "unauthenticated");
const isUnauthenticated = (error) => isProblem(error, "unauthenticated");

/** A client whose tokens are 1, 2 and so on. */
function counting(node) {
  let count = 0;
  return new Plimsoll({ ...node.options, token: async () => String(++count) });
}

test("a refused token is renewed once, even for a request that is not repeated otherwise", async () => {
  const node = scripted([expired(), new Response(null, { status: 204 }), expired(), expired()]);
  const plimsoll = counting(node);
  await plimsoll.delete("/projections/{artifact_id}", { path: { artifact_id: "a" } });
  await assert.rejects(plimsoll.cursor("a"), isUnauthenticated);
  assert.deepEqual(node.sent("authorization"), ["Bearer 1", "Bearer 2", "Bearer 3", "Bearer 4"]);
});

test("a fixed token can be a long JWT, and is not sent again", async () => {
  const node = scripted([expired()]);
  const token = `e30.${"a-_Z".repeat(4_000)}.c2ln`;
  await assert.rejects(new Plimsoll({ ...node.options, token }).cursor("a"), isUnauthenticated);
  assert.deepEqual(node.sent("authorization"), [`Bearer ${token}`]);
});

test("the feed resumes with the next token", async () => {
  const feed = (position) =>
    new Response(`id: ${position}\nevent: position\ndata: ${JSON.stringify(HEARTBEAT)}\n\n`, {
      headers: { "content-type": "text/event-stream" },
    });
  const node = scripted([feed("p-1"), expired(), feed("p-2")]);
  const types = [];
  for await (const { type, isResumed } of counting(node).followChanges({
    listed: false,
    signal: AbortSignal.timeout(60_000),
  })) {
    types.push(type);
    if (isResumed) break;
  }
  assert.deepEqual(types, ["ready", "broken", "ready"]);
  assert.deepEqual(node.sent("authorization"), ["Bearer 1", "Bearer 2", "Bearer 3"]);
  assert.deepEqual(node.sent("last-event-id"), [null, "p-1", "p-1"]);
});

test("an error of the token function reaches the caller, and no error shows a token", async () => {
  const read = (token) => new Plimsoll({ ...scripted([]).options, token }).cursor("a");
  const cause = new Error("the issuer is down");
  await assert.rejects(
    read(() => Promise.reject(cause)),
    (error) => error === cause,
  );
  await assert.rejects(
    read("open\nsesame"),
    (error) => error instanceof TypeError && !inspect(error).includes("sesame"),
  );
});
