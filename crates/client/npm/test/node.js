// Real nodes for the tests.

import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";

export const BINARY =
  process.env.PLIMSOLL_TEST_BINARY ?? fileURLToPath(new URL("../../../../target/debug/plimsoll", import.meta.url));

export const TOKEN = "secret-of-the-tests-of-the-client";

export class Node {
  static async start(settings = []) {
    const node = await Node.prepare(settings);
    await node.start();
    return node;
  }

  /** A node that has its folder and its address, and does not run yet. */
  static async prepare(settings = []) {
    const node = new Node();
    node.settings = settings;
    node.folder = await mkdtemp(join(tmpdir(), "plimsoll-client-"));
    node.port = await freePort();
    node.url = `http://127.0.0.1:${node.port}`;
    return node;
  }

  async start(tokens = `acme:${TOKEN}:read+write+admin`) {
    const given = ["serve", "--data-dir", join(this.folder, "data"), "--listen", `127.0.0.1:${this.port}`];
    const env = { ...process.env, PLIMSOLL_TOKENS: tokens ?? undefined, PLIMSOLL_DRAIN_S: "0" };
    this.process = spawn(BINARY, [...given, ...this.settings], { env, stdio: ["ignore", "ignore", "ignore"] });
    await until("the node serves", async () => (await fetch(`${this.url}/readyz`).catch(() => null))?.ok);
  }

  async kill(signal = "SIGKILL") {
    if (this.process.exitCode !== null || this.process.signalCode !== null) return;
    const ended = new Promise((resolve) => this.process.once("exit", resolve));
    this.process.kill(signal);
    await ended;
  }

  async forget() {
    await rm(join(this.folder, "data"), { recursive: true });
  }

  async end() {
    await this.kill();
    await rm(this.folder, { recursive: true });
  }
}

/** The three regions of a `plimsoll dev run`, which lasts as long as the test. `dev("cut", "ap")` injects a fault. */
export async function devRun(t, options = []) {
  const script = "console.log(JSON.stringify(process.env)); process.stdin.resume()";
  const given = ["dev", "run", ...options, "--", process.execPath, "--eval", script];
  const run = spawn(BINARY, given, { stdio: ["pipe", "pipe", "inherit"] });
  const ended = once(run, "exit");
  t.after(() => {
    run.stdin.end();
    return ended;
  });
  for await (const line of createInterface({ input: run.stdout })) {
    const env = JSON.parse(line);
    return {
      eu: env.PLIMSOLL_URL_EU,
      us: env.PLIMSOLL_URL_US,
      ap: env.PLIMSOLL_URL_AP,
      env,
      token: env.PLIMSOLL_TOKEN,
      readToken: env.PLIMSOLL_READ_TOKEN,
      dev: (...order) => promisify(execFile)("plimsoll", ["dev", ...order], { env }),
    };
  }
  throw new Error("plimsoll dev run has not started its command");
}

export async function freePort() {
  const server = createServer();
  await new Promise((resolve) => server.listen(0, "127.0.0.1", resolve));
  const { port } = server.address();
  await new Promise((resolve) => server.close(resolve));
  return port;
}

export async function until(what, isSo) {
  const begun = Date.now();
  while (!(await isSo())) {
    if (Date.now() - begun > 60_000) throw new Error(`waited in vain: ${what}`);
    await new Promise((resolve) => setTimeout(resolve, 20));
  }
}

export async function postAll(plimsoll, artifacts, status) {
  for (let first = 0; first < artifacts.length; first += 1_000) {
    const lines = artifacts.slice(first, first + 1_000).map((id) => `${JSON.stringify(transition(id, status).body)}\n`);
    await (await plimsoll.post("/projections/transitions/batch", { body: lines.join("") })).text();
  }
}

let transitions = 0;

export function transition(artifact, status = "in_review") {
  transitions += 1;
  return {
    body: { artifact_id: artifact, transition_id: `t-${process.pid}-${transitions}`, status, produced_refs: [] },
  };
}
