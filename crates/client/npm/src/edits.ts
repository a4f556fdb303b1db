// The life of a page's edits. Each is shown and stored at its click, sent as its user, and reported if it does not take effect.

import type { Accepted, HistoryPage } from "./client.js";
import { justAfter, latest, type NodeClock, timeOf } from "./clock.js";
import { Decisions } from "./decisions.js";
import { dateEdit, type Edit, type EditRecord, isExpired, type LivePost, newEdit, reasonOf } from "./edit.js";
import type { Feed } from "./feed.js";
import { describeLoss, explainLoss, isOvertaken, type Loss, type Report } from "./losses.js";
import { Outbox, PostponedError, type Receipt } from "./outbox.js";
import { listenToWindow } from "./page.js";
import type { Posts } from "./posts.js";
import { isProblem } from "./problem.js";
import { EDITS_MAX, EditStorage } from "./storage.js";
import type { Match, Session } from "./user.js";
import { atMost, sleep } from "./waiting.js";

/** How long an edit of another tab is left to that tab, in milliseconds. */
const OTHER_TAB_MS = 3_000;

/** A click that is older than this many milliseconds was made in an earlier page, which saw other versions. */
const CLICK_MS_MAX = 1_000;

/** How long the report of a lost status waits for a node to say what has won, in milliseconds. */
const EXPLANATION_MS = 3_000;

/** The pauses before each read of a history, in milliseconds. Behind a load balancer, a read may reach a node that lags. */
const HISTORY_PAUSES_MS = [0, 500, 2_000];

interface Surroundings {
  session: Session;
  clock: NodeClock;
  posts: Posts;
  feed: Feed;
  endpoints: readonly string[];
  /** Whether `localStorage` is used. */
  isStored: boolean;
  /** `list` has changed. */
  onChange(): void;
  /** A node has accepted or refused an edit. */
  onAnswer(): void;
}

export class Edits {
  readonly decisions: Decisions;
  readonly #session: Session;
  readonly #clock: NodeClock;
  readonly #posts: Posts;
  readonly #storage: EditStorage;
  readonly #feed: Feed;
  readonly #onChange: () => void;
  readonly #onAnswer: () => void;
  readonly #outbox: Outbox;
  /** The edits of the present user that are pending, or have lost or failed. */
  readonly #listed = new Map<string, EditRecord>();
  readonly #outcomes = new Map<string, Promise<Accepted>>();
  /** The edits for which the `token` function is being asked who has clicked. */
  readonly #attributions = new Map<EditRecord, Promise<void>>();
  /** The clicks whose mutations TanStack Query still holds back. */
  readonly #held = new Set<EditRecord>();
  /** The accepted edits whose status has lost, until it is known to what. They are still listed as pending. */
  readonly #explanations = new Map<EditRecord, Promise<void>>();
  /** What else these edits have lost meanwhile. */
  readonly #otherLosses = new WeakMap<EditRecord, Loss>();
  /** The artifacts whose edits other tabs have stored or removed since this one has read the storage. */
  readonly #editedElsewhere = new Set<string>();
  /** Pending edits whose end another tab has reported, and the user has dismissed there. */
  readonly #dismissed = new WeakSet<EditRecord>();
  #list: readonly Edit[] | undefined;
  #running: AbortController | undefined;
  #closingGuard: AbortController | undefined;
  #adoption: ReturnType<typeof setTimeout> | undefined;

