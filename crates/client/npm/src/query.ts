// Queries for TanStack Query that keep one promise: what they show is current, or `freshness` says that it may not be.
//
// The `Feed` tells each query's `Subject` of new versions, and the `Tracker` brings the query to the newest one.

import type { DataTag } from "@tanstack/query-core";
import type { Accepted, Cursor, Plimsoll, Projection } from "./client.js";
import { NodeClock } from "./clock.js";
import { Demand } from "./demand.js";
import { byPerson, conditionOf, type Edit, type LivePost, newEdit } from "./edit.js";
import { Edits } from "./edits.js";
import { Feed } from "./feed.js";
import type { Optimistic } from "./fields.js";
import { conditionsOf, type ListFilter, type ListOptions, type PageOptions, warnAboutUnknownNames } from "./filter.js";
import { type Freshness, unreported } from "./freshness.js";
import { clientName, type Key, type KeyFilter, type Kind, newKey } from "./keys.js";
import { Listeners } from "./listeners.js";
import type { Winner } from "./losses.js";
import { type MutationCache, Mutations } from "./mutations.js";
import { Notice } from "./notice.js";
import type { ListOrder } from "./order.js";
import { isEdgeRuntime, isPage } from "./page.js";
import type { ListPage } from "./paged.js";
import { Polling } from "./polling.js";
import { Posts } from "./posts.js";
import { type Counts, Reader } from "./reader.js";
import type { ListRow } from "./rows.js";
import type { Change } from "./subjects.js";
import type { CachedQuery } from "./tracked.js";
import { type Cache, newSubject, Tracker } from "./tracker.js";
import { Session } from "./user.js";

export { PostponedError } from "./outbox.js";
export type {
  Counts,
  Edit,
  ListFilter,
  ListOptions,
  ListOrder,
  ListPage,
  ListRow,
  LivePost,
  Optimistic,
  PageOptions,
  Winner,
};

