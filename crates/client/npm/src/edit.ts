// One edit of a page: what the user has changed, who that was, and when.

import { checked } from "./attributes.js";
import type { NewTransition } from "./client.js";
import { latest, millisOf, type NodeClock, timeOf } from "./clock.js";
import type { Winner } from "./losses.js";
import { uuidV7 } from "./nodes.js";
import { isProblem, ProblemError } from "./problem.js";
import type { Identity } from "./user.js";

/** An older edit is not sent, in milliseconds. Nodes forget a deletion after this long, so it could undo one. */
const AGE_MS_MAX = 7 * 24 * 3_600_000;

/** How long a status that a node has accepted is watched, in milliseconds. Its user may return after some weeks. */
const DECISION_AGE_MS_MAX = 30 * 24 * 3_600_000;

/** A time that is further ahead of the node's clock than this many milliseconds comes from a clock that runs fast. */
const AHEAD_MS_MAX = 1_000;

/** A transition whose `transition_id` may be left out. */
export type LivePost = Omit<NewTransition, "transition_id"> &
  Partial<NewTransition> & {
    /** Refuse the edit unless the artifact still has this `committed_version`. If it is empty, the artifact must be new. */
    if_match?: string;
  };

/** An edit that is on its way, or that the user should be told about. */
export interface Edit {
  readonly id: string;
  /**
   * - `pending`: no node has accepted it yet. It is sent again until one answers.
   * - `lost`: a node has accepted it, but a later change or a deletion wins over some of it. That may show only after a partition.
   * - `failed`: a node has refused it, or is too old to be sent.
   */
  readonly state: "pending" | "lost" | "failed";
  /** If an edit has ended in another page, only its `artifact_id`, `transition_id` and `status` are left. */
  readonly post: NewTransition;
  /** Why it has lost or failed, or why the last attempt of a pending one did not succeed. In English. */
  readonly reason?: string;
  /** What has won over a lost edit, if a node has told that. */
  readonly winner?: Winner;
}

/** An edit with all that is needed to send it. This is the stored format, so later releases have to read it. */
export interface EditRecord {
  /** It is fixed once the edit is submitted. */
  id: string;
  /** As the page has given it. */
  post: NewTransition;
  /** `accepted` is for a status that may still lose. Such a record has a storage of its own, and is not listed. */
  state: Edit["state"] | "accepted";
  /** When it was accepted, or has lost or failed, by the node's clock. */
  endedAt?: string | undefined;
  reason?: string | undefined;
  winner?: Winner | undefined;
  /** A version of the artifact in which the accepted status has not lost. */
  checkedVersion?: string | undefined;
  /** Whether the page had the artifact at the click. */
  sawArtifact?: boolean | undefined;
  /** Absent until the `token` function has returned a token. */
  author?: Identity | undefined;
  ifMatch?: string | undefined;
  /** `if_match` as the page has given it. */
  givenIfMatch?: string | undefined;
  /** The `since` of a status that the edit repeats. It is only shown: the node keeps the age by itself. */
  shownSince?: string | undefined;
  /** The time of the click by the node's clock. Absent while the page cannot tell. */
  time?: string | undefined;
  /** The time is later than all that the user saw. */
  notBefore?: string | undefined;
  /** `Date.now()` at the click. */
  readonly wallMs: number;
  /** `performance.now()` at the click. Absent in any other page. */
  steadyMs?: number | undefined;
}

/** Throws a `TypeError` if the attributes cannot be sent as they are. */
export function newEdit(
  { if_match, attributes: given, ...rest }: LivePost,
  wallMs = Date.now(),
  id = uuidV7(),
): EditRecord {
  const attributes = checked(given);
  const post = {
    ...rest,
    ...(Object.keys(attributes).length > 0 && { attributes }),
    transition_id: rest.transition_id ?? id,
  };
  // A copy, because the page may change its lists before the edit is sent.
  const copy = JSON.parse(JSON.stringify(post));
  return { id, post: copy, state: "pending", ifMatch: if_match, givenIfMatch: if_match, wallMs };
}

/** Gives the time and the user of an edit that was never submitted to another post. */
export function replacePost(edit: EditRecord, given: LivePost, id = edit.id): void {
  const { post, ifMatch } = newEdit(given, edit.wallMs, id);
  const isSameStatus = post.artifact_id === edit.post.artifact_id && post.status === edit.post.status;
  if (!isSameStatus) edit.shownSince = undefined;
  if (post.artifact_id !== edit.post.artifact_id) edit.sawArtifact = undefined;
  // The condition may have been moved past the user's own edits since the click.
  const hasSameCondition = post.artifact_id === edit.post.artifact_id && ifMatch === edit.givenIfMatch;
  Object.assign(edit, { id, post }, hasSameCondition ? {} : { ifMatch, givenIfMatch: ifMatch });
}

/** Why an attempt has failed, for a user. */
export function reasonOf(error: unknown): string {
  if (isProblem(error, "projection-moved")) return "the artifact has changed since the version in if_match";
  if (error instanceof ProblemError) return error.problem.detail;
  return error instanceof Error ? error.message : String(error);
}

/** People often share a token, so the node has to report a conflict even between two posts of one author. */
export function byPerson({ post }: EditRecord): NewTransition {
  return { by_person: true, ...post };
}

export function conditionOf({ ifMatch }: EditRecord): { "If-Match"?: string; "If-None-Match"?: string } {
  if (ifMatch === undefined) return {};
  return ifMatch === "" ? { "If-None-Match": "*" } : { "If-Match": `"${ifMatch}"` };
}

/** The time since the click. If the browser's clocks disagree the longer counts, so that no later change is overwritten. */
export function elapsedMs({ wallMs, steadyMs }: EditRecord): number {
  const byWall = Date.now() - wallMs;
  if (steadyMs !== undefined) return Math.max(byWall, performance.now() - steadyMs);
  // The clock was set back since another page stored the edit.
  return byWall < 0 ? Number.POSITIVE_INFINITY : byWall;
}

function timeOfClick(edit: EditRecord, nowMs: number): string | undefined {
  return latest(timeOf(nowMs - elapsedMs(edit)), edit.notBefore);
}

/** Gives an edit the time of its click, if it has none that can be right. Returns whether the time has changed. */
export function dateEdit(edit: EditRecord, clock: NodeClock): boolean {
  const { nowMs } = clock;
  const before = edit.time;
  if (nowMs === undefined) return false;
  if (before !== undefined && millisOf(before) <= nowMs + AHEAD_MS_MAX) return false;
  edit.time = timeOfClick(edit, nowMs);
  return edit.time !== before;
}

export function isExpired(edit: EditRecord, clock: NodeClock): boolean {
  const { nowMs } = clock;
  if (nowMs === undefined) return false;
  const time = edit.endedAt ?? edit.time ?? timeOfClick(edit, nowMs) ?? "";
  return nowMs - millisOf(time) > (edit.state === "accepted" ? DECISION_AGE_MS_MAX : AGE_MS_MAX);
}
