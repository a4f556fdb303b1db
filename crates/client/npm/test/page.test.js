// The example in a browser, with a node that goes away and comes back.

import assert from "node:assert/strict";
import { test } from "node:test";

import { Plimsoll } from "@plimsoll/client";
import { startBrowser } from "./browser.js";
import { Node, TOKEN, transition } from "./node.js";

test("a page shows what changes, and says when it may be old", async () => {
  const { browser, url, end } = await startBrowser();
  const node = await Node.start(["--cors-origins", url]);
  try {
    const plimsoll = new Plimsoll({ endpoints: node.url, token: TOKEN });
    await plimsoll.post("/projections/transitions", transition("spec-a", "draft"));
    const page = await browser.newPage();
    const errors = [];
    page.on("pageerror", (error) => errors.push(error));
    await page.goto(`${url}/?endpoints=${node.url}&token=${TOKEN}`);
    const status = (artifact) => page.locator(`#${artifact} td:nth-child(2)`);
    const shows = (locator, text) => locator.filter({ hasText: text }).waitFor();
    await shows(status("spec-a"), "draft");
    await shows(status("spec-login-flow"), "no status yet");
    await page.getByRole("button").click();
    await shows(status("spec-login-flow"), "merged");
    await shows(page.getByRole("status"), "Live");
    await node.kill();
    await shows(page.getByRole("status"), "may be old");
    await node.start();
    await plimsoll.post("/projections/transitions", transition("spec-a", "merged"));
    await shows(page.getByRole("status"), "Live");
    await shows(status("spec-a"), "merged");
    assert.deepEqual(errors, []);
  } finally {
    await end();
    await node.end();
  }
});
