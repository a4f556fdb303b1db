// One query in TanStack Query's cache, and the rule that keeps it current.
//
// The rule looks only at the present: if the data is not the newest known, it is replaced or fetched. It does not matter
// how that came about, so cancelled fetches, `initialData` and hydration need no code of their own.

import { allRowsOf, type ListPage } from "./paged.js";
import type { Posts } from "./posts.js";
import { isFinal } from "./problem.js";
import { findListRow, type ListRow } from "./rows.js";
import type { Subject } from "./subjects.js";
import { BackOff } from "./waiting.js";

/** The pause after a fetch that has not made its query current, in milliseconds. It doubles up to the longest. */
const PAUSE_MS = { first: 1_000, longest: 30_000 };

/** How long a query may show outdated data before the reader is told, in milliseconds. */
const OUTDATED_MS_MAX = 8_000;

/** What is needed of a `Query`. */
export interface CachedQuery {
  readonly queryKey: readonly unknown[];
  readonly state: { data: unknown; error: unknown; fetchStatus: string };
  readonly options: { queryFn?: unknown };
  getObserversCount(): number;
  isActive(): boolean;
  invalidate(): void;
  onOnline(): void;
  fetch(options: object): Promise<unknown>;
  setState(state: object): void;
  setData(data: unknown, options: { manual: boolean }): unknown;
}

/** What is needed of the feed. */
export interface FeedState {
  readonly isRunning: boolean;
  readonly isCaughtUp: boolean;
  readonly isPaused: boolean;
  readonly expiresAt: number;
}

interface Surroundings {
  feed: FeedState;
  posts: Posts;
  startFetch(): Promise<unknown>;
}

export class TrackedQuery {
  readonly query: CachedQuery;
  readonly subject: Subject<unknown>;
  readonly #feed: FeedState;
  readonly #posts: Posts;
  readonly #startFetch: () => Promise<unknown>;
  /** A query that was removed from the cache, as by `clear()`, is still shown until its components render again. */
  isCached = false;
  #fetch = { overdueAt: 0, dataBefore: undefined as unknown, hasNews: false };
  #retryAt = 0;
  readonly #pauses = new BackOff(PAUSE_MS);
  /** When the reader has to be told that the data is outdated. */
  #overdueAt: number | undefined;
  /** The data that was last put into the query. With `structuralSharing` the query has a copy of it. */
  #written: { given: unknown; stored: unknown } | undefined;

  constructor(query: CachedQuery, subject: Subject<unknown>, { feed, posts, startFetch }: Surroundings) {
    this.query = query;
    this.subject = subject;
    this.#feed = feed;
    this.#posts = posts;
    this.#startFetch = startFetch;
  }

  get isCurrent(): boolean {
    const data = this.confirmed;
    return data !== undefined && this.subject.isCurrent(data);
  }

  /** Whether the query is kept current. An unmounted one is while it has a post, or it would fall back to older data. */
  get isWatched(): boolean {
    const { query } = this;
    const hasPosts = this.#shown !== this.confirmed;
    return query.isActive() || (query.getObserversCount() === 0 && hasPosts);
  }

  /** Whether the reader has seen outdated data for too long. */
  get isOverdue(): boolean {
    return this.#overdueAt !== undefined && performance.now() >= this.#overdueAt;
  }

  /** The node's state of an artifact, if this is a list or a projection that has it. */
  confirmedRow(artifact: string): ListRow | undefined {
    return findRow(this.confirmed, artifact);
  }

  /** Whether a pending post adds, changes or hides the row of an artifact. */
  showsPost(artifact: string): boolean {
    const row = findRow(this.#shown, artifact);
    return row === undefined ? this.confirmedRow(artifact) !== undefined : row.optimistic !== undefined;
  }

  /** The data of the query, as the object that the subject has made. */
  get #shown(): unknown {
    const { data } = this.query.state;
    return data === this.#written?.stored ? this.#written?.given : data;
  }

  /** The data of the query, without the page's pending posts. */
  get confirmed(): unknown {
    const data = this.#shown;
    return data === undefined ? undefined : this.subject.withoutPosts(data);
  }

