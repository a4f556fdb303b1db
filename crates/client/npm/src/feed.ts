// The one feed that all live queries of a page share.

import type { Followed } from "./changes.js";
import type { Plimsoll } from "./client.js";
import { type Freshness, unreported } from "./freshness.js";
import { type FeedProgress, Reader } from "./reader.js";
import type { Change } from "./subjects.js";
import { watchingUser } from "./user.js";
import { atMost, sleep } from "./waiting.js";

/** How long reads wait for a feed that is being opened, in milliseconds. One that goes ahead has to be repeated. */
const OPENING_WAIT_MS = 1_500;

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
  onOtherUser(): void;
  onFreshness(): void;
}

export class Feed implements FeedProgress {
  readonly reader: Reader;
  readonly #plimsoll: Plimsoll;
  readonly #listener: FeedListener;
  readonly #whileHidden: boolean;
  #checkUser: (() => Promise<unknown>) | undefined;
  #running: AbortController | undefined;
  #reads: AbortController | undefined;
  #opened: Promise<void> | undefined;
  #resumeAt: string | undefined;
  #isConnected = false;
  #freshness = unreported("connecting");

  constructor(plimsoll: Plimsoll, listener: FeedListener, { whileHidden = false }: { whileHidden?: boolean }) {
    this.#plimsoll = plimsoll.wrappingToken((token) => {
      const watched = watchingUser(token, () => this.#switchUser());
      this.#checkUser = watched;
      return watched;
    });
    this.#listener = listener;
    this.#whileHidden = whileHidden;
    this.reader = new Reader(this.#plimsoll, this);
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
    return this.#isConnected ? this.#resumeAt : undefined;
  }

  get restarted(): AbortSignal {
    this.#reads ??= new AbortController();
    return this.#reads.signal;
  }

  /** Returns once a feed that was just started has connected or failed, or takes too long. */
  async opened(): Promise<void> {
    await this.#opened;
  }

  start(): void {
    if (this.#running !== undefined) return;
    this.#running = new AbortController();
    const { signal } = this.#running;
    const opened = new Promise<void>((resolve) => void this.#run(signal, resolve));
    this.#opened = atMost(OPENING_WAIT_MS, opened, signal).catch(() => {});
    this.#watchUser(signal).catch(() => {});
  }

  /** A later start resumes where the feed has stopped. */
  stop(): void {
    this.#running?.abort();
    this.#running = undefined;
    this.#isConnected = false;
    this.#setFreshness(unreported("disconnected"));
  }

  async #run(signal: AbortSignal, onOpened: () => void): Promise<void> {
    const onFreshness = (freshness: Freshness): void => {
      if (signal.aborted) return;
      if (freshness.state !== "connecting") onOpened();
      this.#setFreshness(freshness);
    };
    while (!signal.aborted) {
      const options = {
        listed: false,
        since: this.#resumeAt ?? "",
        whileHidden: this.#whileHidden,
        onFreshness,
        signal,
      };
      try {
        let count = 0;
        for await (const event of this.#plimsoll.followChanges(options)) {
          if (signal.aborted) return;
          this.#handle(event);
          count += 1;
          if (count % EVENTS_PER_TASK === 0) await sleep(0);
        }
      } catch (error) {
        if (signal.aborted) return;
        console.error("plimsoll: changes cannot be followed now", error);
        this.#handle({ type: "gap" });
      }
      await sleep(REFUSED_PAUSE_MS, signal).catch(() => {});
    }
  }

  #handle(event: Followed): void {
    switch (event.type) {
      case "change":
        this.#resumeAt = event.position;
        this.#listener.onChange(event);
        break;
      case "ready":
        this.#resumeAt = event.position;
        this.#isConnected = true;
        this.#restartReads();
        if (!event.isResumed) this.#listener.onGap();
        break;
      case "gap":
        this.#resumeAt = undefined;
        break;
      case "broken":
        this.#isConnected = false;
    }
  }

  /** An open feed needs no new token, so without this a page that fetches nothing would keep the former user's. */
  async #watchUser(signal: AbortSignal): Promise<void> {
    while (this.#checkUser !== undefined) {
      await sleep(USER_CHECK_MS, signal);
      if (!this.#isConnected) continue;
      const checking = this.#checkUser().then(
        () => true,
        () => false,
      );
      if (await atMost(USER_CHECK_MS, checking, signal)) continue;
      // The user may have signed out. A new connection needs a token.
      this.stop();
      this.start();
    }
  }

  #switchUser(): void {
    const wasRunning = this.isRunning;
    this.stop();
    this.#resumeAt = undefined;
    this.#restartReads();
    this.#listener.onOtherUser();
    if (wasRunning) this.start();
  }

  #restartReads(): void {
    this.#reads?.abort();
    this.#reads = undefined;
  }

  #setFreshness(freshness: Freshness): void {
    this.#freshness = freshness;
    this.#listener.onFreshness();
  }
}
