// What has replaced an edit, and who has decided that. An artifact's history says both.

import type { HistoryEntry, HistoryPage, NewTransition } from "./client.js";

/** What the version that includes an edit has instead: a deletion, or other values in some fields. */
export type Loss = "deleted" | readonly string[];

/** The change that has won over an edit. */
export interface Winner {
  /** The status that it has set, if that has replaced the status of the edit. */
  readonly status?: string;
  /** Present if it has deleted the artifact. */
  readonly deleted?: true;
  /** The user or the API token that has made it, if the node has recorded that. */
  readonly author?: string;
}

/** What a user is told about an edit. */
export interface Report {
  reason: string;
  winner?: Winner | undefined;
}

/** The report of a loss whose winner is not known. */
export function describeLoss(loss: Loss): Report {
  if (loss === "deleted") return { reason: "the artifact was deleted", winner: { deleted: true } };
  return { reason: `a later change has replaced its ${listOf(loss)}` };
}

/** Whether a history has anything later than a post. That of a node which lags may have nothing. */
export function isOvertaken({ transition_id }: NewTransition, { items, next, retirement }: HistoryPage): boolean {
  const place = items.findIndex((entry) => entry.transition_id === transition_id);
  return Boolean(retirement) || place > 0 || (place < 0 && Boolean(next));
}

/**
 * The report of a loss, by a history in which the post is overtaken. It is `undefined` if the user has lost nothing: the
 * later change has set the same status, or is one of the user's own.
 */
export function explainLoss(
  post: NewTransition,
  loss: Loss,
  { items, retirement }: HistoryPage,
  isOwn: (transition: string) => boolean,
): Report | undefined {
  if (retirement) {
    const { author } = retirement;
    return author ? { reason: `${author} has deleted it`, winner: { deleted: true, author } } : describeLoss("deleted");
  }
  if (loss === "deleted") return describeLoss(loss);
  const winnerOf = (field: string): HistoryEntry | undefined => {
    const entry = items.find((entry) => sets(entry, post, field));
    return entry?.transition_id === post.transition_id ? undefined : entry;
  };
  const isStatus = (field: string): boolean => field === "status" && Boolean(post.status);
  const fields = loss.filter((field) => {
    const entry = winnerOf(field);
    return entry === undefined || !(isOwn(entry.transition_id) || (isStatus(field) && entry.status === post.status));
  });
  const [first] = fields;
  if (first === undefined) return undefined;
  const entry = winnerOf(first);
  if (entry === undefined) return describeLoss(fields);
  const { author, status } = entry;
  const winner = { ...(isStatus(first) && { status }), ...(author && { author }) };
  const deed = isStatus(first) ? `set its status to "${status}"` : `replaced its ${first}`;
  // Each of the other fields may have another winner.
  const rest = fields.length > 1 ? `, and ${describeLoss(fields.slice(1)).reason}` : "";
  return { reason: `${author ?? "a later change"} has ${deed}${rest}`, winner };
}

/** Whether an entry sets a field of a post, which is the name of an attribute unless the post has it itself. */
function sets(entry: HistoryEntry, post: NewTransition, field: string): boolean {
  if (field === "status" && post.status) return !entry.callback;
  if ((field === "title" || field === "url") && post[field]) return entry[field] !== undefined;
  return Object.hasOwn(entry.attributes ?? {}, field);
}

function listOf(fields: readonly string[]): string {
  return new Intl.ListFormat("en").format(fields);
}
