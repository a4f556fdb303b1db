// Edits that a page shows before the node's version of them has arrived.
//
// A query shows the node's data with the pending posts on top, and keeps the node's own row inside each changed one. So
// taking a post back needs no snapshot, and cannot undo another change.
//
// A greater version need not include a post: behind a load balancer it may come from a node that has not received it yet.

import type { Accepted } from "./client.js";
import { latest, TIME_LENGTH } from "./clock.js";
import type { EditRecord } from "./edit.js";
import { combined, differences, fieldsOf, type PendingFields, type Values, without } from "./fields.js";
import type { Loss } from "./losses.js";
import type { ListRow } from "./rows.js";
import type { Change } from "./subjects.js";
import { isOlder, versionOf } from "./versions.js";
import { sleep } from "./waiting.js";

/** An accepted post is forgotten when the feed has all that is this much later, in milliseconds. Reads have it by then. */
const KEPT_MS = 30_000;

/** The pause between two questions whether a node has a post, in milliseconds. */
const ASKING_PAUSE_MS = 1_000;

/** How many of the feed's latest versions a post remembers. Its own may arrive before the response that names it. */
const SEEN_MAX = 32;

interface Post {
  readonly edit: EditRecord;
  fields: PendingFields;
  readonly rowBefore: ListRow | undefined;
  /** The states that the feed has reported since the click, by their versions. */
  readonly seen: Map<string, Change>;
  accepted?: {
    /** A version that includes the post. */
    version: string;
    at: number;
    /** The version that the post has created, unless it was a repeat. */
    ownVersion: string | undefined;
  };
  /** Whether the feed has reported `accepted.version`. All its later versions then include the post too. */
  isInFeed: boolean;
  isAsking: boolean;
}

/** What a user saw of an artifact when they clicked. */
interface Seen {
  /** The time of its version, or of the page's last edit. */
  time: string | undefined;
  /** Since when it has had the status of the new edit, if it has that. */
  since: string | undefined;
  /** The condition of the new edit, moved past the page's own conditional edits. */
  ifMatch: string | undefined;
  /** Whether it had a status from a node. */
  exists: boolean;
}

interface Owner {
  /** The newest state of an artifact that any query has from a node. */
  confirmedRow(artifact: string): ListRow | undefined;
  /** The newest version of an artifact that any query knows, which may be that of its deletion. */
  knownVersion(artifact: string): string | undefined;
  /** A version that includes a transition. It fails if the node does not have that yet. */
  readVersionWith(artifact: string, transition: string): Promise<string>;
  /** Whether the page has queries that are kept current. */
  isShown(): boolean;
  onChange(artifacts: readonly string[]): void;
  onLoss(edit: EditRecord, loss: Loss): void;
}

export class Posts {
  readonly #byArtifact = new Map<string, Post[]>();
  readonly #owner: Owner;
  /** The artifacts whose changes are not shown yet. */
  #unshown: Set<string> | undefined;

  constructor(owner: Owner) {
    this.#owner = owner;
  }

  get artifacts(): Iterable<string> {
    return this.#byArtifact.keys();
  }

  /** What the posts set that a state of an artifact lacks; `undefined` if it lacks none. A deleted one has no `row`. */
  pendingFields(artifact: string, version: string | undefined, row: ListRow | null): PendingFields | undefined {
    const pending = this.#of(artifact).filter((post) => this.#isMissing(post, version, row));
    return pending.length === 0 ? undefined : pending.map(({ fields }) => fields).reduce(combined);
  }

  /** The artifact as the page knew it when it posted. A filtered list needs that for a row that enters. */
  rowBefore(artifact: string): ListRow | undefined {
    return this.#of(artifact)
      .flatMap(({ rowBefore }) => rowBefore ?? [])
      .at(-1);
  }

