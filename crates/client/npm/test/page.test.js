// The example in a browser, against the nodes of `plimsoll dev run` and against a single node.

import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { after, before, test } from "node:test";

import { Plimsoll } from "@plimsoll/client";
import { hasCard, isCurrent, newProfile, serveExample, shows, startBrowser } from "./browser.js";
import { Nginx } from "./nginx.js";
import { devRun, Node, postAll, TOKEN, transition, until } from "./node.js";

let chromium;
let example;
let node;
let plimsoll;

before(async () => {
  chromium = await startBrowser();
  example = await serveExample();
  node = await Node.start(["--cors-origins", example.url]);
  plimsoll = new Plimsoll({ endpoints: node.url, token: TOKEN });
});

after(() => Promise.all([chromium.end(), example.end(), node.end()]));

const address = (settings, artifact = "") =>
  `${example.url}/?${new URLSearchParams({ endpoints: node.url, token: TOKEN, prefix: "", ...settings })}#${artifact}`;
const post = (client, artifact, status) => client.post("/projections/transitions", transition(artifact, status));

/** A headless browser counts all tabs as visible. */
function setVisibility(page, state) {
  return page.evaluate((value) => {
    Object.defineProperty(document, "visibilityState", { value, configurable: true });
    document.dispatchEvent(new Event("visibilitychange"));
  }, state);
}

async function openFeeds() {
  const metrics = await (await fetch(`${node.url}/metrics`)).text();
  return Number(/^plimsoll_event_streams (\d+)/m.exec(metrics)[1]);
}

test("the README has the store of the example", async () => {
  const read = (path) => readFile(new URL(`../${path}`, import.meta.url), "utf8");
  const readme = await read("README.md");
  assert.ok(readme.includes(await read("example/store.ts")));
});

test("a page in a region that is cut off says so, keeps working, and catches up after the heal", async (t) => {
  const { dev, token, ...urls } = await devRun(t, ["--cors-origins", example.url]);
  const [eu, ap] = [urls.eu, urls.ap].map((endpoints) => new Plimsoll({ endpoints, token }));
  const { body } = transition("specs/login", "draft");
  await eu.post("/projections/transitions", { body: { ...body, title: "Log in <b>fast</b>" } });
  await post(eu, "specs/obsolete", "draft");
  const page = await (await newProfile(t, chromium)).newPage();
  await page.goto(address({ endpoints: urls.ap, token, prefix: "specs/" }));
  await page.getByRole("link", { name: "Log in <b>fast</b>" }).click();
  await shows(page, "aside", "Status: draft");
  await hasCard(page, "draft", "specs/obsolete");
  await isCurrent(page);

  await dev("cut", "ap");
  await post(eu, "specs/login", "approved");
  await eu.delete("/projection", { query: { artifact_id: "specs/obsolete" } });
  await page.getByText(/No contact with eu and us for \d+ s/).waitFor({ timeout: 15_000 });
  await post(ap, "specs/search", "in_review");
  await hasCard(page, "in_review", "specs/search");
  await shows(page, "aside", "Status: draft");

  await dev("heal");
  await shows(page, "aside", "Status: approved");
  await hasCard(page, "approved", "Log in");
  await shows(page, "h2", "2 in all");
  await isCurrent(page);
});

test("changes to different attributes on the two sides of a partition both survive", async (t) => {
  const { dev, token, ...urls } = await devRun(t, ["--cors-origins", example.url]);
  const eu = new Plimsoll({ endpoints: urls.eu, token });
  const set = (attributes) => eu.post("/projections/transitions", { body: { ...transition("spec").body, attributes } });
  await set({ owner: "bob", priority: 3, labels: ["api", "<b>web</b>"] });
  const profile = await newProfile(t, chromium);
  const [inAp, inEu] = [await profile.newPage(), await profile.newPage()];
  await inAp.goto(address({ endpoints: urls.ap, token }, "spec"));
  await inEu.goto(address({ endpoints: urls.eu, token, attribute: "owner=ann" }, "spec"));
  await shows(inAp, "aside", "labels: api, <b>web</b>");

  await dev("cut", "ap");
  await inAp.getByLabel("New owner").fill("ann");
  await inAp.getByRole("button", { name: "Assign" }).click();
  await shows(inAp, "aside", /in_reviewlabels.*owner: ann.*priority: 3/);
  await set({ priority: 1 });
  await shows(inEu, "aside", /owner: bob.*priority: 1/);
  await shows(inEu, "h2", "0 in all");

  await dev("heal");
  for (const page of [inAp, inEu]) {
    await shows(page, "aside", /owner: ann.*priority: 1/);
    await hasCard(page, "in_review", /spec.*ann/);
  }
});