/** What is needed of a `QueryClient`. */
export interface Queries {
  getQueryData(key: Key): unknown;
  getQueryCache(): Cache;
  getMutationCache?(): MutationCache;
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
  extends QueryOptions<readonly ["plimsoll", "cursor" | "projection" | "row", string, KeyFilter?], Data | null> {}

/** The options of a query for a list. */
export interface LiveListQuery
  extends QueryOptions<readonly ["plimsoll", "live-list", string, KeyFilter?], readonly ListRow[]> {}

/** The options of a query for the first rows of a list. */
export interface LivePageQuery extends QueryOptions<readonly ["plimsoll", "live-page", string, KeyFilter], ListPage> {}

/** The options of a query for a count. */
export interface LiveCountQuery extends QueryOptions<readonly ["plimsoll", "live-count", string, KeyFilter?], Counts> {}

export interface LiveOptions {
  /** Keep the feed open while the page is hidden. It then holds one of the browser's six connections to the node. */
  whileHidden?: boolean;
  /** With `false`, pending edits are not kept in `localStorage`. The browser then asks before it closes their page. */
  storage?: boolean;
  /** Tells this client's queries from those of others in the same `QueryClient`, even across hydration and reloads. */
  name?: string;
}

/** How long the feed stays open after its last use, in milliseconds. */
const LINGER_MS = 5_000;

/** The rows of a page without a `limit`, as in the HTTP API. */
const PAGE_ROWS = 100;

const CONNECTING = unreported("connecting");

/** The query functions that any instance has made. */
const LIVE_FUNCTIONS = new WeakSet<object>();

/** Makes the queries of a page. They share one feed. */
export class LiveQueries {
  readonly #plimsoll: Plimsoll;
  readonly #queries: Queries;
  readonly #session: Session;
  readonly #feed: Feed;
  readonly #tracker: Tracker;
  readonly #edits: Edits;
  readonly #mutations: Mutations;
  /** For reads without a feed, as on a server. */
  readonly #plainReader: Reader;
  readonly #posts: Posts = new Posts({
    confirmedRow: (artifact) => this.#tracker.confirmedRow(artifact),
    knownVersion: (artifact) => this.#tracker.knownVersion(artifact),
    readVersionWith: (artifact, transition) => this.#feed.reader.versionWith(artifact, transition),
    isShown: () => this.#isShown(),
    onChange: (artifacts) => this.#tracker.showPosts(artifacts),
    onLoss: (edit, loss) => this.#edits.noteLoss(edit, loss),
  });
  readonly #polling = new Polling((kinds, signal) => this.#tracker.poll(kinds, this.#feed.reader, signal));
  readonly #demand = new Demand(() => this.#queueUpdate());
  readonly #notice = new Notice(() => this.#publish());
  readonly #published = {
    freshness: new Listeners(CONNECTING),
    notice: new Listeners<string | null>(null),
    edits: new Listeners<readonly Edit[]>([]),
  };
  /** What the keys of this instance have as their `client`. It is chosen at the first use. */
  #name: string | undefined;
  #feedState = CONNECTING.state;
  #isTracking = false;
  #isUpdateQueued = false;
  #isStopped = false;
  #lingering: ReturnType<typeof setTimeout> | undefined;

  constructor(plimsoll: Plimsoll, queries: Queries, { whileHidden = false, storage = true, name }: LiveOptions = {}) {
    this.#plimsoll = plimsoll;
    this.#queries = queries;
    this.#name = name;
    this.#plainReader = new Reader(plimsoll);
    const clock = new NodeClock();
    this.#session = new Session(plimsoll, {
      onOtherUser: () => this.#feed.switchUser(() => this.#forgetUser()),
      onNewToken: () => this.#feed.noteNewToken(),
      onSignIn: () => this.#feed.noteSignIn(),
      onIdentity: () => this.#edits.adoptStored(),
    });
    const feedListener = {
      onChange: (change: Change) => this.#noteChange(change),
      onGap: () => this.#noteGap(),
      onOtherRights: () => this.#tracker.forgetAll(),
      onFreshness: () => this.#noteFreshness(),
    };
    this.#feed = new Feed(this.#session, clock, feedListener, whileHidden);
    this.#tracker = new Tracker(this.#feed, {
      posts: this.#posts,
      fetch: (key, query) => this.#refetch(key, query),
      onUpdate: () => this.#queueUpdate(),
    });
    this.#edits = new Edits({
      session: this.#session,
      clock,
      posts: this.#posts,
      feed: this.#feed,
      endpoints: [plimsoll.options.endpoints].flat(),
      isStored: storage,
      onChange: () => this.#queueUpdate(),
      onAnswer: () => this.#polling.hurry(),
    });
    this.#mutations = new Mutations(this.#edits, this.post);
    // A page may have a form and no query.
    if (isPage()) this.#watchMutations();
  }

  /** The cursor of an artifact; `null` if it is not projected. */
  readonly cursorQuery = (artifact: string): LiveQuery<Cursor> => this.#options(this.#key("cursor", artifact));

  /** The projection of an artifact; `null` if it is not projected. */
  readonly projectionQuery = (artifact: string): LiveQuery<Optimistic<Projection>> =>
    this.#options(this.#key("projection", artifact));

  /** An artifact as lists have it, but without `group`; `null` if it is not projected. It needs no network if another query has it. */
  readonly rowQuery = (artifact: string): LiveQuery<ListRow> => this.#options(this.#key("row", artifact));

  /** The first artifacts whose ids begin with a prefix, or that match a filter. Its cost depends only on `limit`. */
  readonly pageQuery = (filter: string | PageOptions = ""): LivePageQuery => {
    const { limit = PAGE_ROWS, ...options }: PageOptions = optionsOf(filter);
    if (!Number.isInteger(limit) || limit < 1) throw new RangeError("limit must be a whole number, and at least 1");
    return this.#options(this.#listKey("live-page", { ...options, limit }, ["order", "limit"]));
  };

  /** All artifacts whose ids begin with a prefix, or that match a filter. */
  readonly listQuery = (filter: string | ListOptions = ""): LiveListQuery =>
    this.#options(this.#listKey("live-list", optionsOf(filter), ["order"]));

  /** How many artifacts have ids that begin with a prefix, or match a filter. */
  readonly countQuery = (filter: string | ListFilter = ""): LiveCountQuery =>
    this.#options(this.#listKey("live-count", optionsOf(filter), []));

  /**
   * Posts a transition with the time and the user of this call, and shows its status, title, URL and attributes in the queries
   * at once. They stay until the node's version includes them. The edit is stored, and sent until a node accepts or refuses it.
   */
  readonly post = async (transition: LivePost): Promise<Accepted> => {
    this.#startTracking();
    // On a server the next call may be another user's.
    const hasOneUser = this.#isShown() || (isPage() && !this.#isStopped);
    if (hasOneUser && typeof transition.artifact_id === "string") return this.#mutations.submit(transition);
    const edit = newEdit(transition);
    return this.#plimsoll.post("/projections/transitions", { body: byPerson(edit), header: conditionOf(edit) });
  };

  /** The user's edits that are pending, or have lost or failed, oldest first. It is the same array until it changes. */
  readonly edits = (): readonly Edit[] => this.#edits.list;

  /** Calls a function whenever `edits` has another value. Returns a function that unsubscribes. */
  readonly subscribeEdits = (listener: () => void): (() => void) => this.#subscribe(this.#published.edits, listener);

  /** Removes an edit that has lost or failed from `edits`. */
  readonly dismiss = (id: string): void => this.#edits.dismiss(id);

  /** Why the page may be out of date, in English. It is `null` if it is current, and during short interruptions. */
  readonly notice = (): string | null => this.#published.notice.value;

  /** Calls a function whenever `notice` has another value. Returns a function that unsubscribes. */
  readonly subscribeNotice = (listener: () => void): (() => void) => this.#subscribe(this.#published.notice, listener);

  /** Whether the queries are current, and if not, why. It is the same object until it changes. */
  readonly freshness = (): Freshness => {
    this.#noteQuestion();
    return this.#published.freshness.value;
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
  readonly subscribeFreshness = (listener: () => void): (() => void) =>
    this.#subscribe(this.#published.freshness, listener);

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
    this.#mutations.stop();
    this.#edits.stop();
    this.#tracker.stop();
    this.#feed.stop();
  }

  #subscribe<Value>(listeners: Listeners<Value>, listener: () => void): () => void {
    this.#startTracking();
    listeners.add(listener);
    this.#queueUpdate();
    return () => {
      listeners.delete(listener);
      this.#queueUpdate();
    };
  }

  #noteQuestion(): void {
    if (!isPage() && !isEdgeRuntime() && !this.#isStopped) this.#demand.noteQuestion();
  }

  #isLive(): boolean {
    const { state } = this.#published.freshness.value;
    return state === "current" || state === "stale";
  }

  /** Whether the queries have a reader that stays. Otherwise this may be a server, whose cache has the data of many users. */
  #isShown(): boolean {
    const hasListeners = Object.values(this.#published).some(({ isEmpty }) => !isEmpty);
    const hasReader = this.#tracker.hasObservers || hasListeners || (isPage() && this.#tracker.hasQueries);
    return hasReader && !this.#isStopped && !isEdgeRuntime();
  }

  #forgetUser(): void {
    this.#tracker.forgetAll();
    this.#edits.noteOtherUser();
  }

  #noteChange(change: Change): void {
    this.#posts.noteChange(change);
    this.#tracker.noteChange(change);
    this.#edits.decisions.noteChange(change);
  }

  #noteGap(): void {
    this.#tracker.noteGap();
    this.#edits.decisions.noteGap();
  }

  /** Not in the constructor: React's strict mode constructs a second instance, and never uses or stops it. */
  #startTracking(): void {
    if (this.#isTracking) return;
    this.#isTracking = true;
    const cache = this.#queries.getQueryCache();
    this.#name ??= clientName(this.#plimsoll, cache);
    if (this.#isStopped) return;
    this.#tracker.start(cache, this.#name);
    this.#watchMutations();
  }

  /** Not at once: a paused mutation changes the queries, and React may be rendering. */
  #watchMutations(): void {
    queueMicrotask(() => this.#isStopped || this.#mutations.start(this.#queries.getMutationCache?.()));
  }

  /** `others` are the options that this kind takes beside the filters. */
  #listKey(kind: Kind, options: PageOptions, others: readonly ("order" | "limit")[]): Key {
    warnAboutUnknownNames(options, others);
    const given = others.filter((name) => options[name] !== undefined && options[name] !== "id");
    const filter = { ...conditionsOf(options), ...Object.fromEntries(given.map((name) => [name, options[name]])) };
    return this.#key(kind, options.prefix ?? "", filter);
  }

  #key(kind: Kind, id: string, conditions: KeyFilter = {}): Key {
    this.#startTracking();
    return newKey(kind, id, conditions, this.#name);
  }

  #options<K extends Key, Data>(queryKey: Key): QueryOptions<K, Data> {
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
      this.#edits.start();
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
    if (state !== this.#feedState && isCaughtUp) this.#edits.resume();
    this.#feedState = state;
    this.#edits.decisions.poll();
    this.#publish();
  }

  #publish(): void {
    let freshness = this.#feed.freshness;
    if (this.#feed.isCaughtUp && freshness.state !== "cut_off" && this.#tracker.isOverdue) {
      freshness = { ...freshness, state: "behind", stalenessMs: null };
    }
    if (!this.#feed.isCaughtUp && this.#session.isSignedOut) freshness = { ...freshness, isSignedOut: true };
    this.#notice.update(this.#feed.isRunning ? freshness : undefined, this.#feed.expiresAt);
    const published = this.#published;
    const isNew = JSON.stringify(freshness) !== JSON.stringify(published.freshness.value);
    if (isNew) published.freshness.publish(freshness);
    published.notice.publish(this.#notice.text);
    if (!published.edits.isEmpty) published.edits.publish(this.#edits.list);
  }
}

function optionsOf(filter: string | ListFilter): ListFilter {
  return typeof filter === "string" ? { prefix: filter } : filter;
}
