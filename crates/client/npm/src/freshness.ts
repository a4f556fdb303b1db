// Whether what a reader shows is current, and if not, why.

import type { components } from "./generated/api.js";

/**
 * In every state but `current`, the data may be out of date.
 *
 * - `connecting`: the feed is being opened, or is catching up.
 * - `current`: changes arrive as they happen, from all regions.
 * - `stale`: the node may lack the changes of some other nodes.
 * - `cut_off`: the node has no contact with any other region.
 * - `disconnected`: the feed is broken, or was stopped.
 * - `paused`: the page is hidden.
 * - `behind`: the feed is connected, but its events or the fetches of a live query take too long.
 */
export type FreshnessState = "connecting" | "current" | "stale" | "cut_off" | "disconnected" | "paused" | "behind";

export interface Freshness {
  readonly state: FreshnessState;
  /** The reader has all changes that are older than this many milliseconds; `null` if that is unknown. */
  readonly stalenessMs: number | null;
  /** The regions from which the node has received no data lately. */
  readonly regionsMissing: readonly string[];
  /** For how many milliseconds all of them have been missing; `null` if that is unknown. */
  readonly noContactMs: number | null;
  /** The regions that are still there, although a member of each is down or far behind. Absent if there are none. */
  readonly regionsDegraded?: readonly string[];
  /** Present if live queries have no feed because the token is refused, or the `token` function fails. */
  readonly isSignedOut?: true;
}

/** A state that the client has found by itself, without a report of the node. */
export function unreported(state: FreshnessState): Freshness {
  return { state, stalenessMs: null, regionsMissing: [], noContactMs: null };
}

export function freshnessOfHeartbeat(reported: components["schemas"]["Freshness"]): Freshness {
  return {
    state: stateOf(reported.state),
    stalenessMs: reported.staleness_ms,
    regionsMissing: reported.regions_missing,
    noContactMs: reported.no_contact_ms ?? null,
    ...(reported.regions_degraded && { regionsDegraded: reported.regions_degraded }),
  };
}

/** How current a read of statuses was, by the headers of its response. */
export function freshnessOf(headers: Headers): Freshness {
  const staleness = headers.get("plimsoll-staleness-ms") ?? "";
  const regions = (name: string) => headers.get(name)?.split(/\s*,\s*/);
  const regionsDegraded = regions("plimsoll-regions-degraded");
  return {
    // A single node is always current, and does not say so.
    state: stateOf(headers.get("plimsoll-freshness") ?? "current"),
    stalenessMs: /^\d+$/.test(staleness) ? Number(staleness) : null,
    regionsMissing: regions("plimsoll-regions-missing") ?? [],
    noContactMs: null,
    ...(regionsDegraded && { regionsDegraded }),
  };
}

/** A state that this client does not know counts as `stale`. */
function stateOf(reported: string): FreshnessState {
  if (reported === "current" || reported === "cut_off") return reported;
  return reported === "catching_up" ? "connecting" : "stale";
}

/** Why the data may be out of date, in English, such as "No contact with eu and us for 40 s"; `null` if it is current. */
export function describeFreshness(freshness: Freshness): string | null {
  const { state, stalenessMs, regionsMissing, regionsDegraded = [], noContactMs } = freshness;
  if (freshness.isSignedOut) return "Not signed in";
  if (regionsMissing.length > 0) {
    const regions = listed(regionsMissing);
    return noContactMs === null ? `No contact with ${regions}` : `No contact with ${regions} for ${span(noContactMs)}`;
  }
  switch (state) {
    case "current":
      return null;
    case "connecting":
      return "Connecting";
    case "disconnected":
      return "Not connected";
    case "paused":
      return "Paused";
    case "behind":
      return "Some changes have not loaded yet";
    case "stale":
    case "cut_off":
      if (regionsDegraded.length > 0) return `No recent data from some nodes in ${listed(regionsDegraded)}`;
      return stalenessMs === null ? "Not in sync with all nodes" : `Up to ${span(stalenessMs)} behind other nodes`;
  }
}

function listed(regions: readonly string[]): string {
  return new Intl.ListFormat("en").format(regions);
}

function span(ms: number): string {
  const seconds = Math.round(ms / 1_000);
  if (seconds < 120) return `${seconds} s`;
  const minutes = Math.round(seconds / 60);
  return minutes < 120 ? `${minutes} min` : `${Math.round(minutes / 60)} h`;
}
