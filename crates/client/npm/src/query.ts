// Queries for TanStack Query that keep one promise: what they show is current, or `freshness` says that it may not be.
//
// The `Feed` tells each query's `Subject` of new versions, and the `Tracker` brings the query to the newest one.

import type { DataTag } from "@tanstack/query-core";
import type { Accepted, Cursor, Plimsoll, Projection } from "./client.js";
import { Demand } from "./demand.js";
import { Feed } from "./feed.js";
import { type Freshness, unreported } from "./freshness.js";
import type { ListRow } from "./list.js";
import { isEdgeRuntime, isPage } from "./page.js";
import { Polling } from "./polling.js";
import { completed, type LivePost, type Optimistic, Posts } from "./posts.js";
import { type ListFilter, Reader } from "./reader.js";
import type { CachedQuery } from "./tracked.js";
import { type Cache, type Key, type KeyFilter, newSubject, Tracker } from "./tracker.js";

export type { ListFilter, ListRow, LivePost, Optimistic };

/** What is needed of a `QueryClient`. */
export interface Queries {
  getQueryData(key: Key): unknown;
  getQueryCache(): Cache;
}

interface QueryOptions<K extends Key, Data> {
  /** With its tag, `getQueryData` and `setQueryData` know the type of the data. */
  queryKey: DataTag<K, Data>;
  queryFn: (context: { signal: AbortSignal }) => Promise<Data>;
  staleTime: () => number;
  structuralSharing: false;
  retry: false;
  refetchOnWindowFocus?: false;
  refetchOnReconnect?: false;
}

/** The options of a query for one artifact. */
export interface LiveQuery<Data>
  extends QueryOptions<readonly ["plimsoll", "cursor" | "projection", string], Data | null> {}

/** The options of a query for a list. */
export interface LiveListQuery
  extends QueryOptions<readonly ["plimsoll", "live-list", string, KeyFilter?], readonly ListRow[]> {}

export interface LiveOptions {
  /** Keep the feed open while the page is hidden. It then holds one of the browser's six connections to the node. */
  whileHidden?: boolean;
}

/** How long the feed stays open after its last use, in milliseconds. */
const LINGER_MS = 5_000;

const CONNECTING = unreported("connecting");

/** The query functions that any instance has made. */
const LIVE_FUNCTIONS = new WeakSet<object>();

