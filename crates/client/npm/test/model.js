// A model of a store and of a browser tab, in simulated time. The client and TanStack Query on top of it are real.
//
// It is for faults that must come at an exact moment, and for minutes that must pass in milliseconds.

import assert from "node:assert/strict";

import { Plimsoll } from "@plimsoll/client";
import { LiveQueries } from "@plimsoll/client/query";
import FakeTimers from "@sinonjs/fake-timers";
import { focusManager, onlineManager, QueryClient, QueryObserver } from "@tanstack/query-core";
import { fromNode, problem } from "./scripted.js";

/** As at a real node with the default settings. */
export const CUT_NOTICED_MS = 13_500;

const START = new Date("2026-04-22");

/** The time that `performance.now()` has not counted. */
let sleptMs = 0;

/** The true time, which the nodes have. `Date` is the browser's clock, and can be wrong. */
export const now = () => START.getTime() + performance.now() + sleptMs;

/** In the form of a node, which sorts as text. */
const timeOf = (ms, nanos = 0) => `${new Date(ms).toISOString().slice(0, 23)}${String(nanos).padStart(6, "0")}+00:00`;

/** A JWT whose first part names its tenant, as a model node needs it. */
export const jwt = (tenant, claims) => `${tenant}.${btoa(JSON.stringify(claims))}.signature`;

function claimsOf(token) {
  try {
    return JSON.parse(atob(token.split(".")[1]));
  } catch {
    return {};
  }
}

/** Waits for ever if `ms` is infinite. */
function delay(ms, signal) {
  return new Promise((resolve, reject) => {
    signal?.throwIfAborted();
    if (Number.isFinite(ms)) setTimeout(resolve, ms);
    signal?.addEventListener("abort", () => reject(signal.reason));
  });
}

function stateOf({ artifact_id, status, version, title, attributes }, lost = []) {
  if (status === null) return { artifact_id, committed_version: null, retired_version: version };
  return {
    artifact_id,
    committed_version: version.slice(0, -1) + lost.length,
    status,
    since: version.slice(0, 35),
    ...(title && { title }),
    ...(attributes && { attributes }),
    ...(lost.length > 0 && { lost }),
  };
}

/** The node's filter, written independently of the client's. */
export function satisfies({ attributes = {} }, conditions) {
  const texts = (value) => (Array.isArray(value) ? value : [typeof value === "string" ? value : JSON.stringify(value)]);
  const held = Object.entries(attributes).flatMap(([name, value]) => texts(value).map((text) => `${name}=${text}`));
  return conditions.every((condition) => held.includes(condition));
}

/** The latest comes first. */
const byPlace = (one, other) =>
  Number(one.written.place < other.written.place) - Number(one.written.place > other.written.place);

class ModelNode {
  /** `up`, `down`, `hung`, `failing_reads`, `hung_reads`, `buffered_feeds`, `full`, or the status with which a proxy refuses everything. */
  condition = "up";
  /** How long a request takes at the node, unless it is a probe. */
  workMs = 0;
  clockRate = 1;
  /** So that short lists have several pages. */
  pageRows = 3;
  /** How old the time in a heartbeat is when it arrives. */
  heartbeatAgeMs = 0;
  /** The fields of a post that it refuses. */
  refusedFields = [];
  /** Whether a proxy in front of it refuses `/whoami`. */
  hidesRights = false;
  log = [];
  /** How many facts of the log it has read again for feeds that resumed. */
  replayed = 0;
  feeds = new Set();
  #newest = new Map();
  /** The facts of each artifact that have a status or delete it. */
  #decisions = new Map();

  constructor(world, name, roundTripMs) {
    Object.assign(this, { world, name, roundTripMs, url: `http://${name}.test` });
  }

  set(condition) {
    this.condition = condition;
    if (condition === "down" || condition === "full" || typeof condition === "number") this.breakFeeds();
    for (const feed of this.feeds) feed.isSilent ||= condition === "hung" || condition === "buffered_feeds";
  }