  constructor({ session, clock, posts, feed, endpoints, isStored, onChange, onAnswer }: Surroundings) {
    this.#session = session;
    this.#clock = clock;
    this.#posts = posts;
    this.#storage = new EditStorage("edits", endpoints, isStored);
    this.#feed = feed;
    this.#onChange = onChange;
    this.#onAnswer = onAnswer;
    this.#outbox = new Outbox(session, clock, {
      onChange: (edit) => this.#keep(edit),
      onReceipt: (edit, receipt) => this.#noteReceipt(edit, receipt),
    });
    this.decisions = new Decisions({
      session,
      clock,
      feed,
      storage: new EditStorage("decisions", endpoints, isStored),
      isEdited: (artifact) => this.#hasPending(artifact),
      onLost: (decision, history) => this.#conclude(this.#listed.get(decision.id) ?? decision, ["status"], history),
    });
  }

  /** It is the same array until it changes. */
  get list(): readonly Edit[] {
    this.#list ??= [...this.#listed.values()].map(({ id, state, post, reason, winner }) => ({
      id,
      state: state as Edit["state"],
      post,
      ...(reason !== undefined && { reason }),
      ...(winner !== undefined && { winner }),
    }));
    return this.#list;
  }

  /** Begins to send what earlier pages have left, and to watch the page. */
  start(): void {
    if (this.#running !== undefined) return;
    this.#running = new AbortController();
    const { signal } = this.#running;
    listenToWindow("pagehide", () => this.#outbox.flush(), signal);
    listenToWindow("storage", (event) => this.#noteOtherTab(event), signal);
    const onOnline = (): void => {
      this.#outbox.interrupt();
      this.resume();
    };
    listenToWindow("online", onOnline, signal);
    // No request tells the session of a token that is fixed.
    if (!this.#session.isRenewable) void this.#session.check();
    this.adoptStored();
  }

  stop(): void {
    this.#running ??= new AbortController();
    this.#running.abort();
    clearTimeout(this.#adoption);
    this.#outbox.stop();
    this.decisions.stop();
    this.#guardClosing();
  }

  /** Fixes the id, the time and the user of an edit, unless an earlier page has. `clickedAt` is a time of `Date.now()`. */
  create(post: LivePost, clickedAt = Date.now(), id?: string): EditRecord {
    const stored = id === undefined ? undefined : this.#storage.find(id);
    const edit = newEdit(post, clickedAt, id);
    // The storage has no values of an edit that has ended.
    if (stored !== undefined) return stored.state === "pending" ? stored : { ...stored, post: edit.post };
    if (Date.now() - clickedAt < CLICK_MS_MAX) {
      this.#catchUpWithOtherTabs(edit.post.artifact_id);
      const { earliestMs } = this.#clock;
      const seen = this.#posts.seenBefore(edit);
      edit.steadyMs = performance.now();
      edit.notBefore = latest(
        seen.time && justAfter(seen.time),
        earliestMs === undefined ? undefined : timeOf(earliestMs),
      );
      edit.ifMatch = seen.ifMatch;
      edit.shownSince = seen.since;
      edit.sawArtifact = seen.exists;
      dateEdit(edit, this.#clock);
    }
    // If the `token` function fails, as it may offline, the click is that of the user whose data the page shows.
    edit.author = this.#session.identity;
    const attribute = (): void => {
      edit.author = this.#session.identity ?? edit.author;
      this.#attributions.delete(edit);
    };
    this.#attributions.set(edit, this.#session.check().then(attribute));
    return edit;
  }

  /** Shows, stores and sends an edit. Submitting it again is a retry of the same transition. */
  submit(edit: EditRecord): Promise<Accepted> {
    const outcome = this.#outcomes.get(edit.id) ?? this.#deliver(edit).finally(() => this.#outcomes.delete(edit.id));
    this.#outcomes.set(edit.id, outcome);
    return outcome;
  }

  /** An edit may be submitted later. It is neither shown nor stored until then, so the browser asks before it closes the page. */
  hold(edit: EditRecord): void {
    this.#held.add(edit);
    this.#guardClosing();
  }

  release(edit: EditRecord): void {
    if (this.#held.delete(edit)) this.#guardClosing();
  }

  /** Removes an edit that has lost or failed from the list. */
  dismiss(id: string): void {
    const edit = this.#listed.get(id);
    if (edit !== undefined && edit.state !== "pending") this.#forget(edit);
  }

  /** A later change wins over some fields of an accepted edit, or a deletion hides it. */
  noteLoss(edit: EditRecord, loss: Loss): void {
    if (this.#explanations.has(edit)) this.#otherLosses.set(edit, loss);
    if (this.#explanations.has(edit) || edit.state !== "pending") return;
    if (loss === "deleted" || loss.includes("status")) this.decisions.forget(edit);
    this.#report(edit, "lost", describeLoss(loss));
    if (this.#listed.has(edit.id)) void this.#addWinner(edit, loss, this.#readHistory(edit));
  }

  /** A node may be reachable again. */
  resume(): void {
    this.#session.learnTenant();
    this.adoptStored();
    this.#outbox.hurry();
  }

  /** The former user's edits leave the page, and stay in the storage. */
  noteOtherUser(): void {
    this.#outbox.postponeAll();
    this.decisions.clear();
    for (const edit of this.#listed.values()) {
      if (!this.#attributions.has(edit)) this.#listed.delete(edit.id);
    }
    this.#posts.keepOnly((edit) => this.#attributions.has(edit));
    this.#noteChange();
  }

  /** Takes over the present user's edits from earlier pages and other tabs. */
  adoptStored(): void {
    if (this.#running === undefined || this.#running.signal.aborted) return;
    const { identity } = this.#session;
    this.#editedElsewhere.clear();
    this.decisions.adoptStored();
    for (const edit of this.#listed.values()) {
      // A page in the back/forward cache misses the events of the storage.
      if (edit.state !== "pending" && this.#storage.wasRemoved(edit)) this.#forget(edit);
    }
    for (const edit of this.#listed.values()) {
      if (this.#match(edit) !== "same" || identity?.tenant === undefined || edit.author?.tenant !== undefined) continue;
      edit.author = identity;
      this.#keep(edit);
    }
    // The user's own pending edits expire in the outbox, which reports that.
    const reportsExpiry = ({ state, author }: EditRecord): boolean =>
      state === "pending" && author?.user === identity?.user;
    const stored = this.#storage.load((edit) => isExpired(edit, this.#clock), reportsExpiry);
    if (identity === undefined && stored.length > 0) void this.#session.check();
    this.#posts.together(() => {
      for (const edit of stored.filter(({ id }) => !this.#listed.has(id))) this.#adopt(edit);
    });
  }

  /** The user's clicks on one artifact have one order, in whichever tabs they were made. */
  #catchUpWithOtherTabs(artifact: string): void {
    if (this.#editedElsewhere.has(artifact)) this.adoptStored();
  }

  #hasPending(artifact: string): boolean {
    return [...this.#listed.values()].some(({ state, post }) => state === "pending" && post.artifact_id === artifact);
  }

  #match({ author }: EditRecord): Match {
    return author === undefined ? "other" : this.#session.match(author);
  }

  #adopt(edit: EditRecord): void {
    const match = this.#match(edit);
    if (match === "other" || match === "unknown yet") return;
    if (edit.state !== "pending") {
      this.#listed.set(edit.id, edit);
      this.#noteChange();
      return;
    }
    if (match === "unprovable") {
      this.#report(edit, "failed", { reason: "its token had other claims, and may have belonged to another tenant" });
      return;
    }
    // An attempt of this page may just have been postponed. The list reports a failure.
    const earlier = this.#outcomes.get(edit.id)?.catch(() => {});
    const outcome = earlier === undefined ? this.submit(edit) : earlier.then(() => this.submit(edit));
    outcome.catch(() => {});
  }

  #noteOtherTab(event: StorageEvent): void {
    if (!this.#storage.isKey(event.key)) return;
    const theirs = EditStorage.editOf(event);
    const own = this.#listed.get(theirs?.id ?? "");
    if (theirs !== undefined && own === undefined) {
      const artifact = theirs.post.artifact_id;
      this.#editedElsewhere.add(artifact);
      if (this.#hasPending(artifact)) this.adoptStored();
    }
    const isDismissed = event.newValue === null && theirs?.state !== "pending";
    if (isDismissed && own?.state === "pending") this.#dismissed.add(own);
    else if (isDismissed && own !== undefined) this.#forget(own);
    // Each write of the other tab postpones this, so its usual edits are done by then.
    clearTimeout(this.#adoption);
    this.#adoption = setTimeout(() => this.adoptStored(), OTHER_TAB_MS);
  }

  async #deliver(edit: EditRecord): Promise<Accepted> {
    this.start();
    const attribution = this.#attributions.get(edit);
    // An edit of an earlier page may be submitted before this one knows its user.
    if (attribution === undefined && this.#session.identity === undefined) await this.#session.check();
    if (attribution === undefined) {
      // TanStack Query may have held the click back until its user has left. It then waits in the storage for that user.
      if (edit.state === "pending" && edit.author !== undefined) this.#keep(edit);
      this.#requireAuthor(edit);
    }
    Object.assign(edit, { state: "pending", reason: undefined, winner: undefined, endedAt: undefined });
    this.#listed.set(edit.id, edit);
    this.#keep(edit);
    this.#posts.add(edit);
    try {
      if (attribution !== undefined) {
        await attribution;
        this.#keep(edit);
        this.#requireAuthor(edit);
      }
      const accepted = await this.#outbox.send(edit).finally(this.#onAnswer);
      await this.#explanations.get(edit);
      return accepted;
    } catch (error) {
      this.#posts.remove(edit);
      if (error instanceof PostponedError) this.#unlist(edit);
      // The node keeps such a write. Only the caller waits for its copies.
      else if (isProblem(error, "under-replicated")) this.#forget(edit);
      else this.#report(edit, "failed", { reason: reasonOf(error) });
      throw error;
    }
  }

  #requireAuthor({ author }: EditRecord): void {
    if (author === undefined) throw new Error("the edit has no user, because the token function has given no token");
    if (this.#session.match(author) !== "same") throw new PostponedError("the edit was made by another user");
  }

  #noteReceipt(edit: EditRecord, { accepted, isRepeat }: Receipt): void {
    const later = this.#posts.editsAfter(edit);
    const held = [...this.#held].filter(({ post }) => post.artifact_id === edit.post.artifact_id);
    // The user's own change must not make the condition of the next one fail.
    const isChained = ({ ifMatch }: EditRecord) => !isRepeat && ifMatch !== undefined && ifMatch === edit.ifMatch;
    for (const next of [...later, ...held].filter(isChained)) {
      next.ifMatch = accepted.committed_version;
      if (!this.#held.has(next)) this.#keep(next);
    }
    const hasLostStatus = accepted.superseded && edit.post.status && !this.#posts.isStatusReplaced(edit);
    if (edit.post.status && !accepted.superseded) {
      const version = accepted.committed_version;
      this.decisions.remember(edit, accepted.updated_at, this.#posts.hasSeenAfter(edit, version) ? undefined : version);
    }
    if (accepted.undone) this.#report(edit, "lost", { reason: "it was undone" });
    else if (hasLostStatus) this.#explanations.set(edit, this.#reportLostStatus(edit));
    else this.#forget(edit);
    this.#posts.noteAccepted(edit, accepted, isRepeat);
  }

  /** A receipt does not say what has won. That may be the same status, or the user's own click in another tab. */
  async #reportLostStatus(edit: EditRecord): Promise<void> {
    const reading = this.#readHistory(edit);
    const history = await atMost(EXPLANATION_MS, reading);
    this.#explanations.delete(edit);
    // The user has changed. The edit is still stored, and the receipt of its repeat leads here again.
    if (this.#listed.get(edit.id) !== edit) return;
    // Another tab may have had the first receipt.
    this.decisions.forget(edit);
    const others = this.#otherLosses.get(edit) ?? [];
    const loss = others === "deleted" ? others : ["status", ...others];
    if (history !== undefined) return this.#conclude(edit, loss, history);
    const unexplained = { reason: "a later change or a deletion has replaced its status" };
    this.#report(edit, "lost", loss === "deleted" ? describeLoss(loss) : unexplained);
    void this.#addWinner(edit, loss, reading);
  }

  /** A history with what has won over an edit; `undefined` if no node gives one. */
  async #readHistory({ post }: EditRecord): Promise<HistoryPage | undefined> {
    try {
      for (const pauseMs of HISTORY_PAUSES_MS) {
        if (pauseMs > 0) await sleep(pauseMs, this.#running?.signal);
        const { value } = await this.#feed.reader.history(post.artifact_id);
        if (value !== null && isOvertaken(post, value)) return value;
      }
    } catch {
      // The user is told of the loss anyway.
    }
    return undefined;
  }

  /** Completes a report that was made without the history, unless the user has dismissed it by then. */
  async #addWinner(edit: EditRecord, loss: Loss, reading: Promise<HistoryPage | undefined>): Promise<void> {
    const history = await reading;
    const isListed = this.#listed.get(edit.id) === edit && edit.state === "lost" && !this.#storage.wasRemoved(edit);
    if (history !== undefined && isListed) this.#conclude(edit, loss, history);
  }

  #conclude(edit: EditRecord, loss: Loss, history: HistoryPage): void {
    const artifact = edit.post.artifact_id;
    this.#catchUpWithOtherTabs(artifact);
    const isOwn = (transition: string): boolean =>
      this.decisions.has(artifact, transition) ||
      [...this.#listed.values()].some(({ post }) => post.transition_id === transition);
    const report = explainLoss(edit.post, loss, history, isOwn);
    if (report === undefined) this.#forget(edit);
    else this.#report(edit, "lost", report);
  }

  #report(edit: EditRecord, state: "lost" | "failed", { reason, winner }: Report): void {
    if (this.#dismissed.has(edit)) {
      this.#forget(edit);
      return;
    }
    const { nowMs } = this.#clock;
    Object.assign(edit, { state, reason, winner, endedAt: nowMs === undefined ? undefined : timeOf(nowMs) });
    this.#listed.set(edit.id, edit);
    this.#keep(edit);
    if (this.#listed.size <= EDITS_MAX) return;
    // A page need not dismiss its edits.
    for (const oldest of this.#listed.values()) {
      if (oldest.state === "pending") continue;
      this.#forget(oldest);
      return;
    }
  }

  #keep(edit: EditRecord): void {
    this.#storage.save(edit);
    this.#noteChange();
  }

  #forget(edit: EditRecord): void {
    this.#storage.remove(edit);
    this.#unlist(edit);
  }

  #unlist(edit: EditRecord): void {
    this.#listed.delete(edit.id);
    this.#noteChange();
  }

  #noteChange(): void {
    this.#list = undefined;
    this.#guardClosing();
    this.#onChange();
  }

  /** Makes the browser ask before it closes the page. Only while that is needed, as it can prevent the back/forward cache. */
  #guardClosing(): void {
    if ((!this.#storage.hasUnstored && this.#held.size === 0) || this.#running?.signal.aborted) {
      this.#closingGuard?.abort();
      this.#closingGuard = undefined;
    } else if (this.#closingGuard === undefined) {
      this.#closingGuard = new AbortController();
      listenToWindow("beforeunload", askBeforeClosing, this.#closingGuard.signal);
    }
  }
}

function askBeforeClosing(event: BeforeUnloadEvent): void {
  event.preventDefault();
  // Chrome and Edge before 119 ask only if this is set.
  event.returnValue = true;
}
