// Whether what a reader shows is current, and if not, why.

import type { components } from "./generated/api.js";

/** Nodes before 0.1.7 send no verdict. By default they miss a region after this many milliseconds. */
const STALE_AFTER_MS = 20_000;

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
  };
}

/** How current a read of statuses was, by the headers of its response. */
export function freshnessOf(headers: Headers): Freshness {
  const staleness = headers.get("plimsoll-staleness-ms") ?? "";
  const regionsMissing = headers.get("plimsoll-regions-missing")?.split(/\s*,\s*/) ?? [];
  const stalenessMs = /^\d+$/.test(staleness) ? Number(staleness) : null;
  const isLagging = staleness === "unknown" || (stalenessMs ?? 0) > STALE_AFTER_MS;
  const derived = isLagging || regionsMissing.length > 0 ? "stale" : "current";
  return {
    state: stateOf(headers.get("plimsoll-freshness") ?? derived),
    stalenessMs,
    regionsMissing,
    noContactMs: null,
  };
}

/** A state that a later release has added counts as `stale`. */
function stateOf(reported: string): FreshnessState {
  if (reported === "current" || reported === "cut_off") return reported;
  return reported === "catching_up" ? "connecting" : "stale";
}

/** Why the data may be out of date, in English, such as "No contact with eu and us for 40 s"; `null` if it is current. */
export function describeFreshness({ state, stalenessMs, regionsMissing, noContactMs }: Freshness): string | null {
  if (regionsMissing.length > 0) {
    const regions = new Intl.ListFormat("en").format(regionsMissing);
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
      return stalenessMs === null ? "Not in sync with all nodes" : `Up to ${span(stalenessMs)} behind other nodes`;
  }
}

function span(ms: number): string {
  const seconds = Math.round(ms / 1_000);
  if (seconds < 120) return `${seconds} s`;
  const minutes = Math.round(seconds / 60);
  return minutes < 120 ? `${minutes} min` : `${Math.round(minutes / 60)} h`;
}
