import assert from "node:assert/strict";
import { test } from "node:test";

import { readEvents } from "../dist/sse.js";

async function dataOf(text, chunkBytes) {
  const bytes = new TextEncoder().encode(text);
  const start = (stream) => {
    for (let at = 0; at < bytes.length; at += chunkBytes) stream.enqueue(bytes.subarray(at, at + chunkBytes));
    stream.close();
  };
  const events = readEvents(new ReadableStream({ start }), () => 60_000, new AbortController().signal);
  const all = [];
  for await (const { data } of events) all.push(data);
  return all;
}

test("a chunk can end anywhere, with every kind of line ending", async () => {
  const text = "data: é\r\ndata: b\r\n\r\ndata: c\r\rdata: d\n\n";
  for (let size = 1; size <= text.length; size++) assert.deepEqual(await dataOf(text, size), ["é\nb", "c", "d"]);
});

test("an event of megabytes arrives whole in small chunks", async () => {
  const data = "x".repeat(4 << 20);
  assert.deepEqual(await dataOf(`data: ${data}\n\n`, 4_096), [data]);
});
