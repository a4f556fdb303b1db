// What the heartbeats of one feed connection say: when the next event is due, and how current the reader is.

import { type Freshness, freshnessOfHeartbeat } from "./freshness.js";
import type { components } from "./generated/api.js";
import type { ServerEvent } from "./sse.js";

/** A node sends its first event at once, so a longer wait means that the node hangs, or that a proxy buffers. */
const FIRST_EVENT_MS = 10_000;

/** A connection is dead after this many of the heartbeat intervals that its node has announced. */
const HEARTBEATS_MISSED_MAX = 2.5;

/** The reader is behind once the last heartbeat that it has handled was sent this many intervals ago. */
const HEARTBEATS_BEHIND_MAX = 3;

/** The node sends its own verdict when the staleness reaches its limit. This is the time for that to arrive. */
const VERDICT_GRACE_MS = 1_000;

/** How much faster than the node's clock this one may run. In some virtual machines that is several percent. */
const CLOCK_DRIFT_MAX = 0.05;

export interface Listener {
  onFreshness?: ((freshness: Freshness) => void) | undefined;
  /** Is told before `onFreshness` until when a report of `current` holds, as a time of `performance.now()`. */
  onExpiry?: ((expiresAt: number) => void) | undefined;
  /** Is told the node's time, and how long ago that was at least. */
  onTime?: ((time: string, delayMs: number) => void) | undefined;
}

export class Heartbeats {
  readonly #ended: AbortSignal;
  readonly #listener: Listener;
  #intervalMs: number | undefined;
  #last = { handledAt: performance.now(), elapsedMs: 0, delayMs: 0 };
  #overdue: ReturnType<typeof setTimeout> | undefined;

  constructor(ended: AbortSignal, listener: Listener) {
    this.#ended = ended;
    this.#listener = listener;
    ended.addEventListener("abort", () => clearTimeout(this.#overdue));
  }

  /** How long the next event may take. */
  get silenceMs(): number {
    return this.#intervalMs === undefined ? FIRST_EVENT_MS : HEARTBEATS_MISSED_MAX * this.#intervalMs;
  }

  note({ name, data }: ServerEvent): void {
    if (name !== "position") return;
    const heartbeat: components["schemas"]["FeedHeartbeat"] = JSON.parse(data);
    this.#intervalMs = heartbeat.heartbeat_ms;
    if (this.#listener.onFreshness === undefined || this.#ended.aborted) return;
    const delayMs = this.#measureDelay(heartbeat.elapsed_ms);
    this.#listener.onTime?.(heartbeat.time, delayMs);
    this.#judge(freshnessOfHeartbeat(heartbeat.freshness), delayMs, heartbeat.heartbeat_ms, heartbeat.staleness_max_ms);
  }

  /** How long a heartbeat has waited behind changes, on a slow link or for a slow reader. The node cannot see that. */
  #measureDelay(elapsedMs: number): number {
    const handledAt = performance.now();
    const passedHere = (handledAt - this.#last.handledAt) * (1 - CLOCK_DRIFT_MAX);
    const passedAtNode = elapsedMs - this.#last.elapsedMs;
    const delayMs = Math.max(0, this.#last.delayMs + passedHere - passedAtNode);
    this.#last = { handledAt, elapsedMs, delayMs };
    return delayMs;
  }

  /** The staleness of the node, the delay of its report and the time since then are judged by their sum. */
  #judge(reported: Freshness, delayMs: number, intervalMs: number, stalenessMaxMs: number): void {
    const behind: Freshness = { ...reported, state: "behind", stalenessMs: null };
    const stalenessMs = reported.stalenessMs === null ? null : reported.stalenessMs + Math.ceil(delayMs);
    const isCurrent = reported.state === "current";
    const currentForMs = isCurrent ? stalenessMaxMs + VERDICT_GRACE_MS - (stalenessMs ?? 0) : Number.POSITIVE_INFINITY;
    const timelyForMs = HEARTBEATS_BEHIND_MAX * intervalMs - delayMs;
    clearTimeout(this.#overdue);
    // A report that is too late before the next heartbeat would make the notice flicker.
    if (timelyForMs <= intervalMs || currentForMs <= 0) {
      this.#report(behind);
      return;
    }
    this.#overdue = setTimeout(() => this.#report(behind), Math.min(timelyForMs, currentForMs));
    this.#listener.onExpiry?.(performance.now() + currentForMs);
    this.#report({ ...reported, stalenessMs });
  }

  #report(freshness: Freshness): void {
    if (!this.#ended.aborted) this.#listener.onFreshness?.(freshness);
  }
}
