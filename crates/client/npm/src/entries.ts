// What a live list knows of each artifact, and its rows in their order.
//
// The node applies a filter to reads, but not to the feed. So there are also entries for artifacts that are retired or do not
// belong in the list, and their versions keep an older response from bringing a row back. Only the latest of those are kept.

import { Newest } from "./newest.js";
import type { Compare } from "./order.js";
import type { ListRow } from "./rows.js";

/** How many entries without a place in the list are kept. The feed's position protects later reads from older ones. */
const UNLISTED_MAX = 2_000;

export interface Entry {
  readonly artifact: string;
  readonly newest: Newest;
  row: ListRow | undefined;
  /** Whether it has a row that belongs in the list. */
  isListed: boolean;
}

export class Entries {
  readonly #compare: Compare;
  readonly #all = new Map<string, Entry>();
  /** The entries that may have changed since `#rows` was made, each with the row that it has there. */
  readonly #changed = new Map<Entry, ListRow | undefined>();
  /** The oldest change comes first. */
  readonly #unlisted = new Set<Entry>();
  readonly #unfollowed = new Set<Entry>();
  #rows: readonly ListRow[] = [];

  constructor(compare: Compare) {
    this.#compare = compare;
  }

  /** It is the same array until it changes. */
  get rows(): readonly ListRow[] {
    this.#applyChanges();
    return this.#rows;
  }

  /** Whether the feed will report the next version of each. */
  get areFollowed(): boolean {
    this.#applyChanges();
    return this.#unfollowed.size === 0;
  }

  /** Whether so many changes wait that applying them costs little for each. */
  get hasBacklog(): boolean {
    return this.#changed.size > UNLISTED_MAX + this.#rows.length;
  }

  get artifacts(): string[] {
    return [...this.#all.keys()];
  }

  get(artifact: string): Readonly<Entry> | undefined {
    return this.#all.get(artifact);
  }

  toChange(artifact: string): Entry {
    const entry = this.#all.get(artifact) ?? { artifact, newest: new Newest(), row: undefined, isListed: false };
    this.#all.set(artifact, entry);
    if (!this.#changed.has(entry)) this.#changed.set(entry, entry.isListed ? entry.row : undefined);
    return entry;
  }

  /** Drops the oldest entries without a place in the list, except those of some artifacts. */
  prune(kept: Iterable<string>): void {
    this.#applyChanges();
    if (this.#unlisted.size <= UNLISTED_MAX) return;
    const isKept = new Set(kept);
    for (const entry of [...this.#unlisted].slice(0, -UNLISTED_MAX / 2)) {
      if (isKept.has(entry.artifact)) continue;
      this.#all.delete(entry.artifact);
      this.#unlisted.delete(entry);
      this.#unfollowed.delete(entry);
    }
  }

  #applyChanges(): void {
    const removed: ListRow[] = [];
    const added: ListRow[] = [];
    for (const [entry, before] of this.#changed) {
      const now = entry.isListed ? entry.row : undefined;
      if (before !== now && before !== undefined) removed.push(before);
      if (before !== now && now !== undefined) added.push(now);
      this.#unlisted.delete(entry);
      if (!entry.isListed) this.#unlisted.add(entry);
      if (entry.newest.isFollowed) this.#unfollowed.delete(entry);
      else this.#unfollowed.add(entry);
    }
    this.#changed.clear();
    if (removed.length === 0 && added.length === 0) return;
    this.#rows = this.#merged(removed, added);
  }

  /** Only the rows that have changed are compared. The others are copied. */
  #merged(removed: ListRow[], added: ListRow[]): ListRow[] {
    const before = this.#rows;
    const gaps = removed.map((row) => this.#placeOf(row)).sort((one, other) => other - one);
    const rows = new Array<ListRow>(before.length - removed.length + added.length);
    let [from, to] = [0, 0];
    const copyUpTo = (end: number): void => {
      for (; from < end; from++) {
        if (from === gaps[gaps.length - 1]) gaps.pop();
        else rows[to++] = before[from] as ListRow;
      }
    };
    for (const row of added.sort(this.#compare)) {
      copyUpTo(this.#placeOf(row));
      rows[to++] = row;
    }
    copyUpTo(before.length);
    return rows;
  }

  /** The number of rows that come before a row. */
  #placeOf(row: ListRow): number {
    let [low, high] = [0, this.#rows.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#compare(this.#rows[middle] as ListRow, row) < 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}
