// The node's time, as far as a page can know it. The browser's own clock is used only to measure how much time has passed.

import type { Plimsoll } from "./client.js";

/** A reading that is older than this many milliseconds is renewed before an edit is sent. */
const FRESH_MS = 60_000;

/** The browser's two clocks may disagree by this many milliseconds. More means that the computer slept, or was set. */
const DISAGREEMENT_MS_MAX = 1_000;

/** The length of a time as nodes write it, with which a version begins. Such times sort as text. */
export const TIME_LENGTH = 35;

interface Reading {
  nodeMs: number;
  /** `Date.now()` */
  wallMs: number;
  /** `performance.now()` */
  steadyMs: number;
}

export class NodeClock {
  #reading: Reading | undefined;

  /** Takes in a time that a node has sent `delayMs` ago. The time in transit is unknown, so estimates are a little early. */
  note(time: string, delayMs = 0): void {
    const nodeMs = millisOf(time) + delayMs;
    if (Number.isFinite(nodeMs)) this.#reading = { nodeMs, wallMs: Date.now(), steadyMs: performance.now() };
  }

  /** The node's time is at least this. It is too early after a sleep, which `performance.now()` may not count. */
  get earliestMs(): number | undefined {
    const reading = this.#reading;
    return reading && reading.nodeMs + (performance.now() - reading.steadyMs);
  }

  /** The node's time, if the page can tell. */
  get nowMs(): number | undefined {
    const reading = this.#reading;
    if (reading === undefined) return undefined;
    const disagreementMs = Date.now() - reading.wallMs - (performance.now() - reading.steadyMs);
    return Math.abs(disagreementMs) <= DISAGREEMENT_MS_MAX ? this.earliestMs : undefined;
  }

  get isFresh(): boolean {
    const ageMs = performance.now() - (this.#reading?.steadyMs ?? Number.NEGATIVE_INFINITY);
    return ageMs < FRESH_MS && this.nowMs !== undefined;
  }

  /** Asks a node for its time. A feed makes that unnecessary. */
  async read(plimsoll: Plimsoll, signal: AbortSignal): Promise<void> {
    const { time } = await plimsoll.rights(signal);
    this.note(time);
  }
}

export function millisOf(time: string): number {
  return Date.parse(`${time.slice(0, 23)}Z`);
}

export function timeOf(ms: number): string {
  return `${new Date(Math.max(0, ms)).toISOString().slice(0, 23)}000000+00:00`;
}

/** One nanosecond after a time, or after the time of a version. */
export function justAfter(time: string): string {
  const nanos = String(Number(time.slice(20, 29)) + 1).padStart(9, "0");
  return nanos.length > 9 ? timeOf(millisOf(time) + 1) : `${time.slice(0, 20)}${nanos}+00:00`;
}

export function latest(...times: (string | undefined)[]): string | undefined {
  return times.reduce((found, time) => (time !== undefined && time > (found ?? "") ? time : found), undefined);
}
