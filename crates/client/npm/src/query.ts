// Queries for TanStack Query that are fetched again when their artifact has changed, and only then.

import { Limit, Moves } from "./asking.js";
import type { Followed } from "./changes.js";
import { type Cursor, type Plimsoll, type Projection, pagesOf } from "./client.js";
import { Newest } from "./newest.js";
import { sleep } from "./nodes.js";
import { isFinal, isProblem } from "./problem.js";
import { Reader } from "./reader.js";
import { isOlder, type Versioned, versionOf } from "./versions.js";

type Key = readonly ["plimsoll", "cursor" | "projection", string];

/** What is needed of a `QueryClient`. */
export interface Queries {
  getQueryData(key: Key): unknown;
  setQueryData(key: Key, data: unknown): unknown;
  getQueryState(key: Key): unknown;
  invalidateQueries(filters: { queryKey: Key; exact: true }, options: { cancelRefetch: boolean }): Promise<unknown>;
  getQueryCache(): { findAll(filters: { queryKey: readonly ["plimsoll"] }): { queryKey: readonly unknown[] }[] };
}

/** The options of a query. */
export interface LiveQuery<Data> {
  queryKey: Key;
  queryFn: (context: { signal: AbortSignal }) => Promise<Data | null>;
  staleTime: () => number;
  structuralSharing: false;
  retry: false;
}

/** A browser has six connections to a node for all pages. One is the feed's. */
const REQUESTS_AT_ONCE = 3;

/** How long the first queries wait for the feed, in milliseconds: what changes before it is followed has to be looked for. */
const FEED_WAIT_MS = 500;

/** The pause before an artifact is asked for again, in milliseconds, which doubles up to the longest. */
const PAUSE_MS = { first: 2_000, longest: 60_000 };

/** How long it takes until a feed that was refused is asked for again, in milliseconds: the token may be renewed. */
const REFUSED_PAUSE_MS = 10_000;

/** The length of `updated_at`, with which a version begins. */
const TIME_LENGTH = 35;

/** Makes the queries of a page. They share one feed, which begins with the first of them. */
export class LiveQueries {
  readonly #plimsoll: Plimsoll;
  readonly #queries: Queries;
  readonly #reader: Reader;
  readonly #newest = new Newest();
  readonly #moves = new Moves();
  readonly #limit = new Limit(REQUESTS_AT_ONCE);
  readonly #stopping = new AbortController();
  readonly #listeners = new Set<() => void>();
  /** The artifacts that are asked for again later, and how long that takes the next time. */
  readonly #waiting = new Set<string>();
  readonly #pauses = new Map<string, number>();
  #batch: { artifacts: Set<string>; answered: Promise<void> } | undefined;
  #begun: Promise<void> | undefined;
  #isLive = false;

  constructor(plimsoll: Plimsoll, queries: Queries) {
    this.#plimsoll = plimsoll;
    this.#queries = queries;
    this.#reader = new Reader(plimsoll, this.isLive);
  }

  /** The cursor of an artifact; `null` if it is not projected. */
  readonly cursorQuery = (artifact: string): LiveQuery<Cursor> => ({
    ...this.#options("cursor", artifact),
    queryFn: async () => {
      await this.#follow();
      await this.#settled(artifact, () => this.#readVersion(artifact));
      return cursorOf(artifact, this.#newest.get(artifact) ?? null);
    },
  });

  /** The projection of an artifact; `null` if it is not projected. */
  readonly projectionQuery = (artifact: string): LiveQuery<Projection> => ({
    ...this.#options("projection", artifact),
    queryFn: async ({ signal }) => {
      await this.#follow();
      return this.#settled(artifact, () => this.#projection(artifact, signal), signal);
    },
  });

  /** Whether changes come as they happen. If not, what the page shows may be old. */
  readonly isLive = (): boolean => this.#isLive;

  /** Calls a function whenever `isLive` has another value. Returns what ends that. */
  readonly subscribe = (listener: () => void): (() => void) => {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  };

  /** Ends the feed. */
  stop(): void {
    this.#stopping.abort();
  }

  async #settled<Answer>(artifact: string, ask: () => Promise<Answer>, signal?: AbortSignal): Promise<Answer> {
    try {
      return await this.#moves.settled(artifact, ask, () => this.#invalidate(artifact));
    } catch (error) {
      // A cancelled query has not failed: TanStack Query asks again when a component shows the artifact.
      if (!signal?.aborted && !isFinal(error)) this.#askLater(artifact);
      throw error;
    }
  }

