// The conditions of a list. The node applies them to reads, and a page applies the same rules to the changes that follow.

import type { Attributes } from "./attributes.js";
import { type ListOrder, sortableTime } from "./order.js";

/** The conditions for the artifacts of a list, which must all hold. They are the parameters of `GET /projections`. */
export interface Conditions {
  /** The status is exactly one of these. */
  status?: readonly string[];
  except_status?: readonly string[];
  /** The status is in one of these groups, such as `accepted`. */
  group?: readonly string[];
  except_group?: readonly string[];
  /** Texts such as `owner=ann`, which must all match. A list matches if it has the value. */
  attribute?: readonly string[];
  /** The same, but of the values for one name, one is enough. */
  any_attribute?: readonly string[];
  /** None of these matches. */
  except_attribute?: readonly string[];
  /** The attributes with these names are absent, or are empty lists. */
  without_attribute?: readonly string[];
  /** The status began before this time, which is in RFC 3339. */
  since_before?: string;
  since_after?: string;
  /** With `true`, the artifact has a lost decision. With `false`, it has none. */
  conflicted?: boolean;
}

/** Which artifacts a list has. */
export interface ListFilter extends Conditions {
  /** Only those whose ids begin with this text. */
  prefix?: string;
}

/** Which artifacts a list has, and in what order. */
export interface ListOptions extends ListFilter {
  /** By default `id`. */
  order?: ListOrder;
}

/** Which rows a page of a list has. */
export interface PageOptions extends ListOptions {
  /** The most rows; 100 if it is left out. */
  limit?: number;
}

/** What a subject reads. Without `limit`, that is the whole list. */
export type ListSelection = PageOptions & { prefix: string };

const TIMES = ["since_before", "since_after"] as const;

const NAMES = [
  "status",
  "except_status",
  "group",
  "except_group",
  "attribute",
  "any_attribute",
  "except_attribute",
  "without_attribute",
] as const;

/** A page is warned about each mistake only once, and about this many at most. */
const WARNINGS_MAX = 100;
const warnings = new Set<string>();

export function warnOnce(text: string): void {
  if (warnings.has(text) || warnings.size >= WARNINGS_MAX) return;
  warnings.add(text);
  console.warn(`plimsoll: ${text}`);
}

/** `others` are the options that this kind of query takes beside the filters. */
export function warnAboutUnknownNames(filter: ListFilter, others: readonly string[]): void {
  const known = ["prefix", ...NAMES, ...TIMES, "conflicted", ...others];
  for (const name of Object.keys(filter).filter((name) => !known.includes(name))) {
    warnOnce(`a live list ignores the filter "${name}". It knows ${known.join(", ")}`);
  }
}

/** The conditions that a filter sets, in one form for all ways of writing them. */
export function conditionsOf(filter: Conditions | null | undefined): Query {
  const texts = (name: keyof Conditions): string[] => [filter?.[name] ?? []].flat().map(String).sort();
  const lists = NAMES.filter((name) => texts(name).length > 0).map((name) => [name, texts(name)]);
  // This gives a `Date` the form of RFC 3339.
  const times = TIMES.filter((name) => filter?.[name]).map((name) => [
    name,
    JSON.parse(JSON.stringify(filter?.[name])),
  ]);
  const flags = typeof filter?.conflicted === "boolean" ? [["conflicted", filter.conflicted]] : [];
  return Object.fromEntries([...lists, ...times, ...flags]);
}

type Query = { [Name in (typeof NAMES)[number]]?: string[] } & Pick<Conditions, (typeof TIMES)[number] | "conflicted">;

export function hasConditions(filter: Conditions | null | undefined): boolean {
  const hasList = NAMES.some((name) => Array.isArray(filter?.[name]));
  return hasList || TIMES.some((name) => filter?.[name] !== undefined) || filter?.conflicted !== undefined;
}

interface Row {
  status: string;
  group?: string | undefined;
  since: string;
  attributes?: Attributes;
  lost?: readonly unknown[];
}

/** `groups` has the group of each spelling in the conditions, as the node has told. */
export function matches(conditions: Conditions, groups: ReadonlyMap<string, string>, row: Row): boolean {
  const isStatus = (status: string): boolean => status === row.status;
  const groupOf = (status: string): string => groups.get(status) ?? likelyGroup(status);
  const isGroup = (spelling: string): boolean => groupOf(spelling) === (row.group ?? groupOf(row.status));
  const texts = (name: string): string[] => textsOf(row.attributes ?? {}, name);
  const hasValue = (filter: string): boolean =>
    filter.includes("=") && texts(nameIn(filter)).includes(filter.slice(filter.indexOf("=") + 1));
  const hasAlternative = (filter: string, _: number, all: readonly string[]): boolean =>
    all.some((other) => nameIn(other) === nameIn(filter) && hasValue(other));
  const { status, except_status = [], group, except_group = [], since_before, since_after, conflicted } = conditions;
  const { attribute = [], any_attribute = [], except_attribute = [], without_attribute = [] } = conditions;
  return (
    (status?.some(isStatus) ?? true) &&
    !except_status.some(isStatus) &&
    (group?.some(isGroup) ?? true) &&
    !except_group.some(isGroup) &&
    attribute.every(hasValue) &&
    any_attribute.every(hasAlternative) &&
    !except_attribute.some(hasValue) &&
    without_attribute.every((name) => texts(name).length === 0) &&
    (since_before === undefined || sortableTime(row.since) < sortableTime(since_before)) &&
    (since_after === undefined || sortableTime(row.since) > sortableTime(since_after)) &&
    (conflicted === undefined || conflicted === Boolean(row.lost?.length))
  );
}

function nameIn(filter: string): string {
  return filter.slice(0, filter.indexOf("="));
}

/** The canonical JSON of a number (RFC 8785) is defined as the text that JavaScript gives it. */
function textsOf(attributes: Attributes, name: string): string[] {
  return Object.hasOwn(attributes, name) ? [attributes[name]].flat().map(String) : [];
}

/** The words and numbers at the start of a status. */
const WORDS = /\p{L}(?:[\p{L}\p{N}\s_%#-]|(?<=\d)\.(?=\d))*/u;

/** What follows a group: a date as in `Done 2024-03-01`, or a remark as in `Superseded by 9` and `Duplicate of 12`. */
const REMARKS = [
  / - .*/,
  / (?:(?:by|in|on|since) )?(?:\d{4}-\d\d|\d\d? (?:jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)).*/,
  /(?<=ed) (?:(?:by|in|on|since|as|with|(?:19|20)\d\d)\b|#).*/,
  /(?<=\D (?:by|in|on|of|to|for|until)) #?\d+(?![\d%]).*/,
];

/** Only the node knows all rules for groups. This guess places a pending edit until the node has answered. */
function likelyGroup(status: string): string {
  const words = WORDS.exec(status.toLowerCase())?.[0] ?? status;
  const group = REMARKS.reduce((text, remark) => text.replace(remark, ""), words.replaceAll("_", " "));
  return group.replace(/[\s#-]+/g, " ").trim();
}
