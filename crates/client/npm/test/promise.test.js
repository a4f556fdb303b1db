// The promises of live queries, under random steps. What a page shows is current, or it is told within 15 s. An edit arrives
// with the time and the user of its click, or its user is told that it has failed.
//
// PLIMSOLL_TEST_SEEDS=17 repeats one seed, and PLIMSOLL_TEST_SEEDS=1-5000 tries more.

import assert from "node:assert/strict";
import { test } from "node:test";

import { dehydrate, hydrate, MutationObserver, onlineManager } from "@tanstack/query-core";
import { CUT_NOTICED_MS, jwt, now, satisfies, World } from "./model.js";

const PROMISE_MS = 15_000;
const STEPS = 80;
const ARTIFACTS = ["a/1", "a/2", "a/3", "a/4", "b/1"];
const TENANTS = ["acme", "other"];
const FILTERS = [["owner=ann"], ["owner=ann", "rank=2"]];
const ATTRIBUTES = [
  undefined,
  { owner: "ann", rank: 2 },
  { owner: ["bob", "ann"] },
  { owner: "bob" },
  { owner: null },
  { rank: "2" },
  { rank: 3 },
];

/** The multiplicative generator of Park and Miller. */
function seeded(seed) {
  let state = (seed * 7_919_993) % 2_147_483_647;
  return () => {
    state = (state * 48_271) % 2_147_483_647;
    return state / 2_147_483_647;
  };
}

const pick = (items) => items[Math.floor(Math.random() * items.length)];

/** The digest also depends on the lost decisions that a node has. */
const stampOf = (version) => version.slice(0, 52);

function contradicts({ attributes = {} }, conditions) {
  const named = conditions.filter((condition) => condition.split("=")[0] in attributes);
  return !satisfies({ attributes }, named);
}

/** The artifacts about which some data says something. A page that has more says nothing about those after its last row. */
function claimedIds(kind, id, data) {
  if (kind === "count") return [];
  if (kind !== "list" && kind !== "page") return [id];
  const isClaimed = (artifact) => !data.hasMore || artifact <= data.rows.at(-1)?.artifact_id;
  return ARTIFACTS.filter((artifact) => artifact.startsWith(id) && isClaimed(artifact));
}

function rowIn(kind, data, artifact) {
  const rows = { list: data, page: data?.rows }[kind];
  return rows === undefined ? data : rows.find(({ artifact_id }) => artifact_id === artifact);
}

/** How many of the pages' own decisions have lost, in all runs. */
let lostDecisions = 0;

class Run {
  world = new World();
  views = [];
  trace = [];
  /** All data that any view has shown, by key, as a source of old data. */
  earlier = new Map();
  dehydrated = [];
  user = { tenant: "acme", since: 0 };
  hungTokens = 0;
  /** The posts of the page, each with the time at which its call ended. */
  posts = [];

  /** Whether the `token` function returns a token that has expired. */
  isSessionOver = false;
  /** The clients of the other tabs. */
  tabs = [];

  /** The titles of the edits by their ids. The storage drops a title when its edit ends. */
  titles = new Map();

  constructor() {
    const { stored } = this.world;
    stored.set = (key, text) => {
      const { edit } = JSON.parse(text);
      if (edit.post.title !== undefined) this.titles.set(edit.id, edit.post.title);
      return Map.prototype.set.call(stored, key, text);
    };
    this.world.openTab();
    Object.assign(this, this.openStore());
  }

  /** Its tokens last a minute, and have a claim that changes with each. */
  openStore() {
    const token = () => {
      if (this.hungTokens-- > 0) {
        this.lastHangAt = now();
        return new Promise(() => {});
      }
      const minute = Math.floor(now() / 60_000);
      const expires = this.isSessionOver ? 0 : (minute + 1) * 60_000;
      return jwt(this.user.tenant, { sub: `user of ${this.user.tenant}`, expires, minute });
    };
    return this.world.store({ token });
  }

