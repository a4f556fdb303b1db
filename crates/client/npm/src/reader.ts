// Reads that keep up with a change feed, whichever member answers them.

import type { Plimsoll } from "./client.js";
import { isProblem } from "./problem.js";

/** A response has all that the feed has told, and the feed tells all that the response lacks. */
export class Reader {
  readonly #plimsoll: Plimsoll;
  readonly #isLive: () => boolean;
  #position: string | undefined;
  #connection = new AbortController();

  constructor(plimsoll: Plimsoll, isLive: () => boolean) {
    this.#plimsoll = plimsoll;
    this.#isLive = isLive;
  }

  /** Whether there is a feed that will miss nothing from here on. */
  get hasPosition(): boolean {
    return this.#position !== undefined;
  }

  advance(position: string | undefined): void {
    this.#position = position;
  }

  /** The feed has a new connection. Reads begin again, as the last node may have died with changes that they wait for. */
  restart(position: string): void {
    this.advance(position);
    this.#connection.abort();
    this.#connection = new AbortController();
  }

  /** Reads at the present position. While the feed is live its node has that position, so this waits for it. */
  async read<Answer>(
    ask: (plimsoll: Plimsoll, signal: AbortSignal) => Promise<Answer>,
    signal?: AbortSignal,
  ): Promise<Answer> {
    for (;;) {
      const connection = this.#connection.signal;
      const plimsoll = this.#position === undefined ? this.#plimsoll : this.#plimsoll.atLeast(this.#position);
      try {
        return await ask(plimsoll, signal ? AbortSignal.any([signal, connection]) : connection);
      } catch (error) {
        signal?.throwIfAborted();
        const isWaiting = this.#isLive() && isProblem(error, "not-yet-replicated");
        if (!connection.aborted && !isWaiting) throw error;
      }
    }
  }
}
