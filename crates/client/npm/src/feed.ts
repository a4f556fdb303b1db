// The one feed that all live queries of a page share.

import type { Followed } from "./changes.js";
import type { NodeClock } from "./clock.js";
import { type Freshness, unreported } from "./freshness.js";
import { forAnyPrefix, rightsOf } from "./positions.js";
import { isProblem } from "./problem.js";
import { type FeedProgress, Reader } from "./reader.js";
import type { Change } from "./subjects.js";
import type { Session } from "./user.js";
import { anyOf, atMost, Period, sleep } from "./waiting.js";

/** How long reads wait for a feed that is being opened, in milliseconds. One that goes ahead has to be repeated. */
const OPENING_WAIT_MS = 1_500;

/** How long a prefix stays wider than the queries need, in milliseconds. A page that navigates may soon need it again. */
const NARROWING_PAUSE_MS = 30_000;

/** How long it takes until a feed that was refused is asked for again, in milliseconds: the token may be renewed. */
const REFUSED_PAUSE_MS = 10_000;

/** How often the `token` function is asked who the user is, in milliseconds. */
const USER_CHECK_MS = 5_000;

/** After this many events the page gets a turn to handle input and to paint. */
const EVENTS_PER_TASK = 500;

export interface FeedListener {
  onChange(change: Change): void;
  /** Changes may have been missed. */
  onGap(): void;
  /** The token has got another tenant or other prefixes. */
  onOtherRights(): void;
  onFreshness(): void;
}

export class Feed implements FeedProgress {
  readonly reader: Reader;
  readonly #session: Session;
  readonly #clock: NodeClock;
  readonly #listener: FeedListener;
  readonly #whileHidden: boolean;
  #running: AbortController | undefined;
  #connection: AbortController | undefined;
  readonly #restarts = new Period();
  readonly #gaps = new Period();
  readonly #users = new Period();
  readonly #tokens = new Period();
  #opened: Promise<void> | undefined;
  /** Heartbeats move this too, so that a quiet feed has little to replay. */
  #resumeAt: string | undefined;
  /** Heartbeats do not move this, so that reads do not wait for changes outside the prefix. */
  #readAt: string | undefined;
  /** What the token could read when the feed last connected. */
  #rights: string | undefined;
  #prefix = "";
  #narrowing: { prefix: string; timer: ReturnType<typeof setTimeout> } | undefined;
  #isConnected = false;
  #freshness = unreported("connecting");
  #expiresAt = Number.POSITIVE_INFINITY;
  /** Reports that the feed is connecting, unless it has caught up by then. */
  #warning: ReturnType<typeof setTimeout> | undefined;

  constructor(session: Session, clock: NodeClock, listener: FeedListener, whileHidden: boolean) {
    this.#session = session;
    this.#clock = clock;
    this.#listener = listener;
    this.#whileHidden = whileHidden;
    this.reader = new Reader(session.plimsoll, this);
  }

  get freshness(): Freshness {
    return this.#freshness;
  }

  get isRunning(): boolean {
    return this.#running !== undefined;
  }

  get isPaused(): boolean {
    return this.#freshness.state === "paused";
  }

