// Chromium, and servers of this package's files and of the example for it.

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

export async function serveExample() {
  const env = { ...process.env, PORT: await freePort() };
  const server = spawn(process.execPath, [`${PACKAGE}example/serve.js`], { env, stdio: ["ignore", "pipe", 2] });
  const [url] = await once(createInterface({ input: server.stdout }), "line");
  return { url, end: () => server.kill() };
}
