// Tells a program that keeps asking whether its queries are live from a server that renders a page once.

/** How long the feed runs after the last question, in milliseconds. */
const WANTED_MS = 60_000;

export class Demand {
  readonly #onChange: () => void;
  #askedAt = Number.NEGATIVE_INFINITY;
  #isLaterTurn = false;
  #expiry: ReturnType<typeof setTimeout> | undefined;

  constructor(onChange: () => void) {
    this.#onChange = onChange;
  }

  /** Whether the program has asked lately, and in an earlier turn of the event loop too. */
  get wantsFeed(): boolean {
    return this.#expiry !== undefined;
  }

  noteQuestion(): void {
    const isFirst = performance.now() - this.#askedAt > WANTED_MS;
    this.#askedAt = performance.now();
    if (isFirst) {
      this.#isLaterTurn = false;
      setTimeout(() => this.#noteLaterTurn(), 0);
    } else if (this.#isLaterTurn) {
      clearTimeout(this.#expiry);
      this.#expiry = setTimeout(() => this.end(), WANTED_MS);
      this.#onChange();
    }
  }

  end(): void {
    clearTimeout(this.#expiry);
    this.#expiry = undefined;
    this.#onChange();
  }

  #noteLaterTurn(): void {
    this.#isLaterTurn = true;
  }
}
