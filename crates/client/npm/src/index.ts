// A client of plimsoll, for browsers and Node.js.

export type { Ack } from "./ack.js";
export type { AttributeChanges, Attributes, AttributeValue } from "./attributes.js";
export type { Data, Method, PathOf } from "./call.js";
export type { Followed, FollowOptions } from "./changes.js";
export {
  type Accepted,
  type Answer,
  type AttributeNames,
  type AttributeValues,
  type ComparedChange,
  type Comparison,
  type Cursor,
  type Evidence,
  type HistoryEntry,
  type HistoryPage,
  type LostDecision,
  mayPost,
  type NearestGreen,
  type NewTransition,
  Plimsoll,
  type Projection,
  type ProjectionSummary,
  type Repository,
  type Retirement,
  type Rights,
  type StaleHistory,
  type StatusGroups,
  type TokenAndTime,
  type WhereArtifact,
  type Whereabouts,
  type WhereRef,
  type WhereStep,
} from "./client.js";
export { describeFreshness, type Freshness, type FreshnessState, freshnessOf } from "./freshness.js";
export type { components, paths } from "./generated/api.js";
export type { Options } from "./nodes.js";
export { isPortable } from "./positions.js";
export { isProblem, type Problem, ProblemError, type ProblemName, UnansweredError } from "./problem.js";
export { isOlder } from "./versions.js";
