// The reads of live queries. They keep up with a change feed, whichever member answers them.

import {
  type HistoryPage,
  type LostDecision,
  type Plimsoll,
  type Projection,
  type ProjectionSummary,
  pagesOf,
} from "./client.js";
import { conditionsOf, type ListSelection, warnOnce } from "./filter.js";
import { freshnessOf } from "./freshness.js";
import type { components } from "./generated/api.js";
import type { Coverage } from "./newest.js";
import { isEdgeRuntime } from "./page.js";
import { isProblem, ProblemError } from "./problem.js";
import type { Versioned } from "./versions.js";
import { anyOf } from "./waiting.js";

/** A browser has six connections to a node for all pages. One is the feed's. */
const REQUESTS_AT_ONCE = 3;

/** The largest page of the list. */
const PAGE_ROWS = 1_000;

/** A whole list with this many rows is about to make its page slow. */
const LONG_LIST_ROWS = 10_000;

/** The most groups that a count names. */
const GROUPS_MAX = 100;

/** The statuses with which a node refuses a request for cursors because of an id in it. */
const BAD_ID = new Set([400, 413, 422]);

/** Where a feed is. */
export interface FeedProgress {
  /** `undefined` while the feed has no connection. */
  readonly position: string | undefined;
  /** Is aborted when reads have to begin again, as the last node may have died with changes that they wait for. */
  readonly restarted: AbortSignal;
  /** Is aborted when the feed has missed changes. */
  readonly hadGap: AbortSignal;
  readonly userChanged: AbortSignal;
}

/** How many artifacts match a filter. */
export interface Counts {
  readonly total: number;
  /** The largest groups of statuses, largest first. If there are over 100, their counts add up to less than `total`. */
  readonly groups: readonly { readonly group: string; readonly count: number }[];
}

/** A list, up to its limit. */
export interface ListRead extends Read<ProjectionSummary[]> {
  /** Whether further rows may follow. */
  isPart: boolean;
  /** The group of each spelling in the filter. */
  groups: ReadonlyMap<string, string>;
}

export interface Read<Value> {
  value: Value;
  coverage: Coverage;
}

/** A value, with the headers of its response. */
interface Fetched<Value> {
  value: Value;
  headers: Headers;
}

/** The state of an artifact, with its projection if it has one. */
export type Found = Versioned & { projection: Projection | null };

type Versions = Map<string, Read<Versioned> | { error: unknown }>;

export class Reader {
  readonly #plimsoll: Plimsoll;
  readonly #feed: FeedProgress | undefined;
  // A request that an edge runtime drops would never give its turn back.
  readonly #limit = new Limit(isEdgeRuntime() ? Number.POSITIVE_INFINITY : REQUESTS_AT_ONCE);
  #batch: { artifacts: Set<string>; versions: Promise<Versions> } | undefined;

  constructor(plimsoll: Plimsoll, feed?: FeedProgress) {
    this.#plimsoll = plimsoll;
    this.#feed = feed;
  }

  projection(artifact: string, signal?: AbortSignal): Promise<Read<Found>> {
    return this.#read((plimsoll, signal) => fetchProjection(plimsoll, artifact, signal), signal);
  }

  /** An artifact as lists have it; `undefined` if it is not projected. */
  summary(artifact: string): Promise<Read<ProjectionSummary | undefined>> {
    return this.#read((plimsoll, signal) => fetchSummary(plimsoll, artifact, signal));
  }

