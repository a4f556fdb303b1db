// Sends the edits of a page until a node has accepted or refused each one.
//
// A browser queues requests beyond its few connections, and their time limits would run out in that queue. So only two are
// under way at a time, and edits that wait share a batch. The edits of one artifact are sent in turn.

import type { Call } from "./call.js";
import type { Accepted, NewTransition, Plimsoll } from "./client.js";
import type { NodeClock } from "./clock.js";
import { dateBeforeDeletions } from "./deletions.js";
import { byPerson, conditionOf, dateEdit, type EditRecord, elapsedMs, isExpired, reasonOf } from "./edit.js";
import { isPassingProblem, ProxyRefusalError, retryAfterMsOf } from "./failure.js";
import { ARRIVAL_MS } from "./nodes.js";
import { isPage } from "./page.js";
import { isFinal, isNodeProblem, isProblem, type Problem, ProblemError, UnansweredError } from "./problem.js";
import { isReceipt, parsed } from "./responses.js";
import type { Session } from "./user.js";
import { atMost, BackOff, jittered, Period } from "./waiting.js";

const REQUESTS_AT_ONCE = 2;

/** A request outlives its page only while all such requests together have less than 64 KiB. */
const BODY_BYTES_MAX = 30_000;

/** The room for the time and for `by_person`, which are added to a post. */
const ADDED_BYTES = 120;

/** The pause before an edit is sent again, in milliseconds. It doubles up to the longest. */
const PAUSE_MS = { first: 200, longest: 10_000 };

/** If a node cannot take an edit's time, one that is younger than this many milliseconds is sent without it. */
const RECENT_MS = 5_000;

/** An edit that is first sent within this many milliseconds of its click has not waited, and is not worth a check for a deletion. */
const PROMPT_MS = 2_000;

export interface Receipt {
  accepted: Accepted;
  /** Whether an earlier attempt had arrived. The version may then include later changes of others. */
  isRepeat: boolean;
}

type Result = { receipt: Receipt } | { error: unknown };

interface Entry {
  readonly edit: EditRecord;
  readonly bytes: number;
  readonly resolve: (accepted: Accepted) => void;
  readonly reject: (error: unknown) => void;
  /** Whether a node has refused the time that the client has added to the post. */
  isTimeRefused: boolean;
  /** Whether a proxy has refused it alone, for its size or its content. It must not hold up the others then. */
  isBlocked: boolean;
  isSending: boolean;
  hasFailed: boolean;
  retryAt: number;
  readonly pauses: BackOff;
}

/** An edit was given up without an answer. It is still stored, and a later page of its user sends it. */
export class PostponedError extends Error {
  override readonly name = "PostponedError";
}

interface OutboxListener {
  /** The time or the `reason` of an edit has changed. */
  onChange(edit: EditRecord): void;
  /** Is called before the artifact's next edit is sent. */
  onReceipt(edit: EditRecord, receipt: Receipt): void;
}

export class Outbox {
  readonly #session: Session;
  readonly #plimsoll: Plimsoll;
  readonly #clock: NodeClock;
  readonly #listener: OutboxListener;
  readonly #entries = new Set<Entry>();
  readonly #attempts = new Period();
  #requests = 0;
  /** Shrinks while batches fail, as at a proxy that takes only small bodies. */
  #batchBytes = BODY_BYTES_MAX;
  #isQueued = false;
  #isStopped = false;
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(session: Session, clock: NodeClock, listener: OutboxListener) {
    this.#session = session;
    // Each attempt tries every endpoint once. The retries are made here, where new edits can join them.
    this.#plimsoll = session.plimsoll.with({ patienceMs: 0 });
    this.#clock = clock;
    this.#listener = listener;
  }

  send(edit: EditRecord): Promise<Accepted> {
    const bytes = new TextEncoder().encode(JSON.stringify(edit.post)).length + ADDED_BYTES;
    return new Promise((resolve, reject) => {
      const progress = { isTimeRefused: false, isBlocked: false, isSending: false, hasFailed: false, retryAt: 0 };
      this.#entries.add({ edit, bytes, resolve, reject, ...progress, pauses: new BackOff(PAUSE_MS) });
      this.#queueSending();
    });
  }

  /** Ends all pauses, because a node can be reached again. The reasons for them are outdated then. */
  hurry(): void {
    for (const entry of this.#entries) {
      Object.assign(entry, { retryAt: 0, isBlocked: false });
      this.#setReason(entry, undefined);
    }
    this.#batchBytes = BODY_BYTES_MAX;
    this.#queueSending();
  }

  /** Gives up the requests that are under way. They may hang in a network that the computer has left. */
  interrupt(): void {
    this.#attempts.end();
  }

