// The subject of a live list. It is read once, and then kept current from the events alone.
//
// A list with a limit holds only the beginning: all matching rows up to its last one. That is one more condition of its filter.

import { Entries, type Entry } from "./entries.js";
import { optimistic, type PendingFields } from "./fields.js";
import { hasConditions, type ListSelection, matches } from "./filter.js";
import type { Coverage } from "./newest.js";
import { type Compare, comparison } from "./order.js";
import type { Posts } from "./posts.js";
import type { ListRead, Reader } from "./reader.js";
import { areIdentical, areSameRows, type Index, indexOf, isSameRow, type ListRow, rowOf } from "./rows.js";
import type { Change, Subject } from "./subjects.js";
import { isOlderState, type Versioned } from "./versions.js";

/** For each list that a query has shown, the same without the page's pending posts. */
const CONFIRMED = new WeakMap<readonly ListRow[], readonly ListRow[]>();

/** The lists that have only the node's rows. The page cannot have edited them. */
const UNEDITED = new WeakSet<readonly ListRow[]>();

/** The pending fields from which each optimistic row was made. */
const SOURCES = new WeakMap<ListRow, PendingFields>();

export class ListSubject implements Subject<readonly ListRow[]> {
  readonly #selection: ListSelection;
  readonly #compare: Compare;
  /** The group of each spelling in the conditions, as of the latest read. */
  #groups: ReadonlyMap<string, string> = new Map();
  readonly #posts: Posts | undefined;
  #entries: Entries;
  /** `complete`: no artifact can be missing. `doubtful`: the list has to be read again. */
  #state: "unread" | "doubtful" | "complete" = "unread";
  /** The rows after this one are unknown. It need not be in the list any more. */
  #last: ListRow | undefined;
  #runningReads = 0;

  constructor(selection: ListSelection, posts?: Posts) {
    this.#selection = selection;
    this.#compare = comparison(selection.order);
    this.#entries = new Entries(this.#compare);
    this.#posts = posts;
  }

  /** Whether further rows may follow the latest ones. */
  get isPart(): boolean {
    return this.#last !== undefined;
  }

  isCurrent(data: readonly ListRow[]): boolean {
    return this.#state === "complete" && areSameRows(data, this.#rows()) && this.#entries.areFollowed;
  }

  isSuperseded(data: readonly ListRow[]): boolean {
    return this.#state !== "unread" && !areSameRows(data, this.#rows());
  }