test("no warning survives a heal in the browser's cache", async (t) => {
  const { dev, token, readToken, eu, ap } = await devRun(t, ["--cors-origins", example.url]);
  await post(new Plimsoll({ endpoints: eu, token }), "spec", "draft");
  await dev("heal");
  const page = await (await newProfile(t, chromium)).newPage();
  await page.goto(address({ endpoints: ap, token: readToken }));
  const read = async ([url, token]) => {
    const { headers } = await fetch(url, { headers: { authorization: `Bearer ${token}` } });
    return headers.get("plimsoll-regions-missing");
  };
  const missing = () => page.evaluate(read, [`${ap}/projections/spec/cursor`, readToken]);
  assert.equal(await missing(), null);
  await dev("cut", "ap");
  assert.equal(await missing(), "eu, us");
  await dev("heal");
  assert.equal(await missing(), null);
});

test("a post shows at once at a distant node, and is taken back if it is refused", async (t) => {
  const { dev, token, readToken, ap } = await devRun(t, ["--cors-origins", example.url]);
  await post(new Plimsoll({ endpoints: ap, token }), "spec", "draft");
  const profile = await newProfile(t, chromium);
  const [reader, writer] = [await profile.newPage(), await profile.newPage()];
  // Without its rights, the page leaves its buttons enabled.
  await reader.route("**/whoami", (route) => route.abort());
  await reader.goto(address({ endpoints: ap, token: readToken }, "spec"));
  await writer.goto(address({ endpoints: ap, token }, "spec"));
  for (const page of [reader, writer]) await shows(page, "aside", "Status: draft");
  await dev("delay", "ap", "1500");
  for (const [page, outcome] of [
    [reader, /could not be saved.*scope.*Status: draft/],
    [writer, /Status: approvedApprove/],
  ]) {
    await page.getByRole("button", { name: "Approve" }).click();
    await shows(page, "aside", "Status: approved (saving)");
    await shows(page, "body", outcome);
  }
  await hasCard(reader, "approved");
});

test("a page behind a proxy that buffers its feed still gets changes, and says that it is not connected", async (t) => {
  const nginx = await Nginx.start([node], { compresses: true });
  t.after(() => nginx.end());
  await post(plimsoll, "buffered", "draft");
  const page = await (await newProfile(t, chromium)).newPage();
  await page.goto(address({ endpoints: nginx.url, prefix: "buffered" }, "buffered"));
  await shows(page, "aside", "draft");
  await post(plimsoll, "buffered", "merged");
  await shows(page, "aside", "merged");
  await hasCard(page, "other", "(merged)");
  await shows(page, "[role=status]", "Not connected");
});

test("the notice does not flash while a page loads", async (t) => {
  await post(plimsoll, "quiet", "draft");
  const page = await (await newProfile(t, chromium)).newPage();
  // A busy machine can take longer to connect than the notice waits.
  await page.addInitScript(() => {
    const record = () => {
      const notice = document.querySelector("[role=status]");
      if (notice !== null) window.firstNotice ??= notice.textContent;
    };
    new MutationObserver(record).observe(document, { subtree: true, childList: true });
  });
  await page.goto(address({ prefix: "quiet" }));
  await hasCard(page, "draft");
  assert.equal(await page.evaluate(() => window.firstNotice), "");
});

test("a page keeps its data while its node or its network is away", async (t) => {
  await post(plimsoll, "away", "draft");
  const profile = await newProfile(t, chromium);
  const page = await profile.newPage();
  await page.goto(address({ prefix: "away" }, "away"));
  await shows(page, "aside", "draft");
  await node.kill();
  await shows(page, "[role=status]", "Not connected");
  await shows(page, "aside", "draft");
  await node.start();
  await isCurrent(page);
  await profile.setOffline(true);
  await shows(page, "[role=status]", "Not connected");
  await post(plimsoll, "away", "merged");
  await profile.setOffline(false);
  await shows(page, "aside", "merged");
  await hasCard(page, "other", "(merged)");
  await isCurrent(page);
});