  /** Each edit is recognized by its title. */
  click(post, send) {
    const click = { ...post, title: `edit ${this.posts.length}` };
    const noted = { ...click, clickedAt: now(), tenants: [this.user.tenant] };
    // If the `token` function hangs, the page takes the click for that of the user whom it knows.
    if (this.hungTokens > 0 || now() - this.lastHangAt < 10_000) noted.tenants = TENANTS;
    const noteEnd = (error) => Object.assign(noted, { endedAt: now(), error });
    send(click).then(() => noteEnd(), noteEnd);
    this.posts.push(noted);
    return noted;
  }

  /** Signs each user in, so that the edits that have waited for them are sent. */
  async checkEdits() {
    const reasons = new Map();
    for (const tenant of TENANTS) {
      this.user = { tenant, since: now() };
      await this.pass(30_000);
      assert.deepEqual(
        this.live.edits().filter(({ state }) => state === "pending"),
        [],
      );
      for (const { id, post, reason } of this.live.edits()) reasons.set(post.title ?? this.titles.get(id), reason);
      this.checkLostDecisions(tenant);
    }
    for (const { title, tenants, clickedAt, wasShown, error, status } of this.posts) {
      const arrived = this.world.received.filter((post) => post.title === title);
      const isReported = reasons.has(title) || (error !== undefined && error.name !== "PostponedError");
      assert.ok(arrived.length > 0 || isReported || !wasShown, `${title} is lost`);
      // A page that has never reached a node cannot know whether a token with other claims has the same tenant.
      const mayFail = status === "refused" || /another tenant/.test(reasons.get(title));
      assert.ok(arrived.length > 0 || mayFail || !wasShown, `${title} has failed: ${error}`);
      assert.ok(new Set(arrived.map((post) => post.transition_id)).size <= 1, `${title} is two transitions`);
      for (const { tenant, artifact_id, occurred_at } of arrived) {
        assert.ok(tenants.includes(tenant), `${title} was sent as ${tenant}`);
        assert.ok(!(Date.parse(occurred_at) > clickedAt + 1), `${title} is dated ${occurred_at}, after its click`);
        // An edit is dated just before a deletion that it would undo otherwise.
        const isJustAfter = (fact) => fact.written?.status === null && fact.at === Date.parse(occurred_at) + 1;
        const deletion = this.world.facts.filter(isJustAfter).find((fact) => fact.artifact_id === artifact_id);
        const isEarly = Date.parse(occurred_at) < clickedAt - 4_000 && deletion?.tenant !== tenant;
        assert.ok(!isEarly || this.hasSkewedClock, `${title} is dated ${occurred_at}, long before its click`);
      }
    }
  }

  /** The user is told if their latest status for an artifact has lost to another writer's, and never of a loss that is none. */
  checkLostDecisions(tenant) {
    const { facts, received, near } = this.world;
    const reports = this.live.edits().filter(({ state }) => state === "lost");
    for (const { post, winner } of reports) assert.notEqual(winner?.status, post.status, JSON.stringify(post));
    for (const artifact of ARTIFACTS) {
      const isOfIt = (write) => write.tenant === tenant && write.artifact_id === artifact;
      const own = received.filter(isOfIt).map(({ transition_id }) => transition_id);
      const decisions = facts.filter((fact) => isOfIt(fact) && own.includes(fact.written?.transition_id));
      const [last] = decisions.sort((one, other) => (one.written.place < other.written.place ? 1 : -1));
      if (!last || !near.lost(tenant, artifact).some((lost) => lost.transition_id === last.transition_id)) continue;
      lostDecisions += 1;
      const isReported = reports.some(({ post }) => post.transition_id === last.transition_id);
      assert.ok(isReported, `${last.written.title} has lost in silence`);
    }
  }

  show(optionsFor = () => ({})) {
    const kind = pick(["cursor", "projection", "row", "list", "list", "page", "count"]);
    const isList = ["list", "page", "count"].includes(kind);
    const id = pick(isList ? ["", "a/"] : ARTIFACTS);
    const attribute = isList ? pick([[], ...FILTERS]) : [];
    const limits = kind === "page" ? [pick([2, 3])] : [];
    const name = [kind, id, ...attribute, ...limits].join(" ");
    const options = { prefix: id, attribute, ...(kind === "page" && { limit: limits[0] }) };
    const view = this.mount({ ...this.live[`${kind}Query`](isList ? options : id), ...optionsFor(name) });
    this.views.push({ ...view, kind, id, attribute, name, untoldSince: now() });
    return name;
  }

