// Chooses the node for a request: the nearest one that responds.
//
// Only requests and feeds start probes, so an unused client sends nothing. A runtime such as Cloudflare Workers may drop
// a probe without settling it. That is why probes are scheduled by their start times, and waited for with time limits.

import { arrive, isSuccess } from "./responses.js";
import { atMost, BackOff, sleep } from "./waiting.js";

/** How often an endpoint is measured, in milliseconds. */
const MEASURE_EVERY_MS = { healthy: 30_000, failed: 5_000 };

/** A failure is forgotten unless probes confirm it, so that a client which is seldom used returns to its node too. */
const FAILURE_KEPT_MS = 60_000;

const PROBE_TIMEOUT_MS = 3_000;

/** How long the first requests wait for a measurement, in milliseconds. */
const FIRST_CHOICE_MS = 1_500;

/** How much longer than another an equally near endpoint may take to connect, as for its DNS lookup. */
const CONNECTING_JITTER_MS = 100;

/** The distance is the shortest of this many round trips, because a busy page or node only ever adds to them. */
const SAMPLES_MAX = 4;

/** An endpoint is about as near as the nearest if its round trip exceeds that by no more than this. */
const marginMs = (nearestMs: number): number => nearestMs / 3 + 15;

/** A silent node is probed after this many milliseconds, and has as long again, plus some round trips, to respond. */
const SILENCE_MS = 400;

/** During a long request, such as a long poll, the pause between two probes doubles up to this. */
const PROBE_PAUSE_MS_MAX = 5_000;

export class Endpoint {
  /** Without a slash at its end. */
  readonly url: string;
  openFeeds = 0;
  readonly #fetcher: typeof fetch;
  #failedAt = Number.NEGATIVE_INFINITY;
  #roundTripsMs: number[] = [];
  #measuredAt = Number.NEGATIVE_INFINITY;
  #respondedAt = Number.NEGATIVE_INFINITY;
  #check: { startedAt: number; isReady: Promise<boolean> } | undefined;

  constructor(url: string, fetcher: typeof fetch) {
    // A page may name a path of its own origin.
    const { protocol, href } = new URL(url, globalThis.location?.href);
    if (protocol !== "http:" && protocol !== "https:") throw new TypeError(`${url} is no URL of HTTP`);
    this.url = href.replace(/\/+$/, "");
    this.#fetcher = fetcher;
  }

  get hasFailed(): boolean {
    return performance.now() - this.#failedAt < FAILURE_KEPT_MS;
  }

