// A team in three regions, with a change at each stage, a red trunk, and texts that are hard to show.

import { Cluster, until } from "./cluster.js";

export const SCRIPT = `<img src=x onerror=alert(1)>"'&amp;`;
export const NAMES = ["specs/оплата/повторная-попытка", "specs/تسجيل الدخول", "specs/支払いの再試行", "..", "changes"];
export const LONG_NAME = `specs/${"generated-from-a-ticket".repeat(10)}`;

const RETIRED = "specs/it's retired";

export const pullRequest = (number) => `https://github.com/acme/web/pull/${number}`;

export function refs(number, key = `ref-${number}`) {
  const ref = { target_repo: "acme/web", idempotency_key: key };
  const resolution = { number, url: pullRequest(number), created_at: new Date().toISOString() };
  return { pending: { kind: "pending", ...ref }, resolved: { kind: "resolved", ...ref, ...resolution } };
}

const budget = (lines) => `# Each queue has its own build budget

One large queue can take every machine of the CI system. Small queues then wait for hours.

## What it should be

- A queue never runs more builds at a time than its budget.
${lines}

| setting | builds at a time |
|---|--:|
| \`build_budget: 12\` | 12 |

Lending unused budget is [another directive](lending).
`;

async function track(node, artifact, number) {
  const { pending, resolved } = refs(number);
  await node.post(artifact, "draft");
  await node.post(artifact, "in_review", pending);
  await node.post(artifact, "approved", resolved);
}

/** An artifact whose posts come out of order, and one that is retired. */
async function outOfOrder(node) {
  const { pending, resolved } = refs(30);
  const post = (fields) => {
    const transition = { artifact_id: "specs/late", transition_id: crypto.randomUUID(), produced_refs: [], ...fields };
    return node.call("POST", "/projections/transitions", transition);
  };
  const hoursAgo = (hours) => new Date(Date.now() - hours * 3_600_000).toISOString();
  await post({ status: "approved", occurred_at: hoursAgo(2.2) });
  await post({ status: "in_review", occurred_at: hoursAgo(5.2), produced_refs: [pending] });
  await post({ produced_refs: [resolved] });
  await track(node, RETIRED, 31);
  await node.call("DELETE", `/projections/${encodeURIComponent(RETIRED)}`);
}

/** An artifact whose only status is undone, and whose title is erased. */
async function mistake(node) {
  const selection = { artifact_id: "specs/mistake" };
  const transition = { ...selection, transition_id: "mistake", status: "draft", title: "hunter2", produced_refs: [] };
  await node.call("POST", "/projections/transitions", transition);
  await node.repair("erase", selection, { fields: ["title"] });
  await node.repair("undo", selection);
}

async function directives([eu, us, ap]) {
  const id = "queues/build-budget";
  const title = "Each queue has its own build budget";
  await us.direct(id, budget("- The budget is one number."), { title, pr_url: pullRequest(1), state: "merged" });
  await us.direct(id, budget("- There is no budget."), { title, pr_url: pullRequest(20), state: "closed" });
  await us.direct(id, budget("- The budget is a setting."), { title, pr_url: pullRequest(5), state: "merged" });
  await ap.direct(id, budget("- The budget is a setting.\n- People see it."), { title, pr_url: pullRequest(21) });
  await eu.direct("queues/lending", "Idle queues lend their budget.");
  await eu.direct("queues/speculation", "Build before the merge.", { pr_url: pullRequest(22) });
  await eu.direct("requests/retry/later", "Retry later.", { pr_url: pullRequest(23) });
  const goal = `<script>alert(1)</script>\n\n${SCRIPT} [link](javascript:alert(1)) ![chart](https://charts.example/a.png)`;
  await eu.direct(SCRIPT, goal, { title: SCRIPT, pr_url: pullRequest(24) });
}

/** Returns the cluster, and the commits and packages that tests name. */
export async function tell() {
  const cluster = await Cluster.start(["eu", "us", "ap"], { hasQueue: true });
  const [eu, us, ap] = cluster.nodes;
  for (const name of [...NAMES, LONG_NAME]) await ap.post(name, "blocked_by_security_review");
  await eu.post(SCRIPT, SCRIPT);
  await directives(cluster.nodes);
  await track(us, "specs/build-budget", 1);
  await track(eu, "specs/budget-setting", 5);
  await track(eu, "specs/watch", 2);
  await track(eu, "specs/watch", 3);
  await outOfOrder(us);
  await mistake(us);

  const first = await cluster.merge("Give queues a build budget (#1)", "green");
  const files = { "index.html": "<h1>Log in</h1>", [`docs/${SCRIPT}.txt`]: "as it is" };
  const site = us.push("site", `acme/web@${first}`, files, "--provenance", "run=https://ci.example/runs/1");
  us.push("manual", `acme/web@${first}`, { "manual.md": "Read this." }, "--producer", "ci/docs");
  for (const node of [eu, us]) {
    await node.call("PUT", `/environments/${node.region}-production`, { package_id: site.id });
  }
  const second = await cluster.merge("Watch a queue, buildrunner-fake=build-flaky (#2)", "green");
  const newer = eu.push("site", `acme/web@${second}`, { "index.html": "<h1>Watch</h1>" });
  await eu.call("PUT", "/environments/eu-production", { package_id: newer.id });
  await cluster.merge(`${SCRIPT} (#3)`);
  const red = await cluster.merge("Scroll the watch, buildrunner-fake=build-fail (#4)", "failed");
  await cluster.merge("Make the budget a setting, buildrunner-fake=build-hang (#5)", "building");
  await cluster.merge("Correct the quickstart (#6)", "waiting_for_slot");

  const facts = async (node) => (await node.get("/cluster")).digest;
  await until("the nodes are equal", async () => new Set(await Promise.all(cluster.nodes.map(facts))).size === 1);
  const latest = { "plimsoll-consistency": "latest" };
  for (const node of cluster.nodes) await node.call("GET", "/directives", undefined, latest);
  return { cluster, site, red };
}

