// Follows what changes in a store, over all breaks of the connection.

import type { Call } from "./call.js";
import type { Endpoint } from "./endpoints.js";
import { type Freshness, unreported } from "./freshness.js";
import type { components } from "./generated/api.js";
import { Heartbeats } from "./heartbeats.js";
import type { Answered, Nodes } from "./nodes.js";
import { PageLife } from "./page.js";
import { isPortable, positioned } from "./positions.js";
import { isFinal, isProblem } from "./problem.js";
import { readEvents, SilenceError } from "./sse.js";
import { RecentVersions } from "./versions.js";
import { aborted, anyOf, BackOff, jittered, sleep } from "./waiting.js";

type Change = components["schemas"]["Change"];
type Projection = components["schemas"]["ProjectionSummary"];

/**
 * What a follower is told.
 *
 * - `present`: an artifact that there is.
 * - `ready`: from now on changes come as they happen. `isResumed` says that none was missed since the last `ready`.
 * - `change`: an artifact has this version; `null` if it is retired. It can be a repeat, but not an older one.
 * - `broken`: the connection is lost, or the page is hidden. What you have may be old until the next `ready`.
 * - `gap`: changes were missed, as no node can go on from the position. Forget what you have: all that there is
 *   follows, unless `listed` is false.
 */
export type Followed =
  | ({ type: "present" } & Projection)
  | { type: "ready"; position: string; isResumed: boolean }
  | ({ type: "change"; position: string } & Change)
  | { type: "broken"; error: unknown }
  | { type: "gap" };

export interface FollowOptions {
  /** Where to go on: the `position` that was told last. Without it, all that there is comes first. */
  since?: string;
  /** Whether all that there is comes before the changes; it does if this is left out. */
  listed?: boolean;
  /** Only the artifacts whose ids begin with this text. A position that was read with another prefix gives a `gap`. */
  prefix?: string;
  signal?: AbortSignal;
  /** How long the node may be silent, in milliseconds. By default 10,000. */
  silenceMs?: number;
  /** Keep the feed open while the page is hidden. It then holds one of the browser's six connections to the node. */
  whileHidden?: boolean;
  /** Is told how current the events so far are: when that changes, and at each heartbeat. */
  onFreshness?: (freshness: Freshness) => void;
  /** @internal */
  onExpiry?: (expiresAt: number) => void;
  /** @internal */
  onPosition?: (position: string) => void;
  /** @internal */
  onTime?: (time: string, delayMs: number) => void;
}

/** The pause before the next connection, which doubles up to the longest. */
const PAUSE_MS = { first: 1_000, longest: 10_000 };

/** The pause after a nearer node has not served the feed, although it is ready. It doubles up to the longest. */
const RETURN_PAUSE_MS = { first: 60_000, longest: 3_600_000 };

/** How often a portable position is offered to a single URL before it counts as gone: each time may reach another member. */
const OFFERS_MIN = 3;

/** A node that ends a feed after more than this many milliseconds has not failed: the token has expired, or the node stops. */
const HEALTHY_FEED_MS = 1_000;

/** The longest pause after such a feed, in milliseconds. The pages of a node that stops must not all return at once. */
const RENEWAL_PAUSE_MS = 300;

class FeedEndedError extends Error {}

/** Whether there is no use in asking for the feed again. A `token` function has had its second try already. */
const isRefused = (error: unknown) => isFinal(error) || isProblem(error, "unauthenticated");