  /** Infinite until it has been measured. */
  get roundTripMs(): number {
    return Math.min(...this.#roundTripsMs);
  }

  noteFailure(): void {
    this.#failedAt = performance.now();
    this.#measuredAt = performance.now();
  }

  noteSuccess(): void {
    this.#failedAt = Number.NEGATIVE_INFINITY;
  }

  /** Any response but a server error shows that the node does not hang. */
  noteResponse({ status }: Response): void {
    if (status < 500) this.#respondedAt = performance.now();
  }

  /** Measures the round trip, and finds out whether a failed node is back. Returns whether it has got a measurement. */
  async measureIfDue(): Promise<boolean> {
    const startedAt = performance.now();
    const interval = this.hasFailed ? MEASURE_EVERY_MS.failed : MEASURE_EVERY_MS.healthy;
    if (startedAt - this.#measuredAt < interval) return false;
    this.#measuredAt = startedAt;
    // The first probe may have to open a connection.
    const first = await this.#probe();
    const second = first === undefined ? undefined : await this.#probe();
    if (first === undefined || second === undefined) {
      if (this.hasFailed || this.#respondedAt < startedAt) this.noteFailure();
      return false;
    }
    this.#roundTripsMs = [...this.#roundTripsMs, first, second].slice(-SAMPLES_MAX);
    this.noteSuccess();
    return true;
  }

  /**
   * Returns once this node responds to nothing, while one of the `others` is ready. A node that is merely slow, or holds
   * a long poll, still responds to probes. If all nodes are silent, the client's own network is the likely cause.
   */
  async untilHung(others: readonly Endpoint[], signal: AbortSignal): Promise<void> {
    const pauses = new BackOff({ first: SILENCE_MS, longest: PROBE_PAUSE_MS_MAX });
    for (;;) {
      const since = performance.now();
      const isSilent = (): boolean => this.#respondedAt <= since;
      await sleep(pauses.next(), signal);
      if (!isSilent()) continue;
      // The probe needs a connection of its own, which takes two more round trips with TLS.
      const travelMs = Number.isFinite(this.roundTripMs) ? 3 * this.roundTripMs : SILENCE_MS;
      await atMost(SILENCE_MS + travelMs, this.#isReady(), signal);
      if (!isSilent()) continue;
      const hasAlternative = await isAnyTrue(others.map((other) => other.#isReady()));
      signal.throwIfAborted();
      if (hasAlternative && isSilent()) return;
    }
  }

  /** Concurrent requests share one probe. */
  #isReady(): Promise<boolean> {
    const now = performance.now();
    if (this.#check === undefined || now - this.#check.startedAt >= SILENCE_MS) {
      this.#check = { startedAt: now, isReady: this.#probe().then((roundTrip) => roundTrip !== undefined) };
    }
    return this.#check.isReady;
  }

  /** The round trip of a readiness probe in milliseconds; `undefined` if the node is not ready. */
  async #probe(): Promise<number | undefined> {
    const startedAt = performance.now();
    const timeout = new AbortController();
    const timer = setTimeout(() => timeout.abort(), PROBE_TIMEOUT_MS);
    try {
      const response = await this.#fetcher(`${this.url}/readyz`, { signal: timeout.signal });
      const roundTrip = performance.now() - startedAt;
      this.noteResponse(response);
      const arrived = await arrive(response);
      // A connection is reused only if its response was read to the end.
      if (!response.bodyUsed) await response.arrayBuffer();
      return isSuccess("GET /readyz", arrived) ? roundTrip : undefined;
    } catch {
      return undefined;
    } finally {
      clearTimeout(timer);
    }
  }
}

/** The nodes of one store. */
export class Endpoints {
  readonly #all: readonly Endpoint[];
  readonly #keepsOrder: boolean;
  #firstChoice: { deadline: number; made: Promise<void> } | undefined;

  constructor(urls: readonly string[], fetcher: typeof fetch, { keepOrder = false }: { keepOrder?: boolean }) {
    if (urls.length === 0) throw new TypeError("name one endpoint at least");
    this.#all = urls.map((url) => new Endpoint(url, fetcher));
    this.#keepsOrder = keepOrder || urls.length === 1;
  }

  /** Returns once the nearest endpoint is known, or finding it has taken too long. */
  async measured(signal: AbortSignal | undefined): Promise<void> {
    if (this.#keepsOrder) return;
    this.#firstChoice ??= { deadline: performance.now() + FIRST_CHOICE_MS, made: this.#measureFirst() };
    const leftMs = this.#firstChoice.deadline - performance.now();
    if (leftMs > 0) await atMost(leftMs, this.#firstChoice.made, signal);
  }

  /** Those that have failed come last. */
  nearestFirst(): Endpoint[] {
    return preferring(this.#ranked(), (endpoint) => !endpoint.hasFailed);
  }

  /** In the order in which they are to be asked. A node whose feed is followed comes first, as others may lag behind it. */
  inOrder(): Endpoint[] {
    return preferring(this.nearestFirst(), (endpoint) => endpoint.openFeeds > 0 && !endpoint.hasFailed);
  }

  /** Whether a node can be asked that is nearer than another one. */
  hasNearer(than: Endpoint): boolean {
    const all = this.#ranked();
    return all.slice(0, all.indexOf(than)).some((endpoint) => !endpoint.hasFailed);
  }

  async #measureFirst(): Promise<void> {
    const startedAt = performance.now();
    const measurements = this.#all.map((endpoint) => endpoint.measureIfDue());
    await isAnyTrue(measurements);
    // An endpoint that the caller has listed earlier may be about as near.
    const fastest = this.#all.findIndex(({ roundTripMs }) => Number.isFinite(roundTripMs));
    const elapsedMs = performance.now() - startedAt;
    await atMost(marginMs(elapsedMs) + CONNECTING_JITTER_MS, Promise.all(measurements.slice(0, fastest)));
  }

  #ranked(): Endpoint[] {
    for (const endpoint of this.#all) {
      if (endpoint.hasFailed || !this.#keepsOrder) void endpoint.measureIfDue();
    }
    return this.#keepsOrder ? [...this.#all] : byDistance(this.#all);
  }
}

/** Endpoints that are about equally near keep their order. */
function byDistance(endpoints: readonly Endpoint[]): Endpoint[] {
  if (endpoints.length === 0) return [];
  const nearestMs = Math.min(...endpoints.map(({ roundTripMs }) => roundTripMs));
  const near = endpoints.filter(({ roundTripMs }) => roundTripMs <= nearestMs + marginMs(nearestMs));
  const far = endpoints.filter((endpoint) => !near.includes(endpoint));
  return [...near, ...byDistance(far)];
}

function preferring(endpoints: readonly Endpoint[], isPreferred: (endpoint: Endpoint) => boolean): Endpoint[] {
  return [...endpoints.filter(isPreferred), ...endpoints.filter((endpoint) => !isPreferred(endpoint))];
}

/** Returns at the first `true`, without waiting for the rest. */
function isAnyTrue(results: readonly Promise<boolean>[]): Promise<boolean> {
  return new Promise((resolve) => {
    const checked = results.map(async (result) => {
      if (await result) resolve(true);
    });
    void Promise.all(checked).then(() => resolve(false));
  });
}
