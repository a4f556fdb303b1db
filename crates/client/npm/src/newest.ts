// The newest known state of one artifact, among the events and the responses of nodes that lag behind each other.

import { isOlderState, type Versioned, versionOf } from "./versions.js";

/** What a response is known to contain. */
export interface Coverage {
  /** Whether the feed will report every change that the response lacks. */
  readonly isFollowed: boolean;
  /** The response has every change that any node had at this time of `performance.now()`. */
  readonly completeAsOf: number;
}

/**
 * Where a state is from: an event, or a response since which the feed has missed nothing. Otherwise it is `unfollowed`,
 * and the artifact may have changed unnoticed.
 */
type Source = "event" | "response" | "unfollowed";

export class Newest {
  #state: Versioned | undefined;
  #source: Source = "unfollowed";
  #learnedAt = 0;

  /** `null` if the artifact is not projected, `undefined` if nothing is known. */
  get version(): string | null | undefined {
    return this.#state?.committed_version;
  }

  /** The version of the artifact's deletion, if that is the newest. */
  get retiredVersion(): string | undefined {
    return this.#state?.retired_version;
  }

  /** Whether the feed will report the next version. */
  get isFollowed(): boolean {
    return this.#source !== "unfollowed";
  }

  /** Takes an event in, unless a newer version is known. Returns whether it was taken. */
  noteEvent(state: Versioned): boolean {
    if (this.#state !== undefined && isOlderState(state, this.#state)) return false;
    this.#set(state, "event");
    return true;
  }

  /** Takes a response in, unless its node may be behind what is known. Returns whether it was taken. */
  noteResponse(state: Versioned, coverage: Coverage): boolean {
    const known = this.#state;
    if (known !== undefined && confirms(state, known)) {
      this.noteAgreement(coverage);
      return true;
    }
    // Otherwise an older state is the truth: the store was restored from a backup, or has lost a disk.
    const mayLag = coverage.completeAsOf <= this.#learnedAt;
    if (known !== undefined && mayLag && !this.#supersedes(state, known, coverage)) return false;
    this.#set(state, coverage.isFollowed ? "response" : "unfollowed");
    return true;
  }

  /** A response agrees with what is known. */
  noteAgreement({ isFollowed }: Coverage): void {
    if (isFollowed && !this.isFollowed) this.#source = "response";
  }

  /** Changes may have been missed. */
  noteGap(): void {
    this.#source = "unfollowed";
  }

  #supersedes(state: Versioned, known: Versioned, { isFollowed }: Coverage): boolean {
    // The artifact has not reached that node.
    if (versionOf(state) === undefined) return false;
    // Where versions have no order, the event counts: if the response has more, another event will tell it.
    // Without a feed no event comes, and a lost decision may change nothing but the digest.
    return this.#source === "event" && isFollowed ? isOlderState(known, state) : !isOlderState(state, known);
  }

  #set({ committed_version, retired_version }: Versioned, source: Source): void {
    this.#state = { committed_version, retired_version };
    this.#source = source;
    this.#learnedAt = performance.now();
  }
}

function confirms(state: Versioned, known: Versioned): boolean {
  const version = versionOf(state);
  return version === undefined ? known.committed_version === null : version === versionOf(known);
}
