// Finds the live queries in TanStack Query's cache, and reconciles each one whenever it or its subject has changed.

import { ListSubject } from "./list.js";
import { type Change, CursorSubject, ProjectionSubject, type Subject } from "./subjects.js";
import { type CachedQuery, type FeedState, TrackedQuery } from "./tracked.js";

export type Kind = "cursor" | "projection" | "live-list";
export type Key = readonly ["plimsoll", Kind, string];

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

export function newSubject([, kind, id]: Key): Subject<unknown> {
  if (kind === "live-list") return new ListSubject(id);
  return kind === "cursor" ? new CursorSubject(id) : new ProjectionSubject(id);
}

/** The queries with one key. There are several if one that was removed from the cache is still shown. */
interface Group {
  subject: Subject<unknown>;
  queries: Map<CachedQuery, TrackedQuery>;
}

interface Owner {
  fetch(key: Key, query: CachedQuery): Promise<unknown>;
  /** `hasQueries`, `hasObservers` or `isOverdue` may have changed. */
  onUpdate(): void;
}

export class Tracker {
  readonly #feed: FeedState;
  readonly #owner: Owner;
  readonly #groups: Record<Kind, Map<string, Group>> = {
    cursor: new Map(),
    projection: new Map(),
    "live-list": new Map(),
  };
  readonly #observed = new Set<TrackedQuery>();
  readonly #changed = new Set<TrackedQuery>();
  readonly #waiting = new Set<TrackedQuery>();
  #unsubscribe: (() => void) | undefined;
  #nextRound: { at: number; timer: ReturnType<typeof setTimeout> } | undefined;
  #isOverdue = false;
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

  /** Whether any query has shown outdated data for too long. */
  get isOverdue(): boolean {
    return this.#isOverdue;
  }

  subjectOf([, kind, id]: Key): Subject<unknown> | undefined {
    return this.#groups[kind].get(id)?.subject;
  }

  start(cache: Cache): void {
    if (this.#unsubscribe !== undefined) return;
    this.#unsubscribe = cache.subscribe((event) => this.#handle(event));
    for (const query of cache.getAll()) this.#handle({ type: "added", query });
  }

  stop(): void {
    this.#unsubscribe?.();
    clearTimeout(this.#nextRound?.timer);
  }

  noteChange(change: Change): void {
    const { cursor, projection, "live-list": lists } = this.#groups;
    for (const group of [cursor.get(change.artifact_id), projection.get(change.artifact_id)]) {
      if (group === undefined) continue;
      group.subject.noteChange(change);
      this.#noteNews(group);
    }
    for (const [prefix, { subject, queries }] of lists) {
      if (!change.artifact_id.startsWith(prefix)) continue;
      subject.noteChange(change);
      // A list is too large to be read again for each change, so it keeps its pause.
      for (const tracked of queries.values()) this.#markChanged(tracked);
    }
  }

  /** Changes may have been missed. */
  noteGap(): void {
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
    if (!isLiveKey(key)) return;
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
    const group: Group = this.#groups[kind].get(id) ?? { subject: newSubject(key), queries: new Map() };
    this.#groups[kind].set(id, group);
    const tracked =
      group.queries.get(query) ?? new TrackedQuery(query, group.subject, () => this.#owner.fetch(key, query));
    group.queries.set(query, tracked);
    return tracked;
  }

  #untrack([, kind, id]: Key, tracked: TrackedQuery): void {
    const queries = this.#groups[kind].get(id)?.queries;
    queries?.delete(tracked.query);
    if (queries?.size === 0) this.#groups[kind].delete(id);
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
      try {
        if (tracked.reconcile(this.#feed)) this.#waiting.add(tracked);
      } catch (error) {
        // The listeners of a query run in here, and one that throws must not keep the other queries stale.
        console.error("plimsoll: a live query cannot be updated", error);
        this.#waiting.add(tracked);
      }
    }
    this.#isOverdue = [...this.#waiting].some((tracked) => tracked.isOverdue);
    if (this.#waiting.size > 0) this.#scheduleRound(this.#lastRoundAt + RECHECK_MS);
    this.#owner.onUpdate();
  }
}

function isLiveKey(key: readonly unknown[]): key is Key {
  const [name, kind, id] = key;
  const isKnownKind = kind === "cursor" || kind === "projection" || kind === "live-list";
  return key.length === 3 && name === "plimsoll" && isKnownKind && typeof id === "string";
}