  /** Since when a view has shown anything else than the truth; infinite if it shows the truth. */
  wrongSince({ kind, id, attribute, data }) {
    if (kind === "count") return this.miscountedSince(id, attribute, data().total);
    const confirmed = (row) => (row?.optimistic ? row.optimistic.confirmed : row);
    const times = claimedIds(kind, id, data()).map((artifact) => {
      const shown = rowIn(kind, data(), artifact);
      if (shown) assert.ok(satisfies(shown, attribute), `${artifact} does not match ${attribute}`);
      const row = confirmed(shown);
      const facts = this.world.facts.filter(
        (fact) => fact.tenant === this.user.tenant && fact.artifact_id === artifact,
      );
      const isListed = row && satisfies(row, attribute);
      const isAbsent = (fact) => fact.status === null || !satisfies(fact, attribute);
      const isShown = (fact) => (isListed ? stampOf(fact.version) === stampOf(row.committed_version) : isAbsent(fact));
      const index = facts.findLastIndex(isShown);
      if (isListed && index < 0) return this.user.since;
      if (isListed && kind !== "cursor")
        assert.deepEqual([row.status, row.attributes], [facts[index].status, facts[index].attributes]);
      const hiddenUntil = shown ? 0 : this.hiddenUntil(artifact, attribute);
      return Math.max(this.user.since, hiddenUntil, facts[index + 1]?.at ?? Number.POSITIVE_INFINITY);
    });
    return Math.min(...times);
  }

  /** Since when a total has differed from the true one. A node that lags may have any mix of versions. */
  miscountedSince(prefix, attribute, total) {
    const facts = this.world.facts.filter(
      (fact) => fact.tenant === this.user.tenant && fact.artifact_id.startsWith(prefix),
    );
    const newest = new Map(facts.map((fact) => [fact.artifact_id, fact]));
    const count = [...newest.values()].filter((fact) => fact.status !== null && satisfies(fact, attribute)).length;
    return count === total ? Number.POSITIVE_INFINITY : Math.max(this.user.since, facts.at(-1)?.at ?? 0);
  }

  /** Until when a post of the page was on its way that takes an artifact out of a filtered list. */
  hiddenUntil(artifact, conditions) {
    const hiding = this.posts.filter((post) => post.artifact_id === artifact && contradicts(post, conditions));
    return Math.max(0, ...hiding.map(({ endedAt }) => endedAt ?? now()));
  }

  check() {
    for (const view of this.views) {
      if (view.data() === undefined || this.live.freshness().state !== "current") {
        view.untoldSince = now();
        continue;
      }
      this.earlier.set(view.name, (this.earlier.get(view.name) ?? new Set()).add(view.data()));
      const silentMs = now() - Math.max(view.untoldSince, this.wrongSince(view));
      assert.ok(silentMs <= PROMISE_MS, `${view.name} is silently stale: ${JSON.stringify(view.data())}`);
    }
  }

  /** The page itself puts old data in, which counts as a new mount. */
  noteOldData() {
    for (const view of this.views) view.untoldSince = now();
  }

  async pass(ms) {
    for (let left = ms; left > 0; left -= 500) {
      await this.world.pass(Math.min(left, 500));
      this.check();
    }
  }

  repair() {
    for (const node of this.world.nodes) Object.assign(node, { condition: "up", workMs: 0 });
    this.isSessionOver = false;
    this.world.heal();
    if (!this.world.isOnline) this.world.setOnline(true);
    onlineManager.setOnline(true);
    this.world.dispatch("pageshow");
    this.world.setVisibility("visible");
  }

