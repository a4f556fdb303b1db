// Keeps a page moving while it has no feed: behind a proxy that buffers, or at a node that is full.

import { ARTIFACT_KINDS, type Kind, LIST_KINDS } from "./keys.js";
import { anyOf, BackOff, jittered, Period, sleep } from "./waiting.js";

/** The pause before a poll, in milliseconds. Each is shortened by up to a half, so that pages do not poll together. */
const PAUSE_MS = { first: 5_000, longest: 30_000 };

/** Returns whether it has succeeded. */
type Poll = (kinds: readonly Kind[], signal: AbortSignal) => Promise<boolean>;

export class Polling {
  readonly #poll: Poll;
  readonly #pauses = new Period();
  #running: AbortController | undefined;

  constructor(poll: Poll) {
    this.#poll = poll;
  }

  start(): void {
    if (this.#running !== undefined) return;
    this.#running = new AbortController();
    const { signal } = this.#running;
    // Cursors are cheap, and share a request. Lists are not, so they back off even when they succeed.
    this.#repeat(ARTIFACT_KINDS, "after failures", signal).catch(() => {});
    this.#repeat(LIST_KINDS, "always", signal).catch(() => {});
  }

  stop(): void {
    this.#running?.abort();
    this.#running = undefined;
  }

  /** Ends the present pauses, because the page knows that something has changed. */
  hurry(): void {
    this.#pauses.end();
  }

  /** Ends only by the signal. */
  async #repeat(kinds: readonly Kind[], backsOff: "always" | "after failures", signal: AbortSignal): Promise<never> {
    const pauses = new BackOff(PAUSE_MS);
    let hurried = this.#pauses.signal;
    for (;;) {
      await sleep(jittered(pauses.next()), anyOf(signal, hurried)).catch(() => {});
      signal.throwIfAborted();
      // A poll may lack a change that the page learns of while it runs, so the next one must not wait then.
      hurried = this.#pauses.signal;
      const hasSucceeded = await this.#poll(kinds, signal);
      if (hasSucceeded && backsOff === "after failures") pauses.reset();
    }
  }
}