/** An address of each view, with texts that it has to show. */
export function views({ site, red }) {
  const budget = "queues/build-budget";
  return {
    home: ["/console", "web/main is red", `${red.slice(0, 7)} has failed`, "Correct the quickstart"],
    "where-open": ["/console/where?q=acme/web%2321", `${budget}, revision 4`, /Open for .*, and not merged/],
    "where-waiting": [
      "/console/where?q=acme/web%235",
      "and waiting for a green build",
      /has been building on fake for \d/,
    ],
    "where-red": [`/console/where?q=${red.slice(0, 7)}`, "Red for", "is red: its build failed twice"],
    "where-partly": ["/console/where?q=acme/web%232", "In eu-production, not yet in us-production", "1 commit older"],
    "where-done": [`/console/where?q=${pullRequest(1)}`, "Running in both environments", "Everywhere for", "manual"],
    "where-spec": [
      "/console/where?q=specs/watch.md",
      "Waiting for acme/web#2 to run in us-production",
      "Running in eu-production; not in us-production",
      SCRIPT,
    ],
    "where-unlinked": [`/console/where?q=artifact:${encodeURIComponent(SCRIPT)}`, "plimsoll set ID --pull-request URL"],
    "where-several": ["/console/where?q=site", "Several things match"],
    "where-nothing": ["/console/where?q=acme/web%23999", "Nothing found"],
    search: ["/console/where?q=quickstart", "Correct the quickstart"],
    environments: ["/console/environments", "Has all that is green", "adds 1 change", "Building", SCRIPT],
    environment: ["/console/environment?name=eu-production", "Brought 1 change", "with the package site"],
    compare: ["/console/compare?from=us-production&to=main", "5 changes arriving", SCRIPT],
    artifacts: ["/console/artifacts", ...NAMES, LONG_NAME, SCRIPT],
    "artifacts-none": ["/console/artifacts?status=approved&search=login", "No artifact has login in its title"],
    artifact: ["/console/artifact?id=specs/watch", "approved, with acme/web#3", "the same"],
    "artifact-late": [
      "/console/artifact?id=specs/late",
      "approved for 2 h",
      /Linked acme\/web#30 by ops.*2 h ago.*approved posted .* by ops.*5 h ago.*in_review/,
    ],
    "artifact-retired": [
      `/console/artifact?id=${encodeURIComponent(RETIRED)}`,
      /Deleted .* ago in us by ops/,
      `plimsoll artifacts undelete "specs/it's retired"`,
      "approved, with acme/web#31 by ops",
    ],
    "artifact-undone": [
      "/console/artifact?id=specs/mistake",
      "plimsoll artifacts redo --artifact specs/mistake",
      /draft by ops erased the title, .* by ops undone .* by ops/,
    ],
    activity: ["/console/activity?author=ops", "plimsoll artifacts undo --author ops", "Deleted by ops", SCRIPT],
    "artifact-none": ["/console/artifact?id=nothing", "There is no such artifact"],
    conflicts: ["/console/conflicts", "There are no conflicts."],
    replicas: ["/console/replicas?id=specs/watch", "the same"],
    directives: ["/console/directives", "queues/", "requests/"],
    directive: [
      `/console/directive?id=${budget}`,
      /Changed .* in ap/,
      "1 line added since revision 3",
      "acme/web#21 is open, with revision 4",
    ],
    revision: [
      `/console/revision?id=${budget}&version=3`,
      "1 line added and 1 removed since revision 1",
      "It cannot change",
    ],
    "revision-none": [`/console/revision?id=${budget}&version=9`, "The newest is revision 4"],
    revisions: [`/console/revisions?id=${budget}`, "v4.md open", "v3.md merged", "v2.md closed"],
    folder: ["/console/folder?path=queues/", "lending", "speculation"],
    packages: ["/console/packages", "Give queues a build budget", "ci/docs"],
    package: [`/console/package?id=${site.id}`, site.manifest_digest, "https://ci.example/runs/1", SCRIPT],
    "package-none": ["/console/package?id=0123456789abcdef", "There is no such package"],
    trunk: ["/console/trunk", "Waiting", "Building", "Red", "Never checked", "Flaky", "Last green", SCRIPT],
    cluster: ["/console/cluster", "In contact with all regions", "3 of 3 voters", "leads"],
    unknown: ["/console/elsewhere", "The console has no page at this address"],
    incomplete: ["/console/revision?id=queues/lending", "The address is incomplete"],
    "bad-address": ["/console/artifacts?page=x", "This address cannot be shown"],
  };
}