  /** The latest transitions of an artifact, even of a deleted one; `null` if the node has none. */
  history(artifact_id: string): Promise<Read<HistoryPage | null>> {
    return this.#read(async (plimsoll, signal) => {
      const call = { query: { artifact_id, retired: true }, signal };
      const { data, headers } = await plimsoll.request("get", "/projection/transitions", call).catch(unprojected);
      return { value: data ?? null, headers };
    });
  }

  /** The lost decisions of an artifact that are not settled, even of a deleted one. */
  lostDecisions(artifact_id: string): Promise<Read<LostDecision[]>> {
    return this.#read(async (plimsoll, signal) => {
      const call = { query: { artifact_id }, signal };
      const { data, headers } = await plimsoll.request("get", "/projection/conflicts", call).catch(unprojected);
      return { value: data?.lost ?? [], headers };
    });
  }

  counts(filter: ListSelection, signal?: AbortSignal): Promise<Read<Counts>> {
    return this.#read((plimsoll, signal) => fetchCounts(plimsoll, filter, signal), signal);
  }

  /** A long list outlasts the connections of a feed that keeps breaking, so only another user makes it begin again. */
  async list(filter: ListSelection, cancelled?: AbortSignal): Promise<ListRead> {
    for (;;) {
      const userChanged = this.#feed?.userChanged;
      try {
        return await this.#readPages(filter, anyOf(cancelled, userChanged));
      } catch (error) {
        cancelled?.throwIfAborted();
        if (!userChanged?.aborted) throw error;
      }
    }
  }

  /** All pages are read at the position that the feed had at first. It reports each later change, even after it has resumed. */
  async #readPages(filter: ListSelection, signal: AbortSignal): Promise<ListRead> {
    const hadGap = this.#feed?.hadGap;
    const askedAt = performance.now();
    const items: ProjectionSummary[] = [];
    let position = this.#feed?.position;
    let stalenessMs = 0;
    let page: string | undefined;
    const { limit = Number.POSITIVE_INFINITY } = filter;
    for (;;) {
      try {
        const rest = { ...filter, limit: Math.min(PAGE_ROWS, limit - items.length) };
        const { value, headers } = await this.#limit.run(() => fetchPage(this.#at(position), rest, page, signal));
        signal.throwIfAborted();
        items.push(...value.items);
        stalenessMs = Math.max(stalenessMs, stalenessOf(headers));
        page = value.next;
        if (filter.limit === undefined && items.length > LONG_LIST_ROWS) warnOnce(longListWarning(filter));
        if (page !== undefined && items.length < limit) continue;
        const coverage = coverageOf(askedAt - stalenessMs, position, hadGap);
        return { value: items, isPart: page !== undefined, groups: value.groups, coverage };
      } catch (error) {
        const isGone = isProblem(error, "position-gone") && position !== this.#feed?.position;
        if (position === undefined || !(isGone || isProblem(error, "not-yet-replicated"))) throw error;
        // The node that gave the position may have died with it.
        position = this.#feed?.position;
      }
    }
  }

  /** A version that includes a transition, and all that the feed has reported. It fails if the node lacks either. */
  async versionWith(artifact_id: string, contains: string): Promise<string> {
    const plimsoll = this.#at(this.#feed?.position);
    const call = { query: { artifact_id, contains }, signal: anyOf(this.#feed?.userChanged) };
    const cursor = await this.#limit.run(() => plimsoll.get("/projection/cursor", call));
    return cursor.committed_version;
  }

  #at(position: string | undefined): Plimsoll {
    return position === undefined ? this.#plimsoll : this.#plimsoll.atLeast(position);
  }

  /** Reads the version of an artifact. All that are asked for at once share their requests. */
  async version(artifact: string): Promise<Read<Versioned>> {
    if (this.#batch === undefined) {
      const artifacts = new Set<string>();
      this.#batch = { artifacts, versions: Promise.resolve().then(() => this.#readBatch(artifacts)) };
    }
    this.#batch.artifacts.add(artifact);
    const result = (await this.#batch.versions).get(artifact);
    if (result === undefined || "error" in result) throw result?.error;
    return result;
  }

  async #readBatch(artifacts: ReadonlySet<string>): Promise<Versions> {
    this.#batch = undefined;
    const versions: Versions = new Map();
    await Promise.all([...pagesOf(artifacts)].map((page) => this.#readVersions(page, versions)));
    return versions;
  }

  async #readVersions(artifacts: string[], into: Versions): Promise<void> {
    try {
      const { value: states, coverage } = await this.#read((plimsoll, signal) =>
        fetchVersions(plimsoll, artifacts, signal),
      );
      for (const [artifact, value] of states) into.set(artifact, { value, coverage });
    } catch (error) {
      if (artifacts.length > 1 && error instanceof ProblemError && BAD_ID.has(error.problem.status)) {
        // Halving finds the bad ids, so that they fail alone.
        const middle = Math.floor(artifacts.length / 2);
        const halves = [artifacts.slice(0, middle), artifacts.slice(middle)];
        await Promise.all(halves.map((half) => this.#readVersions(half, into)));
      } else {
        for (const artifact of artifacts) into.set(artifact, { error });
      }
    }
  }

  /** Reads at the feed's position. While the feed is connected its node has that position, so this waits for it. */
  async #read<Value>(
    ask: (plimsoll: Plimsoll, signal: AbortSignal) => Promise<Fetched<Value>>,
    cancelled?: AbortSignal,
  ): Promise<Read<Value>> {
    for (;;) {
      // The position is taken before the wait for a turn: by then most members have reached it.
      const position = this.#feed?.position;
      const restarted = this.#feed?.restarted;
      const signal = anyOf(cancelled, restarted);
      const askedAt = performance.now();
      try {
        const { value, headers } = await this.#limit.run(() => ask(this.#at(position), signal));
        signal.throwIfAborted();
        return { value, coverage: coverageOf(askedAt - stalenessOf(headers), position, restarted) };
      } catch (error) {
        cancelled?.throwIfAborted();
        const isWaiting = position !== undefined && isProblem(error, "not-yet-replicated");
        if (!restarted?.aborted && !isWaiting) throw error;
      }
    }
  }
}

function longListWarning({ prefix }: ListSelection): string {
  return `listQuery is loading over ${LONG_LIST_ROWS} rows with the prefix "${prefix}". pageQuery loads only the first ones`;
}

function stalenessOf(headers: Headers): number {
  return freshnessOf(headers).stalenessMs ?? Number.POSITIVE_INFINITY;
}

function coverageOf(completeAsOf: number, position: string | undefined, interrupted?: AbortSignal): Coverage {
  return {
    completeAsOf,
    // A batch may still wait for its other requests, and the feed can have a gap meanwhile.
    get isFollowed(): boolean {
      return position !== undefined && !interrupted?.aborted;
    },
  };
}

async function fetchProjection(plimsoll: Plimsoll, artifact_id: string, signal: AbortSignal): Promise<Fetched<Found>> {
  try {
    const { data, headers } = await plimsoll.request("get", "/projection", { query: { artifact_id }, signal });
    const projection = data ?? null;
    return { value: { projection, committed_version: projection?.committed_version ?? null }, headers };
  } catch (error) {
    if (!isProblem(error, "not-projected")) throw error;
    const { retired_version } = error.problem;
    return { value: { projection: null, committed_version: null, retired_version }, headers: error.headers };
  }
}

function unprojected(error: unknown): { data: undefined; headers: Headers } {
  if (!isProblem(error, "not-projected")) throw error;
  return { data: undefined, headers: error.headers };
}

/** An id comes first among those that begin with it. */
async function fetchSummary(
  plimsoll: Plimsoll,
  artifact: string,
  signal: AbortSignal,
): Promise<Fetched<ProjectionSummary | undefined>> {
  const query = { prefix: artifact, limit: 1 };
  const { data, headers } = await plimsoll.request("get", "/projections", { query, signal });
  return { value: data?.items.find(({ artifact_id }) => artifact_id === artifact), headers };
}

async function fetchPage(
  plimsoll: Plimsoll,
  { prefix, order, limit, ...conditions }: ListSelection & { limit: number },
  page: string | undefined,
  signal: AbortSignal,
): Promise<Fetched<{ items: ProjectionSummary[]; next: string | undefined; groups: ListRead["groups"] }>> {
  const query = {
    limit,
    ...(order !== undefined && { order }),
    ...conditionsOf(conditions),
    ...(prefix !== "" && { prefix }),
    ...(page !== undefined && { page }),
  };
  const { data, headers } = await plimsoll.request("get", "/projections", { query, signal });
  showWarnings(data?.warnings);
  const groups = new Map(Object.entries(data?.filter_groups ?? {}));
  return { value: { items: data?.items ?? [], next: data?.next || undefined, groups }, headers };
}

async function fetchCounts(plimsoll: Plimsoll, filter: ListSelection, signal: AbortSignal): Promise<Fetched<Counts>> {
  const query = { limit: GROUPS_MAX, ...conditionsOf(filter), ...(filter.prefix !== "" && { prefix: filter.prefix }) };
  const { data, headers } = await plimsoll.request("get", "/status-groups", { query, signal });
  showWarnings(data?.warnings);
  const groups = (data?.items ?? []).map(({ group, count }) => ({ group, count }));
  return { value: { total: data?.total ?? 0, groups }, headers };
}

function showWarnings(warnings: components["schemas"]["FilterWarning"][] = []): void {
  for (const { detail, suggestion } of warnings) {
    warnOnce(suggestion.length === 0 ? detail : `${detail} Did you mean ${suggestion.join(", ")}?`);
  }
}

async function fetchVersions(
  plimsoll: Plimsoll,
  artifact_ids: string[],
  signal: AbortSignal,
): Promise<Fetched<[string, Versioned][]>> {
  const { data, headers } = await plimsoll.request("post", "/projections/cursors", { body: { artifact_ids }, signal });
  const cursors = new Map(Object.entries(data?.cursors ?? {}));
  const retired = new Map(Object.entries(data?.retired_versions ?? {}));
  const stateOf = (artifact: string): Versioned => ({
    committed_version: cursors.get(artifact)?.committed_version ?? null,
    retired_version: retired.get(artifact),
  });
  return { value: artifact_ids.map((artifact) => [artifact, stateOf(artifact)]), headers };
}

/** Limits how many requests run at a time. */
class Limit {
  readonly #waiting: (() => void)[] = [];
  #free: number;

  constructor(atOnce: number) {
    this.#free = atOnce;
  }

  async run<Value>(work: () => Promise<Value>): Promise<Value> {
    if (this.#free === 0) await new Promise<void>((resolve) => this.#waiting.push(resolve));
    else this.#free--;
    try {
      return await work();
    } finally {
      const next = this.#waiting.shift();
      if (next) next();
      else this.#free++;
    }
  }
}