  seenBefore({ post: { artifact_id: artifact, status }, ifMatch }: EditRecord): Seen {
    const row = this.#owner.confirmedRow(artifact);
    const version = latest(row?.committed_version, this.#owner.knownVersion(artifact));
    const posts = this.#of(artifact);
    const times = posts.map(({ edit }) => edit.time ?? edit.notBefore);
    const pending = posts.filter((post) => this.#isMissing(post, version, row ?? null));
    const lastStatus = pending.filter(({ fields }) => fields.status !== undefined).at(-1)?.edit;
    const shown = lastStatus === undefined ? row : { status: lastStatus.post.status, since: sinceOf(lastStatus) };
    let condition = ifMatch;
    for (const { edit, accepted } of pending) {
      if (condition !== undefined && edit.ifMatch === condition) condition = accepted?.ownVersion ?? condition;
    }
    return {
      time: latest(version?.slice(0, TIME_LENGTH), ...times),
      since: status && shown?.status === status ? shown.since : undefined,
      ifMatch: condition,
      // A query that is not mounted keeps its row after a deletion.
      exists: row !== undefined && !isOlder(row.committed_version, version ?? ""),
    };
  }

  /** The page's later edits of the same artifact. */
  editsAfter(edit: EditRecord): EditRecord[] {
    const edits = this.#of(edit.post.artifact_id).map((post) => post.edit);
    return edits.slice(edits.indexOf(edit) + 1);
  }

  /** Whether a later edit of the page has a status too. It may have arrived first. */
  isStatusReplaced(edit: EditRecord): boolean {
    const isOvertaken = (post: Post): boolean => post.edit === edit && post.fields.status === undefined;
    return this.#of(edit.post.artifact_id).some(isOvertaken) || this.editsAfter(edit).some(({ post }) => post.status);
  }

  /** Whether the feed has reported a version since the click that may be later than the one in an edit's receipt. */
  hasSeenAfter(edit: EditRecord, version: string): boolean {
    const seen = this.#of(edit.post.artifact_id).find((post) => post.edit === edit)?.seen;
    return [...(seen?.keys() ?? [])].some((other) => other !== version && !isOlder(other, version));
  }

  /** An edit of another tab may be earlier than those that the page shows already. */
  add(edit: EditRecord): void {
    const artifact = edit.post.artifact_id;
    const post: Post = {
      edit,
      fields: fieldsOf(edit),
      rowBefore: this.#owner.confirmedRow(artifact),
      seen: new Map(),
      isInFeed: false,
      isAsking: false,
    };
    const posts = this.#of(artifact).filter((other) => other.edit.id !== edit.id);
    const next = posts.findIndex(({ edit: { time = "" } }) => edit.time !== undefined && time > edit.time);
    posts.splice(next < 0 ? posts.length : next, 0, post);
    this.#byArtifact.set(artifact, posts);
    this.#show(artifact);
  }

  remove(edit: EditRecord): void {
    this.#remove(edit.post.artifact_id, (post) => post.edit === edit);
  }

  noteAccepted(edit: EditRecord, { committed_version, superseded, undone }: Accepted, isRepeat: boolean): void {
    const posts = this.#of(edit.post.artifact_id);
    const post = posts.find((post) => post.edit === edit);
    if (post === undefined) return;
    // The node's version may include this post and lack an earlier one, which must not show again.
    const earlier = undone ? [] : posts.slice(0, posts.indexOf(post));
    for (const other of earlier) other.fields = without(other.fields, post.fields);
    // Only the status has lost. The other fields are merged by themselves, and may still take effect.
    if (superseded && edit.post.status) post.fields = without(post.fields, { status: edit.post.status });
    const hasNothingLeft = superseded && edit.post.status && Object.keys(post.fields).length === 0;
    if (undone || hasNothingLeft || !this.#owner.isShown()) {
      this.remove(edit);
      return;
    }
    const ownVersion = isRepeat ? undefined : committed_version;
    post.accepted = { version: committed_version, at: performance.now(), ownVersion };
    this.#lookInFeed(post);
    this.#show(edit.post.artifact_id);
  }

  noteChange(change: Change): void {
    const version = versionOf(change);
    if (version === undefined) return;
    for (const post of this.#of(change.artifact_id)) {
      post.seen.set(version, change);
      const [oldest] = post.seen.keys();
      if (post.seen.size > SEEN_MAX && oldest !== undefined) post.seen.delete(oldest);
      this.#lookInFeed(post);
    }
  }

  /** The feed has every change from before a time. A version that has not arrived long after that was lost with its node. */
  noteCompleteAsOf(time: number): void {
    this.forgetAccepted((_, acceptedAt) => acceptedAt + KEPT_MS < time);
  }

  forgetAccepted(isOver: (artifact: string, acceptedAt: number) => boolean): void {
    this.together(() => {
      for (const [artifact, posts] of this.#byArtifact) {
        const over = posts.filter(({ accepted }) => accepted !== undefined && isOver(artifact, accepted.at));
        if (over.length > 0) this.#remove(artifact, (post) => over.includes(post));
      }
    });
  }

  /** The others belong to a former user, whose data is dropped too. */
  keepOnly(isKept: (edit: EditRecord) => boolean): void {
    this.together(() => {
      for (const artifact of this.#byArtifact.keys()) this.#remove(artifact, ({ edit }) => !isKept(edit));
    });
  }

  /** Shows the changes that a function makes in one step. */
  together(change: () => void): void {
    if (this.#unshown !== undefined) {
      change();
      return;
    }
    const unshown = new Set<string>();
    this.#unshown = unshown;
    try {
      change();
    } finally {
      this.#unshown = undefined;
    }
    if (unshown.size > 0) this.#owner.onChange([...unshown]);
  }

  #of(artifact: string): readonly Post[] {
    return this.#byArtifact.get(artifact) ?? [];
  }

  #isMissing(post: Post, version: string | undefined, row: ListRow | null): boolean {
    const { accepted } = post;
    if (accepted === undefined || version === undefined || isOlder(version, accepted.version)) return true;
    // A later deletion hides the post, whether it has arrived or not.
    if (row === null) return false;
    if (version === accepted.version) {
      if (row.committed_version === version) this.#reportLoss(post, row);
      return false;
    }
    // Of two versions with one time, either may be the later.
    if (post.isInFeed && isOlder(accepted.version, version)) return false;
    if (row.committed_version === version && this.#differences(post, row).length === 0) return false;
    // Either the post has not arrived, or a later change has replaced it.
    if (!post.isAsking) void this.#askForVersion(post);
    return true;
  }

  #lookInFeed(post: Post): void {
    const change = post.accepted && post.seen.get(post.accepted.version);
    if (change === undefined || post.isInFeed) return;
    post.isInFeed = true;
    if (change.committed_version === null) this.#owner.onLoss(post.edit, "deleted");
    else this.#reportLoss(post, change);
  }

  async #askForVersion(post: Post): Promise<void> {
    const { artifact_id: artifact, transition_id } = post.edit.post;
    post.isAsking = true;
    const version = await this.#owner.readVersionWith(artifact, transition_id).catch(() => undefined);
    if (version !== undefined && post.accepted !== undefined) {
      post.accepted.version = version;
      post.isInFeed = false;
      this.#lookInFeed(post);
      this.#show(artifact);
    }
    await sleep(ASKING_PAUSE_MS);
    post.isAsking = false;
    if (this.#of(artifact).includes(post) && this.#owner.isShown()) this.#show(artifact);
  }

  #reportLoss(post: Post, values: Values): void {
    const fields = this.#differences(post, values);
    if (fields.length > 0) this.#owner.onLoss(post.edit, fields);
  }

  /** The fields in which a state differs from a post, except those that the page has changed again. */
  #differences(post: Post, values: Values): string[] {
    const posts = this.#of(post.edit.post.artifact_id);
    const later = posts.slice(posts.indexOf(post) + 1).map(({ fields }) => fields);
    return differences(later.reduce(without, post.fields), values);
  }

  #remove(artifact: string, isRemoved: (post: Post) => boolean): void {
    const posts = this.#of(artifact);
    const left = posts.filter((post) => !isRemoved(post));
    if (left.length === posts.length) return;
    if (left.length === 0) this.#byArtifact.delete(artifact);
    else this.#byArtifact.set(artifact, left);
    this.#show(artifact);
  }

  #show(artifact: string): void {
    if (this.#unshown === undefined) this.#owner.onChange([artifact]);
    else this.#unshown.add(artifact);
  }
}

/** Since when the status of an edit holds, by the node's clock; `undefined` if the page cannot tell yet. */
function sinceOf({ post, shownSince, time }: EditRecord): string | undefined {
  return post.since ?? shownSince ?? post.occurred_at ?? time;
}
