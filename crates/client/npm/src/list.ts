// The subject of a live list. It is read once, and then kept current from the events alone.
//
// The node applies a filter to reads, but not to the feed. So the list also has entries for artifacts that do
// not match, and their versions keep an older response from bringing a row back.

import type { ProjectionSummary } from "./client.js";
import { type Optimistic, optimistic, type PendingFields } from "./fields.js";
import { type Conditions, hasConditions, matches } from "./filter.js";
import { type Coverage, Newest } from "./newest.js";
import type { Posts } from "./posts.js";
import type { Reader } from "./reader.js";
import type { Change, Subject } from "./subjects.js";
import { isOlderState, type Versioned } from "./versions.js";

const ROW_FIELDS = [
  "artifact_id",
  "committed_version",
  "status",
  "group",
  "since",
  "title",
  "url",
  "attributes",
] as const;

/** An artifact in a live list. It may lack `group` while it shows a pending status, because only the node knows the groups. */
export type ListRow = Optimistic<
  Pick<ProjectionSummary, Exclude<(typeof ROW_FIELDS)[number], "group">> & { group?: string }
>;

/** For each list that a query has shown, the same without the page's pending posts. */
const CONFIRMED = new WeakMap<readonly ListRow[], readonly ListRow[]>();

/** The pending fields from which each optimistic row was made. */
const SOURCES = new WeakMap<ListRow, PendingFields>();

/** For each list that was searched, the place of each artifact and the group of each status. */
const INDEXES = new WeakMap<readonly ListRow[], Index>();

interface Index {
  places: Map<string, number>;
  groups: Map<string, ListRow["group"]>;
}

/** A retired artifact keeps its entry, so that a node that lags cannot bring it back. */
interface Entry {
  newest: Newest;
  row: ListRow | undefined;
  /** Whether it has a row that matches the filter. */
  isListed: boolean;
}

export class ListSubject implements Subject<readonly ListRow[]> {
  readonly #prefix: string;
  readonly #conditions: Conditions;
  /** The group of each spelling in the conditions, as of the latest read. */
  #groups: ReadonlyMap<string, string> = new Map();
  readonly #posts: Posts | undefined;
  readonly #entries = new Map<string, Entry>();
  /** `complete`: no artifact can be missing. `doubtful`: the list has to be read again. */
  #state: "unread" | "doubtful" | "complete" = "unread";
  #summary: { rows: readonly ListRow[]; isFollowed: boolean } = { rows: [], isFollowed: true };
  #hasChanged = false;

  constructor(prefix: string, conditions: Conditions, posts?: Posts) {
    this.#prefix = prefix;
    this.#conditions = conditions;
    this.#posts = posts;
  }