test("hidden tabs hold no connection, and catch up when they are shown", async (t) => {
  await post(plimsoll, "tabs", "draft");
  const profile = await newProfile(t, chromium);
  for (let count = 0; count < 7; count++) {
    const tab = await profile.newPage();
    await tab.goto(address({ prefix: "tabs" }, "tabs"));
    await shows(tab, "aside", "draft");
    await setVisibility(tab, "hidden");
  }
  await until("all feeds are closed", async () => (await openFeeds()) === 0);
  await post(plimsoll, "tabs", "merged");
  const [first] = profile.pages();
  await setVisibility(first, "visible");
  await shows(first, "aside", "merged");
  await isCurrent(first);
});

test("pages that were left hold no connection, and catch up when the reader goes back", async (t) => {
  await post(plimsoll, "left", "draft");
  const tab = await (await newProfile(t, chromium)).newPage();
  for (let number = 0; number < 7; number++) {
    await tab.goto(address({ prefix: "left", number }, "left"));
    await shows(tab, "aside", "draft");
  }
  await until("one feed is open", async () => (await openFeeds()) === 1);
  await post(plimsoll, "left", "merged");
  // Playwright loses track of a page that returns from the back/forward cache.
  const session = await tab.context().newCDPSession(tab);
  const evaluate = async (expression) => (await session.send("Runtime.evaluate", { expression })).result.value;
  await evaluate("history.back()");
  await until("the former page is current", async () => {
    const text = await evaluate("location.search + document.body.textContent").catch(() => "");
    return /number=5.*Status: merged/s.test(text);
  });
});

test("the board reads only its first cards, and has a way to the others", async (t) => {
  const ids = Array.from({ length: 10_000 }, (_, number) => `burst/${String(number).padStart(4, "0")}`);
  await postAll(plimsoll, ids.slice(0, 110), "draft");
  await post(plimsoll, "burst/last", "approved");
  const page = await (await newProfile(t, chromium)).newPage();
  const lists = [];
  page.on("request", (request) => request.url().startsWith(`${node.url}/projections?`) && lists.push(request.url()));
  await page.goto(address({ prefix: "burst/" }));
  await hasCard(page, "approved", "burst/last");
  for (const shown of [50, 100]) await page.getByRole("button", { name: `Show more (${shown} of 110)` }).click();
  await hasCard(page, "draft", "burst/0109");
  assert.equal(await page.getByRole("button", { name: "Show more" }).count(), 0);
  await isCurrent(page);
  lists.length = 0;
  await postAll(plimsoll, ids, "rejected");
  await shows(page, "h2", "10001 in all");
  await shows(page, "button", "Show more (50 of 10000)");
  assert.deepEqual([await page.locator("li").count(), lists], [51, []]);
});

test("each column has a count, and offline it shows more cards as long as the page has any", async (t) => {
  const ids = Array.from({ length: 130 }, (_, number) => `more/${String(number).padStart(3, "0")}`);
  await postAll(plimsoll, ids, "draft");
  await post(plimsoll, "more/last", "approved");
  const profile = await newProfile(t, chromium);
  const page = await profile.newPage();
  await page.goto(address({ prefix: "more/" }));
  for (const heading of ["draft (130)", "in_review (0)", "approved (1)"]) await shows(page, "h3", heading);
  await profile.setOffline(true);
  await shows(page, "[role=status]", "Not connected");
  for (const shown of [50, 100]) await page.getByRole("button", { name: `Show more (${shown} of 130)` }).click();
  await hasCard(page, "draft", "more/099");
  await shows(page, "section > div:has([aria-label=draft])", "This will load when you are online again");
  await profile.setOffline(false);
  await hasCard(page, "draft", "more/129");
});

test("an address with a lone percent sign opens its card", async (t) => {
  await post(plimsoll, "100%", "draft");
  const page = await (await newProfile(t, chromium)).newPage();
  await page.goto(address({ prefix: "100" }, "100%"));
  await hasCard(page, "draft", "100%");
  await shows(page, "aside", "Status: draft");
});
