// Tells a program that keeps asking whether its queries are live from a server that renders a page once.

/** How long the feed runs after the last question, in milliseconds. */
const WANTED_MS = 60_000;

export class Demand {
  readonly #onChange: () => void;
  #turn: "none" | "first" | "later" = "none";
  #expiry: ReturnType<typeof setTimeout> | undefined;

  constructor(onChange: () => void) {
    this.#onChange = onChange;
  }

  /** Whether the program has asked lately, and in an earlier turn of the event loop too. */
  get wantsFeed(): boolean {
    return this.#expiry !== undefined;
  }

  noteQuestion(): void {
    if (this.#turn === "none") {
      this.#turn = "first";
      setTimeout(() => this.#noteLaterTurn(), 0);
    } else if (this.#turn === "later") {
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
    this.#turn = "later";
  }
}
