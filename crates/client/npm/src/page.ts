// The life of the page that a feed runs in. Outside a browser the page is always active, and nothing interrupts the feed.

/** Whether this is a browser's page. */
export const isPage = (): boolean => typeof document !== "undefined";

/** Whether this is an edge runtime, which silently drops the connections and timers of a request when that ends. */
export const isEdgeRuntime = (): boolean =>
  globalThis.navigator?.userAgent === "Cloudflare-Workers" || "EdgeRuntime" in globalThis;

/** Listens to an event of the page's window until a signal is aborted. Outside a browser it does nothing. */
export function listenToWindow<Name extends keyof WindowEventMap>(
  name: Name,
  listener: (event: WindowEventMap[Name]) => unknown,
  signal: AbortSignal,
): void {
  if (isPage()) document.defaultView?.addEventListener(name, listener, { signal });
}

export class PageLife {
  readonly #whileHidden: boolean;
  readonly #removers: (() => void)[] = [];
  #period = new AbortController();
  /** Whether the reader has navigated away. The page may live on in the back/forward cache. */
  #isLeft = false;
  #isActive = true;

  constructor({ whileHidden = false }: { whileHidden?: boolean }) {
    this.#whileHidden = whileHidden;
    if (!isPage()) return;
    this.#update();
    this.#listen(document, "visibilitychange", () => this.#update());
    for (const name of ["pagehide", "pageshow"]) {
      this.#listen(document.defaultView, name, () => {
        this.#isLeft = name === "pagehide";
        this.#update();
      });
    }
    // A connection of the former network may be dead without an error. A node on this machine is reachable even offline.
    for (const name of ["online", "offline"]) this.#listen(document.defaultView, name, () => this.#interrupt());
  }

  /** Whether the page should have a feed now. */
  get isActive(): boolean {
    return this.#isActive;
  }

  /** A signal that is aborted at the next change of `isActive`, or of the network. */
  get nextChange(): AbortSignal {
    return this.#period.signal;
  }

  stop(): void {
    for (const remove of this.#removers) remove();
  }

  #listen(target: EventTarget | null, name: string, listener: () => void): void {
    target?.addEventListener(name, listener);
    this.#removers.push(() => target?.removeEventListener(name, listener));
  }

  #update(): void {
    const isHidden = document.visibilityState === "hidden" && !this.#whileHidden;
    const isActive = !this.#isLeft && !isHidden;
    if (isActive === this.#isActive) return;
    this.#isActive = isActive;
    this.#interrupt();
  }

  #interrupt(): void {
    const ended = this.#period;
    this.#period = new AbortController();
    ended.abort(new Error(this.#isActive ? "the network has changed" : "the page is hidden"));
  }
}
