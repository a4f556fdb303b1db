// The order of an artifact's versions, and a follower's memory of them.

/** A version begins with its time and its node, in a form that sorts. Its digest follows. */
const STAMP_LENGTH = 52;

/** A follower remembers the latest this many artifacts at least, and twice as many at most: about 10 MiB. */
const ARTIFACTS_MAX = 25_000;

/**
 * Whether a version of an artifact is older than another, as in the response of a node that is behind.
 *
 * Versions are ordered by time and node. Of two with the same time and node and different digests, neither is older:
 * that is a change.
 */
export function isOlder(version: string, than: string): boolean {
  return version.slice(0, STAMP_LENGTH) < than.slice(0, STAMP_LENGTH);
}

/** What an event or a response says about an artifact. */
export interface Versioned {
  /** `null` if the artifact is not projected. */
  committed_version: string | null;
  /** Absent if the artifact has not reached the node. */
  retired_version?: string | undefined;
}

export function versionOf(state: Versioned): string | undefined {
  return state.committed_version ?? state.retired_version;
}

/** As {@link isOlder}. A state without a version is not older than any other, nor newer. */
export function isOlderState(state: Versioned, than: Versioned): boolean {
  const [version, other] = [versionOf(state), versionOf(than)];
  return version !== undefined && other !== undefined && isOlder(version, other);
}

/** The versions that a follower has told lately. */
export class RecentVersions {
  #latest = new Map<string, string | undefined>();
  #earlier = new Map<string, string | undefined>();

  /**
   * Takes note of a version, and returns whether to tell it: not if it is older than the one before. A repeat is told,
   * as the read that the first one caused may have failed.
   */
  note(artifact: string, state: Versioned): boolean {
    const version = versionOf(state);
    const known = (this.#latest.has(artifact) ? this.#latest : this.#earlier).get(artifact);
    if (version !== undefined && known !== undefined && isOlder(version, known)) return false;
    if (this.#latest.size >= ARTIFACTS_MAX) {
      this.#earlier = this.#latest;
      this.#latest = new Map();
    }
    this.#latest.set(artifact, version);
    return true;
  }
}
