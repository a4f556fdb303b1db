// The keys of live queries. Clients that share a `QueryClient` may see different data, so each has keys of its own.

import type { Plimsoll } from "./client.js";
import { digest } from "./digest.js";
import { hasConditions, type PageOptions } from "./filter.js";

/** The kinds of queries for one artifact. */
export const ARTIFACT_KINDS = ["cursor", "projection", "row"] as const;

/** The kinds of queries for the artifacts with a prefix. */
export const LIST_KINDS = ["live-list", "live-page", "live-count"] as const;

export type Kind = (typeof ARTIFACT_KINDS)[number] | (typeof LIST_KINDS)[number];

export const isListKind = (kind: unknown): boolean => LIST_KINDS.some((known) => known === kind);

/** Ends a key that needs more than its kind and its id. */
export interface KeyFilter extends Omit<PageOptions, "prefix"> {
  /** The name of the client. The first client of a `QueryClient` needs none. */
  readonly client?: string;
}

export type Key = readonly ["plimsoll", Kind, string, KeyFilter?];

/** The name of the first client that has used each cache. */
const FIRST_CLIENTS = new WeakMap<object, string>();

/** A number for each `token` function. What it will return is unknown. */
const FUNCTION_NUMBERS = new WeakMap<object, number>();
let functionCount = 0;

/** What the keys of a client have in a cache. Clients with the same endpoints and the same token share their keys. */
export function clientName(plimsoll: Plimsoll, cache: object): string | undefined {
  const { endpoints, token } = plimsoll.options;
  if (typeof token === "function" && !FUNCTION_NUMBERS.has(token)) FUNCTION_NUMBERS.set(token, ++functionCount);
  const name = digest([[endpoints].flat(), typeof token === "function" ? FUNCTION_NUMBERS.get(token) : token]);
  if (!FIRST_CLIENTS.has(cache)) FIRST_CLIENTS.set(cache, name);
  return FIRST_CLIENTS.get(cache) === name ? undefined : name;
}

export function newKey(kind: Kind, id: string, conditions: KeyFilter, client: string | undefined): Key {
  const filter = { ...conditions, ...(client !== undefined && { client }) };
  return Object.keys(filter).length === 0 ? ["plimsoll", kind, id] : ["plimsoll", kind, id, filter];
}

export function isKeyOf(client: string | undefined, key: readonly unknown[]): key is Key {
  const [name, kind, id] = key;
  const filter = key[3] as KeyFilter | null | undefined;
  const isKnownKind = isListKind(kind) || ARTIFACT_KINDS.some((known) => known === kind);
  const selects = hasConditions(filter) || filter?.order !== undefined || kind === "live-page";
  const hasFilter = client !== undefined || (isListKind(kind) && selects);
  const hasShape = key.length === (hasFilter ? 4 : 3) && name === "plimsoll" && isKnownKind && typeof id === "string";
  return hasShape && filter?.client === client;
}
