// The statuses that the user has set and a node has accepted. Each can still lose to a decision that was made in another region.
//
// The nodes report such a loss with the id of the transition. Its author cannot tell whose it is, because people share tokens.
// So the browser remembers the user's latest decision for each artifact, and reads the history when the status is another one.

import type { HistoryPage } from "./client.js";
import { latest, millisOf, type NodeClock } from "./clock.js";
import { type EditRecord, isExpired } from "./edit.js";
import type { Feed } from "./feed.js";
import { isFinal } from "./problem.js";
import type { Read } from "./reader.js";
import { EDITS_MAX, type EditStorage } from "./storage.js";
import type { Change } from "./subjects.js";
import type { Session } from "./user.js";
import { versionOf } from "./versions.js";
import { BackOff } from "./waiting.js";

/** The pause between two checks of a decision about which the feed says nothing, in milliseconds. It doubles up to the longest. */
const PAUSE_MS = { first: 10_000, longest: 60_000 };

/** The shortest time between two rounds of checks, in milliseconds. An artifact that changes constantly causes few reads. */
const ROUND_PAUSE_MS = 1_000;

/** A node that has all changes up to this many milliseconds after a decision has those that did not know it. Polling ends then. */
const REPLICATED_MS = 60_000;

/** The room for the error in the page's estimate of the node's time, in milliseconds. */
const CLOCK_ERROR_MS = 2_000;

interface Surroundings {
  session: Session;
  clock: NodeClock;
  feed: Feed;
  storage: EditStorage;
  /** Whether the user has a pending edit of an artifact. */
  isEdited(artifact: string): boolean;
  onLost(decision: EditRecord, history: HistoryPage): void;
}

export class Decisions {
  readonly #surroundings: Surroundings;
  readonly #byArtifact = new Map<string, EditRecord>();
  /** The decisions that may have lost since their last check. */
  readonly #due = new Set<EditRecord>();
  /** The decisions that are checked again only after an event or a gap. */
  readonly #unpolled = new WeakSet<EditRecord>();
  readonly #pauses = new BackOff(PAUSE_MS);
  #pollAt = 0;
  #round: "none" | "running" | "wanted again" = "none";
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(surroundings: Surroundings) {
    this.#surroundings = surroundings;
  }

  has(artifact: string, transition: string): boolean {
    return this.#byArtifact.get(artifact)?.post.transition_id === transition;
  }