  breakFeeds() {
    for (const feed of this.feeds) feed.fail(new TypeError("connection reset"));
  }

  apply(fact) {
    this.log.push(fact);
    const known = this.#factOf(fact.tenant, fact.artifact_id);
    if (known === undefined || known.version < fact.version)
      this.#newest.set(`${fact.tenant} ${fact.artifact_id}`, fact);
    if (fact.written?.status !== undefined)
      this.#decisions.getOrInsert(`${fact.tenant} ${fact.artifact_id}`, []).push(fact);
    for (const feed of this.feeds) feed.tell(fact, this.log.length);
  }

  /** The lost decisions of an artifact that are not settled. With `wereLost`, those that are settled too. */
  lost(tenant, artifact, { wereLost = false } = {}) {
    if (this.world.withholdsReports) return [];
    const all = this.#decisions.get(`${tenant} ${artifact}`) ?? [];
    const isLost = (fact) => {
      const later = all.filter(({ written }) => written.place > fact.written.place);
      const knows = (other) => other.version > fact.version && !other.unknown.includes(fact);
      const settlement = later.filter(knows).sort(byPlace).at(-1);
      const [winner] = later.filter(({ written }) => !(written.place >= settlement?.written.place)).sort(byPlace);
      return (wereLost || !settlement) && winner !== undefined && winner.written.status !== fact.written.status;
    };
    if (all.every(({ unknown }) => unknown.length === 0)) return [];
    const decisionOf = ({ written: { transition_id, status, author } }) =>
      status === null ? { deleted: true, author } : { transition_id, status, author };
    return all.filter(isLost).sort(byPlace).map(decisionOf);
  }

  /** Ends the withholding of reports, which changes only the digests of versions. */
  tellAgain() {
    for (const fact of this.#newest.values()) {
      if (fact.status !== null) for (const feed of this.feeds) feed.tell(fact, this.log.length);
    }
  }

  /** Goes back to the first facts of its log, as after a restore. */
  restore(count) {
    this.breakFeeds();
    this.#newest.clear();
    this.#decisions.clear();
    for (const fact of this.log.splice(0).slice(0, count)) this.apply(fact);
  }

  async respond(url, request) {
    const { signal } = request;
    await delay(this.condition === "hung" ? Number.POSITIVE_INFINITY : this.roundTripMs / 2, signal);
    if (this.condition === "down") throw Object.assign(new TypeError("refused"), { code: "ECONNREFUSED" });
    const response = await this.#route(url, request);
    await delay(this.roundTripMs / 2, signal);
    return typeof this.condition === "number" ? response : fromNode(response);
  }

