// Waits that end after some time, or when a signal is aborted.

/** Waits for a promise, and gives `undefined` if that takes longer than `ms`. */
export function atMost<Value>(ms: number, work: Promise<Value>, signal?: AbortSignal): Promise<Value | undefined> {
  let cleanUp = (): void => {};
  const late = new Promise<undefined>((resolve, reject) => {
    signal?.throwIfAborted();
    const timer = setTimeout(() => resolve(undefined), ms);
    const abort = (): void => reject(signal?.reason);
    signal?.addEventListener("abort", abort);
    cleanUp = () => {
      clearTimeout(timer);
      signal?.removeEventListener("abort", abort);
    };
  });
  return Promise.race([late, work]).finally(cleanUp);
}

export async function sleep(ms: number, signal?: AbortSignal): Promise<void> {
  await atMost(ms, new Promise(() => {}), signal);
}

/** A pause that doubles with each use, up to the longest. All times are in milliseconds. */
export class BackOff {
  readonly #limits: { first: number; longest: number };
  #pauseMs: number;

  constructor(limits: { first: number; longest: number }) {
    this.#limits = limits;
    this.#pauseMs = limits.first;
  }

  next(): number {
    const pauseMs = this.#pauseMs;
    this.#pauseMs = Math.min(2 * pauseMs, this.#limits.longest);
    return pauseMs;
  }

  reset(): void {
    this.#pauseMs = this.#limits.first;
  }
}

/** Shortens a pause by up to a half, so that clients that have failed together do not return together. */
export function jittered(ms: number): number {
  return ms * (0.5 + Math.random() / 2);
}

export function aborted(signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal.aborted) resolve();
    else signal.addEventListener("abort", () => resolve(), { once: true });
  });
}

/** A signal that is aborted when any of these is. */
export function anyOf(...signals: (AbortSignal | undefined)[]): AbortSignal {
  return AbortSignal.any(signals.filter((signal) => signal !== undefined));
}

/** The time between two events of a kind. */
export class Period {
  #controller: AbortController | undefined;

  /** Is aborted at the next event. */
  get signal(): AbortSignal {
    // Not before it is needed: an edge runtime allows no controller outside a request.
    this.#controller ??= new AbortController();
    return this.#controller.signal;
  }

  end(): void {
    const ended = this.#controller;
    this.#controller = undefined;
    ended?.abort();
  }
}
