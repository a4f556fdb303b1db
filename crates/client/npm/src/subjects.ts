// What live queries are about: the cursor, the projection or the row of an artifact. Lists and counts have files of their own.

import type { Cursor, Projection } from "./client.js";
import { TIME_LENGTH } from "./clock.js";
import { type Optimistic, optimistic } from "./fields.js";
import type { components } from "./generated/api.js";
import { Newest } from "./newest.js";
import type { Posts } from "./posts.js";
import type { Reader } from "./reader.js";
import { isSameRow, type ListRow, rowOf } from "./rows.js";
import { isOlder, type Versioned } from "./versions.js";

export type Change = components["schemas"]["Change"];

/** Knows the newest version of what a query shows. It keeps nothing about fetches, so a lost fetch cannot mislead it. */
export interface Subject<Data> {
  /** Whether data has the newest known version, and the feed will report the next one. */
  isCurrent(data: Data): boolean;
  /** Whether a poll has shown that data is not the newest. */
  isSuperseded(data: Data): boolean;
  /** The newest data, if that is known without a request. What is unchanged in `shown` stays the same object. */
  latest(shown?: Data): Data | undefined;
  /** The newest known version of an artifact, which may be that of its deletion. */
  knownVersion(artifact: string): string | undefined;
  /** Looks for a new version, while there is no feed. */
  poll(reader: Reader, signal: AbortSignal): Promise<void>;
  /** Data as the page's own posts will leave it. Where `shown` has that already, it stays the same object. */
  withPosts(data: Data, posts: Posts, shown: Data | undefined): Data;
  /** Undoes `withPosts`. */
  withoutPosts(shown: Data): Data;
  /** `shown` is the data that the query has now, from any source. */
  fetch(reader: Reader, shown: Data | undefined, signal?: AbortSignal): Promise<Data>;
  noteChange(change: Change): void;
  /** Changes may have been missed. */
  noteGap(): void;
  /** What is known may belong to another tenant. */
  forget(): void;
}

abstract class ArtifactSubject {
  protected readonly artifact: string;
  protected newest = new Newest();

  constructor(artifact: string) {
    this.artifact = artifact;
  }

  isCurrent(data: Versioned | null): boolean {
    return this.newest.isFollowed && this.isNewest(data);
  }

  isSuperseded(data: Versioned | null): boolean {
    return this.newest.version !== undefined && !this.isNewest(data);
  }

  knownVersion(): string | undefined {
    return this.newest.version ?? this.newest.retiredVersion;
  }

  poll(reader: Reader): Promise<void> {
    return this.readVersion(reader);
  }

  noteChange(change: Change): void {
    this.newest.noteEvent(change);
  }

  noteGap(): void {
    this.newest.noteGap();
  }

  forget(): void {
    this.newest = new Newest();
  }

  protected isNewest(data: Versioned | null): boolean {
    return (data === null ? null : data.committed_version) === this.newest.version;
  }

  protected async readVersion(reader: Reader): Promise<void> {
    const { value, coverage } = await reader.version(this.artifact);
    this.newest.noteResponse(value, coverage);
  }
}

export class CursorSubject extends ArtifactSubject implements Subject<Cursor | null> {
  #cursor: Cursor | undefined;

  latest(): Cursor | null | undefined {
    const { version } = this.newest;
    if (version === null || version === undefined) return version;
    if (this.#cursor?.committed_version !== version) {
      this.#cursor = {
        artifact_id: this.artifact,
        committed_version: version,
        updated_at: version.slice(0, TIME_LENGTH),
      };
    }
    return this.#cursor;
  }

  /** A post has no version until the node has accepted it. */
  withPosts(data: Cursor | null): Cursor | null {
    return data;
  }

  withoutPosts(shown: Cursor | null): Cursor | null {
    return shown;
  }

  async fetch(reader: Reader): Promise<Cursor | null> {
    do await this.readVersion(reader);
    while (this.newest.version === undefined);
    return this.latest() ?? null;
  }
}

export class RowSubject extends ArtifactSubject implements Subject<ListRow | null> {
  #row: ListRow | undefined;