  async #route({ pathname, searchParams }, { method, headers, body, signal }) {
    if (typeof this.condition === "number") return new Response("proxy", { status: this.condition });
    if (pathname === "/readyz") return Response.json({ ready: true });
    // A token is the name of its tenant, and may go on like a JWT.
    const token = headers.get("authorization").slice("Bearer ".length);
    const [tenant] = token.split(".");
    const { sub: user = tenant, expires = Number.POSITIVE_INFINITY } = claimsOf(token);
    if (expires <= now()) return problem(401, "unauthenticated");
    if (pathname === "/whoami") {
      if (this.hidesRights) return problem(403, "forbidden");
      return Response.json({ tenant, read_prefixes: [""], time: timeOf(now()) });
    }
    const query = { ...Object.fromEntries(searchParams), attribute: searchParams.getAll("attribute") };
    if (pathname === "/projections/changes") {
      if (this.condition === "full") return problem(429, "rate-limited");
      return this.#stamped(this.#openFeed(tenant, query, headers.get("last-event-id"), expires, signal));
    }
    if (this.condition === "failing_reads") return problem(503, "overloaded");
    if (this.condition === "hung_reads") await delay(Number.POSITIVE_INFINITY, signal);
    if (query.position && this.#factsAt(query.position)?.some((fact) => !this.log.includes(fact))) {
      await delay(5_000, signal);
      return problem(504, "not-yet-replicated");
    }
    let response;
    if (pathname === "/projections/transitions/batch") response = await this.#writeBatch(tenant, user, body);
    else if (pathname === "/projections/transitions") response = this.#write(tenant, user, body, headers);
    else if (method === "DELETE") response = Response.json({});
    else response = this.#stamped(this.#read(tenant, pathname, query, body));
    await delay(this.workMs, signal);
    return response;
  }

  async #writeBatch(tenant, user, body) {
    const lines = [];
    for (const line of body.split("\n").slice(0, -1)) {
      const response = this.#write(tenant, user, line, new Headers());
      lines.push(`${JSON.stringify({ status: response.status, body: await response.json() })}\n`);
    }
    return new Response(lines.join(""), { headers: { "content-type": "application/x-ndjson" } });
  }

  /** The statuses `refused`, `superseded` and `undone` are what they say. */
  #write(tenant, user, body, headers) {
    const post = JSON.parse(body ?? "{}");
    const { artifact_id, status, transition_id, title, attributes, occurred_at: place } = post;
    if (status === "refused") return problem(422, "invalid-field");
    const refused = this.refusedFields.find((field) => field in post);
    if (refused !== undefined) return problem(422, "invalid-field", { field: refused });
    if (Date.parse(place) > now() + 60_000) return problem(422, "invalid-field", { field: "occurred_at" });
    if ((status ?? title ?? attributes) === undefined) return Response.json({});
    const before = this.#factOf(tenant, artifact_id);
    const isRepeat = this.world.transitions.has(transition_id) && before !== undefined;
    const condition = headers.get("if-match");
    if (!isRepeat && condition !== null && condition !== `"${this.#versionOf(tenant, artifact_id)}"`)
      return problem(412, "projection-moved");
    this.world.transitions.add(transition_id);
    this.world.received.push({ ...post, tenant, user });
    const undone = status === "undone";
    const superseded = status === undefined || status === "superseded" || undone || place < before?.places.status;
    const isLate = superseded && status !== undefined && !undone;
    if (!isRepeat && isLate) {
      const written = { transition_id, status, title, attributes, author: user, place: place ?? "" };
      this.world.latePosts.push({ tenant, artifact_id, written });
    }
    if (!isRepeat && !undone && (!superseded || (title ?? attributes) !== undefined)) {
      const details = { at: this, tenant, title, attributes, place, transition_id, author: user, isLate };
      this.world.post(artifact_id, superseded ? undefined : status, details);
    }
    const committed_version = this.#versionOf(tenant, artifact_id) ?? timeOf(now());
    const version = { committed_version, updated_at: committed_version.slice(0, 35) };
    const flags = { ...(superseded && { superseded }), ...(undone && { undone }) };
    const accepted = { artifact_id, transition_id, ...version, ...flags };
    return Response.json(accepted, { status: isRepeat ? 200 : 201 });
  }

  #read(tenant, path, { artifact_id, prefix = "", page = "", limit, order, attribute, conflicted, contains }, body) {
    const isSelected = (fact) =>
      fact.tenant === tenant &&
      fact.status !== null &&
      fact.artifact_id.startsWith(prefix) &&
      satisfies(fact, attribute) &&
      (conflicted === undefined || conflicted === String("lost" in this.#stateOf(fact)));
    if (path === "/status-groups") {
      return Response.json({ items: [], total: [...this.#newest.values()].filter(isSelected).length, complete: true });
    }
    if (path === "/projections") {
      const keyOf = (fact) => (order === "since" ? fact.version.slice(0, 35) : "") + fact.artifact_id;
      const rest = [...this.#newest.values()].filter((fact) => isSelected(fact) && keyOf(fact) > page);
      const items = rest.sort((a, b) => (keyOf(a) < keyOf(b) ? -1 : 1)).slice(0, Math.min(limit, this.pageRows));
      return Response.json({
        items: items.map((fact) => this.#stateOf(fact)),
        next: rest.length > items.length ? keyOf(items.at(-1)) : null,
      });
    }
    const ids = path === "/projections/cursors" ? JSON.parse(body).artifact_ids : [artifact_id];
    if (ids.includes("")) return problem(422, "invalid-field");
    if (path === "/projections/cursors") {
      const answer = { cursors: {}, retired_versions: {} };
      for (const id of ids) {
        const fact = this.#factOf(tenant, id);
        answer.cursors[id] = fact?.status ? this.#stateOf(fact) : null;
        if (fact?.status === null) answer.retired_versions[id] = fact.version;
      }
      return Response.json(answer);
    }
    const fact = this.#factOf(tenant, artifact_id);
    if (fact && path === "/projection/transitions") return Response.json(this.#history(fact));
    if (fact && path === "/projection/conflicts")
      return Response.json({ items: [], lost: this.lost(tenant, artifact_id) });
    const lacks = (other) => other.transition_id === contains && !this.log.includes(other);
    if (contains && this.world.facts.some(lacks)) return problem(504, "not-yet-replicated");
    if (!fact?.status) return problem(404, "not-projected", { retired_version: fact?.version });
    return Response.json(this.#stateOf(fact));
  }

  #history({ tenant, artifact_id }) {
    const isOfIt = (fact) => fact.tenant === tenant && fact.artifact_id === artifact_id && fact.written;
    const all = [...this.log, ...this.world.latePosts].filter(isOfIt).sort(byPlace);
    const lost = this.lost(tenant, artifact_id, { wereLost: true }).map(({ transition_id }) => transition_id);
    const entries = all.map(({ written: { place, ...entry } }) => ({
      ...entry,
      stamp: place,
      ...(entry.status === undefined && { callback: true }),
      ...(lost.includes(entry.transition_id) && { lost: true }),
    }));
    const last = entries.find(({ callback }) => !callback);
    if (last?.status === null) {
      const retirement = { stamp: last.stamp, author: last.author };
      return { items: entries.filter(({ status }) => status !== null), next: null, retirement };
    }
    const deletion = entries.findIndex(({ status }) => status === null);
    return { items: deletion < 0 ? entries : entries.slice(0, deletion), next: null };
  }

  #stateOf(fact) {
    return stateOf(fact, this.lost(fact.tenant, fact.artifact_id));
  }

  #versionOf(tenant, artifact) {
    const fact = this.#factOf(tenant, artifact);
    return fact && (this.#stateOf(fact).committed_version ?? fact.version);
  }

  #openFeed(tenant, { prefix = "" }, since, expires, signal) {
    if (since && this.#factsAt(since) === undefined) return problem(410, "position-gone");
    const openedAt = now();
    let stream;
    const close = () => {
      clearInterval(heartbeats);
      clearTimeout(expiry);
      this.feeds.delete(feed);
    };
    const body = new ReadableStream({ start: (controller) => (stream = controller), cancel: close });
    const send = (name, data, sequence) => {
      const text = `id: ${this.name}-${this.world.epoch}-${sequence}-0-0\nevent: ${name}\ndata: ${JSON.stringify(data)}\n\n`;
      if (!feed.isSilent) stream.enqueue(new TextEncoder().encode(text));
    };
    const feed = {
      prefix,
      isSilent: this.condition === "buffered_feeds",
      tell: (fact, sequence) => {
        if (fact.tenant !== tenant || !fact.artifact_id.startsWith(prefix)) return;
        const change = this.#stateOf(this.#factOf(tenant, fact.artifact_id));
        send("change", change, sequence);
      },
      beat: (sequence = this.log.length) => {
        const freshness = this.#freshness();
        if (sequence < this.log.length && freshness.state === "current") freshness.state = "catching_up";
        const elapsed_ms = (now() - openedAt) * this.clockRate;
        const heartbeat = {
          time: timeOf(now() - this.heartbeatAgeMs),
          heartbeat_ms: 4_000,
          elapsed_ms,
          freshness,
          staleness_max_ms: 13_000,
        };
        send("position", heartbeat, sequence);
      },
      fail: (error) => {
        close();
        stream.error(error);
      },
    };
    const heartbeats = setInterval(feed.beat, 4_000);
    const end = () => {
      close();
      stream.close();
    };
    const expiry = Number.isFinite(expires) ? setTimeout(end, expires - now()) : undefined;
    signal.addEventListener("abort", () => feed.fail(signal.reason));
    this.feeds.add(feed);
    const seen = new Set(since ? this.#factsAt(since) : this.log);
    const firstUnseen = this.log.findIndex((fact) => !seen.has(fact));
    if (firstUnseen >= 0) {
      this.replayed += this.log.length - firstUnseen;
      feed.beat(firstUnseen);
      for (let index = firstUnseen; index < this.log.length; index++) feed.tell(this.log[index], index + 1);
    }
    feed.beat();
    return new Response(body, { headers: { "content-type": "text/event-stream" } });
  }

  #freshness() {
    const staleness_ms = now() - (this.world.cutAt ?? now() - this.world.usualStalenessMs);
    if (staleness_ms < CUT_NOTICED_MS) return { state: "current", staleness_ms, regions_missing: [] };
    const regions_missing = this.world.nodes.filter((node) => node !== this).map(({ name }) => name);
    return { state: "cut_off", staleness_ms, regions_missing, no_contact_ms: staleness_ms };
  }

  #stamped(response) {
    const { state, staleness_ms, regions_missing } = this.#freshness();
    response.headers.set("plimsoll-freshness", state);
    response.headers.set("plimsoll-staleness-ms", staleness_ms);
    if (regions_missing.length > 0) response.headers.set("plimsoll-regions-missing", regions_missing.join(", "));
    return response;
  }

  #factOf(tenant, artifact) {
    return this.#newest.get(`${tenant} ${artifact}`);
  }

  /** `undefined` if the position is gone. */
  #factsAt(position) {
    const [name, epoch, sequence] = position.split("-");
    return Number(epoch) === this.world.epoch ? this.world[name].log.slice(0, Number(sequence)) : undefined;
  }
}

export class World {
  clock = FakeTimers.install({
    now: START,
    toFake: ["setTimeout", "clearTimeout", "setInterval", "clearInterval", "Date", "performance"],
  });
  facts = [];
  /** The posts whose status was superseded when it arrived. Only histories have them. */
  latePosts = [];
  /** Whether the nodes lack a write without which they cannot tell that a decision is lost. */
  withholdsReports = false;
  transitions = new Set();
  /** The posts that the nodes have accepted, with their repeats. */
  received = [];
  /** What `localStorage` has. */
  stored = new Map();
  requests = [];
  usualStalenessMs = 0;
  /** Positions of an earlier epoch are gone. */
  epoch = 0;
  cutAt;
  isOnline = true;
  #stores = [];

  /** Takes the round trip to each node, by its name. */
  constructor(roundTripsMs = { near: 10, far: 200 }) {
    this.nodes = Object.entries(roundTripsMs).map(([name, ms]) => new ModelNode(this, name, ms));
    for (const node of this.nodes) this[node.name] = node;
  }

  /** A world that ends with a test. */
  static of(t, roundTripsMs) {
    const world = new World(roundTripsMs);
    t.after(() => world.end());
    return world;
  }

  client(options = {}, tab = {}) {
    const fetch = async (address, request) => {
      const url = new URL(address);
      const node = this.nodes.find((node) => node.url === url.origin);
      if (tab.isClosed) return new Promise(() => {});
      if (url.pathname !== "/readyz") this.requests.push(`${node.name} ${url.pathname}`);
      if (!this.isOnline) throw new TypeError("offline");
      const response = await node.respond(url, request);
      return tab.isClosed ? new Promise(() => {}) : response;
    };
    return new Plimsoll({ endpoints: this.nodes.map(({ url }) => url), token: "acme", fetch, ...options });
  }

  /** The `store.ts` of the README. `mount` does what `useQuery` does, and after `crash` it hears from no node again. */
  store(clientOptions, liveOptions) {
    const queries = new QueryClient();
    queries.mount();
    const tab = { isClosed: false };
    const live = new LiveQueries(this.client(clientOptions, tab), queries, liveOptions);
    const crash = () => {
      tab.isClosed = true;
      live.stop();
      queries.unmount();
    };
    const mount = (options, listener = () => {}) => {
      const observer = new QueryObserver(queries, options);
      const result = () => observer.getCurrentResult();
      return { result, data: () => result().data, unmount: observer.subscribe(listener) };
    };
    this.#stores.push({ queries, live });
    return { queries, live, mount, crash };
  }

  /** A status of `null` retires the artifact, and `undefined` keeps its status. Each fact has the whole merged state. */
  post(artifact_id, newStatus, { at = this.nodes[0], tenant = "acme", place, transition_id, isLate, ...given } = {}) {
    const before = this.facts.findLast((fact) => fact.tenant === tenant && fact.artifact_id === artifact_id);
    const time = timeOf(now(), 10 * this.facts.length);
    const places = { ...before?.places };
    const wins = (name, value) => {
      if (value === undefined || place < places[name]) return false;
      places[name] = place ?? time;
      return true;
    };
    const status = wins("status", newStatus) ? newStatus : (before?.status ?? null);
    const title = wins("title", given.title) ? given.title : before?.title;
    const changes = Object.entries(given.attributes ?? {}).filter(([name, value]) => wins(`.${name}`, value));
    const merged = { ...before?.attributes, ...Object.fromEntries(changes) };
    const values = Object.entries(merged).filter(([, value]) => value !== null);
    const written = {
      ...given,
      transition_id: transition_id ?? `t-${this.facts.length}`,
      status: newStatus,
      place: place ?? time,
    };
    const fact = {
      tenant,
      artifact_id,
      transition_id,
      status,
      title,
      places,
      ...(status !== null && values.length > 0 && { attributes: Object.fromEntries(values) }),
      written: isLate ? undefined : written,
      unknown: this.cutAt === undefined ? [] : this.facts.filter((other) => !at.log.includes(other)),
      version: `${time}/${"0".repeat(16)}/${"0".repeat(16)}`,
      at: now(),
    };
    this.facts.push(fact);
    for (const node of this.cutAt === undefined ? this.nodes : [at]) node.apply(fact);
    return stateOf(fact);
  }

  /** Cuts all nodes off from each other. */
  cut() {
    this.cutAt ??= now();
    setTimeout(() => this.#beat(), CUT_NOTICED_MS);
  }

  heal() {
    this.cutAt = undefined;
    for (const node of this.nodes) {
      for (const fact of this.facts.filter((fact) => !node.log.includes(fact))) node.apply(fact);
    }
    this.#beat();
  }

  stopWithholding() {
    this.withholdsReports = false;
    for (const node of this.nodes) node.tellAgain();
  }

  /** The keys of `localStorage`, without those of the statuses that a node has accepted. */
  get storedEdits() {
    return [...this.stored.keys()].filter((key) => !key.startsWith("plimsoll-decision-"));
  }

  /** Breaks all feeds so that they cannot be resumed. */
  gap() {
    this.epoch += 1;
    for (const node of this.nodes) node.breakFeeds();
  }

  get openFeeds() {
    return this.nodes.flatMap(({ name, feeds }) => [...feeds].map(() => name));
  }

  get prefixes() {
    return this.nodes.flatMap(({ feeds }) => [...feeds].map(({ prefix }) => prefix));
  }

  openTab() {
    globalThis.document = Object.assign(new EventTarget(), {
      visibilityState: "visible",
      defaultView: new EventTarget(),
    });
    const { stored } = this;
    const value = {
      get length() {
        return stored.size;
      },
      key: (index) => [...stored.keys()][index],
      getItem: (key) => stored.get(key) ?? null,
      setItem: (key, text) => stored.set(key, text),
      removeItem: (key) => stored.delete(key),
    };
    Object.defineProperty(globalThis, "localStorage", { value, configurable: true });
  }

  setVisibility(state) {
    document.visibilityState = state;
    document.dispatchEvent(new Event("visibilitychange"));
    focusManager.setFocused(state === "visible");
  }

  setOnline(isOnline) {
    this.isOnline = isOnline;
    for (const node of this.nodes) node.breakFeeds();
    this.dispatch(isOnline ? "online" : "offline");
    onlineManager.setOnline(isOnline);
  }

  /** Returns whether a listener has prevented the default. */
  dispatch(name, details) {
    const event = Object.assign(new Event(name, { cancelable: true }), details);
    Object.defineProperty(event, "returnValue", { value: "", writable: true });
    // Some browsers look only at this, and others only at `preventDefault`.
    return !document.defaultView.dispatchEvent(event) && Boolean(event.returnValue);
  }

  /** Lets time pass as in a computer that sleeps. */
  sleep(ms) {
    sleptMs += ms;
    this.clock.setSystemTime(Date.now() + ms);
  }

  /** Sets the browser's clock. */
  skewClock(ms) {
    this.clock.setSystemTime(now() + ms);
  }

  pass(ms) {
    return this.clock.tickAsync(ms);
  }

  /** Lets time pass until a promise is settled. */
  async settle(promise) {
    const startedAt = now();
    let outcome;
    promise.then(
      (value) => (outcome = { value, ms: now() - startedAt }),
      (error) => (outcome = { error, ms: now() - startedAt }),
    );
    while (outcome === undefined) {
      if (now() - startedAt > 120_000) throw new Error("the promise is never settled");
      await this.pass(20);
    }
    return outcome;
  }

  async end() {
    for (const { queries, live } of this.#stores) {
      live.stop();
      queries.unmount();
      queries.clear();
    }
    await this.pass(0);
    delete globalThis.document;
    delete globalThis.localStorage;
    onlineManager.setOnline(true);
    focusManager.setFocused(undefined);
    this.clock.uninstall();
    sleptMs = 0;
  }

  #beat() {
    for (const { feeds } of this.nodes) {
      for (const feed of feeds) feed.beat();
    }
  }
}

export const statuses = (rows) => rows.map(({ artifact_id, status }) => `${artifact_id} ${status}`);

/** A tab that shows the draft "a", and the list of all artifacts. `states` has each later state of its freshness. */
export async function openPage(t, { client, options, hidesRights = false } = {}) {
  const world = World.of(t);
  world.openTab();
  world.near.hidesRights = hidesRights;
  world.post("a", "draft");
  const store = world.store(client, options);
  const detail = store.mount(store.live.projectionQuery("a"));
  const list = store.mount(store.live.listQuery());
  await world.pass(1_000);
  const reads = ["near /projections/changes", "near /projection", "near /projections"];
  const token = typeof client?.token === "function" ? client.token() : client?.token;
  // The user of an issuer asks for its tenant too.
  if (claimsOf(token).sub !== undefined) reads.push("near /whoami");
  assert.deepEqual(world.requests.splice(0).sort(), reads.sort());
  const states = [];
  store.live.subscribeFreshness(() => states.push(store.live.freshness().state));
  return { world, detail, list, states, ...store };
}