  isCurrent(data: readonly ListRow[]): boolean {
    if (this.#state !== "complete") return false;
    const { rows, isFollowed } = this.#summarize();
    return isFollowed && areSameRows(data, rows);
  }

  isSuperseded(data: readonly ListRow[]): boolean {
    return this.#state !== "unread" && !areSameRows(data, this.#summarize().rows);
  }

  /** A row that the page has edited stays until that row itself has a new version. */
  latest(shown: readonly ListRow[] = []): readonly ListRow[] | undefined {
    if (this.#state === "unread") return undefined;
    const { rows } = this.#summarize();
    if (areSameRows(shown, rows)) return shown;
    const isEdited = (row: ListRow): boolean => {
      const newest = this.#entries.get(row.artifact_id)?.row;
      return row !== newest && isSameRow(row, newest);
    };
    const edited = byId(shown.filter(isEdited));
    return edited.size === 0 ? rows : rows.map((row) => edited.get(row.artifact_id) ?? row);
  }

  knownVersion(artifact: string): string | undefined {
    const newest = this.#entries.get(artifact)?.newest;
    return newest?.version ?? newest?.retiredVersion;
  }

  poll(reader: Reader, signal: AbortSignal): Promise<void> {
    return this.#read(reader, signal);
  }

  withPosts(data: readonly ListRow[], posts: Posts, shown: readonly ListRow[] = []): readonly ListRow[] {
    const artifacts = this.#postedArtifacts(posts);
    if (artifacts.length === 0) return data;
    const { places, groups } = indexOf(data);
    const shownRows = byId(shown.filter((row) => row.optimistic !== undefined));
    const rows: (ListRow | undefined)[] = [...data];
    for (const artifact_id of artifacts) {
      const place = places.get(artifact_id) ?? rows.length;
      const listed = data[place];
      const confirmed = listed ?? this.#unlistedRow(artifact_id, posts);
      const version = listed?.committed_version ?? this.#unlistedVersion(artifact_id);
      const isRetired = listed === undefined && this.#entries.get(artifact_id)?.newest.version === null;
      const pending = posts.pendingFields(artifact_id, version, isRetired ? null : confirmed);
      if (pending === undefined) continue;
      const row = rowWith(confirmed, artifact_id, pending, groups, shownRows.get(artifact_id));
      rows[place] = this.#matches(row) ? row : undefined;
    }
    const all = rows.filter((row) => row !== undefined);
    if (rows.length > data.length) all.sort(compareIds);
    const isSame = (other: readonly ListRow[]) =>
      other.length === all.length && all.every((row, index) => row === other[index]);
    if (isSame(shown) && areSameRows(this.withoutPosts(shown), data)) return shown;
    if (isSame(data)) return data;
    // A row that a post takes out of the list leaves no trace in it.
    CONFIRMED.set(all, data);
    return all;
  }

  withoutPosts(shown: readonly ListRow[]): readonly ListRow[] {
    let confirmed = CONFIRMED.get(shown);
    if (confirmed === undefined) {
      const hasPosts = shown.some((row) => row.optimistic !== undefined);
      const confirmedRow = (row: ListRow) => (row.optimistic ? row.optimistic.confirmed : row);
      confirmed = hasPosts ? shown.map(confirmedRow).filter((row) => this.#matches(row)) : shown;
      CONFIRMED.set(shown, confirmed);
    }
    return confirmed;
  }

  async fetch(reader: Reader, _shown: unknown, signal?: AbortSignal): Promise<readonly ListRow[]> {
    // A change of user in between leaves the list unread.
    do await this.#read(reader, signal);
    while (this.#state === "unread");
    return this.#summarize().rows;
  }

  noteChange(change: Change): void {
    const entry = this.#entryToChange(change.artifact_id);
    if (entry.newest.noteEvent(change)) this.#setRow(entry, rowOf(change));
  }

  noteGap(): void {
    for (const { newest } of this.#entries.values()) newest.noteGap();
    if (this.#state === "complete") this.#state = "doubtful";
  }

  forget(): void {
    this.#entries.clear();
    this.#hasChanged = true;
    this.#state = "unread";
  }

  get #isFiltered(): boolean {
    return hasConditions(this.#conditions);
  }

  #matches(row: ListRow | null | undefined): row is ListRow {
    return row !== null && row !== undefined && matches(this.#conditions, this.#groups, row);
  }

  #postedArtifacts(posts: Posts | undefined): string[] {
    return [...(posts?.artifacts ?? [])].filter((artifact) => artifact.startsWith(this.#prefix));
  }

  /** The newest known row of an artifact that the filter leaves out. */
  #unlistedRow(artifact: string, posts: Posts): ListRow | null {
    if (!this.#isFiltered) return null;
    const own = this.#entries.get(artifact)?.row;
    const other = posts.rowBefore(artifact);
    const known = { committed_version: this.#unlistedVersion(artifact) ?? null };
    if (other === undefined || isOlderState(other, known)) return own ?? null;
    return own === undefined || isOlderState(own, other) ? other : own;
  }

  /** The version with which an artifact was retired, or does not match. */
  #unlistedVersion(artifact: string): string | undefined {
    return this.#entries.get(artifact)?.isListed ? undefined : this.knownVersion(artifact);
  }

  async #read(reader: Reader, signal?: AbortSignal): Promise<void> {
    const { value: items, groups, coverage } = await reader.list({ prefix: this.#prefix, ...this.#conditions }, signal);
    this.#setGroups(groups);
    const posted = new Set(this.#isFiltered ? this.#postedArtifacts(this.#posts) : []);
    const absent = new Set([...this.#entries.keys(), ...posted]);
    for (const item of items) {
      absent.delete(item.artifact_id);
      this.#noteResponse(item.artifact_id, item, coverage);
    }
    const missed = [...absent].filter((artifact) => this.#entries.get(artifact)?.isListed || posted.has(artifact));
    for (const artifact of absent) this.#noteAbsence(artifact, coverage);
    if (coverage.isFollowed) this.#state = "complete";
    else if (this.#state === "unread") this.#state = "doubtful";
    const checks = missed.map(async (artifact) => {
      if (this.#entries.get(artifact)?.isListed || posted.has(artifact)) await this.#explainAbsence(reader, artifact);
      else if (this.#isFiltered) await this.#readUnlistedVersion(reader, artifact);
    });
    await Promise.all(checks);
  }

  /** Events may have come before the node has told the groups. */
  #setGroups(groups: ReadonlyMap<string, string>): void {
    if (groups.size === 0) return;
    this.#groups = groups;
    for (const entry of this.#entries.values()) entry.isListed = this.#matches(entry.row);
    this.#hasChanged = true;
  }

  #noteAbsence(artifact: string, coverage: Coverage): void {
    const entry = this.#entryToChange(artifact);
    if (entry.isListed) {
      this.#noteResponse(artifact, { committed_version: null }, coverage);
      return;
    }
    // It still does not match, but may have changed in other ways.
    if (!entry.newest.isFollowed) entry.row = undefined;
    entry.newest.noteAgreement(coverage);
  }

  /** The list does not say whether an artifact was retired, no longer matches, or has not reached that node yet. */
  async #explainAbsence(reader: Reader, artifact: string): Promise<void> {
    const { value, coverage } = await reader.version(artifact);
    if (value.committed_version === null) {
      this.#noteResponse(artifact, value, coverage);
      return;
    }
    const known = this.#entries.get(artifact)?.row;
    const hasNews =
      known === undefined || (value.committed_version !== known.committed_version && !isOlderState(value, known));
    if (!this.#isFiltered || !hasNews) return;
    const summary = await reader.summary(artifact);
    if (summary.value !== undefined) this.#noteResponse(artifact, summary.value, summary.coverage);
  }

  /** For a row that has certainly left. If it has returned since, the next event or poll has this version or a later one. */
  async #readUnlistedVersion(reader: Reader, artifact: string): Promise<void> {
    const { value, coverage } = await reader.version(artifact);
    if (this.#entries.get(artifact)?.newest.version !== null) return;
    this.#entryToChange(artifact).newest.noteResponse(value, coverage);
  }

  #noteResponse(artifact: string, state: Versioned, coverage: Coverage): void {
    const entry = this.#entryToChange(artifact);
    if (entry.newest.noteResponse(state, coverage)) this.#setRow(entry, rowOf(state));
  }

  /** An unchanged row stays the same object, so that a memoized component need not render it again. */
  #setRow(entry: Entry, row: ListRow | undefined): void {
    if (row === undefined || !isSameRow(row, entry.row)) entry.row = row;
    entry.isListed = this.#matches(row);
  }

  #entryToChange(artifact: string): Entry {
    const entry = this.#entries.get(artifact) ?? { newest: new Newest(), row: undefined, isListed: false };
    this.#entries.set(artifact, entry);
    this.#hasChanged = true;
    return entry;
  }

  /** Goes through the entries only on demand, so that an event costs the same in a list of any length. */
  #summarize(): { rows: readonly ListRow[]; isFollowed: boolean } {
    if (!this.#hasChanged) return this.#summary;
    this.#hasChanged = false;
    const entries = [...this.#entries.values()];
    const rows = entries.map(({ row, isListed }) => (isListed ? row : undefined)).filter((row) => row !== undefined);
    rows.sort(compareIds);
    this.#summary = {
      rows: areSameRows(rows, this.#summary.rows) ? this.#summary.rows : rows,
      isFollowed: entries.every(({ newest }) => newest.isFollowed),
    };
    return this.#summary;
  }
}

/** Each edit goes through the rows of all pending edits, so one that has not changed must cost little. */
function rowWith(
  confirmed: ListRow | null,
  artifact_id: string,
  pending: PendingFields,
  groups: Index["groups"],
  shown: ListRow | undefined,
): ListRow | undefined {
  // Only the node knows the rules for groups.
  const group = pending.status === undefined ? confirmed?.group : groups.get(pending.status);
  const isUnchanged =
    shown?.optimistic?.confirmed === confirmed && SOURCES.get(shown) === pending && shown.group === group;
  if (isUnchanged) return shown;
  const blank = { artifact_id, since: "" };
  const row = optimistic(confirmed, blank, { ...pending, ...(pending.status && { group }) }, shown);
  if (row !== undefined) SOURCES.set(row, pending);
  return row;
}

export function findListRow(rows: readonly ListRow[], artifact: string): ListRow | undefined {
  return rows[indexOf(rows).places.get(artifact) ?? rows.length];
}

function indexOf(rows: readonly ListRow[]): Index {
  let index = INDEXES.get(rows);
  if (index === undefined) {
    index = { places: new Map(), groups: new Map() };
    for (const [place, { artifact_id, status, group }] of rows.entries()) {
      index.places.set(artifact_id, place);
      index.groups.set(status, group);
    }
    INDEXES.set(rows, index);
  }
  return index;
}

function byId(rows: readonly ListRow[]): Map<string, ListRow> {
  return new Map(rows.map((row) => [row.artifact_id, row]));
}

function compareIds(one: ListRow, other: ListRow): number {
  return one.artifact_id < other.artifact_id ? -1 : 1;
}

/** The fields that a list has of an event, an item or a projection; `undefined` if the artifact is not projected. */
export function rowOf(state: Versioned & Partial<Record<keyof ListRow, unknown>>): ListRow | undefined {
  if (state.committed_version === null) return undefined;
  const fields = ROW_FIELDS.filter((field) => state[field] !== undefined);
  return Object.fromEntries(fields.map((field) => [field, state[field]])) as ListRow;
}

/** `since` can move earlier under the same version. */
function isSameRow(one: ListRow, other: ListRow | undefined): boolean {
  if (one === other) return true;
  return (
    one.artifact_id === other?.artifact_id &&
    one.committed_version === other.committed_version &&
    one.since === other.since
  );
}

function areSameRows(one: readonly ListRow[], other: readonly ListRow[]): boolean {
  if (one === other) return true;
  return one.length === other.length && one.every((row, index) => isSameRow(row, other[index]));
}