  /** Whether the feed is connected, and has sent what was missed before that. */
  get isCaughtUp(): boolean {
    return ["current", "stale", "cut_off", "behind"].includes(this.#freshness.state);
  }

  get position(): string | undefined {
    return this.#isConnected ? this.#readAt : undefined;
  }

  /** Until when the feed counts as current without another heartbeat. Infinite while its reader is warned anyway. */
  get expiresAt(): number {
    return this.#freshness.state === "current" ? this.#expiresAt : Number.POSITIVE_INFINITY;
  }

  get restarted(): AbortSignal {
    return this.#restarts.signal;
  }

  get hadGap(): AbortSignal {
    return this.#gaps.signal;
  }

  get userChanged(): AbortSignal {
    return this.#users.signal;
  }

  /** Whether the changes of an artifact arrive. */
  follows(artifact: string): boolean {
    return this.isCaughtUp && artifact.startsWith(this.#prefix);
  }

  /** Returns once a feed that was just started has connected or failed, or takes too long. */
  async opened(): Promise<void> {
    let opened: Promise<void> | undefined;
    // Another query may have widened the prefix meanwhile.
    while (opened !== this.#opened) {
      opened = this.#opened;
      await opened;
    }
  }

  /** Starts the feed, or changes its prefix. Without a prefix, any will do. */
  start(prefix = this.#prefix): void {
    if (this.#running === undefined) {
      this.#running = new AbortController();
      this.#connect(prefix);
      this.#watchUser(this.#running.signal).catch(() => {});
    } else if (!prefix.startsWith(this.#prefix)) {
      this.#connect(prefix);
    } else if (prefix !== (this.#narrowing?.prefix ?? this.#prefix)) {
      this.#cancelNarrowing();
      if (prefix === this.#prefix) return;
      this.#narrowing = { prefix, timer: setTimeout(() => this.#connect(prefix), NARROWING_PAUSE_MS) };
    }
  }

  /** A later start resumes where the feed has stopped. */
  stop(): void {
    this.#running?.abort();
    this.#running = undefined;
    this.#disconnect();
    this.#setFreshness(unreported("disconnected"));
  }

  /** A feed that was refused is asked for again at once. */
  noteNewToken(): void {
    this.#tokens.end();
  }

  /** A feed that has failed for lack of a token does not wait for its next attempt. */
  noteSignIn(): void {
    if (this.#freshness.state === "disconnected" && this.isRunning) this.#connect(this.#prefix);
  }

  /** Begins anew for another user, after `forget` has dropped the former one's data. */
  switchUser(forget: () => void): void {
    const wasRunning = this.isRunning;
    this.stop();
    this.#resumeAt = this.#readAt = this.#rights = undefined;
    for (const period of [this.#restarts, this.#gaps, this.#users]) period.end();
    forget();
    if (wasRunning) this.start();
  }

  /**
   * Resumes at the same position, even with another prefix. Queries within the former prefix miss nothing, and the others
   * are read at the new connection's position.
   */
  #connect(prefix: string): void {
    this.#disconnect();
    this.#prefix = prefix;
    this.#resumeAt &&= forAnyPrefix(this.#resumeAt);
    this.#connection = new AbortController();
    const { signal } = this.#connection;
    const opened = new Promise<void>((resolve) => {
      const onFreshness = (freshness: Freshness, expiresAt: number): void => {
        if (signal.aborted) return;
        const isOpening = freshness.state === "connecting";
        if (!isOpening) resolve();
        if (isOpening && this.isCaughtUp) this.#warnLater(freshness);
        else this.#setFreshness(freshness, expiresAt);
      };
      void this.#run(signal, onFreshness);
    });
    this.#opened = atMost(OPENING_WAIT_MS, opened, signal).catch(() => {});
  }

  /** A new connection for another prefix, token or node is no reason for a warning, unless it takes long. */
  #warnLater(freshness: Freshness): void {
    const delayMs = Math.min(OPENING_WAIT_MS, this.expiresAt - performance.now());
    this.#warning ??= setTimeout(() => this.#setFreshness(freshness), delayMs);
  }

  #disconnect(): void {
    this.#connection?.abort();
    this.#isConnected = false;
    this.#cancelNarrowing();
  }

  #cancelNarrowing(): void {
    clearTimeout(this.#narrowing?.timer);
    this.#narrowing = undefined;
  }

  async #run(signal: AbortSignal, report: (freshness: Freshness, expiresAt: number) => void): Promise<void> {
    let expiresAt = Number.POSITIVE_INFINITY;
    const onExpiry = (time: number): void => {
      expiresAt = time;
    };
    const onFreshness = (freshness: Freshness): void => {
      report(freshness, expiresAt);
      expiresAt = Number.POSITIVE_INFINITY;
    };
    const onPosition = (position: string): void => {
      this.#resumeAt = position;
    };
    while (!signal.aborted) {
      const options = {
        listed: false,
        since: this.#resumeAt ?? "",
        prefix: this.#prefix,
        whileHidden: this.#whileHidden,
        onFreshness,
        onExpiry,
        onPosition,
        onTime: (time: string, delayMs: number) => this.#clock.note(time, delayMs),
        signal,
      };
      try {
        let count = 0;
        for await (const event of this.#session.plimsoll.followChanges(options)) {
          if (signal.aborted) return;
          this.#handle(event);
          count += 1;
          if (count % EVENTS_PER_TASK === 0) await sleep(0);
        }
      } catch (error) {
        if (signal.aborted) return;
        console.error("plimsoll: changes cannot be followed now", error);
        this.#handle({ type: "gap" });
        this.#isConnected = false;
        if (isProblem(error, "unauthenticated")) this.#session.noteVerdict("refused");
        this.#listener.onFreshness();
      }
      await sleep(REFUSED_PAUSE_MS, anyOf(signal, this.#tokens.signal)).catch(() => {});
    }
  }

  #handle(event: Followed): void {
    switch (event.type) {
      case "change":
        this.#resumeAt = this.#readAt = event.position;
        this.#listener.onChange(event);
        break;
      case "ready":
        this.#resumeAt = this.#readAt = event.position;
        this.#isConnected = true;
        this.#session.noteVerdict("accepted");
        this.#restarts.end();
        this.#noteRights(rightsOf(event.position));
        if (event.isResumed) break;
        this.#gaps.end();
        this.#listener.onGap();
        break;
      case "gap":
        this.#resumeAt = this.#readAt = undefined;
        break;
      case "broken":
        this.#isConnected = false;
    }
  }

  /** After any other gap the known rows stay while a node lags. These would be another tenant's, or forbidden. */
  #noteRights(rights: string | undefined): void {
    const haveChanged = this.#rights !== undefined && rights !== this.#rights;
    this.#rights = rights;
    if (!haveChanged) return;
    this.#users.end();
    this.#listener.onOtherRights();
  }

  /** An open feed needs no new token, so without this a page that fetches nothing would keep the former user's. */
  async #watchUser(signal: AbortSignal): Promise<void> {
    while (this.#session.isRenewable) {
      await sleep(USER_CHECK_MS, signal);
      if (!this.#isConnected && !this.#session.isSignedOut) continue;
      const hasToken = await this.#session.check();
      signal.throwIfAborted();
      if (hasToken || !this.#isConnected) continue;
      // The user may have signed out. A new connection needs a token.
      this.stop();
      this.start();
    }
  }

  #setFreshness(freshness: Freshness, expiresAt = Number.POSITIVE_INFINITY): void {
    clearTimeout(this.#warning);
    this.#warning = undefined;
    this.#freshness = freshness;
    this.#expiresAt = expiresAt;
    this.#listener.onFreshness();
  }
}