/** Makes the queries of a page. They share one feed. */
export class LiveQueries {
  readonly #plimsoll: Plimsoll;
  readonly #queries: Queries;
  readonly #feed: Feed;
  readonly #tracker: Tracker;
  /** For reads without a feed, as on a server. */
  readonly #plainReader: Reader;
  readonly #posts = new Posts({
    confirmedRow: (artifact) => this.#tracker.confirmedRow(artifact),
    onChange: (artifact) => this.#tracker.showPosts(artifact),
  });
  readonly #polling = new Polling((kinds, signal) => this.#tracker.poll(kinds, this.#feed.reader, signal));
  readonly #demand = new Demand(() => this.#queueUpdate());
  readonly #listeners = new Set<() => void>();
  #freshness = CONNECTING;
  #feedState = CONNECTING.state;
  #isUpdateQueued = false;
  #isStopped = false;
  #lingering: ReturnType<typeof setTimeout> | undefined;

  constructor(plimsoll: Plimsoll, queries: Queries, options: LiveOptions = {}) {
    this.#plimsoll = plimsoll;
    this.#queries = queries;
    this.#plainReader = new Reader(plimsoll);
    this.#feed = new Feed(
      plimsoll,
      {
        onChange: (change) => this.#tracker.noteChange(change),
        onGap: () => this.#tracker.noteGap(),
        onOtherUser: () => this.#forgetUser(),
        onFreshness: () => this.#noteFreshness(),
      },
      options,
    );
    this.#tracker = new Tracker(this.#feed, {
      posts: this.#posts,
      fetch: (key, query) => this.#refetch(key, query),
      onUpdate: () => this.#queueUpdate(),
    });
  }

  /** The cursor of an artifact; `null` if it is not projected. */
  readonly cursorQuery = (artifact: string): LiveQuery<Cursor> => this.#options(["plimsoll", "cursor", artifact]);

  /** The projection of an artifact; `null` if it is not projected. */
  readonly projectionQuery = (artifact: string): LiveQuery<Optimistic<Projection>> =>
    this.#options(["plimsoll", "projection", artifact]);

  /** The artifacts whose ids begin with a prefix, or that match a filter, sorted by id. */
  readonly listQuery = (filter: string | ListFilter = ""): LiveListQuery => {
    const { prefix = "", attribute = [] } = typeof filter === "string" ? { prefix: filter } : filter;
    const conditions = [attribute].flat().map(String).sort();
    const key = ["plimsoll", "live-list", prefix] as const;
    return this.#options(conditions.length === 0 ? key : [...key, { attribute: conditions }]);
  };

  /**
   * Posts a transition, and shows its status, title, URL and attributes in the queries at once. They stay until the node's
   * version has arrived. They are taken back if the call fails or repeats an undone transition, and so is a
   * status that is superseded.
   */
  readonly post = async (transition: LivePost): Promise<Accepted> => {
    this.#startTracking();
    const body = completed(transition);
    // On a server the next read may be another user's.
    const isShown = this.#isShown() && typeof body.artifact_id === "string";
    if (!isShown) return this.#plimsoll.post("/projections/transitions", { body });
    return this.#posts.send(this.#feed.plimsoll, body, this.#feed.presentUser()).finally(() => this.#polling.hurry());
  };

  /** Whether the queries are current, and if not, why. It is the same object until it changes. */
  readonly freshness = (): Freshness => {
    this.#noteQuestion();
    return this.#freshness;
  };

  /** What a page shows while it is rendered on a server, and hydrated. */
  readonly serverFreshness = (): Freshness => CONNECTING;

  /**
   * Whether changes come as they happen. Some regions may be missing even so: `freshness` tells. In Node.js, repeated calls
   * keep the feed open.
   */
  readonly isLive = (): boolean => {
    this.#noteQuestion();
    return this.#isLive();
  };

  /** Calls a function whenever `freshness` has another value. Returns a function that unsubscribes. */
  readonly subscribeFreshness = (listener: () => void): (() => void) => {
    this.#startTracking();
    this.#listeners.add(listener);
    this.#queueUpdate();
    return () => {
      this.#listeners.delete(listener);
      this.#queueUpdate();
    };
  };

  /** The same for `isLive`. */
  readonly subscribe = (listener: () => void): (() => void) => {
    let wasLive = this.#isLive();
    return this.subscribeFreshness(() => {
      if (this.#isLive() === wasLive) return;
      wasLive = this.#isLive();
      listener();
    });
  };

  /** Ends the feed for good. The queries still work, but no longer change by themselves. */
  stop(): void {
    this.#isStopped = true;
    clearTimeout(this.#lingering);
    this.#demand.end();
    this.#tracker.stop();
    this.#feed.stop();
  }

  #noteQuestion(): void {
    if (!isPage() && !isEdgeRuntime() && !this.#isStopped) this.#demand.noteQuestion();
  }

  #isLive(): boolean {
    return this.#freshness.state === "current" || this.#freshness.state === "stale";
  }

  /** Whether the queries have a reader that stays. Otherwise this may be a server, whose cache has the data of many users. */
  #isShown(): boolean {
    const hasReader = this.#tracker.hasObservers || this.#listeners.size > 0 || (isPage() && this.#tracker.hasQueries);
    return hasReader && !this.#isStopped && !isEdgeRuntime();
  }

  #forgetUser(): void {
    this.#posts.clear();
    this.#tracker.forgetAll();
  }

  /** Not in the constructor: React's strict mode constructs a second instance, and never uses or stops it. */
  #startTracking(): void {
    if (!this.#isStopped) this.#tracker.start(this.#queries.getQueryCache());
  }

  #options<K extends Key, Data>(queryKey: K): QueryOptions<K, Data> {
    this.#startTracking();
    const [, kind] = queryKey;
    // TanStack Query cancels only fetches that read their signal. Cursors share a request, which goes on anyway.
    const queryFn = (context: { signal: AbortSignal }): Promise<Data> =>
      this.#fetch(queryKey, kind === "cursor" ? undefined : context.signal) as Promise<Data>;
    LIVE_FUNCTIONS.add(queryFn);
    return {
      queryKey: queryKey as QueryOptions<K, Data>["queryKey"],
      queryFn,
      staleTime: () => (this.#isFresh(queryKey) ? Number.POSITIVE_INFINITY : 0),
      structuralSharing: false,
      // Requests that fail in passing have been sent again already.
      retry: false,
      // The feed resumes then, and reports what has changed.
      refetchOnWindowFocus: false,
      refetchOnReconnect: false,
    };
  }

  /** A query may have the function of another instance, as after hot reloading. This one would learn nothing from it. */
  #refetch(key: Key, query: CachedQuery): Promise<unknown> {
    const { queryFn } = query.options;
    const isCustom = typeof queryFn === "function" && !LIVE_FUNCTIONS.has(queryFn);
    return query.fetch({ ...query.options, queryFn: isCustom ? queryFn : this.#options(key).queryFn });
  }

  #isFresh(key: Key): boolean {
    const subject = this.#tracker.subjectOf(key);
    const data = this.#queries.getQueryData(key);
    if (subject === undefined || data === undefined || !this.#isShown()) return false;
    return this.#feed.isCaughtUp && subject.isCurrent(subject.withoutPosts(data));
  }

  async #fetch(key: Key, signal?: AbortSignal): Promise<unknown> {
    // Lets a queued update start the feed.
    await Promise.resolve();
    if (!this.#feed.isRunning || !this.#isShown()) return newSubject(key).fetch(this.#plainReader, undefined, signal);
    await this.#feed.opened();
    const subject = this.#tracker.subjectOf(key) ?? newSubject(key);
    const shown = this.#queries.getQueryData(key);
    const data = await subject.fetch(this.#feed.reader, shown && subject.withoutPosts(shown), signal);
    return subject.withPosts(data, this.#posts, shown);
  }

  /** The cache also changes while React renders, when no listener may be called. */
  #queueUpdate(): void {
    if (this.#isUpdateQueued) return;
    this.#isUpdateQueued = true;
    queueMicrotask(() => {
      this.#isUpdateQueued = false;
      this.#startOrStopFeed();
      this.#publish();
    });
  }

  /** Rendering on a server fetches queries, but subscribes to nothing. */
  #startOrStopFeed(): void {
    if (this.#isStopped || isEdgeRuntime()) return;
    if (this.#isShown() || this.#demand.wantsFeed) {
      clearTimeout(this.#lingering);
      this.#lingering = undefined;
      this.#feed.start(this.#tracker.prefix);
    } else if (this.#feed.isRunning) {
      this.#lingering ??= setTimeout(() => this.#feed.stop(), LINGER_MS);
    }
  }

  #noteFreshness(): void {
    const { freshness, isRunning, isCaughtUp, isPaused } = this.#feed;
    const { state, stalenessMs } = freshness;
    if (isRunning && !isCaughtUp && !isPaused) this.#polling.start();
    else this.#polling.stop();
    if (state === "current" && stalenessMs !== null) this.#posts.noteCompleteAsOf(performance.now() - stalenessMs);
    if (state !== this.#feedState) this.#tracker.reconcileAll();
    this.#feedState = state;
    this.#publish();
  }

  #publish(): void {
    let freshness = this.#feed.freshness;
    if (this.#feed.isCaughtUp && freshness.state !== "cut_off" && this.#tracker.isOverdue) {
      freshness = { ...freshness, state: "behind", stalenessMs: null };
    }
    if (JSON.stringify(freshness) === JSON.stringify(this.#freshness)) return;
    this.#freshness = freshness;
    for (const listener of this.#listeners) {
      try {
        listener();
      } catch (error) {
        console.error("plimsoll: a listener has failed", error);
      }
    }
  }
}
