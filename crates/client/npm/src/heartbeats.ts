// What the node of one feed connection says about itself: when its next event is due, and how current it is.

import { type Freshness, freshnessOf, freshnessOfHeartbeat, unreported } from "./freshness.js";
import type { components } from "./generated/api.js";
import type { ServerEvent } from "./sse.js";

/** Every release sends its first event at once, so a longer wait means that the node hangs, or that a proxy buffers. */
const FIRST_EVENT_MS = 10_000;

/** A connection is dead after this many of the heartbeat intervals that its node has announced. */
const HEARTBEATS_MISSED_MAX = 2.5;

/** Nodes before 0.1.7 send a heartbeat every 15 s, and have their freshness only in the headers of responses. */
const OLDER_NODE = { silenceMs: 45_000, pollEveryMs: 5_000, staleAfterMs: 20_000 };

export class Heartbeats {
  readonly #report: (freshness: Freshness) => void;
  readonly #readHeaders: (() => Promise<Headers>) | undefined;
  /** The headers of the feed, until its first event. */
  #headers: Headers | undefined;
  #intervalMs: number | undefined;
  #polledAt = performance.now();

  /** `readHeaders` makes a cheap read at the same node. Without it, an older node is not polled. */
  constructor(headers: Headers, report: (freshness: Freshness) => void, readHeaders?: () => Promise<Headers>) {
    this.#headers = headers;
    this.#report = report;
    this.#readHeaders = readHeaders;
  }

  /** How long the next event may take. */
  get silenceMs(): number {
    if (this.#headers !== undefined) return FIRST_EVENT_MS;
    return this.#intervalMs === undefined ? OLDER_NODE.silenceMs : HEARTBEATS_MISSED_MAX * this.#intervalMs;
  }

  note({ name, data }: ServerEvent): void {
    if (name === "position") {
      const { heartbeat_ms, freshness }: components["schemas"]["FeedHeartbeat"] = JSON.parse(data);
      this.#intervalMs = heartbeat_ms;
      if (freshness !== undefined) this.#report(freshnessOfHeartbeat(freshness));
    }
    if (this.#intervalMs === undefined) this.#checkOlderNode();
    this.#headers = undefined;
  }

  #checkOlderNode(): void {
    if (this.#headers !== undefined) {
      this.#report(ofOlderNode(this.#headers));
    } else if (performance.now() - this.#polledAt >= OLDER_NODE.pollEveryMs) {
      this.#polledAt = performance.now();
      void this.#readHeaders?.()
        .then(ofOlderNode, () => unreported("stale"))
        .then(this.#report);
    }
  }
}

function ofOlderNode(headers: Headers): Freshness {
  const freshness = freshnessOf(headers);
  const isLagging = freshness.stalenessMs !== null && freshness.stalenessMs > OLDER_NODE.staleAfterMs;
  return isLagging ? { ...freshness, state: "stale" } : freshness;
}
