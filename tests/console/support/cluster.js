// Real nodes on loopback addresses of their own, with a git repository for their queues.

import { execFileSync, spawn } from "node:child_process";
import { randomInt } from "node:crypto";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";

export const BINARY =
  process.env.PLIMSOLL_TEST_BINARY ?? fileURLToPath(new URL("../../../target/debug/plimsoll", import.meta.url));

export const ADMIN = "admin-token-of-the-console-tests";
export const READER = "read-token-of-the-console-tests";
export const WRITER = "write-token-of-the-console-tests";
export const OTHER_TENANT = "other-token-of-the-console-tests";

const TOKENS = [
  `acme:${ADMIN}:read+write+admin:ops`,
  `acme:${READER}:read:viewer`,
  `acme:${WRITER}:write`,
  `globex:${OTHER_TENANT}`,
];

/** Far longer than anything takes, also beside a build. */
export const PATIENCE_MS = 120_000;

export async function until(what, isSo) {
  const begun = Date.now();
  while (!(await isSo())) {
    if (Date.now() - begun > PATIENCE_MS) throw new Error(`timed out waiting until ${what}`);
    await sleep(50);
  }
}

class Node {
  constructor(cluster, region) {
    this.cluster = cluster;
    this.region = region;
    this.host = `127.${randomInt(100, 250)}.${randomInt(1, 250)}.${randomInt(1, 250)}`;
    this.url = `http://${this.host}:17171`;
  }

  /** Starts it on its data. `settings` are more variables, and `isAlone` leaves its peers out. */
  async start({ settings = {}, isAlone = false } = {}) {
    const { folder, nodes } = this.cluster;
    const given = ["serve", "--data-dir", join(folder, this.host), "--listen", `${this.host}:17171`];
    given.push("--config", join(folder, "plimsoll.toml"));
    if (nodes.length > 1 && !isAlone) {
      const seeds = nodes.map((node) => `${node.host}:17172`).join(",");
      given.push("--region", this.region, "--peer-listen", `${this.host}:17172`, "--seed", seeds);
    }
    const env = { PATH: process.env.PATH, PLIMSOLL_TOKENS: TOKENS.join(","), PLIMSOLL_DRAIN_S: "0", ...settings };
    this.process = spawn(BINARY, given, { env, stdio: "ignore" });
    await until("the node listens", async () => (await fetch(`${this.url}/healthz`).catch(() => null))?.ok);
  }

  async kill() {
    if (this.process.exitCode !== null || this.process.signalCode !== null) return;
    this.process.kill("SIGKILL");
    await once(this.process, "exit");
  }

  /** Stops the process, and waits until it has stopped. On a busy machine, it can still answer after the signal is sent. */
  async freeze() {
    this.process.kill("SIGSTOP");
    const state = () => execFileSync("ps", ["-o", "state=", "-p", String(this.process.pid)], { encoding: "utf8" });
    await until("the node has stopped", () => state().startsWith("T"));
  }

  /** Calls the API, and retries while the node is not ready. */
  async call(method, path, body, headers = {}) {
    const all = { authorization: `Bearer ${ADMIN}`, "content-type": "application/json", ...headers };
    if (method !== "GET" && !/^\/(projections|writes)/.test(path)) all["idempotency-key"] = crypto.randomUUID();
    let response;
    await until(`${method} ${path} is answered`, async () => {
      const text = typeof body === "string" ? body : JSON.stringify(body);
      response = await fetch(this.url + path, { method, headers: all, body: text });
      return response.status !== 503;
    });
    const text = await response.text();
    if (!response.ok) throw new Error(`${method} ${path}: ${text}`);
    return response.headers.get("content-type") === "application/json" ? JSON.parse(text) : text;
  }

  get(path) {
    return this.call("GET", path);
  }

  post(artifact_id, status, ...produced_refs) {
    const transition = { artifact_id, transition_id: crypto.randomUUID(), status, produced_refs };
    return this.call("POST", "/projections/transitions", transition);
  }

  /** Posts artifacts in batches. `transition` gives the id, the status and any other fields of each. */
  async postMany(count, transition) {
    for (let first = 0; first < count; first += 5_000) {
      const lines = Array.from({ length: Math.min(5_000, count - first) }, (_, place) => {
        const [artifact_id, status, fields] = transition(first + place);
        return JSON.stringify({ artifact_id, transition_id: crypto.randomUUID(), status, ...fields });
      });
      await this.call("POST", "/projections/transitions/batch", lines.join("\n"), {
        "content-type": "application/x-ndjson",
      });
    }
  }

