import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";

import { Plimsoll } from "@plimsoll/client";
import { Node, TOKEN } from "./node.js";

test("a red commit is green for a project that its results call green", async (context) => {
  const folder = await mkdtemp(join(tmpdir(), "plimsoll-monorepo-"));
  const git = (...given) => execFileSync("git", given, { cwd: folder, encoding: "utf8" }).trim();
  git("init", "--initial-branch=main");
  git("-c", "user.name=test", "-c", "user.email=test@example.com", "commit", "--allow-empty", "--message=Begin");
  const commit = git("rev-parse", "HEAD");
  const queue = "shop/main";
  const config = join(folder, "plimsoll.toml");
  await writeFile(config, `[[validation.queues]]\nname='${queue}'\ntenant='acme'\ngit='${folder}'\nrunner='external'`);
  const node = await Node.start(["--config", config]);
  context.after(() => node.end());
  context.after(() => rm(folder, { recursive: true }));

  const plimsoll = new Plimsoll({ endpoints: node.url, token: TOKEN });
  const results = { text: JSON.stringify({ projects: [{ name: "@shop/cart", degree: 0 }] }) };
  const body = { commit, colour: "red", results };
  await plimsoll.post("/validation/queues/{queue}/requests", { path: { queue }, body });
  const nearest = (project) => plimsoll.nearestGreen(queue, { contains: commit, project });
  assert.equal((await nearest("@shop/cart")).green.commit, commit);
  assert.deepEqual(await nearest(undefined), { green: null });
  assert.match((await nearest("cart")).warning, /check its name/);
});