  /** Takes the row of another query, until a node has answered. Returns the newest row. */
  borrow(row: ListRow): ListRow | null {
    if (this.newest.noteResponse(row, { isFollowed: false, completeAsOf: Number.NEGATIVE_INFINITY })) this.#setRow(row);
    return this.#row ?? null;
  }

  latest(): ListRow | null | undefined {
    return this.newest.version === undefined ? undefined : (this.#row ?? null);
  }

  withPosts(data: ListRow | null, posts: Posts, shown: ListRow | null | undefined): ListRow | null {
    const pending = posts.pendingFields(this.artifact, data?.committed_version ?? this.newest.retiredVersion, data);
    if (pending === undefined) return data;
    return optimistic(data, { artifact_id: this.artifact, since: "" }, pending, shown) ?? data;
  }

  withoutPosts(shown: ListRow | null): ListRow | null {
    return shown?.optimistic === undefined ? shown : shown.optimistic.confirmed;
  }

  override async poll(reader: Reader, signal?: AbortSignal): Promise<void> {
    const { value, coverage } = await reader.projection(this.artifact, signal);
    if (this.newest.noteResponse(value, coverage)) this.#setRow(value.projection ?? value);
  }

  async fetch(reader: Reader, _shown: unknown, signal?: AbortSignal): Promise<ListRow | null> {
    do await this.poll(reader, signal);
    while (this.newest.version === undefined);
    return this.#row ?? null;
  }

  override noteChange(change: Change): void {
    if (this.newest.noteEvent(change)) this.#setRow(change);
  }

  /** A projection has no group, so no row has one. */
  #setRow(state: Versioned): void {
    const row = rowOf({ ...state, group: undefined });
    if (row === undefined || !isSameRow(row, this.#row)) this.#row = row;
  }
}

export class ProjectionSubject extends ArtifactSubject implements Subject<Projection | null> {
  /** An event lacks the refs. */
  latest(): undefined {
    return undefined;
  }

  withPosts(data: Projection | null, posts: Posts, shown: Projection | null | undefined): Projection | null {
    const pending = posts.pendingFields(this.artifact, data?.committed_version ?? this.newest.retiredVersion, data);
    if (pending === undefined) return data;
    const blank = { artifact_id: this.artifact, transition_id: "", since: "", produced_refs: [], updated_at: "" };
    return optimistic(data, blank, pending, shown) ?? data;
  }

  withoutPosts(shown: Optimistic<Projection> | null): Projection | null {
    return shown?.optimistic === undefined ? shown : shown.optimistic.confirmed;
  }

  async fetch(reader: Reader, shown: Projection | null | undefined, signal?: AbortSignal): Promise<Projection | null> {
    // After hydration or a gap most data is still current, and one request can confirm that for all queries.
    if (shown !== undefined && !this.newest.isFollowed) {
      await this.readVersion(reader);
      if (this.isNewest(shown)) return shown;
    }
    const before = this.newest.version;
    const projection = await this.#read(reader, shown, signal);
    const isOvertaken = this.newest.version !== before && !this.isNewest(projection);
    // Only once, so that an artifact which changes constantly is shown at all.
    return isOvertaken ? this.#read(reader, projection, signal) : projection;
  }

  async #read(reader: Reader, shown: Projection | null | undefined, signal?: AbortSignal): Promise<Projection | null> {
    const { value, coverage } = await reader.projection(this.artifact, signal);
    const isUnchanged = shown !== undefined && JSON.stringify(shown) === JSON.stringify(value.projection);
    const projection = isUnchanged ? shown : value.projection;
    if (this.newest.noteResponse(value, coverage)) return projection;
    if (this.newest.version === null) return null;
    if (shown === undefined) return projection;
    // The response is behind the newest version, but may be ahead of what the page shows.
    if (projection === null || this.isNewest(shown)) return shown;
    if (shown === null) return coverage.isFollowed ? projection : shown;
    return isOlder(projection.committed_version, shown.committed_version) ? shown : projection;
  }
}