  /** The page is being closed. Their times keep the edits in order, so all can leave at once. */
  flush(): void {
    const waiting = [...this.#entries].filter(({ edit, isSending }) => !isSending && edit.time !== undefined);
    const batch = takeBatch(waiting, BODY_BYTES_MAX);
    if (batch.length > 0) void this.#attempt(batch, "closing");
  }

  /** The user has changed. No request that has begun may go on with the next user's token. */
  postponeAll(): void {
    this.#attempts.end();
    const error = new PostponedError(
      "the user has changed, so the edit waits for the user or API token that has made it",
    );
    for (const { reject } of this.#entries) reject(error);
    this.#entries.clear();
    clearTimeout(this.#timer);
  }

  /** Each edit gets one more attempt. */
  stop(): void {
    this.#isStopped = true;
    this.hurry();
  }

  /** Not at once, so that the edits of one click can share a request. */
  #queueSending(): void {
    if (this.#isQueued) return;
    this.#isQueued = true;
    queueMicrotask(() => {
      this.#isQueued = false;
      this.#sendWhatIsDue();
    });
  }

  #sendWhatIsDue(): void {
    const now = performance.now();
    const waiting = this.#nextInTurn().filter(({ isSending }) => !isSending);
    let due = waiting.filter(({ retryAt }) => retryAt <= now);
    while (due.length > 0 && this.#requests < REQUESTS_AT_ONCE) {
      const goesAlone = due.length <= REQUESTS_AT_ONCE - this.#requests || !fitsInBatch(due[0]);
      void this.#attempt(goesAlone ? due.slice(0, 1) : takeBatch(due, this.#batchBytes));
      due = due.filter(({ isSending }) => !isSending);
    }
    clearTimeout(this.#timer);
    const paused = waiting.filter(({ retryAt }) => retryAt > now);
    if (paused.length === 0) return;
    const nextAt = paused.reduce((soonest, { retryAt }) => Math.min(soonest, retryAt), Number.POSITIVE_INFINITY);
    // A timer for less than a millisecond may fire before the clock has moved.
    this.#timer = setTimeout(() => this.#sendWhatIsDue(), Math.ceil(nextAt - now));
  }

  /** The first edit of each artifact. One that a proxy blocks lets the next pass, if their times keep them in order. */
  #nextInTurn(): Entry[] {
    const next: Entry[] = [];
    const busy = new Set<string>();
    for (const entry of this.#entries) {
      const { post, time, ifMatch } = entry.edit;
      if (busy.has(post.artifact_id)) continue;
      next.push(entry);
      const isIndependent = time !== undefined && ifMatch === undefined && !post.produced_refs?.length;
      if (!entry.isBlocked || !isIndependent) busy.add(post.artifact_id);
    }
    return next;
  }

  /** A page that is closing has no time for another request before the post. */
  async #attempt(entries: Entry[], page: "open" | "closing" = "open"): Promise<void> {
    const { signal } = this.#attempts;
    this.#requests += 1;
    for (const entry of entries) entry.isSending = true;
    const clockError = await this.#dateEdits(signal);
    const ready = entries.filter((entry) => this.#isReady(entry, clockError));
    try {
      const edits = page === "open" ? ready.filter(hasWaited).map(({ edit }) => edit) : [];
      for (const edit of await dateBeforeDeletions(edits, this.#plimsoll, signal)) this.#listener.onChange(edit);
      const results = await this.#request(ready, signal);
      for (const [entry, result] of results) this.#conclude(entry, result);
      this.#batchBytes = Math.min(2 * this.#batchBytes, BODY_BYTES_MAX);
    } catch (error) {
      if (!signal.aborted) this.#noteFailedRequest(ready, error);
    }
    for (const entry of entries) entry.isSending = false;
    this.#requests -= 1;
    this.#queueSending();
  }

  /** Returns the error with which the node's time could not be read, if there is one. */
  async #dateEdits(signal: AbortSignal): Promise<unknown> {
    try {
      if (!this.#clock.isFresh) await this.#clock.read(this.#plimsoll, signal);
    } catch (error) {
      return error;
    }
    // All with one reading, which keeps them in order.
    for (const { edit } of this.#entries) {
      if (dateEdit(edit, this.#clock)) this.#listener.onChange(edit);
    }
    return undefined;
  }

  #isReady(entry: Entry, clockError: unknown): boolean {
    const { edit } = entry;
    if (isExpired(edit, this.#clock)) {
      this.#refuse(entry, new Error("the edit could not be sent within 7 days"));
      return false;
    }
    const hasTime = Boolean(edit.time ?? edit.post.occurred_at);
    if (hasTime || elapsedMs(edit) < RECENT_MS) return true;
    if (isFinal(clockError)) this.#refuse(entry, clockError);
    else this.#retryLater(entry, clockError ?? new UnansweredError("the node has not told its time"));
    return false;
  }

  async #request(entries: Entry[], signal: AbortSignal): Promise<[Entry, Result][]> {
    const [first] = entries;
    if (first === undefined) return [];
    const bytes = entries.reduce((sum, entry) => sum + entry.bytes, 0);
    const options: Pick<Call, "keepalive"> = { keepalive: isPage() && bytes <= BODY_BYTES_MAX };
    if (entries.length === 1) {
      const call = { ...options, body: bodyOf(first), header: conditionOf(first.edit), signal };
      const { status, data } = await this.#plimsoll.request("post", "/projections/transitions", call);
      return [[first, resultOf(first, { status, body: data }, new Headers())]];
    }
    const body = entries.map((entry) => `${JSON.stringify(bodyOf(entry))}\n`).join("");
    const response = await this.#plimsoll.post("/projections/transitions/batch", { ...options, body, signal });
    const text = (await atMost(ARRIVAL_MS, response.text(), signal)) ?? "";
    const lines = text.split("\n");
    return entries.map((entry, index) => [entry, resultOf(entry, parsed(lines[index] ?? ""), response.headers)]);
  }

  #noteFailedRequest(entries: Entry[], error: unknown): void {
    const isTooLarge = entries.length > 1 && error instanceof ProblemError && error.problem.status === 413;
    if (error instanceof ProblemError && !isTooLarge) {
      for (const entry of entries) this.#conclude(entry, { error });
      return;
    }
    if (entries.length === 1 && error instanceof ProxyRefusalError) {
      for (const entry of entries) this.#retryLater(Object.assign(entry, { isBlocked: true }), error);
      return;
    }
    if (entries.length > 1) this.#batchBytes /= 2;
    // The edits that wait would fail in the same way.
    const now = performance.now();
    const due = [...this.#entries].filter(({ isSending, retryAt }) => !isSending && retryAt <= now);
    for (const entry of [...entries, ...due]) this.#retryLater(entry, error);
  }

  #conclude(entry: Entry, result: Result): void {
    if (!this.#entries.has(entry)) return;
    if ("receipt" in result) {
      this.#session.noteVerdict("accepted");
      this.#entries.delete(entry);
      this.#listener.onReceipt(entry.edit, result.receipt);
      entry.resolve(result.receipt.accepted);
      return;
    }
    const { error } = result;
    const isUnauthenticated = isProblem(error, "unauthenticated");
    if (isUnauthenticated) this.#session.noteVerdict("refused");
    if (!entry.isTimeRefused && refusesTime(error)) {
      entry.isTimeRefused = true;
    } else if (!(error instanceof ProblemError) || isPassingProblem(error.problem)) {
      this.#retryLater(entry, error);
    } else if (isUnauthenticated && this.#session.isRenewable) {
      this.#retryLater(entry, error);
    } else {
      this.#refuse(entry, error);
    }
  }

  #retryLater(entry: Entry, error: unknown): void {
    if (!this.#entries.has(entry)) return;
    const reason = reasonOf(error);
    if (this.#isStopped) {
      this.#refuse(entry, new PostponedError(`the client was stopped before the edit arrived: ${reason}`));
      return;
    }
    const askedMs = error instanceof ProblemError ? retryAfterMsOf(error.headers) : 0;
    entry.retryAt = performance.now() + askedMs + jittered(entry.pauses.next());
    entry.hasFailed = true;
    this.#setReason(entry, reason);
  }

  #setReason({ edit }: Entry, reason: string | undefined): void {
    if (edit.reason === reason) return;
    edit.reason = reason;
    this.#listener.onChange(edit);
  }

  #refuse(entry: Entry, error: unknown): void {
    this.#entries.delete(entry);
    entry.reject(error);
  }
}

function hasWaited({ edit, hasFailed }: Entry): boolean {
  const isFromOtherPage = edit.steadyMs === undefined;
  return hasFailed || isFromOtherPage || elapsedMs(edit) >= PROMPT_MS;
}

/** A line of a batch cannot have a condition. */
function fitsInBatch(entry: Entry | undefined): boolean {
  return entry?.edit.ifMatch === undefined && !entry?.isBlocked;
}

/** The first edits that fit, and at least one. */
function takeBatch(entries: Entry[], bytesMax: number): Entry[] {
  const batch: Entry[] = [];
  let bytes = 0;
  for (const entry of entries.filter(fitsInBatch)) {
    bytes += entry.bytes;
    if (bytes > bytesMax && batch.length > 0) break;
    batch.push(entry);
  }
  return batch;
}

function bodyOf({ edit, isTimeRefused }: Entry): NewTransition {
  const { post, time } = edit;
  const sendsTime = !isTimeRefused || elapsedMs(edit) >= RECENT_MS;
  return { ...byPerson(edit), ...(time && sendsTime && !post.occurred_at && { occurred_at: time }) };
}

/** `line` is a line of the response to a batch, or a single response in that form. */
function resultOf({ edit }: Entry, line: unknown, headers: Headers): Result {
  const { status, body }: { status?: unknown; body?: unknown } = Object(line);
  if (isNodeProblem(body)) return { error: new ProblemError(body, headers) };
  if (isReceipt(edit.post, status, body)) return { receipt: { accepted: body, isRepeat: status === 200 } };
  return { error: new UnansweredError("the response has no receipt of a node for this edit") };
}

function refusesTime(error: unknown): boolean {
  if (!(error instanceof ProblemError) || isProblem(error, "ahead-of-clock")) return false;
  const { field }: Problem = (error as ProblemError).problem;
  return field === "occurred_at";
}
