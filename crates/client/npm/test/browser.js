// Chromium, and a server of this package's files for it.

import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";

import { chromium } from "playwright-core";

const SERVE = fileURLToPath(new URL("../example/serve.js", import.meta.url));

export async function startBrowser() {
  const executablePath = execFileSync("sh", ["-c", "command -v chromium"], { encoding: "utf8" }).trim();
  const offline = ["--disable-background-networking", "--disable-component-update", "--disable-sync", "--disable-quic"];
  const browser = await chromium.launch({ executablePath, args: offline });
  const pages = spawn(process.execPath, [SERVE], { env: { ...process.env, PORT: 0 }, stdio: ["ignore", "pipe", 2] });
  const [url] = await once(createInterface({ input: pages.stdout }), "line");
  const end = () => {
    pages.kill();
    return browser.close();
  };
  return { browser, url, end };
}
