// Evaluates each line of the input with the npm client, and prints its time and answer, or its error, as a line of JSON.

import { createInterface } from "node:readline";
import { Plimsoll } from "../../../crates/client/npm/dist/index.js";

const [url, token] = process.argv.slice(2);
const client = new Plimsoll({ endpoints: url, token });

/** The same request without the client. */
async function plain(path, body) {
  const headers = { authorization: `Bearer ${token}`, "content-type": "application/json" };
  const response = await fetch(url + path, { headers, ...(body && { method: "POST", body: JSON.stringify(body) }) });
  if (!response.ok) throw new Error(await response.text());
  return response.json();
}

/** The first item of a feed. */
async function first(feed) {
  for await (const item of feed) return item;
}

for await (const expression of createInterface({ input: process.stdin })) {
  try {
    const call = new Function("client", "plain", "first", `return ${expression}`);
    const begun = performance.now();
    const answer = await call(client, plain, first);
    const seconds = (performance.now() - begun) / 1000;
    if (answer === null) throw new Error("not found");
    console.log(JSON.stringify({ seconds, answer }));
  } catch (error) {
    console.log(JSON.stringify({ error: String(error) }));
  }
}
