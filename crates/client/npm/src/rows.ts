// The rows of live lists.

import type { ProjectionSummary } from "./client.js";
import type { Optimistic } from "./fields.js";
import type { Versioned } from "./versions.js";

const ROW_FIELDS = [
  "artifact_id",
  "committed_version",
  "status",
  "group",
  "since",
  "title",
  "url",
  "attributes",
  "lost",
] as const;

/** An artifact in a live list. It may lack `group` while it shows a pending status, because only the node knows the groups. */
export type ListRow = Optimistic<
  Pick<ProjectionSummary, Exclude<(typeof ROW_FIELDS)[number], "group">> & { group?: string }
>;

/** For each list that was searched, the place of each artifact and the group of each status. */
const INDEXES = new WeakMap<readonly ListRow[], Index>();

export interface Index {
  places: Map<string, number>;
  groups: Map<string, ListRow["group"]>;
}

/** The fields that a list has of an event, an item or a projection; `undefined` if the artifact is not projected. */
export function rowOf(state: Versioned & Partial<Record<keyof ListRow, unknown>>): ListRow | undefined {
  if (state.committed_version === null) return undefined;
  const row: Record<string, unknown> = {};
  for (const field of ROW_FIELDS) {
    if (state[field] !== undefined) row[field] = state[field];
  }
  return row as ListRow;
}

/** `since` can move earlier under the same version. */
export function isSameRow(one: ListRow, other: ListRow | undefined): boolean {
  if (one === other) return true;
  return (
    one.artifact_id === other?.artifact_id &&
    one.committed_version === other.committed_version &&
    one.since === other.since
  );
}

export function areSameRows(one: readonly ListRow[], other: readonly ListRow[]): boolean {
  if (one === other) return true;
  return one.length === other.length && one.every((row, index) => isSameRow(row, other[index]));
}

export function areIdentical(one: readonly ListRow[], other: readonly ListRow[]): boolean {
  return one === other || (one.length === other.length && one.every((row, index) => row === other[index]));
}

export function findListRow(rows: readonly ListRow[], artifact: string): ListRow | undefined {
  return rows[indexOf(rows).places.get(artifact) ?? rows.length];
}

export function indexOf(rows: readonly ListRow[]): Index {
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
