// Follows what changes in a store, over all breaks of the connection.

import type { Call } from "./call.js";
import type { Endpoint } from "./endpoints.js";
import type { components } from "./generated/api.js";
import { type Answered, type Nodes, sleep } from "./nodes.js";
import { isPortable, positioned } from "./positions.js";
import { isFinal, isProblem } from "./problem.js";
import { readEvents } from "./sse.js";
import { RecentVersions } from "./versions.js";

type Change = components["schemas"]["Change"];
type Projection = components["schemas"]["ProjectionSummary"];

/**
 * What a follower is told.
 *
 * - `present`: an artifact that there is.
 * - `ready`: from now on changes come as they happen. `isResumed` says that none was missed since the last `ready`.
 * - `change`: an artifact has this version; `null` if it is retired. It can be a repeat, but not an older one.
 * - `broken`: the connection is lost. What you have may be old until the next `ready`.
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
  /** Only the artifacts whose ids begin with this text. Go on from a position only with the same prefix. */
  prefix?: string;
  signal?: AbortSignal;
  /** How long the node may be silent, in milliseconds; 45,000 if it is left out. It says something every 15 seconds. */
  silenceMs?: number;
}

/** The pause before the next connection, which doubles up to the longest. */
const PAUSE_MS = { first: 1_000, longest: 30_000 };

/** How often the feed goes back to a nearer node, at most: that one may take other requests, and refuse the feed. */
const BACK_EVERY_MS = 60_000;

/** How often a portable position is offered to a single URL before it counts as gone: each time may reach another member. */
const OFFERS_MIN = 3;

/** Whether there is no use in asking for the feed again. A `token` function has had its second try already. */
const isRefused = (error: unknown) => isFinal(error) || isProblem(error, "unauthenticated");

export async function* followChanges(nodes: Nodes, options: FollowOptions): AsyncGenerator<Followed, void, undefined> {
  const { signal } = options;
  const follower = new Follower(nodes, options);
  while (!signal?.aborted) {
    try {
      yield* follower.connection();
      continue;
    } catch (error) {
      if (signal?.aborted) return;
      if (isRefused(error)) throw error;
      yield { type: "broken", error };
    }
    await sleep(follower.nextPause(), signal).catch(() => {});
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
  #pause = PAUSE_MS.first;
  #wentBackAt = 0;

  constructor(nodes: Nodes, options: FollowOptions) {
    this.#nodes = nodes;
    this.#options = options;
    this.#position = options.since || undefined;
    this.#listing = this.#position === undefined ? {} : undefined;
  }

  nextPause(): number {
    const pause = this.#pause;
    this.#pause = Math.min(2 * pause, PAUSE_MS.longest);
    return pause * (0.5 + Math.random() / 2);
  }

  /** Tells what one connection brings. It returns if the next one is to follow at once, and fails if it breaks. */
  async *connection(): AsyncGenerator<Followed, void, undefined> {
    const { prefix = "", silenceMs = 45_000 } = this.#options;
    const answered = await this.#connect();
    if (answered === "gone") return yield this.#gap();
    const { endpoint, response } = answered;
    this.#owner = this.#nodes.endpoints.followed = endpoint;
    if (response.body === null) throw new Error("the feed has no body");
    let isFirst = true;
    for await (const { id: position, name, data } of readEvents(response.body, silenceMs)) {
      this.#position = position;
      // The first event has only a position, which is that of the new node.
      if (isFirst) {
        const isResumed = this.#listing === undefined;
        yield* this.#list(endpoint);
        yield { type: "ready", position, isResumed };
      }
      isFirst = false;
      this.#pause = PAUSE_MS.first;
      if (name === "change") {
        const change: Change = JSON.parse(data);
        const isWanted = change.artifact_id.startsWith(prefix) && this.#versions.note(change.artifact_id, change);
        if (isWanted) yield { type: "change", position, ...change };
      }
      if (this.#shouldGoBack(endpoint)) {
        this.#wentBackAt = Date.now();
        this.#nodes.endpoints.followed = undefined;
        if (!isPortable(position)) yield this.#gap();
        return;
      }
    }
    throw new Error("the node has ended the feed");
  }

  /** A nearer node is worth a gap only if no list follows it. */
  #shouldGoBack(from: Endpoint): boolean {
    const isCheap = isPortable(this.#position) || this.#options.listed === false;
    return isCheap && Date.now() > this.#wentBackAt + BACK_EVERY_MS && this.#nodes.endpoints.hasNearer(from);
  }

  #gap(): Followed {
    this.#position = this.#owner = undefined;
    this.#listing = {};
    // The store may have been restored, with older versions.
    this.#versions = new RecentVersions();
    return { type: "gap" };
  }

  /** A request for the artifacts with the prefix. An earlier release sends all, and the others are left out here. */
  #call(query: Call["query"], header: NonNullable<Call["header"]> = {}): Call {
    const { prefix, signal } = this.#options;
    return {
      query: { ...query, prefix: prefix || undefined },
      dispensable: ["prefix"],
      header,
      ...(signal && { signal }),
    };
  }

  async #connect(): Promise<Answered | "gone"> {
    const position = this.#position;
    const call = this.#call({}, { accept: "text/event-stream", "last-event-id": position });
    const open = (asked: readonly Endpoint[]) => this.#nodes.send("GET", "/projections/changes", call, () => asked);
    const all = this.#nodes.endpoints.inOrder();
    if (position === undefined) return open(all);
    return isPortable(position) ? resumeAnywhere(open, all) : resumeAtOwner(open, all, this.#owner);
  }

  /**
   * Tells the rest of the list. A page must have all that the feed has passed: so it waits for the position, or else
   * comes from the endpoint that is followed.
   */
  async *#list(followed: Endpoint): AsyncGenerator<Followed, void, undefined> {
    const { listed = true, prefix = "" } = this.#options;
    const which = isPortable(this.#position) ? undefined : () => [followed];
    while (listed && this.#listing !== undefined) {
      const call = positioned("GET", "/projections", this.#call({ limit: 1_000, ...this.#listing }), this.#position);
      const { response } = await this.#nodes.send("GET", "/projections", call, which);
      const { items, next }: components["schemas"]["ProjectionPage"] = await response.json();
      for (const projection of items.filter(({ artifact_id }) => artifact_id.startsWith(prefix))) {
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
      // A node that was rolled back to an earlier release cannot read it.
      const isUnreadable = isProblem(error, "bad-request") && error.problem.field === "last-event-id";
      if (!isUnreadable && !isProblem(error, "position-gone")) throw error;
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
