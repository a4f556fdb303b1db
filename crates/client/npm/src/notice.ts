// The warning for a page's user. It leaves out the short interruptions that every page has, so that it does not flash.

import { describeFreshness, type Freshness } from "./freshness.js";

/** How long a page may be without its feed before the user is told, in milliseconds. */
const PATIENCE_MS = 2_000;

export class Notice {
  readonly #onDue: () => void;
  #text: string | null = null;
  /** Until when the last report of `current` holds. */
  #expiresAt = Number.POSITIVE_INFINITY;
  #waiting: { timer: ReturnType<typeof setTimeout>; text: string | null } | undefined;

  constructor(onDue: () => void) {
    this.#onDue = onDue;
  }

  get text(): string | null {
    return this.#text;
  }

  /** `freshness` is `undefined` while the feed is stopped. */
  update(freshness: Freshness | undefined, expiresAt: number): void {
    const isInterrupted = freshness?.state === "connecting" || freshness?.state === "disconnected";
    // A hidden page gets no warning, which would flash when the page is shown again.
    const text = freshness === undefined || freshness.state === "paused" ? null : describeFreshness(freshness);
    if (isInterrupted && !freshness.isSignedOut && this.#text === null) {
      const delayMs = Math.min(PATIENCE_MS, this.#expiresAt - performance.now());
      this.#waiting = { timer: this.#waiting?.timer ?? setTimeout(() => this.#show(), delayMs), text };
      return;
    }
    clearTimeout(this.#waiting?.timer);
    this.#waiting = undefined;
    this.#text = text;
    this.#expiresAt = expiresAt;
  }

  #show(): void {
    this.#text = this.#waiting?.text ?? null;
    this.#waiting = undefined;
    this.#onDue();
  }
}