export async function* followChanges(nodes: Nodes, options: FollowOptions): AsyncGenerator<Followed, void, undefined> {
  const { signal, onFreshness } = options;
  const follower = new Follower(nodes, options);
  const page = new PageLife(options);
  let hasFailed = false;
  try {
    while (!signal?.aborted) {
      const interrupted = anyOf(signal, page.nextChange);
      if (!page.isActive) {
        onFreshness?.(unreported("paused"));
        await aborted(interrupted);
        hasFailed = false;
        continue;
      }
      if (!hasFailed) onFreshness?.(unreported("connecting"));
      const startedAt = performance.now();
      try {
        yield* follower.connection(interrupted);
        hasFailed = false;
      } catch (error) {
        if (signal?.aborted) return;
        hasFailed = !(error instanceof FeedEndedError && performance.now() - startedAt > HEALTHY_FEED_MS);
        if (hasFailed) onFreshness?.(unreported(page.isActive ? "disconnected" : "paused"));
        if (isRefused(error)) throw error;
        yield { type: "broken", error };
        await sleep(hasFailed ? follower.nextPause() : RENEWAL_PAUSE_MS * Math.random(), interrupted).catch(() => {});
      }
    }
  } finally {
    page.stop();
  }
}

/** What lasts from one connection to the next. */
class Follower {
  readonly #nodes: Nodes;
  readonly #options: FollowOptions;
  #position: string | undefined;
  /** The endpoint that has given the position. */
  #owner: Endpoint | undefined;
  /** Where the list goes on; `undefined` once `ready` was told. */
  #listing: { page?: string } | undefined;
  #versions = new RecentVersions();
  readonly #pauses = new BackOff(PAUSE_MS);
  /** The last move to a nearer node, until that has succeeded. */
  #wentBack: { from: Endpoint; pauses: BackOff; retryAt: number } | undefined;

  constructor(nodes: Nodes, options: FollowOptions) {
    this.#nodes = nodes;
    this.#options = options;
    this.#position = options.since || undefined;
    this.#listing = this.#position === undefined ? {} : undefined;
  }

