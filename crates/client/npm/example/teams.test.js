// Tests the rules of the board against three real regions. Run it with: npx @plimsoll/cli dev run -- node --test

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { randomUUID } from "node:crypto";
import { readFileSync } from "node:fs";
import { beforeEach, test } from "node:test";

import { isProblem, Plimsoll } from "@plimsoll/client";

const { PLIMSOLL_URL_EU: EU, PLIMSOLL_URL_AP: AP } = process.env;
const TEAMS = JSON.parse(readFileSync(new URL("users.json", import.meta.url), "utf8"));

const dev = (...words) => execFileSync("plimsoll", ["dev", ...words], { encoding: "utf8" }).trim();

function signIn(user, endpoints) {
  const token = dev("token", user, "--claim", `groups=${JSON.stringify(TEAMS[user])}`);
  return new Plimsoll({ endpoints, token });
}

function move(client, card, status) {
  const body = { artifact_id: card, transition_id: randomUUID(), status };
  return client.post("/projections/transitions", { body });
}

async function statusOf(client, card) {
  const projection = await client.get("/projection", { query: { artifact_id: card } });
  return projection.status;
}

beforeEach(() => dev("reset"));

test("users read all cards, and move only those of their own teams", async () => {
  const ann = signIn("ann", EU);
  const bob = signIn("bob", EU);
  await move(ann, "teams/web/login", "in_review");
  await assert.rejects(move(bob, "teams/web/login", "rejected"), (error) => isProblem(error, "forbidden"));
  assert.equal(await statusOf(bob, "teams/web/login"), "in_review");
});

test("a region that is cut off keeps working, and the later move wins after the heal", async () => {
  const ann = signIn("ann", EU);
  const eve = signIn("eve", AP);
  dev("cut", "ap");
  await move(eve, "teams/web/search", "draft");
  await move(ann, "teams/web/search", "approved");
  assert.equal(await statusOf(eve, "teams/web/search"), "draft");
  dev("heal");
  assert.equal(await statusOf(eve, "teams/web/search"), "approved");
});
