// The newest state of each artifact, among the events and the responses of nodes that lag behind each other.

import { isOlderState, type Versioned, versionOf } from "./versions.js";

/**
 * Where a state is from: an event, or a response since which the feed has missed nothing. Otherwise it is `unfollowed`,
 * and the artifact may have changed unnoticed.
 */
type Source = "event" | "response" | "unfollowed";

interface Known extends Versioned {
  source: Source;
}

export class Newest {
  readonly #known = new Map<string, Known>();

  /** The version of an artifact; `null` if it is not projected, `undefined` if nothing is known. */
  get(artifact: string): string | null | undefined {
    return this.#known.get(artifact)?.committed_version;
  }

  /** Takes an event in, unless a newer version is known. */
  noteEvent(artifact: string, state: Versioned): void {
    const known = this.#known.get(artifact);
    if (known === undefined || !isOlderState(state, known)) this.#set(artifact, state, "event");
  }

  /** Takes a response in, unless its node may be behind what is known. Returns whether it is up to date. */
  noteResponse(artifact: string, state: Versioned, source: Exclude<Source, "event">): boolean {
    const known = this.#known.get(artifact);
    if (known !== undefined && isBehind(state, known)) return false;
    const isNews = known === undefined || known.source === "unfollowed" || isOtherState(state, known);
    if (isNews) this.#set(artifact, state, source);
    return true;
  }

  #set(artifact: string, { committed_version, retired_version }: Versioned, source: Source): void {
    this.#known.set(artifact, { committed_version, retired_version, source });
  }

  /** Changes may have been missed. */
  noteGap(): void {
    for (const known of this.#known.values()) known.source = "unfollowed";
  }

  forget(artifact: string): void {
    this.#known.delete(artifact);
  }

  /** Forgets an artifact whose changes the feed may have missed. */
  forgetIfUnfollowed(artifact: string): void {
    if (this.#known.get(artifact)?.source === "unfollowed") this.forget(artifact);
  }

  /** Forgets the artifacts that no query shows any more. */
  keepOnly(artifacts: ReadonlySet<string>): void {
    for (const artifact of this.#known.keys()) {
      if (!artifacts.has(artifact)) this.forget(artifact);
    }
  }
}

function isBehind(state: Versioned, known: Known): boolean {
  // The artifact has not reached that node, or an earlier release has retired it, which the feed will tell.
  if (versionOf(state) === undefined) return known.committed_version !== null;
  // Where versions have no order, the event counts: if the response has more, another event will tell it.
  if (known.source === "event") return isOtherState(state, known) && !isOlderState(known, state);
  return isOlderState(state, known);
}

function isOtherState(state: Versioned, known: Known): boolean {
  return versionOf(state) !== undefined && versionOf(state) !== versionOf(known);
}
