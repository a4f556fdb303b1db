import assert from "node:assert/strict";
import { test } from "node:test";

import { isProblem, Plimsoll } from "@plimsoll/client";
import { problem, scripted } from "./scripted.js";

/** The error of a creation whose attempts get these responses. */
async function errorAfter(responses) {
  const call = { path: { id: "spec" }, header: { "If-None-Match": "*" }, body: { goal: "Log in." } };
  const plimsoll = new Plimsoll(scripted(responses).options);
  return plimsoll.put("/directives/{id}", call).then(assert.fail, (error) => error);
}

test("a refusal after an attempt that may still take effect is an unknown outcome", async () => {
  for (const first of [problem(504, "outcome-unknown"), new Response("bad gateway", { status: 502 })]) {
    const error = await errorAfter([first, problem(412, "other-version")]);
    assert.ok(isProblem(error, "outcome-unknown"), error.message);
    assert.ok(isProblem(error.cause, "other-version"));
  }
});

test("a refusal after an attempt that stored nothing stays a refusal", async () => {
  const error = await errorAfter([problem(503, "no-majority"), problem(412, "other-version")]);
  assert.ok(isProblem(error, "other-version"), error.message);
});