  nextPause(): number {
    return jittered(this.#pauses.next());
  }

  /** Tells what one connection brings. It returns if the next one is to follow at once, and fails if it breaks. */
  async *connection(interrupted: AbortSignal): AsyncGenerator<Followed, void, undefined> {
    const answered = await this.#connect(interrupted);
    if (answered === "gone") return yield this.#gap();
    const { endpoint } = answered;
    const ended = new AbortController();
    this.#owner = endpoint;
    endpoint.openFeeds += 1;
    try {
      yield* this.#events(answered, anyOf(interrupted, ended.signal));
    } catch (error) {
      if (error instanceof SilenceError) endpoint.noteFailure();
      throw error;
    } finally {
      endpoint.openFeeds -= 1;
      ended.abort();
    }
  }

  async *#events(answered: Answered, signal: AbortSignal): AsyncGenerator<Followed, void, undefined> {
    const { silenceMs } = this.#options;
    const { endpoint, response } = answered;
    if (response.body === null) throw new Error("the feed has no body");
    const heartbeats = new Heartbeats(signal, this.#options);
    let isFirst = true;
    for await (const event of readEvents(response.body, () => silenceMs ?? heartbeats.silenceMs, signal)) {
      const { id: position, name, data } = event;
      this.#position = position;
      // The first event has only a position, which is that of the new node.
      if (isFirst) {
        const isResumed = this.#listing === undefined;
        yield* this.#list(endpoint, signal);
        yield { type: "ready", position, isResumed };
      }
      isFirst = false;
      this.#pauses.reset();
      heartbeats.note(event);
      if (name === "change") {
        const change: Change = JSON.parse(data);
        if (this.#versions.note(change.artifact_id, change)) yield { type: "change", position, ...change };
      }
      // The reader has handled everything up to here.
      if (!signal.aborted) this.#options.onPosition?.(position);
      if (this.#shouldGoBack(endpoint)) {
        const pauses = this.#wentBack?.pauses ?? new BackOff(RETURN_PAUSE_MS);
        this.#wentBack = { from: endpoint, pauses, retryAt: performance.now() + pauses.next() };
        if (!isPortable(position)) yield this.#gap();
        return;
      }
    }
    throw new FeedEndedError("the node has ended the feed");
  }

  /** A nearer node is worth a gap only if no list follows it. */
  #shouldGoBack(from: Endpoint): boolean {
    const isCheap = isPortable(this.#position) || this.#options.listed === false;
    if (this.#wentBack?.from !== from) this.#wentBack = undefined;
    const hasJustTried = this.#wentBack !== undefined && performance.now() < this.#wentBack.retryAt;
    return isCheap && !hasJustTried && this.#nodes.endpoints.hasNearer(from);
  }

  #gap(): Followed {
    this.#position = this.#owner = undefined;
    this.#listing = {};
    // The store may have been restored, with older versions.
    this.#versions = new RecentVersions();
    return { type: "gap" };
  }

  /** A request for the artifacts with the prefix. */
  #call(query: Call["query"], signal: AbortSignal): Call {
    return { query: { ...query, prefix: this.#options.prefix || undefined }, signal };
  }

  async #connect(signal: AbortSignal): Promise<Answered | "gone"> {
    const position = this.#position;
    const call = { ...this.#call({}, signal), header: { accept: "text/event-stream", "last-event-id": position } };
    const open = (asked: readonly Endpoint[]) => this.#nodes.send("GET", "/projections/changes", call, () => asked);
    await this.#nodes.endpoints.measured(signal);
    const all = this.#nodes.endpoints.nearestFirst();
    if (position === undefined) return open(all);
    return isPortable(position) ? resumeAnywhere(open, all) : resumeAtOwner(open, all, this.#owner);
  }

  /**
   * Tells the rest of the list. A page must have all that the feed has passed: so it waits for the position, or else
   * comes from the endpoint that is followed.
   */
  async *#list(followed: Endpoint, signal: AbortSignal): AsyncGenerator<Followed, void, undefined> {
    const { listed = true } = this.#options;
    const which = isPortable(this.#position) ? undefined : () => [followed];
    while (listed && this.#listing !== undefined) {
      const call = positioned(
        "GET",
        "/projections",
        this.#call({ limit: 1_000, ...this.#listing }, signal),
        this.#position,
      );
      const { json } = await this.#nodes.send("GET", "/projections", call, which);
      const { items, next } = json as components["schemas"]["ProjectionPage"];
      for (const projection of items) {
        this.#versions.note(projection.artifact_id, projection);
        yield { type: "present", ...projection };
      }
      this.#listing = next ? { page: next } : undefined;
    }
    this.#listing = undefined;
  }
}

/** Opens the feed at the first of some endpoints that answers. */
type Open = (asked: readonly Endpoint[]) => Promise<Answered>;

/** Offers a portable position to each endpoint in turn: a member that cannot be sure of it may be the only one. */
async function resumeAnywhere(open: Open, all: readonly Endpoint[]): Promise<Answered | "gone"> {
  for (let offer = 0; offer < Math.max(all.length, OFFERS_MIN); offer++) {
    const first = offer % all.length;
    try {
      return await open([...all.slice(first), ...all.slice(0, first)]);
    } catch (error) {
      if (!isProblem(error, "position-gone")) throw error;
    }
  }
  return "gone";
}

/**
 * Looks for the one node that knows a position. That is the `owner`, if there is one: it is given some time to come
 * back. A position that the caller has kept may belong to any endpoint.
 */
async function resumeAtOwner(open: Open, all: readonly Endpoint[], owner?: Endpoint): Promise<Answered | "gone"> {
  // One other endpoint is enough to learn that the feed can begin anew.
  const asked = owner ? [owner, ...all.filter((endpoint) => endpoint !== owner).slice(0, 1)] : all;
  let isGone = false;
  let unanswered: unknown;
  for (const endpoint of asked) {
    try {
      return await open([endpoint]);
    } catch (error) {
      if (isProblem(error, "position-gone")) isGone = true;
      else if (isRefused(error)) throw error;
      else unanswered = error;
    }
  }
  if (isGone) return "gone";
  throw unanswered;
}
