// Finds the live queries in TanStack Query's cache, and reconciles each one whenever it or its subject has changed.

import { latest } from "./clock.js";
import { CountSubject } from "./counts.js";
import { conditionsOf } from "./filter.js";
import { ARTIFACT_KINDS, isKeyOf, isListKind, type Key, type Kind, LIST_KINDS } from "./keys.js";
import { ListSubject } from "./list.js";
import { allRowsOf, type ListPage, PageSubject } from "./paged.js";
import type { Posts } from "./posts.js";
import { commonPrefix } from "./prefix.js";
import type { Reader } from "./reader.js";
import { type ListRow, rowOf } from "./rows.js";
import { type Change, CursorSubject, ProjectionSubject, RowSubject, type Subject } from "./subjects.js";
import { type CachedQuery, type FeedState, TrackedQuery } from "./tracked.js";
import { isOlderState } from "./versions.js";

/** The shortest time between two rounds, in milliseconds. A burst of changes causes few renders. */
const ROUND_PAUSE_MS = 50;

/** How often the queries that wait for a fetch are looked at, in milliseconds. */
const RECHECK_MS = 250;

interface CacheEvent {
  type: string;
  query: CachedQuery;
  action?: { type: string; manual?: boolean };
}

/** What is needed of a `QueryCache`. */
export interface Cache {
  getAll(): CachedQuery[];
  subscribe(listener: (event: CacheEvent) => void): () => void;
}

export function newSubject([, kind, id, filter]: Key, posts?: Posts): Subject<unknown> {
  const selection = { prefix: id, ...conditionsOf(filter), ...(filter?.order && { order: filter.order }) };
  switch (kind) {
    case "cursor":
      return new CursorSubject(id);
    case "projection":
      return new ProjectionSubject(id);
    case "row":
      return new RowSubject(id);
    case "live-list":
      return new ListSubject(selection, posts);
    case "live-page":
      return new PageSubject({ ...selection, limit: Number(filter?.limit) }, posts);
    case "live-count":
      return new CountSubject(selection);
  }
}

/** The queries with one key. There are several if one that was removed from the cache is still shown. */
interface Group {
  kind: Kind;
  /** The artifact, or the prefix of a list. */
  id: string;
  subject: Subject<unknown>;
  queries: Map<CachedQuery, TrackedQuery>;
}

interface Owner {
  posts: Posts;
  fetch(key: Key, query: CachedQuery): Promise<unknown>;
  /** `hasQueries`, `hasObservers`, `prefix` or `isOverdue` may have changed. */
  onUpdate(): void;
}

