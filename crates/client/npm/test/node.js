// Real nodes for the tests.

import { execFile, spawn } from "node:child_process";
import { mkdtemp, rm } from "node:fs/promises";
import { connect, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";

const BINARY =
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

  async start() {
    const given = ["serve", "--data-dir", join(this.folder, "data"), "--listen", `127.0.0.1:${this.port}`];
    const env = { ...process.env, PLIMSOLL_TOKENS: `acme:${TOKEN}:read+write+admin`, PLIMSOLL_DRAIN_S: "0" };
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

/** The nodes of a cluster that the command line starts, each of which can be cut off from the others. */
export class Cluster {
  static async start(settings = []) {
    const cluster = new Cluster();
    const given = ["--output", "json", "dev", "--listen", "127.0.0.1:0", ...settings];
    cluster.process = spawn(BINARY, given, { stdio: ["ignore", "pipe", "ignore"] });
    for await (const line of createInterface({ input: cluster.process.stdout })) {
      const { urls } = JSON.parse(line);
      if (urls) cluster.urls = urls;
      if (urls) break;
    }
    return cluster;
  }

  /** Runs a command at the first node. */
  run(...command) {
    const env = { ...process.env, PLIMSOLL_URL: this.urls[0], PLIMSOLL_TOKEN: "dev-token" };
    return promisify(execFile)(BINARY, command, { env });
  }

  end() {
    this.process.kill("SIGKILL");
  }
}

/** A way to a node that can be cut, silently or not. */
export class Way {
  static async to(url) {
    const way = new Way();
    way.sockets = new Set();
    way.server = createServer((socket) => {
      const onward = connect(new URL(url).port, "127.0.0.1");
      for (const end of [socket, onward]) {
        way.sockets.add(end);
        end.on("error", () => {});
        end.on("close", () => {
          way.sockets.delete(end);
          if (!way.isSilent) [socket, onward].map((other) => other.destroy());
        });
      }
      socket.on("data", (bytes) => way.isSilent || onward.write(bytes));
      onward.on("data", (bytes) => way.isSilent || socket.write(bytes));
    });
    way.port = await freePort();
    way.url = `http://127.0.0.1:${way.port}`;
    await way.open();
    return way;
  }

  async open() {
    this.isSilent = false;
    await new Promise((resolve) => this.server.listen(this.port, "127.0.0.1", resolve));
  }

  cut() {
    for (const socket of this.sockets) socket.destroy();
    return new Promise((resolve) => this.server.close(resolve));
  }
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