  /** A client that always warns would keep the promise too. So without faults it must become current, and quiet. */
  async checkRecovery() {
    this.repair();
    for (const tab of this.tabs.splice(0)) tab.crash();
    this.show();
    await this.pass(90_000);
    await this.checkEdits();
    assert.equal(this.live.freshness().state, "current");
    for (const view of this.views) {
      assert.equal(view.result().status, "success", view.name);
      assert.equal(this.wrongSince(view), Number.POSITIVE_INFINITY, view.name);
      assert.doesNotMatch(JSON.stringify(view.data()), /optimistic/, view.name);
      for (const artifact of view.kind === "cursor" ? [] : claimedIds(view.kind, view.id, view.data())) {
        const row = rowIn(view.kind, view.data(), artifact);
        const lost = JSON.stringify(this.world.near.lost(this.user.tenant, artifact));
        if (row) assert.equal(JSON.stringify(row.lost ?? []), lost, view.name);
      }
    }
    // A nearer node that has refused the feed several times is tried again only after minutes.
    for (let minutes = 0; minutes < 60 && this.world.openFeeds[0] !== "near"; minutes++) await this.pass(60_000);
    // Between two renewals of the token.
    await this.pass(70_000 - (now() % 60_000));
    this.world.requests.length = 0;
    await this.pass(35_000);
    assert.deepEqual([this.world.requests, this.world.openFeeds], [[], ["near"]]);
  }
}

/** Each has a weight, and returns what the trace says about it. */
const ACTIONS = {
  mount: [6, (run) => run.show()],
  mountWithInitialData: [2, (run) => run.show((name) => ({ initialData: pick([...(run.earlier.get(name) ?? [])]) }))],
  mountWithoutFetch: [2, (run) => run.show(() => ({ staleTime: Number.POSITIVE_INFINITY }))],
  mountBadId: [
    1,
    (run) => {
      run.mount(run.live.cursorQuery(""));
      return run.show();
    },
  ],
  unmount: [6, ({ views }) => views.splice(views.indexOf(pick(views)), 1)[0]?.unmount()],
  post: [
    16,
    ({ world, user }) => {
      const where = { at: pick(world.nodes), tenant: pick([user.tenant, ...TENANTS]), attributes: pick(ATTRIBUTES) };
      const state = world.post(pick(ARTIFACTS), pick(["draft", "approved", "merged", null]), where);
      return `${JSON.stringify(state)} of ${where.tenant} at ${where.at.name}`;
    },
  ],
  postFromPage: [
    5,
    (run) => {
      const { live, queries, views } = run;
      const artifact_id = pick(ARTIFACTS);
      const status = pick(["mine", "mine too", "refused"]);
      const post = { artifact_id, status, attributes: pick(ATTRIBUTES) };
      const mutate = (variables) => new MutationObserver(queries, { mutationFn: live.post }).mutate(variables);
      const isPaused = !onlineManager.isOnline();
      const click = run.click(post, isPaused ? mutate : live.post);
      click.wasShown = views.some(({ data }) => data() !== undefined);
      for (const { kind, id, attribute, data, name } of views.filter(({ data }) => data() !== undefined)) {
        if (kind === "cursor" || !claimedIds(kind, id, data()).includes(artifact_id)) continue;
        const row = rowIn(kind, data(), artifact_id);
        if (contradicts(post, attribute)) assert.equal(row, undefined, `${name} loses the row at once`);
        else if (row || satisfies(post, attribute)) assert.equal(row?.status, status, `${name} shows the post at once`);
      }
      return JSON.stringify(post);
    },
  ],
  cancel: [3, ({ queries }) => void queries.cancelQueries()],
  invalidate: [2, ({ queries }) => void queries.invalidateQueries()],
  clear: [1, ({ queries }) => queries.clear()],
  reset: [
    1,
    (run) => {
      void run.queries.resetQueries();
      run.noteOldData();
    },
  ],
  dehydrate: [1, ({ dehydrated, queries }) => dehydrated.push(structuredClone(dehydrate(queries)))],
  hydrate: [
    2,
    (run) => {
      const state = pick(run.dehydrated) ?? { queries: [] };
      // The server's clock may be ahead, so that old data looks new.
      for (const query of state.queries) query.state.dataUpdatedAt = Date.now() + 1_000;
      hydrate(run.queries, state);
      run.noteOldData();
    },
  ],
  outage: [
    4,
    ({ world }) => {
      const condition = pick(["down", "hung", "failing_reads", "hung_reads", "buffered_feeds", "full", 404, 200, 400]);
      const nodes = pick([[world.near], world.nodes]);
      for (const node of nodes) node.set(condition);
      return `${condition} at ${nodes.length}`;
    },
  ],
  slowReads: [2, ({ world }) => (world.near.workMs = pick([300, 3_000]))],
  gap: [1, ({ world }) => world.gap()],
  // The next fault may begin just before the node notices this one.
  cut: [
    3,
    (run) => {
      run.world.cut();
      run.world.post(pick(ARTIFACTS), "elsewhere", {
        at: run.world.far,
        tenant: run.user.tenant,
        attributes: pick(ATTRIBUTES),
      });
      return run.pass(CUT_NOTICED_MS + pick([-9_000, -2_000, -100, 500]));
    },
  ],
  loseDecision: [
    2,
    async (run) => {
      const artifact = pick(ARTIFACTS);
      const { world, live, user, views } = run;
      world.cut();
      const click = run.click({ artifact_id: artifact, status: "mine" }, live.post);
      click.wasShown = views.some(({ data }) => data() !== undefined);
      await run.pass(500);
      world.post(artifact, pick(["theirs", "mine", null]), { at: world.far, tenant: user.tenant, author: "eve" });
      return artifact;
    },
  ],
  offline: [1, ({ world }) => world.setOnline(false)],
  pauseFetches: [1, () => onlineManager.setOnline(false)],
  changeTab: [2, ({ world }) => world.setVisibility(pick(["hidden", "visible"]))],
  leavePage: [1, ({ world }) => world.dispatch("pagehide")],
  hangToken: [1, (run) => (run.hungTokens = 1)],
  endSession: [1, (run) => (run.isSessionOver = true)],
  skewClock: [
    1,
    (run) => {
      run.hasSkewedClock = true;
      run.world.skewClock(pick([-1, 1]) * pick([3_600_000, 365 * 24 * 3_600_000]));
    },
  ],
  reload: [
    2,
    async (run) => {
      for (const { unmount } of run.views.splice(0)) unmount();
      run.crash();
      await run.world.pass(0);
      Object.assign(run, run.openStore());
      return run.show();
    },
  ],
  openOtherTab: [
    1,
    (run) => {
      const tab = run.openStore();
      tab.live.subscribeEdits(() => {});
      run.tabs.push(tab);
    },
  ],
  closeOtherTab: [2, ({ tabs }) => tabs.pop()?.crash()],
  changeUser: [
    1,
    (run) => {
      run.user = { tenant: pick(TENANTS), since: now() };
      return run.user.tenant;
    },
  ],
  repair: [8, (run) => run.repair()],
};

