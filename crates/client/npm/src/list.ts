// The subject of a live list. It is read once, and then kept current from the events alone.

import type { ProjectionSummary } from "./client.js";
import { type Coverage, Newest } from "./newest.js";
import { type Optimistic, optimistic, type Posts } from "./posts.js";
import type { Reader } from "./reader.js";
import type { Change, Subject } from "./subjects.js";
import type { Versioned } from "./versions.js";

const ROW_FIELDS = ["artifact_id", "committed_version", "status", "group", "since", "title", "url"] as const;

/** An artifact in a live list. */
export type ListRow = Optimistic<Pick<ProjectionSummary, (typeof ROW_FIELDS)[number]>>;

/** For each list that a query has shown, the same without the page's pending posts. */
const CONFIRMED = new WeakMap<readonly ListRow[], readonly ListRow[]>();

/** A retired artifact keeps its entry, so that a node that lags cannot bring it back. */
interface Entry {
  newest: Newest;
  row: ListRow | undefined;
}

export class ListSubject implements Subject<readonly ListRow[]> {
  readonly #prefix: string;
  readonly #entries = new Map<string, Entry>();
  /** `complete`: no artifact can be missing. `doubtful`: the list has to be read again. */
  #state: "unread" | "doubtful" | "complete" = "unread";
  /** Counts the events that could not be applied. Those of nodes before 0.1.7 lack `since`. */
  #skippedEvents = 0;
  #summary: { rows: readonly ListRow[]; isFollowed: boolean } = { rows: [], isFollowed: true };
  #hasChanged = false;

  constructor(prefix: string) {
    this.#prefix = prefix;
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

  poll(reader: Reader, signal: AbortSignal): Promise<void> {
    return this.#read(reader, signal);
  }

  withPosts(data: readonly ListRow[], posts: Posts, shown: readonly ListRow[] = []): readonly ListRow[] {
    const artifacts = [...posts.artifacts].filter((artifact) => artifact.startsWith(this.#prefix));
    if (artifacts.length === 0) return data;
    const rows = byId(data);
    const shownRows = byId(shown.filter((row) => row.optimistic !== undefined));
    for (const artifact_id of artifacts) {
      const confirmed = rows.get(artifact_id) ?? null;
      const version = confirmed?.committed_version ?? this.#entries.get(artifact_id)?.newest.retiredVersion;
      const pending = posts.pendingFields(artifact_id, version);
      if (pending === undefined) continue;
      // Only the node knows the rules for groups.
      const group = pending.status && { group: data.find(({ status }) => status === pending.status)?.group };
      const row = optimistic(confirmed, { artifact_id }, { ...pending, ...group }, shownRows.get(artifact_id));
      if (row !== undefined) rows.set(artifact_id, row);
    }
    const all = [...rows.values()].sort(compareIds);
    const isSame = (other: readonly ListRow[]) =>
      other.length === all.length && all.every((row, index) => row === other[index]);
    return [shown, data].find(isSame) ?? all;
  }

  withoutPosts(shown: readonly ListRow[]): readonly ListRow[] {
    let confirmed = CONFIRMED.get(shown);
    if (confirmed === undefined) {
      const hasPosts = shown.some((row) => row.optimistic !== undefined);
      confirmed = hasPosts ? shown.flatMap((row) => (row.optimistic ? (row.optimistic.confirmed ?? []) : row)) : shown;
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
    if (change.committed_version !== null && change.since === undefined) {
      this.#skippedEvents += 1;
      this.#doubt();
      return;
    }
    const entry = this.#entryToChange(change.artifact_id);
    if (entry.newest.noteEvent(change)) setRow(entry, change);
  }

  noteGap(): void {
    for (const { newest } of this.#entries.values()) newest.noteGap();
    this.#doubt();
  }

  forget(): void {
    this.#entries.clear();
    this.#hasChanged = true;
    this.#state = "unread";
  }

  #doubt(): void {
    if (this.#state === "complete") this.#state = "doubtful";
  }

  async #read(reader: Reader, signal?: AbortSignal): Promise<void> {
    const skippedBefore = this.#skippedEvents;
    const { value: items, coverage } = await reader.list(this.#prefix, signal);
    const absent = new Set(this.#entries.keys());
    for (const item of items) {
      absent.delete(item.artifact_id);
      this.#noteResponse(item.artifact_id, item, coverage);
    }
    for (const artifact of absent) this.#noteResponse(artifact, { committed_version: null }, coverage);
    const isComplete = coverage.isFollowed && this.#skippedEvents === skippedBefore;
    if (isComplete) this.#state = "complete";
    else if (this.#state === "unread") this.#state = "doubtful";
    // The list does not say whether an artifact was retired, or has not reached that node yet. Its cursor does.
    const unexplained = [...absent].filter((artifact) => this.#entries.get(artifact)?.row !== undefined);
    await Promise.all(unexplained.map((artifact) => this.#checkRetirement(reader, artifact)));
  }

  async #checkRetirement(reader: Reader, artifact: string): Promise<void> {
    const { value, coverage } = await reader.version(artifact);
    if (value.committed_version === null) this.#noteResponse(artifact, value, coverage);
  }

  #noteResponse(artifact: string, state: Versioned, coverage: Coverage): void {
    const entry = this.#entryToChange(artifact);
    if (entry.newest.noteResponse(state, coverage)) setRow(entry, state);
  }

  #entryToChange(artifact: string): Entry {
    const entry = this.#entries.get(artifact) ?? { newest: new Newest(), row: undefined };
    this.#entries.set(artifact, entry);
    this.#hasChanged = true;
    return entry;
  }

  /** Goes through the entries only on demand, so that an event costs the same in a list of any length. */
  #summarize(): { rows: readonly ListRow[]; isFollowed: boolean } {
    if (!this.#hasChanged) return this.#summary;
    this.#hasChanged = false;
    const entries = [...this.#entries.values()];
    const rows = entries.map(({ row }) => row).filter((row) => row !== undefined);
    rows.sort(compareIds);
    this.#summary = {
      rows: areSameRows(rows, this.#summary.rows) ? this.#summary.rows : rows,
      isFollowed: entries.every(({ newest }) => newest.isFollowed),
    };
    return this.#summary;
  }
}

function byId(rows: readonly ListRow[]): Map<string, ListRow> {
  return new Map(rows.map((row) => [row.artifact_id, row]));
}

function compareIds(one: ListRow, other: ListRow): number {
  return one.artifact_id < other.artifact_id ? -1 : 1;
}

/** An unchanged row stays the same object, so that a memoized component need not render it again. */
function setRow(entry: Entry, state: Versioned & Partial<Record<keyof ListRow, unknown>>): void {
  if (state.committed_version === null) {
    entry.row = undefined;
    return;
  }
  const fields = ROW_FIELDS.filter((field) => state[field] !== undefined);
  const row = Object.fromEntries(fields.map((field) => [field, state[field]])) as ListRow;
  if (!isSameRow(row, entry.row)) entry.row = row;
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
