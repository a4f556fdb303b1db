// The orders of a list. The node sorts a read, and a page applies the same rules to the rows that change.

import type { ListRow } from "./rows.js";

type Field = "id" | "since" | "title" | "status" | `attribute:${string}`;

/** The parameter `order` of `GET /projections`. A minus reverses it. */
export type ListOrder = Field | `-${Field}`;

export type Compare = (one: ListRow, other: ListRow) => number;

/** Numbers come before texts, and a row without a value comes last. A text has one character for each byte of the node's key. */
type SortKey = number | string | undefined;

/** Values that agree this far count as equal. */
const KEY_BYTES_MAX = 255;

/** Ties go by ascending id, in both directions. */
export function comparison(order: ListOrder = "id"): Compare {
  const sign = order.startsWith("-") ? -1 : 1;
  const field = order.replace(/^-/, "");
  if (field === "id") return (one, other) => sign * compareIds(one, other);
  const keys = new WeakMap<ListRow, SortKey>();
  const keyOf = (row: ListRow): SortKey => {
    if (!keys.has(row)) keys.set(row, sortKey(field, row));
    return keys.get(row);
  };
  return (one, other) => compareKeys(keyOf(one), keyOf(other), sign) || compareIds(one, other);
}

/** A time of RFC 3339 in a form that sorts as text, with its nanoseconds. */
export function sortableTime(time: string): string {
  const ms = Date.parse(time);
  if (Number.isNaN(ms)) return time;
  return new Date(ms).toISOString().slice(0, 20) + (/\.(\d+)/.exec(time)?.[1] ?? "").padEnd(9, "0");
}

/** As UTF-8, in which a character of two UTF-16 units comes after all others. */
function compareIds({ artifact_id: one }: ListRow, { artifact_id: other }: ListRow): number {
  let index = 0;
  while (index < one.length && one.charCodeAt(index) === other.charCodeAt(index)) index += 1;
  return (one.codePointAt(index) ?? -1) - (other.codePointAt(index) ?? -1);
}

function compareKeys(one: SortKey, other: SortKey, sign: number): number {
  if (one === other) return 0;
  if (one === undefined || other === undefined) return one === undefined ? 1 : -1;
  const isLower = typeof one === typeof other ? one < other : typeof one === "number";
  return isLower ? -sign : sign;
}

function sortKey(field: string, { since, title, status, group = status, attributes = {} }: ListRow): SortKey {
  if (field === "since") return sortableTime(since);
  if (field === "status") return textKey([group, status]);
  const name = field.slice("attribute:".length);
  const value = field === "title" ? title : Object.hasOwn(attributes, name) ? attributes[name] : undefined;
  return typeof value === "number" ? value : textKey([value ?? []].flat().map(String));
}

/** Letter case does not count, and of two runs of digits the longer is the larger number. */
function textKey(texts: readonly string[]): SortKey {
  if (texts.length === 0) return undefined;
  const encoder = new TextEncoder();
  const bytes: number[] = [];
  for (const text of texts) {
    for (const [piece, digits] of text.matchAll(/(?=\d)0*(\d*)|\D/gu)) {
      if (bytes.length >= KEY_BYTES_MAX) break;
      if (digits !== undefined) bytes.push(0x30, Math.min(digits.length + 1, 0xff));
      bytes.push(...encoder.encode(digits ?? (piece < " " ? " " : piece.toLowerCase())));
    }
    bytes.push(1);
  }
  return String.fromCharCode(...bytes.slice(0, KEY_BYTES_MAX));
}
