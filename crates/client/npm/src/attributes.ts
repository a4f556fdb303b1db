// The node's rules for attributes, as far as a page has to apply them itself.

import type { components } from "./generated/api.js";

export type AttributeValue = components["schemas"]["AttributeValue"];

/** The attributes of an artifact, by name. */
export type Attributes = Record<string, AttributeValue>;

/** The attributes of a post. `null` removes one. */
export type AttributeChanges = Record<string, AttributeValue | null>;

/** The attributes after a post; `undefined` if none are left. Names are sorted, as in the node's responses. */
export function changed(attributes: Attributes | undefined, changes: AttributeChanges = {}): Attributes | undefined {
  const all = Object.entries({ ...attributes, ...changes });
  const left = all.filter((entry): entry is [string, AttributeValue] => entry[1] !== null);
  left.sort(([one], [other]) => (one < other ? -1 : 1));
  return left.length === 0 ? undefined : Object.fromEntries(left);
}

/**
 * Copies the attributes of a post, without those that are `undefined`. Throws a `TypeError` for a value of another type,
 * which the node could not always notice: in JSON, `NaN` and an invalid date become `null`, and a `Map` becomes empty.
 */
export function checked(attributes: unknown): AttributeChanges {
  const given = attributes ?? {};
  if (Object.prototype.toString.call(given) !== "[object Object]") {
    throw new TypeError("attributes must be a plain object with names and their values");
  }
  const named = Object.entries(given).filter(([, value]) => value !== undefined);
  return Object.fromEntries(named.map(([name, value]) => [name, checkedValue(name, value)]));
}

function checkedValue(name: string, value: unknown): AttributeValue | null {
  if (value === null || typeof value === "string" || typeof value === "boolean") return value;
  if (typeof value === "number" && Number.isFinite(value)) return value;
  if (Array.isArray(value) && value.every((item) => typeof item === "string")) return [...value];
  throw new TypeError(`attributes.${name} must be a string, a finite number, a boolean, a list of strings, or null`);
}
