// The conditions of a list. The node applies them to reads, and a page applies the same rules to the changes that follow.

import type { Attributes } from "./attributes.js";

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
}

/** Which artifacts a list has. */
export interface ListFilter extends Conditions {
  /** Only those whose ids begin with this text. */
  prefix?: string;
}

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

export function warnAboutUnknownNames(filter: ListFilter): void {
  const known: readonly string[] = ["prefix", ...NAMES];
  for (const name of Object.keys(filter).filter((name) => !known.includes(name))) {
    warnOnce(`a live list ignores the filter "${name}". It knows ${known.join(", ")}`);
  }
}

/** The conditions that a filter sets, in one form for all ways of writing them. */
export function conditionsOf(filter: Conditions | null | undefined): { [Name in keyof Conditions]?: string[] } {
  const texts = (name: keyof Conditions): string[] => [filter?.[name] ?? []].flat().map(String).sort();
  return Object.fromEntries(NAMES.filter((name) => texts(name).length > 0).map((name) => [name, texts(name)]));
}

export function hasConditions(filter: Conditions | null | undefined): boolean {
  return NAMES.some((name) => Array.isArray(filter?.[name]));
}

interface Row {
  status: string;
  group?: string | undefined;
  attributes?: Attributes;
}

/** `groups` has the group of each spelling in the conditions, as the node has told. */
export function matches(conditions: Conditions, groups: ReadonlyMap<string, string>, row: Row): boolean {
  const isStatus = (status: string): boolean => status === row.status;
  const isGroup = (spelling: string): boolean =>
    (groups.get(spelling) ?? likelyGroup(spelling)) === (row.group ?? likelyGroup(row.status));
  const texts = (name: string): string[] => textsOf(row.attributes ?? {}, name);
  const hasValue = (filter: string): boolean =>
    filter.includes("=") && texts(nameIn(filter)).includes(filter.slice(filter.indexOf("=") + 1));
  const hasAlternative = (filter: string, _: number, all: readonly string[]): boolean =>
    all.some((other) => nameIn(other) === nameIn(filter) && hasValue(other));
  const { status, except_status = [], group, except_group = [] } = conditions;
  const { attribute = [], any_attribute = [], except_attribute = [], without_attribute = [] } = conditions;
  return (
    (status?.some(isStatus) ?? true) &&
    !except_status.some(isStatus) &&
    (group?.some(isGroup) ?? true) &&
    !except_group.some(isGroup) &&
    attribute.every(hasValue) &&
    any_attribute.every(hasAlternative) &&
    !except_attribute.some(hasValue) &&
    without_attribute.every((name) => texts(name).length === 0)
  );
}

function nameIn(filter: string): string {
  return filter.slice(0, filter.indexOf("="));
}

/** The canonical JSON of a number (RFC 8785) is defined as the text that JavaScript gives it. */
function textsOf(attributes: Attributes, name: string): string[] {
  return Object.hasOwn(attributes, name) ? [attributes[name]].flat().map(String) : [];
}

/** Only the node knows the rules for groups. This guess places a pending edit until the node has answered. */
function likelyGroup(status: string): string {
  const words = /\p{L}[\p{L}\s_-]*/u.exec(status.toLowerCase())?.[0] ?? status;
  return words.replace(/[\s_-]+/g, " ").trim();
}