const WEIGHTED = Object.entries(ACTIONS).flatMap(([name, [weight]]) => Array(weight).fill(name));

async function runSeed(seed) {
  // The client's jitter comes from the seed too.
  Math.random = seeded(seed);
  const run = new Run();
  try {
    for (let step = 0; step < STEPS; step++) {
      const name = pick(WEIGHTED);
      const before = `${performance.now()} ms, ${run.live.freshness().state}`;
      run.trace.push(`${before}: ${name} ${(await ACTIONS[name][1](run)) ?? ""}`);
      run.check();
      await run.pass(pick([0, 0, 3, 8, 60, 60, 300, 2_000, 6_000, 17_000]));
    }
    await run.checkRecovery();
  } catch (error) {
    throw new Error(`seed ${seed}, at ${performance.now()} ms: ${error.message}\n${run.trace.join("\n")}`, {
      cause: error,
    });
  } finally {
    await run.world.end();
  }
}

test("a page is current, or is told within 15 s", async (t) => {
  const [first, last = first] = (process.env.PLIMSOLL_TEST_SEEDS ?? "1-60").split("-").map(Number);
  for (let seed = first; seed <= last; seed++) await runSeed(seed);
  t.diagnostic(`${lostDecisions} decisions of the pages have lost`);
  assert.ok(lostDecisions > 0 || first === last);
});