  /** The change may have been on its way for long, and the time of the fetch adds to that. */
  noteChange(): void {
    this.#overdueAt ??= this.#deadline();
  }

  /** There is a new reason to fetch, so the next fetch need not wait. */
  noteNews(): void {
    this.#fetch.hasNews = true;
    this.#retryAt = 0;
    this.#pauses.reset();
  }

  /** Unlike `reset()`, this cancels no fetch, and does not bring `initialData` back. */
  dropData(): void {
    this.query.setState({ data: undefined, dataUpdatedAt: 0, error: null, status: "pending" });
  }

  noteFetchStarted(): void {
    this.#fetch = { overdueAt: this.#deadline(), dataBefore: this.confirmed, hasNews: false };
  }

  noteFetchEnded(): void {
    const data = this.confirmed;
    const { error } = this.query.state;
    // Data that changes faster than it can be fetched is never the newest, but it is only as old as the last fetch.
    if (error === null && data !== this.#fetch.dataBefore) {
      if (this.#overdueAt !== undefined) this.#overdueAt = Math.max(this.#overdueAt, this.#fetch.overdueAt);
      this.#pauses.reset();
    }
    if (this.#fetch.hasNews) return;
    const isHopeless = data === undefined && isFinal(error);
    this.#retryAt = isHopeless ? Number.POSITIVE_INFINITY : performance.now() + this.#pauses.next();
  }

  /** Applies the rule. Returns whether to look again later. */
  reconcile(): boolean {
    const { query } = this;
    const feed = this.#feed;
    this.#write(this.#isOutdated() ? this.subject.latest(this.confirmed) : undefined);
    const isOutdated = this.#isOutdated();
    if (isOutdated && query.state.fetchStatus === "idle") query.invalidate();

    const isShown = query.isActive() && query.state.data !== undefined;
    if (!isShown || this.isCurrent) this.#overdueAt = undefined;
    else if (isOutdated && feed.isCaughtUp) this.#overdueAt ??= this.#deadline();

    const isUnloaded = query.state.data === undefined || query.state.error !== null;
    const needsFetch = this.isWatched && !feed.isPaused && (isOutdated || isUnloaded);
    if (needsFetch && performance.now() >= this.#retryAt) this.#ensureFetch();
    if (!needsFetch) this.#pauses.reset();
    return needsFetch;
  }

  /** Gives a query without data something to show. */
  begin(data: unknown): void {
    this.#set(this.subject.withPosts(data, this.#posts, undefined));
  }

  showPosts(): void {
    this.#write(undefined);
  }

  /** Without a feed that has caught up, only a poll can tell. */
  #isOutdated(): boolean {
    if (this.#feed.isCaughtUp) return !this.isCurrent;
    const data = this.confirmed;
    return data !== undefined && this.subject.isSuperseded(data);
  }

  /** When data that is found to be outdated now has been shown for too long. */
  #deadline(): number {
    return Math.min(performance.now() + OUTDATED_MS_MAX, this.#feed.expiresAt);
  }

  /** Joins a running fetch, or starts one. `fetchStatus` cannot decide that: a silent cancellation leaves it unchanged. */
  #ensureFetch(): void {
    // An error becomes the state of the query.
    this.#startFetch().catch(() => {});
    // TanStack Query resumes only the queries in its cache. This does nothing while it is offline.
    if (!this.isCached) this.query.onOnline();
  }

  /** Shows the pending posts on top of newer data, or else of the present data. */
  #write(newer: unknown): void {
    const data = this.#shown;
    // The page may have reset the query because its user has changed.
    if (data === undefined) return;
    const next = this.subject.withPosts(newer === undefined ? this.confirmed : newer, this.#posts, data);
    if (next !== data) this.#set(next);
  }

  #set(data: unknown): void {
    this.#written = { given: data, stored: this.query.setData(data, { manual: true }) };
  }
}

/** A cursor is no row: it has no status. */
function findRow(data: unknown, artifact: string): ListRow | undefined {
  if (Array.isArray(data)) return findListRow(data, artifact);
  if ("rows" in Object(data)) return findListRow(allRowsOf(data as ListPage), artifact);
  const row = data as ListRow | null | undefined;
  return row?.artifact_id === artifact && row.status !== undefined ? row : undefined;
}