  /** Takes all steps of an `undo`, `redo` or `erase`. */
  async repair(verb, selection, fields = {}) {
    let after;
    do after = (await this.call("POST", `/writes/${verb}`, { selection, ...fields, after })).next;
    while (after);
  }

  /** Writes a directive. With a pull request, that freezes a revision, whose `state` is then reported. */
  async direct(id, goal, { pr_url, state, title } = {}) {
    const path = `/directives/${encodeURIComponent(id)}`;
    const body = { goal, pr_url, title };
    await this.call("PUT", path, body, { "if-match": "*" }).catch(() => this.call("PUT", path, body));
    if (state) await this.call("PUT", "/pull-requests/state", { pr_url, pr_state: state });
  }

  /** Pushes files as a package with the command line. */
  push(name, subject, files, ...options) {
    const folder = join(mkdtempSync(join(this.cluster.folder, "package-")), "files");
    for (const [path, content] of Object.entries(files)) {
      mkdirSync(dirname(join(folder, path)), { recursive: true });
      writeFileSync(join(folder, path), content);
    }
    const given = ["--output", "json", "packages", "push", folder, "--name", name, "--subject", subject, ...options];
    if (!options.includes("--producer")) given.push("--producer", "ci/build");
    const env = { PLIMSOLL_URL: this.url, PLIMSOLL_TOKEN: ADMIN };
    const pushed = JSON.parse(execFileSync(BINARY, given, { env, stdio: "pipe" }));
    return pushed.package ?? pushed;
  }
}

export class Cluster {
  /** A node for each region. With `hasQueue`, `runner` validates the branch `web/main`. Only an external queue polls. */
  static async start(regions = ["eu"], { hasQueue = false, runner = "fake", hasLedger = true, settings } = {}) {
    const cluster = new Cluster();
    cluster.folder = mkdtempSync(join(tmpdir(), "plimsoll-console-"));
    cluster.nodes = regions.map((region) => new Node(cluster, region));
    cluster.git("init", "--initial-branch", "main");
    const queue = `[[validation.queues]]\nname = "web/main"\ntenant = "acme"\nrepository = "acme/web"
      git = ${JSON.stringify(cluster.folder)}\nrunner = "${runner}"\npoll_s = ${runner === "external" ? 1 : 0}\n`;
    writeFileSync(join(cluster.folder, "plimsoll.toml"), hasQueue ? queue : "");
    process.once("exit", () => cluster.end());
    await Promise.all(cluster.nodes.map((node) => node.start({ settings })));
    if (regions.length > 1) await cluster.met(hasLedger);
    return cluster;
  }

  async met(hasLedger) {
    const all = async (isSo) => (await Promise.all(this.nodes.map((node) => node.get("/cluster")))).every(isSo);
    const isKnown = (member) => member.state === "alive" && member.lag_ms !== null;
    await until("the nodes have met", () =>
      all(({ state, members }) => state === "ready" && members.filter(isKnown).length === this.nodes.length - 1),
    );
    if (!hasLedger) return;
    // It is refused until all nodes know the same members, and once there is a ledger.
    await until("there is a ledger", async () => {
      await this.nodes[0].call("POST", "/cluster/ledger").catch(() => {});
      return all(({ ledger }) => ledger.state === "ready" && ledger.voters.length === 3);
    });
  }

  git(...given) {
    const env = { PATH: process.env.PATH, GIT_CONFIG_NOSYSTEM: "1" };
    const author = ["-c", "user.name=tests", "-c", "user.email=tests@plimsoll.example"];
    return execFileSync("git", [...author, ...given], { cwd: this.folder, env, encoding: "utf8" }).trim();
  }

  /** Commits to the branch. With a `reason`, the commit is ingested, and this waits until `why` gives that reason. */
  async merge(title, reason) {
    this.git("commit", "--allow-empty", "--message", title);
    const commit = this.git("rev-parse", "HEAD");
    if (reason) {
      const [node] = this.nodes;
      await node.call("POST", "/validation/queues/web%2Fmain/ingest");
      const why = () => node.get(`/validation/queues/web%2Fmain/why?commit=${commit}`);
      await until(`${title} is ${reason}`, async () => (await why()).reason === reason);
    }
    return commit;
  }

  end() {
    for (const node of this.nodes) node.process?.kill("SIGKILL");
    rmSync(this.folder, { recursive: true, force: true, maxRetries: 5 });
  }
}
