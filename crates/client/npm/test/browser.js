// Chromium, and servers of this package's files and of the example for it.

import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";

import { context } from "esbuild";
import { chromium } from "playwright-core";
import { freePort } from "./node.js";

const PACKAGE = fileURLToPath(new URL("..", import.meta.url));

export async function startBrowser() {
  const executablePath = execFileSync("sh", ["-c", "command -v chromium"], { encoding: "utf8" }).trim();
  const offline = ["--disable-background-networking", "--disable-component-update", "--disable-sync", "--disable-quic"];
  // Users have the back/forward cache.
  const ignoreDefaultArgs = ["--disable-back-forward-cache"];
  const browser = await chromium.launch({ executablePath, args: offline, ignoreDefaultArgs });
  const files = await context({});
  const { port } = await files.serve({ servedir: PACKAGE, host: "127.0.0.1", port: await freePort() });
  const end = () => Promise.all([files.dispose(), browser.close()]);
  return { browser, url: `http://localhost:${port}`, end };
}

/** With the environment of a `dev run`, it signs users in. */
export async function serveExample(environment = process.env) {
  const env = { PORT: await freePort(), ...environment };
  const server = spawn(process.execPath, [`${PACKAGE}example/serve.js`], { env, stdio: ["ignore", "pipe", 2] });
  const [url] = await once(createInterface({ input: server.stdout }), "line");
  return { url, end: () => server.kill() };
}

/** A profile of the browser, whose tabs share six connections to a node. No page in it may throw. */
export async function newProfile(t, { browser }, options = {}) {
  const profile = await browser.newContext(options);
  profile.setDefaultTimeout(60_000);
  const errors = [];
  profile.on("weberror", (error) => errors.push(error.error()));
  t.after(async () => {
    await profile.close();
    assert.deepEqual(errors, []);
  });
  return profile;
}

export const shows = (page, selector, text) => page.locator(selector).filter({ hasText: text }).waitFor();
export const hasCard = (page, status, text = "") => shows(page, `[aria-label=${status}] li`, text);
export const isCurrent = (page) => page.locator("[role=status]:empty").waitFor({ state: "attached" });
