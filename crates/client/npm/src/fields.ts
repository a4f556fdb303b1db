// The fields that an edit sets, and a row with them on top.

import { type AttributeChanges, type Attributes, changed } from "./attributes.js";
import type { EditRecord } from "./edit.js";

/** A row or a projection. While it shows a pending post it has `optimistic`, with the node's own state; `null` if it is new. */
export type Optimistic<Row> = Row & { optimistic?: { confirmed: Row | null } };

/** What the pending posts of an artifact set. */
export interface PendingFields {
  status?: string;
  since?: string;
  title?: string;
  url?: string;
  attributes?: AttributeChanges;
}

/** A row, a projection or an event. */
export type Values = { [Name in (typeof TEXT_FIELDS)[number]]?: string | null } & { attributes?: Attributes };

const TEXT_FIELDS = ["status", "title", "url"] as const;

export function fieldsOf(edit: EditRecord): PendingFields {
  const { status, title, url, attributes } = edit.post;
  return {
    ...(status && { status, since: sinceToShow(edit) }),
    ...(title && { title }),
    ...(url && { url }),
    ...(attributes && { attributes }),
  };
}

/** A status cannot begin later than its transition. */
function sinceToShow({ post, shownSince, time, wallMs }: EditRecord): string {
  const since = post.since ?? shownSince;
  const occurredAt = post.occurred_at ?? time ?? new Date(wallMs).toISOString();
  return since && Date.parse(since) <= Date.parse(occurredAt) ? since : occurredAt;
}

export function combined(earlier: PendingFields, later: PendingFields): PendingFields {
  return { ...earlier, ...later, attributes: { ...earlier.attributes, ...later.attributes } };
}

/** The fields that `later` does not set too. */
export function without(fields: PendingFields, later: PendingFields): PendingFields {
  const left = { ...fields };
  for (const name of TEXT_FIELDS.filter((name) => later[name] !== undefined)) delete left[name];
  if (later.status !== undefined) delete left.since;
  if (fields.attributes !== undefined) {
    const isLeft = ([name]: [string, unknown]): boolean => !Object.hasOwn(later.attributes ?? {}, name);
    left.attributes = Object.fromEntries(Object.entries(fields.attributes).filter(isLeft));
  }
  return left;
}

/** The names of the fields and attributes that have other values. */
export function differences(fields: PendingFields, values: Values): string[] {
  const texts = TEXT_FIELDS.filter((name) => fields[name] !== undefined && fields[name] !== values[name]);
  const held = new Map(Object.entries(values.attributes ?? {}));
  const differs = ([name, value]: [string, unknown]): boolean =>
    JSON.stringify(value) !== JSON.stringify(held.get(name) ?? null);
  const attributes = Object.entries(fields.attributes ?? {}).filter(differs);
  return [...texts, ...attributes.map(([name]) => name)];
}

/**
 * A row with pending fields, which is `shown` if that is equal. `blank` stands in for an artifact that does not exist yet.
 * The result is `undefined` if it will not exist afterwards either.
 */
export function optimistic<Row extends { committed_version: string; status: string; attributes?: Attributes }>(
  confirmed: Row | null,
  blank: Omit<Row, "committed_version" | "status">,
  fields: PendingFields,
  shown: Row | null | undefined,
): Optimistic<Row> | undefined {
  if (confirmed === null && fields.status === undefined) return undefined;
  const before = confirmed ?? { ...blank, committed_version: "" };
  const attributes = changed(confirmed?.attributes, fields.attributes);
  const row = { ...before, ...fields, attributes, optimistic: { confirmed } };
  if (attributes === undefined) Reflect.deleteProperty(row, "attributes");
  // A status settles the conflict that its user saw.
  if (fields.status !== undefined) Reflect.deleteProperty(row, "lost");
  return (JSON.stringify(row) === JSON.stringify(shown) ? shown : row) as Optimistic<Row>;
}