  #options(kind: Key[1], artifact: string) {
    // What the feed does not vouch for is fetched again whenever it is looked at anew.
    const isFollowed = () => this.#isLive && this.#newest.get(artifact) !== undefined;
    const staleTime = () => (isFollowed() ? Number.POSITIVE_INFINITY : 0);
    // Requests that fail in passing have been sent again already.
    const fixed = { structuralSharing: false, retry: false } as const;
    return { queryKey: ["plimsoll", kind, artifact] as const, staleTime, ...fixed };
  }

  /** Returns once the feed is followed, or takes too long. */
  async #follow(): Promise<void> {
    this.#begun ??= new Promise((resolve) => {
      setTimeout(resolve, FEED_WAIT_MS);
      void this.#listen(resolve);
    });
    await this.#begun;
  }

  async #listen(begun: () => void): Promise<void> {
    const { signal } = this.#stopping;
    while (!signal.aborted) {
      try {
        for await (const event of this.#plimsoll.followChanges({ listed: false, signal })) {
          this.#handle(event);
          if (event.type === "ready") begun();
        }
      } catch (error) {
        console.error("plimsoll: changes cannot be followed now", error);
      }
      this.#handle({ type: "gap" });
      this.#setLive(false);
      await sleep(REFUSED_PAUSE_MS, signal).catch(() => {});
    }
  }

  #handle(event: Followed): void {
    switch (event.type) {
      case "change":
        this.#reader.advance(event.position);
        this.#note(event.artifact_id, event);
        break;
      case "ready":
        this.#reader.restart(event.position);
        this.#setLive(true);
        this.#newest.keepOnly(this.#cached());
        if (!event.isResumed) this.#lookAgain();
        break;
      case "gap":
        this.#reader.advance(undefined);
        this.#newest.noteGap();
        break;
      case "broken":
        this.#setLive(false);
    }
  }

  #setLive(isLive: boolean): void {
    if (isLive === this.#isLive) return;
    this.#isLive = isLive;
    for (const listener of this.#listeners) listener();
  }

  #note(artifact: string, change: Versioned): void {
    this.#moves.note(artifact);
    if (keys(artifact).some((key) => this.#queries.getQueryState(key) !== undefined)) {
      this.#newest.noteEvent(artifact, change);
      this.#show(artifact);
    } else {
      this.#newest.forget(artifact);
    }
  }

  /** Brings the queries of an artifact to its newest version: a cursor is made of it, a projection has to be fetched. */
  #show(artifact: string): void {
    const version = this.#newest.get(artifact);
    if (version === undefined) return;
    const [cursorKey, projectionKey] = keys(artifact);
    const differs = (key: Key) => {
      const data = this.#queries.getQueryData(key) as Cursor | Projection | null | undefined;
      const isShown = this.#queries.getQueryState(key) !== undefined;
      return isShown && (data === undefined || (data?.committed_version ?? null) !== version);
    };
    if (differs(cursorKey)) this.#queries.setQueryData(cursorKey, cursorOf(artifact, version));
    if (differs(projectionKey)) this.#invalidate(artifact, [projectionKey]);
  }

  /** Has queries fetched again. Those that are being fetched look for themselves whether they have to. */
  #invalidate(artifact: string, which: readonly Key[] = keys(artifact)): void {
    const options = { cancelRefetch: !this.#moves.isAsked(artifact) };
    for (const queryKey of which) void this.#queries.invalidateQueries({ queryKey, exact: true }, options);
  }

  /** The artifacts that have a query. */
  #cached(): Set<string> {
    const cached = this.#queries.getQueryCache().findAll({ queryKey: ["plimsoll"] });
    return new Set(cached.map(({ queryKey }) => String(queryKey[2])));
  }

  /** Changes may have been missed: compares the versions of all queries with those of the store. */
  #lookAgain(): void {
    this.#moves.noteAll();
    for (const artifact of this.#cached()) {
      if (this.#newest.get(artifact) === undefined) {
        // It could not be fetched, or came from elsewhere.
        if (!this.#moves.isAsked(artifact)) this.#invalidate(artifact);
        continue;
      }
      this.#readVersion(artifact).then(
        () => this.#show(artifact),
        () => this.#invalidate(artifact),
      );
    }
  }

  /** Reads the version of an artifact into `#newest`. All that are asked for at once are one request. */
  #readVersion(artifact: string): Promise<void> {
    this.#batch ??= this.#newBatch();
    this.#batch.artifacts.add(artifact);
    return this.#batch.answered;
  }

  #newBatch() {
    const artifacts = new Set<string>();
    const all = new Promise<void>((resolve) => setTimeout(resolve));
    const ask = async () => {
      this.#batch = undefined;
      for (const artifact_ids of pagesOf(artifacts)) {
        const { cursors, retired_versions = {} } = await this.#reader.read((plimsoll, signal) =>
          plimsoll.post("/projections/cursors", { body: { artifact_ids }, signal }),
        );
        const retired = new Map(Object.entries(retired_versions));
        for (const [artifact, cursor] of Object.entries(cursors)) {
          const committed_version = cursor?.committed_version ?? null;
          this.#hear(artifact, { committed_version, retired_version: retired.get(artifact) });
        }
      }
    };
    // Until it is its turn, more are added.
    return { artifacts, answered: all.then(() => this.#limit.run(ask)) };
  }

  /** Takes an answer in. If its node may be behind, the artifact is asked for again later. */
  #hear(artifact: string, state: Versioned): boolean {
    // An earlier release does not say why it lacks an artifact. If that lasts, it was retired during a gap.
    const staysAbsent = versionOf(state) === undefined && this.#pauses.get(artifact) === PAUSE_MS.longest;
    if (staysAbsent) this.#newest.forgetIfUnfollowed(artifact);
    const source = this.#reader.hasPosition ? "response" : "unfollowed";
    const isTaken = this.#newest.noteResponse(artifact, state, source);
    if (isTaken) this.#pauses.delete(artifact);
    else this.#askLater(artifact);
    return isTaken;
  }

  /** Has the queries of an artifact fetched again after a pause, which doubles each time. */
  #askLater(artifact: string): void {
    if (this.#waiting.has(artifact)) return;
    this.#waiting.add(artifact);
    const pause = this.#pauses.get(artifact) ?? PAUSE_MS.first;
    this.#pauses.set(artifact, Math.min(2 * pause, PAUSE_MS.longest));
    const ask = () => {
      this.#waiting.delete(artifact);
      this.#invalidate(artifact);
    };
    sleep(pause, this.#stopping.signal).then(ask, () => {});
  }

  async #projection(artifact: string, signal: AbortSignal): Promise<Projection | null> {
    const known = this.#queries.getQueryData(["plimsoll", "projection", artifact]) as Projection | null | undefined;
    // The position is taken before the wait for a turn: by then most members have reached it.
    const { found, state } = await this.#reader.read(
      (plimsoll, signal) => this.#limit.run(() => readProjection(plimsoll, artifact, known, signal)),
      signal,
    );
    if (this.#hear(artifact, state)) return found;
    if (this.#newest.get(artifact) === null) return null;
    if (known === undefined) return found;
    // It is behind what was heard of, but may be newer than what the page shows. The feed tells when there is more.
    const isNewer = found !== null && known !== null && !isOlder(found.committed_version, known.committed_version);
    return isNewer ? found : known;
  }
}

/** Reads a projection, unless it is still the `known` one. */
async function readProjection(
  plimsoll: Plimsoll,
  artifact: string,
  known: Projection | null | undefined,
  signal: AbortSignal,
): Promise<{ found: Projection | null; state: Versioned }> {
  const header = known ? { "If-None-Match": `"${known.committed_version}"` } : {};
  try {
    const { data } = await plimsoll.request("get", "/projection", { query: { artifact_id: artifact }, header, signal });
    const found = data ?? known ?? null;
    return { found, state: found ?? { committed_version: null } };
  } catch (error) {
    if (!isProblem(error, "not-projected")) throw error;
    return { found: null, state: { committed_version: null, retired_version: error.problem.retired_version } };
  }
}

function keys(artifact: string): [Key, Key] {
  return [
    ["plimsoll", "cursor", artifact],
    ["plimsoll", "projection", artifact],
  ];
}

function cursorOf(artifact: string, version: string | null): Cursor | null {
  if (version === null) return null;
  return { artifact_id: artifact, committed_version: version, updated_at: version.slice(0, TIME_LENGTH) };
}