  /** A row that the page has edited stays until that row itself has a new version. */
  latest(shown: readonly ListRow[] = []): readonly ListRow[] | undefined {
    if (this.#state === "unread") return undefined;
    const rows = this.#rows();
    if (areSameRows(shown, rows)) return shown;
    if (UNEDITED.has(shown)) return rows;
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
      rows[place] = this.#belongs(row) ? row : undefined;
    }
    const all = rows.filter((row) => row !== undefined);
    if (rows.length > data.length || this.#selection.order !== undefined) all.sort(this.#compare);
    if (areIdentical(all, shown) && areSameRows(this.withoutPosts(shown), data)) return shown;
    if (areIdentical(all, data)) return data;
    // A row that a post takes out of the list leaves no trace in it.
    CONFIRMED.set(all, data);
    return all;
  }

  withoutPosts(shown: readonly ListRow[]): readonly ListRow[] {
    let confirmed = UNEDITED.has(shown) ? shown : CONFIRMED.get(shown);
    if (confirmed === undefined) {
      const hasPosts = shown.some((row) => row.optimistic !== undefined);
      const confirmedRow = (row: ListRow) => (row.optimistic ? row.optimistic.confirmed : row);
      const confirmedRows = () => shown.map(confirmedRow).filter((row) => this.#belongs(row));
      confirmed = hasPosts ? confirmedRows().sort(this.#compare) : shown;
      CONFIRMED.set(shown, confirmed);
    }
    return confirmed;
  }

  async fetch(reader: Reader, _shown: unknown, signal?: AbortSignal): Promise<readonly ListRow[]> {
    // A change of user in between leaves the list unread.
    do await this.#read(reader, signal);
    while (this.#state === "unread");
    return this.#rows();
  }

  noteChange(change: Change): void {
    const entry = this.#entries.toChange(change.artifact_id);
    if (entry.newest.noteEvent(change)) this.#setRow(entry, rowOf(change));
    // A query that is disabled, or has failed, never asks for the rows.
    if (this.#entries.hasBacklog) this.#rows();
  }

  noteGap(): void {
    for (const artifact of this.#entries.artifacts) this.#entries.toChange(artifact).newest.noteGap();
    if (this.#state === "complete") this.#state = "doubtful";
  }

  forget(): void {
    this.#entries = new Entries(this.#compare);
    this.#last = undefined;
    this.#state = "unread";
  }

  get #isFiltered(): boolean {
    return hasConditions(this.#selection) || this.#selection.limit !== undefined;
  }

  #belongs(row: ListRow | null | undefined): row is ListRow {
    if (row === null || row === undefined || !matches(this.#selection, this.#groups, row)) return false;
    return this.#last === undefined || this.#compare(row, this.#last) <= 0;
  }

  /** Events only mark their entries, so that each costs the same in a list of any length. Here they take effect. */
  #rows(): readonly ListRow[] {
    const { limit = Number.POSITIVE_INFINITY } = this.#selection;
    const all = this.#entries.rows;
    if (all.length > limit) {
      this.#last = all[limit - 1];
      for (const { artifact_id } of all.slice(limit)) this.#entries.toChange(artifact_id).isListed = false;
    }
    // A response may lack any change since its request.
    if (this.#runningReads === 0) this.#entries.prune(this.#posts?.artifacts ?? []);
    const { rows } = this.#entries;
    UNEDITED.add(rows);
    return rows;
  }

  #postedArtifacts(posts: Posts | undefined): string[] {
    return [...(posts?.artifacts ?? [])].filter((artifact) => artifact.startsWith(this.#selection.prefix));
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
    this.#runningReads += 1;
    try {
      const missed = this.#noteList(await reader.list(this.#selection, signal));
      const posted = new Set(this.#postedArtifacts(this.#posts));
      const checks = missed.map(async (artifact) => {
        const isInDoubt = this.#entries.get(artifact)?.isListed || (this.#isFiltered && posted.has(artifact));
        if (isInDoubt) await this.#explainAbsence(reader, artifact);
        else if (this.#isFiltered) await this.#readUnlistedVersion(reader, artifact);
      });
      await Promise.all(checks);
    } finally {
      this.#runningReads -= 1;
    }
  }

  /** Returns the artifacts that the response lacks, although they were listed or have a pending post. */
  #noteList({ value: items, isPart, groups, coverage }: ListRead): string[] {
    this.#groups = groups;
    this.#last = isPart
      ? items
          .flatMap((item) => rowOf(item) ?? [])
          .sort(this.#compare)
          .at(-1)
      : undefined;
    const posted = new Set(this.#isFiltered ? this.#postedArtifacts(this.#posts) : []);
    const absent = new Set([...this.#entries.artifacts, ...posted]);
    for (const item of items) {
      absent.delete(item.artifact_id);
      this.#noteResponse(item.artifact_id, item, coverage);
    }
    const missed = [...absent].filter((artifact) => this.#relist(artifact) || posted.has(artifact));
    for (const artifact of absent) this.#noteAbsence(artifact, coverage);
    if (coverage.isFollowed) this.#state = "complete";
    else if (this.#state === "unread") this.#state = "doubtful";
    return missed;
  }

  /** Events may have come before the node has told the groups, or the last row. Returns whether it is listed now. */
  #relist(artifact: string): boolean {
    const entry = this.#entries.toChange(artifact);
    entry.isListed = (entry.isListed || entry.newest.isFollowed) && this.#belongs(entry.row);
    return entry.isListed;
  }

  #noteAbsence(artifact: string, coverage: Coverage): void {
    const entry = this.#entries.toChange(artifact);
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
    this.#entries.toChange(artifact).newest.noteResponse(value, coverage);
  }

  #noteResponse(artifact: string, state: Versioned, coverage: Coverage): void {
    const entry = this.#entries.toChange(artifact);
    this.#setRow(entry, entry.newest.noteResponse(state, coverage) ? rowOf(state) : entry.row);
  }

  /** An unchanged row stays the same object, so that a memoized component need not render it again. */
  #setRow(entry: Entry, row: ListRow | undefined): void {
    if (row === undefined || !isSameRow(row, entry.row)) entry.row = row;
    entry.isListed = this.#belongs(entry.row);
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

function byId(rows: readonly ListRow[]): Map<string, ListRow> {
  return new Map(rows.map((row) => [row.artifact_id, row]));
}
