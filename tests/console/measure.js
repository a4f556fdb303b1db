// Measures the console with 100,000 artifacts and 10,000 revisions. `PLIMSOLL_TEST_BINARY` has to name a release build.

import { execFile } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";

import { launch, newTab, open } from "./support/browser.js";
import { ADMIN, BINARY } from "./support/cluster.js";
import { pullRequest, tell } from "./support/story.js";

const ARTIFACTS = 100_000;
const REVISIONS = 10_000;
const OPEN_PAGES = 50;
const LOAD_ROUNDS = 9;

/** A new profile keeps two cores busy for over a second. */
const SETTLE_MS = 2_000;

const ADDRESSES = [
  "/console",
  "/console/where?q=acme/web%231",
  "/console/artifacts",
  "/console/artifact?id=specs/watch",
  "/console/directive?id=plan",
  "/console/revision?id=plan&version=5000",
  "/console/packages",
  "/console/trunk",
  "/console/cluster",
];
const SEARCH = "/console/artifacts?search=99999";

const sorted = (values) => values.toSorted((one, other) => one - other);
const median = (values) => sorted(values)[values.length >> 1];
const range = (values, digits = 0) =>
  [median(values), sorted(values)[0], sorted(values).at(-1)].map((value) => value.toFixed(digits));
const report = (what, [middle, least, most], unit) => console.log(`${what}: ${middle}${unit} (${least} to ${most})`);

async function fill(node) {
  await node.postMany(ARTIFACTS, (number) => [`load/spec-${number}`, ["draft", "in_review", "merged"][number % 3]]);
  for (let number = 1; number <= REVISIONS; number++) {
    const state = number % 10 === 1 ? "merged" : undefined;
    await node.direct("plan", `# Plan\n\nStep ${number}.`, { pr_url: pullRequest(1_000 + number), state });
  }
}

/** Each in a new profile with an empty cache. The browser has shown a line of text, so its own start does not count. `/readyz` is the baseline. */
async function firstViews(browser, node, storageState) {
  for (const address of ["/readyz", ...ADDRESSES, SEARCH]) {
    const times = [];
    let bytes;
    for (let round = 0; round < 7; round++) {
      const tab = await newTab(browser, { storageState });
      await tab.context().unrouteAll();
      await tab.goto(`${node.url}/healthz`);
      await sleep(SETTLE_MS);
      await tab.goto(node.url + address);
      const painted = () => performance.getEntriesByName("first-contentful-paint")[0]?.startTime;
      times.push(await (await tab.waitForFunction(painted)).jsonValue());
      bytes = await tab.evaluate(() =>
        performance.getEntries().reduce((sum, one) => sum + (one.encodedBodySize ?? 0), 0),
      );
      await tab.context().close();
    }
    report(`first view of ${address}, ${(bytes / 1024).toFixed(1)} KiB`, range(times), " ms");
  }
}

/** From before the request at one node to the next frame of a page at another. */
async function delays(what, tab, write) {
  const times = [];
  await sleep(SETTLE_MS);
  for (let round = 0; round < 30; round++) {
    await sleep(300);
    const text = crypto.randomUUID();
    await tab.evaluate((text) => {
      const main = document.querySelector("main");
      window.seen = new Promise((resolve) => {
        const look = () => main.textContent.includes(text) && requestAnimationFrame(() => resolve(Date.now()));
        new MutationObserver(look).observe(main, { subtree: true, childList: true, characterData: true });
      });
    }, text);
    const begun = Date.now();
    await write(text);
    times.push((await tab.evaluate(() => window.seen)) - begun);
  }
  report(what, range(times), " ms");
  await tab.close();
}

/** The streams of open pages, without browsers: those would take the cores that the node is measured on. */
async function openPages(node, cookie) {
  const closing = new AbortController();
  const options = { headers: { accept: "text/event-stream", cookie }, signal: closing.signal };
  for (let page = 0; page < OPEN_PAGES; page++) {
    const response = await fetch(node.url + ADDRESSES[page % ADDRESSES.length], options);
    if (!response.ok) throw new Error(await response.text());
    response.body.pipeTo(new WritableStream()).catch(() => {});
  }
  return () => closing.abort();
}

async function load(node, cookie) {
  const env = { PLIMSOLL_URL: node.url, PLIMSOLL_TOKEN: ADMIN };
  const rate = async (kind) => {
    const given = ["--output", "json", "cluster", "bench", kind, "--max", "--seconds", "5", "--warmup", "1"];
    const { stdout } = await promisify(execFile)(BINARY, given, { env });
    return Number(/"\w*per_s\w*": ?([\d.]+)/.exec(stdout)[1]);
  };
  for (const kind of ["cursor", "post"]) {
    await rate(kind);
    const ratios = [];
    for (let round = 0; round < LOAD_ROUNDS; round++) {
      const rates = {};
      for (const hasPages of round % 2 ? [true, false] : [false, true]) {
        const close = hasPages ? await openPages(node, cookie) : () => {};
        rates[hasPages] = await rate(kind);
        close();
      }
      ratios.push(rates.true / rates.false);
    }
    report(`${kind} with ${OPEN_PAGES} open pages, against none`, range(ratios, 2), "");
  }
}

const { cluster } = await tell();
const [eu, us] = cluster.nodes;
await fill(eu);
const browser = await launch();
const signedIn = await open(browser, eu);
const storageState = await signedIn.context().storageState();
const cookie = storageState.cookies.map(({ name, value }) => `${name}=${value}`).join("; ");
await signedIn.close();

await firstViews(browser, eu, storageState);
await delays("a post at another node", await open(browser, eu), (text) => us.post("spec-news", text));
await delays("a directive at another node", await open(browser, eu), (text) => us.direct(text, "News."));
const close = await openPages(eu, cookie);
await delays(`a post, beside ${OPEN_PAGES} pages`, await open(browser, eu), (text) => us.post("spec-news", text));
close();
await browser.close();
if (!process.argv.includes("--without-load")) await load(eu, cookie);
cluster.end();