  /** An edit has set the status in a version of this time. `checkedVersion` is absent if the feed has had a later one. */
  remember({ id, post, time, wallMs }: EditRecord, endedAt: string, checkedVersion: string | undefined): void {
    const { session, storage } = this.#surroundings;
    const author = session.identity;
    const decision: EditRecord = { id, post, time, wallMs, author, state: "accepted", endedAt, checkedVersion };
    if (!this.#add(decision)) return;
    storage.save(decision);
    if (checkedVersion !== undefined) return;
    this.#due.add(decision);
    this.#checkSoon();
  }

  forget(edit: EditRecord): void {
    const decision = this.#byArtifact.get(edit.post.artifact_id);
    if (decision?.id === edit.id) this.#drop(decision);
    this.#surroundings.storage.remove(edit);
  }

  /** Takes over the present user's decisions from earlier pages and other tabs. */
  adoptStored(): void {
    const { session, clock, storage } = this.#surroundings;
    for (const decision of this.#byArtifact.values()) {
      if (storage.wasRemoved(decision) || isExpired(decision, clock)) this.#drop(decision);
    }
    for (const decision of storage.load((decision) => isExpired(decision, clock))) {
      const match = decision.author && session.match(decision.author);
      // No proof of the tenant is needed, because another tenant's history lacks the transition.
      if ((match === "same" || match === "unprovable") && this.#add(decision)) this.#due.add(decision);
    }
    this.#checkSoon();
  }

  /** The former user's decisions stay in the storage. */
  clear(): void {
    this.#byArtifact.clear();
    this.#due.clear();
  }

  stop(): void {
    clearTimeout(this.#timer);
    this.clear();
  }

  /** `lost` in the event would not do: a deletion has none, and one event may include the conflict and its settlement. */
  noteChange({ artifact_id, status }: Change): void {
    const decision = this.#byArtifact.get(artifact_id);
    if (decision === undefined || decision.post.status === status) return;
    decision.checkedVersion = undefined;
    this.#due.add(decision);
    this.#checkSoon();
  }

  /** Changes may have been missed. */
  noteGap(): void {
    for (const decision of this.#byArtifact.values()) this.#due.add(decision);
    this.#checkSoon();
  }

  /** The feed has had a heartbeat or has failed, which happens every few seconds. */
  poll(): void {
    const { feed } = this.#surroundings;
    for (const [artifact, decision] of this.#byArtifact) {
      if (!feed.follows(artifact) && !this.#unpolled.has(decision)) this.#due.add(decision);
    }
    if (this.#due.size === 0) this.#pauses.reset();
    else if (performance.now() >= this.#pollAt) this.#checkSoon();
  }

  /** Returns whether the decision is new, and the user's latest for its artifact. */
  #add(decision: EditRecord): boolean {
    const artifact = decision.post.artifact_id;
    const other = this.#byArtifact.get(artifact);
    if (other?.id === decision.id) return false;
    const isLatest = other === undefined || (decision.time ?? decision.endedAt ?? "") >= (other.time ?? "");
    const replaced = isLatest ? other : decision;
    if (replaced !== undefined) this.forget(replaced);
    if (isLatest) this.#byArtifact.set(artifact, decision);
    const [oldest] = this.#byArtifact.values();
    if (this.#byArtifact.size > EDITS_MAX && oldest !== undefined) this.forget(oldest);
    return isLatest;
  }

  #drop(decision: EditRecord): void {
    this.#byArtifact.delete(decision.post.artifact_id);
    this.#due.delete(decision);
  }

  #checkSoon(): void {
    if (this.#due.size === 0) return;
    if (this.#round === "none") this.#timer = setTimeout(() => void this.#checkAll());
    this.#round = this.#round === "none" ? "running" : "wanted again";
  }

  async #checkAll(): Promise<void> {
    const { feed, isEdited } = this.#surroundings;
    await feed.opened();
    this.#round = "running";
    const due = feed.isRunning && !feed.isPaused ? [...this.#due] : [];
    // The user's next edit is likely to take the place of the decision.
    const checked = due.filter(({ post }) => !isEdited(post.artifact_id));
    await Promise.all(checked.map((decision) => this.#check(decision)));
    if (checked.length > 0) this.#pollAt = performance.now() + this.#pauses.next();
    this.#timer = setTimeout(() => this.#endRound(), this.#byArtifact.size === 0 ? 0 : ROUND_PAUSE_MS);
  }

  #endRound(): void {
    const isWanted = this.#round === "wanted again";
    this.#round = "none";
    if (isWanted) this.#checkSoon();
  }

  async #check(decision: EditRecord): Promise<void> {
    this.#due.delete(decision);
    try {
      await this.#readOutcome(decision);
    } catch (error) {
      // A token that can only write never learns of a loss.
      if (isFinal(error)) this.#unpolled.add(decision);
      else if (this.#isRemembered(decision)) this.#due.add(decision);
    }
  }

  async #readOutcome(decision: EditRecord): Promise<void> {
    const { feed, storage, onLost } = this.#surroundings;
    const { artifact_id: artifact, status } = decision.post;
    const { value: state, coverage } = await feed.reader.version(artifact);
    const isReplicated = this.#isCompleteAfter(coverage.completeAsOf, decision.endedAt, REPLICATED_MS);
    if (isReplicated) this.#unpolled.add(decision);
    if (versionOf(state) === decision.checkedVersion || versionOf(state) === undefined) return;

    const read = await feed.reader.history(artifact);
    const history = read.value;
    const winner = history?.retirement ?? history?.items.find(({ callback }) => !callback);
    const isOverruled = winner !== undefined && !("status" in winner && winner.status === status);
    const verdict = history && isOverruled ? await this.#isLost(decision, { ...read, value: history }) : undefined;
    if (!this.#isRemembered(decision)) return;

    const lastWriteAt = latest(winner?.stamp, decision.endedAt);
    if (history && verdict?.value) {
      this.forget(decision);
      onLost(decision, history);
    } else if (verdict && this.#isCompleteAfter(verdict.coverage.completeAsOf, lastWriteAt, CLOCK_ERROR_MS)) {
      // The node withholds no report, so the winner has known the decision.
      this.forget(decision);
    } else if (state.committed_version !== null) {
      decision.checkedVersion = state.committed_version;
      storage.save(decision);
    } else if (verdict) {
      // A deleted artifact gets no new version when its node stops withholding a report.
      this.#due.add(decision);
    }
  }

  /** Whether a decision is lost, or was until it was settled against it. */
  async #isLost({ post }: EditRecord, { value: history, coverage }: Read<HistoryPage>): Promise<Read<boolean>> {
    const { items, retirement } = history;
    const place = items.findIndex(({ transition_id }) => transition_id === post.transition_id);
    const isMarked = items[place]?.lost === true;
    const restores = ({ status, lost, callback }: HistoryPage["items"][number]): boolean =>
      status === post.status && !lost && !callback;
    const isClear = isMarked ? !items.slice(0, place).some(restores) : place >= 0 && !retirement;
    if (isClear) return { value: isMarked, coverage };
    const open = await this.#surroundings.feed.reader.lostDecisions(post.artifact_id);
    return { ...open, value: open.value.some(({ transition_id }) => transition_id === post.transition_id) };
  }

  /** Another tab may have reported it meanwhile, or the user may have changed. */
  #isRemembered(decision: EditRecord): boolean {
    if (this.#byArtifact.get(decision.post.artifact_id) !== decision) return false;
    if (!this.#surroundings.storage.wasRemoved(decision)) return true;
    this.#drop(decision);
    return false;
  }

  /** Whether a response has all changes up to some time after a time of the node. `completeAsOf` is by `performance.now()`. */
  #isCompleteAfter(completeAsOf: number, time: string | undefined, marginMs: number): boolean {
    const { nowMs } = this.#surroundings.clock;
    return nowMs !== undefined && nowMs - (performance.now() - completeAsOf) > millisOf(time ?? "") + marginMs;
  }
}