export class Tracker {
  readonly #feed: FeedState;
  readonly #owner: Owner;
  readonly #groups: Record<Kind, Map<string, Group>> = {
    cursor: new Map(),
    projection: new Map(),
    row: new Map(),
    "live-list": new Map(),
    "live-page": new Map(),
    "live-count": new Map(),
  };
  readonly #observed = new Set<TrackedQuery>();
  readonly #changed = new Set<TrackedQuery>();
  readonly #waiting = new Set<TrackedQuery>();
  #client: string | undefined;
  #unsubscribe: (() => void) | undefined;
  #nextRound: { at: number; timer: ReturnType<typeof setTimeout> } | undefined;
  #isOverdue = false;
  #lastGapAt = Number.NEGATIVE_INFINITY;
  /** `undefined` if it has to be computed again. */
  #prefix: string | undefined;
  #lastRoundAt = Number.NEGATIVE_INFINITY;

  constructor(feed: FeedState, owner: Owner) {
    this.#feed = feed;
    this.#owner = owner;
  }

  get hasQueries(): boolean {
    return Object.values(this.#groups).some((groups) => groups.size > 0);
  }

  get hasObservers(): boolean {
    return this.#observed.size > 0;
  }

  /** The longest prefix of the ids of all queries; `undefined` without any. */
  get prefix(): string | undefined {
    if (this.#prefix !== undefined) return this.#prefix;
    const ids = this.#allGroups().map(({ id }) => id);
    if (ids[0] !== undefined) this.#prefix = ids.reduce(commonPrefix, ids[0]);
    return this.#prefix;
  }

  /** Whether any query has shown outdated data for too long. */
  get isOverdue(): boolean {
    return this.#isOverdue;
  }

  subjectOf(key: Key): Subject<unknown> | undefined {
    const [, kind] = key;
    return this.#groups[kind].get(groupName(key))?.subject;
  }

  /** The newest state of an artifact that any query has from a node. */
  confirmedRow(artifact: string): ListRow | undefined {
    const queries = this.#groupsOf(artifact).flatMap(({ queries }) => [...queries.values()]);
    const rows = queries.flatMap((tracked) => tracked.confirmedRow(artifact) ?? []);
    if (rows.length === 0) return undefined;
    return rowOf(rows.reduce((newest, row) => (isOlderState(row, newest) ? newest : row)));
  }

  /** The newest version of an artifact that any query knows, which may be that of its deletion. */
  knownVersion(artifact: string): string | undefined {
    return latest(...this.#groupsOf(artifact).map(({ subject }) => subject.knownVersion(artifact)));
  }

  /** Tracks the queries whose keys have the name of a client. */
  start(cache: Cache, client: string | undefined): void {
    if (this.#unsubscribe !== undefined) return;
    this.#client = client;
    this.#unsubscribe = cache.subscribe((event) => this.#handle(event));
    for (const query of cache.getAll()) this.#handle({ type: "added", query });
  }

  stop(): void {
    this.#unsubscribe?.();
    clearTimeout(this.#nextRound?.timer);
  }

  noteChange(change: Change): void {
    for (const { kind, subject, queries } of this.#groupsOf(change.artifact_id)) {
      subject.noteChange(change);
      for (const tracked of queries.values()) {
        tracked.noteChange();
        // A list or a count costs too much to be read again for each change, so it keeps its pause.
        if (!isListKind(kind)) tracked.noteNews();
        this.#markChanged(tracked);
      }
    }
  }

  /** The pending posts of some artifacts have changed. The page sees that at once. */
  showPosts(artifacts: readonly string[]): void {
    for (const { queries } of new Set(artifacts.flatMap((artifact) => this.#groupsOf(artifact)))) {
      for (const tracked of queries.values()) logFailure(() => tracked.showPosts());
    }
    this.#scheduleRound(this.#lastRoundAt + ROUND_PAUSE_MS);
  }

  /** Looks for new versions of the queries of some kinds that are watched. Returns whether all reads have succeeded. */
  async poll(kinds: readonly Kind[], reader: Reader, signal: AbortSignal): Promise<boolean> {
    const isPolled = ({ query, isWatched }: TrackedQuery) =>
      isWatched && query.state.data !== undefined && query.state.fetchStatus !== "fetching";
    const groups = kinds.flatMap((kind) => [...this.#groups[kind].values()]);
    const polls = groups
      .filter(({ queries }) => [...queries.values()].some(isPolled))
      .map(async (group) => {
        await group.subject.poll(reader, signal);
        this.#noteNews(group);
      });
    return (await Promise.allSettled(polls)).every(({ status }) => status === "fulfilled");
  }

  /** Changes may have been missed. */
  noteGap(): void {
    this.#lastGapAt = performance.now();
    for (const { subject } of this.#allGroups()) subject.noteGap();
  }

  /** All data may belong to another tenant. */
  forgetAll(): void {
    for (const { subject, queries } of this.#allGroups()) {
      subject.forget();
      for (const tracked of queries.values()) tracked.dropData();
    }
  }

  reconcileAll(): void {
    for (const group of this.#allGroups()) this.#noteNews(group);
  }

  #groupsOf(artifact: string): Group[] {
    const groups = ARTIFACT_KINDS.flatMap((kind) => this.#groups[kind].get(artifact) ?? []);
    for (const kind of LIST_KINDS) {
      for (const group of this.#groups[kind].values()) {
        if (artifact.startsWith(group.id)) groups.push(group);
      }
    }
    return groups;
  }

  /** Whether a watched query still lacks the node's version of a post. Later queries get it from the node. */
  #awaitsPost(artifact: string, acceptedAt: number): boolean {
    const awaits = (tracked: TrackedQuery): boolean => {
      const { query, isCurrent, isWatched } = tracked;
      const isPending = query.state.data === undefined || tracked.showsPost(artifact);
      // What is missing even from a read after a gap was lost, as by a restore.
      const isLost = isCurrent && acceptedAt < this.#lastGapAt;
      return isWatched && isPending && !isLost;
    };
    return this.#groupsOf(artifact).some(({ queries }) => [...queries.values()].some(awaits));
  }

  #allGroups(): Group[] {
    return Object.values(this.#groups).flatMap((groups) => [...groups.values()]);
  }

  #noteNews({ queries }: Group): void {
    for (const tracked of queries.values()) {
      tracked.noteNews();
      this.#markChanged(tracked);
    }
  }

  #handle({ type, query, action }: CacheEvent): void {
    const key = query.queryKey;
    if (!isKeyOf(this.#client, key)) return;
    const tracked = this.#track(key, query);
    if (type === "added") tracked.isCached = true;
    if (type === "removed") tracked.isCached = false;
    if (action?.type === "fetch") tracked.noteFetchStarted();
    if (action?.type === "error" || (action?.type === "success" && !action.manual)) tracked.noteFetchEnded();

    const isObserved = query.getObserversCount() > 0;
    if (isObserved) this.#observed.add(tracked);
    else this.#observed.delete(tracked);
    if (isObserved || tracked.isCached) this.#markChanged(tracked);
    else this.#untrack(key, tracked);
    this.#owner.onUpdate();
  }

  #track(key: Key, query: CachedQuery): TrackedQuery {
    const [, kind, id] = key;
    const name = groupName(key);
    const group: Group = this.#groups[kind].get(name) ?? {
      kind,
      id,
      subject: newSubject(key, this.#owner.posts),
      queries: new Map(),
    };
    this.#groups[kind].set(name, group);
    if (this.#prefix !== undefined) this.#prefix = commonPrefix(this.#prefix, id);
    const surroundings = {
      feed: this.#feed,
      posts: this.#owner.posts,
      startFetch: () => this.#owner.fetch(key, query),
    };
    const tracked = group.queries.get(query) ?? new TrackedQuery(query, group.subject, surroundings);
    group.queries.set(query, tracked);
    return tracked;
  }

  #untrack(key: Key, tracked: TrackedQuery): void {
    const [, kind] = key;
    const queries = this.#groups[kind].get(groupName(key))?.queries;
    queries?.delete(tracked.query);
    if (queries?.size === 0) {
      this.#groups[kind].delete(groupName(key));
      this.#prefix = undefined;
    }
    this.#changed.delete(tracked);
    this.#waiting.delete(tracked);
  }

  #markChanged(tracked: TrackedQuery): void {
    this.#changed.add(tracked);
    this.#scheduleRound(this.#lastRoundAt + ROUND_PAUSE_MS);
  }

  #scheduleRound(at: number): void {
    const isScheduled = this.#nextRound !== undefined && this.#nextRound.at <= at;
    if (isScheduled || !this.#feed.isRunning) return;
    clearTimeout(this.#nextRound?.timer);
    this.#nextRound = { at, timer: setTimeout(() => this.#round(), Math.max(0, at - performance.now())) };
  }

  #round(): void {
    this.#nextRound = undefined;
    this.#lastRoundAt = performance.now();
    const due = new Set([...this.#changed, ...this.#waiting]);
    this.#changed.clear();
    this.#waiting.clear();
    for (const tracked of due) {
      logFailure(() => this.#lendRow(tracked));
      logFailure(() => this.#lendPage(tracked));
      const isWaiting = logFailure(() => tracked.reconcile()) ?? true;
      if (isWaiting) this.#waiting.add(tracked);
    }
    this.#owner.posts.forgetAccepted((artifact, acceptedAt) => !this.#awaitsPost(artifact, acceptedAt));
    this.#isOverdue = [...this.#waiting].some((tracked) => tracked.isOverdue);
    if (this.#waiting.size > 0) this.#scheduleRound(this.#lastRoundAt + RECHECK_MS);
    this.#owner.onUpdate();
  }

  /** A row that any other query has is shown without a request, and so offline too. */
  #lendRow(tracked: TrackedQuery): void {
    const { subject, query } = tracked;
    if (!(subject instanceof RowSubject) || query.state.data !== undefined) return;
    const [, , artifact] = query.queryKey as Key;
    const row = this.confirmedRow(artifact);
    const others = this.#groupsOf(artifact).flatMap(({ queries }) => [...queries.values()]);
    if (row !== undefined) tracked.begin(subject.borrow(row));
    // The page itself has created the artifact.
    else if (others.some((other) => other.showsPost(artifact))) tracked.begin(null);
  }

  /** A page whose limit was raised shows the spare rows of the former one without a request, and so offline too. */
  #lendPage(tracked: TrackedQuery): void {
    const { subject, query } = tracked;
    if (!(subject instanceof PageSubject) || query.state.data !== undefined) return;
    const listOf = ({ queryKey }: CachedQuery): string => {
      const [, , prefix, filter] = queryKey as Key;
      return JSON.stringify([prefix, { ...filter, limit: undefined }]);
    };
    const [longest] = [...this.#groups["live-page"].values()]
      .flatMap(({ queries }) => [...queries.values()])
      .filter((other) => other.subject !== subject && listOf(other.query) === listOf(query))
      .flatMap((other) => (other.confirmed as ListPage | undefined) ?? [])
      .sort((one, other) => allRowsOf(other).length - allRowsOf(one).length);
    if (longest !== undefined) tracked.begin(subject.borrow(longest));
  }
}

/** The listeners of a query run in its updates, and one that throws must not keep the other queries stale. */
function logFailure<Value>(update: () => Value): Value | undefined {
  try {
    return update();
  } catch (error) {
    console.error("plimsoll: a live query cannot be updated", error);
    return undefined;
  }
}

/** Tells the groups of one kind apart. */
function groupName([, kind, id, filter]: Key): string {
  return isListKind(kind) ? JSON.stringify([id, filter]) : id;
}
