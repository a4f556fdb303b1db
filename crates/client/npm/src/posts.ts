// Posts that a page shows before the node's version of them has arrived.
//
// A query shows the node's data with the pending posts on top, and keeps the node's own row inside each changed one. So
// taking a post back needs no snapshot, and cannot undo another change.

import { type AttributeChanges, type Attributes, changed, checked } from "./attributes.js";
import type { Accepted, NewTransition, Plimsoll } from "./client.js";
import type { ListRow } from "./list.js";
import { uuidV7 } from "./nodes.js";
import { isOlder } from "./versions.js";

/** An accepted post is forgotten when the feed has all that is this much later, in milliseconds. Reads have it by then. */
const KEPT_MS = 30_000;

/** A transition whose `transition_id` and `produced_refs` may be left out. */
export type LivePost = Omit<NewTransition, "transition_id" | "produced_refs"> & Partial<NewTransition>;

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

interface Post {
  fields: PendingFields;
  rowBefore: ListRow | undefined;
  accepted?: { version: string; at: number };
  /** Is fulfilled when the node has responded, or the call has failed. */
  settled?: Promise<unknown>;
}

interface Owner {
  /** The newest state of an artifact that any query has from a node. */
  confirmedRow(artifact: string): ListRow | undefined;
  onChange(artifact: string): void;
}

export class Posts {
  readonly #byArtifact = new Map<string, Post[]>();
  readonly #owner: Owner;

  constructor(owner: Owner) {
    this.#owner = owner;
  }

  get artifacts(): Iterable<string> {
    return this.#byArtifact.keys();
  }

  /** What the posts set that a version of an artifact lacks; `undefined` if it lacks none. */
  pendingFields(artifact: string, version: string | undefined): PendingFields | undefined {
    const isPending = ({ accepted }: Post) => !accepted || version === undefined || isOlder(version, accepted.version);
    const pending = this.#byArtifact.get(artifact)?.filter(isPending) ?? [];
    return pending.length === 0 ? undefined : pending.map(({ fields }) => fields).reduce(combined);
  }

  /** The artifact as the page knew it when it posted. A filtered list needs that for a row that enters. */
  rowBefore(artifact: string): ListRow | undefined {
    const rows = this.#byArtifact.get(artifact)?.flatMap(({ rowBefore }) => rowBefore ?? []);
    return rows?.at(-1);
  }

  /** The posts of one artifact are sent in turn: the last to arrive wins, and that has to be the user's last. */
  send(plimsoll: Plimsoll, body: NewTransition, user: Promise<AbortSignal>): Promise<Accepted> {
    const artifact = body.artifact_id;
    const earlier = this.#byArtifact.get(artifact) ?? [];
    const post: Post = { fields: fieldsOf(body), rowBefore: this.#owner.confirmedRow(artifact) };
    const sending = async (): Promise<Accepted> => {
      await Promise.all(earlier.map(({ settled }) => settled));
      const accepted = await plimsoll.post("/projections/transitions", { body, signal: await user });
      if (accepted.undone) {
        this.#remove(artifact, (other) => other === post);
      } else if (accepted.superseded && body.status) {
        // Only the status has lost. The other fields are merged by themselves, and may still take effect.
        post.fields = metadataOf(body);
        if (Object.keys(post.fields).length === 0) this.#remove(artifact, (other) => other === post);
      }
      post.accepted = { version: accepted.committed_version, at: performance.now() };
      this.#owner.onChange(artifact);
      return accepted;
    };
    const outcome = sending().catch((error: unknown) => {
      this.#remove(artifact, (other) => other === post);
      throw error;
    });
    post.settled = outcome.catch(() => {});
    this.#byArtifact.set(artifact, [...earlier, post]);
    this.#owner.onChange(artifact);
    return outcome;
  }

  /** The feed has every change from before a time. A version that has not arrived long after that was lost with its node. */
  noteCompleteAsOf(time: number): void {
    this.forgetAccepted((_, acceptedAt) => acceptedAt + KEPT_MS < time);
  }

  forgetAccepted(isOver: (artifact: string, acceptedAt: number) => boolean): void {
    for (const [artifact, posts] of this.#byArtifact) {
      const over = posts.filter(({ accepted }) => accepted !== undefined && isOver(artifact, accepted.at));
      if (over.length > 0) this.#remove(artifact, (post) => over.includes(post));
    }
  }

  /** They belong to a former user, whose data is dropped too. */
  clear(): void {
    this.#byArtifact.clear();
  }

  #remove(artifact: string, isRemoved: (post: Post) => boolean): void {
    const left = this.#byArtifact.get(artifact)?.filter((post) => !isRemoved(post)) ?? [];
    if (left.length === 0) this.#byArtifact.delete(artifact);
    else this.#byArtifact.set(artifact, left);
    this.#owner.onChange(artifact);
  }
}

export function completed(post: LivePost): NewTransition {
  const { attributes: given, ...rest } = post;
  const attributes = checked(given);
  return {
    ...rest,
    ...(Object.keys(attributes).length > 0 && { attributes }),
    transition_id: post.transition_id ?? uuidV7(),
    produced_refs: post.produced_refs ?? [],
  };
}

function fieldsOf(post: NewTransition): PendingFields {
  return { ...(post.status && { status: post.status, since: sinceOf(post) }), ...metadataOf(post) };
}

function metadataOf({ title, url, attributes }: NewTransition): PendingFields {
  return { ...(title && { title }), ...(url && { url }), ...(attributes && { attributes }) };
}

/** A status cannot begin later than its transition. */
function sinceOf({ since, occurred_at }: NewTransition): string {
  const occurredAt = occurred_at ?? new Date().toISOString();
  return since && Date.parse(since) < Date.parse(occurredAt) ? since : occurredAt;
}

function combined(earlier: PendingFields, later: PendingFields): PendingFields {
  return { ...earlier, ...later, attributes: { ...earlier.attributes, ...later.attributes } };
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
  return (JSON.stringify(row) === JSON.stringify(shown) ? shown : row) as Optimistic<Row>;
}
