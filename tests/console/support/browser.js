// Chromium, and what is checked of every page.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";

import axe from "axe-core";
import { chromium } from "playwright-core";

import { ADMIN, PATIENCE_MS } from "./cluster.js";

export function launch() {
  const executablePath = execFileSync("sh", ["-c", "command -v chromium"], { encoding: "utf8" }).trim();
  const args = ["--disable-background-networking", "--disable-component-update", "--disable-sync", "--disable-quic"];
  return chromium.launch({ executablePath, args });
}

/** A tab in a new profile. `tab.faults` collects errors of the script, violations of the policy, and dialogs. */
export async function newTab(browser, options = {}) {
  const context = await browser.newContext({ viewport: { width: 1440, height: 900 }, ...options });
  context.setDefaultTimeout(PATIENCE_MS);
  const tab = await context.newPage();
  tab.faults = [];
  tab.on("pageerror", (error) => tab.faults.push(error.message));
  tab.on("dialog", (dialog) => tab.faults.push(`dialog: ${dialog.message()}`) && dialog.dismiss());
  tab.on("console", (message) => /Content.Security.Policy/.test(message.text()) && tab.faults.push(message.text()));
  await context.route(
    (url) => !url.hostname.startsWith("127."),
    (route) => tab.faults.push(`request to ${route.request().url()}`) && route.abort(),
  );
  return tab;
}

/** Signs in at the form that is shown. */
export async function signIn(tab, token = ADMIN) {
  await tab.getByLabel("Token").fill(token);
  await Promise.all([tab.waitForEvent("load"), tab.keyboard.press("Enter")]);
}

/** A tab that is signed in, at an address of a node. */
export async function open(browser, node, address = "/console", { token, ...options } = {}) {
  const tab = await newTab(browser, options);
  await tab.goto(node.url + address);
  await signIn(tab, token);
  return tab;
}

/** Waits until the page shows each text, within `selector`. */
export async function shows(tab, texts, selector = "main") {
  for (const text of [texts].flat()) {
    const found = tab.locator(selector).filter({ hasText: text, visible: true }).first().waitFor();
    await found.catch(async () => assert.fail(`no ${text} at ${tab.url()}:\n${await tab.innerText("body")}`));
  }
}

/** No violation by axe-core in light and dark, nothing wider than a phone, and no fault so far. */
export async function isSound(tab) {
  await tab.evaluate(axe.source);
  for (const [colorScheme, width] of [
    ["dark", 390],
    ["light", 1440],
  ]) {
    await tab.emulateMedia({ colorScheme });
    await tab.setViewportSize({ width, height: 900 });
    const { violations } = await tab.evaluate(() => window.axe.run({ preload: false, resultTypes: ["violations"] }));
    const found = violations.map(({ id, nodes }) => `${id}: ${nodes[0].html} ${nodes[0].failureSummary}`);
    assert.deepEqual(found, [], `${tab.url()}, ${colorScheme}`);
    const pageWidth = await tab.evaluate(() => document.documentElement.scrollWidth);
    assert.ok(pageWidth <= width, `${tab.url()} is ${pageWidth} px wide`);
  }
  assert.deepEqual(tab.faults, []);
}
