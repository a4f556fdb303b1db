// Keeps edits in `localStorage` until they are done, so that they survive their page.
//
// Each edit has a key of its own, so tabs never overwrite each other's. Two tabs may send one edit: it is one transition.

import type { EditRecord } from "./edit.js";
import { isPage } from "./page.js";

/** Accepted statuses have keys of their own, so that they take no room from edits that wait or have to be reported. */
const KEY_PREFIXES = { edits: "plimsoll-edit-1:", decisions: "plimsoll-decision-1:" };

/** The most records of one kind that are stored for one origin, of all users. */
export const EDITS_MAX = 1_000;

interface Stored {
  /** The URLs of the store that the edit is for. */
  endpoints: readonly string[];
  edit: EditRecord;
}

export class EditStorage {
  readonly #endpoints: readonly string[];
  readonly #isEnabled: boolean;
  readonly #prefix: string;
  /** Whether each stored edit is pending, by its key, as far as this page knows. The oldest comes first. */
  #keys = new Map<string, boolean>();
  /** The pending edits that could not be stored. They last as long as the page. */
  readonly #unstored = new Map<string, EditRecord>();

  constructor(kind: keyof typeof KEY_PREFIXES, endpoints: readonly string[], isEnabled: boolean) {
    this.#prefix = KEY_PREFIXES[kind];
    this.#endpoints = endpoints;
    this.#isEnabled = isEnabled;
  }

  /** Whether closing the page now would lose an edit. */
  get hasUnstored(): boolean {
    return this.#unstored.size > 0;
  }

  isKey(key: string | null): boolean {
    return key?.startsWith(this.#prefix) ?? false;
  }

  /** The edit that another tab has stored or removed. */
  static editOf({ oldValue, newValue }: StorageEvent): EditRecord | undefined {
    return parsed(newValue ?? oldValue)?.edit;
  }

  /** Whether another tab has removed an edit since the last `load`. */
  wasRemoved({ id }: EditRecord): boolean {
    return this.#keys.has(this.#prefix + id) && this.#storage?.getItem(this.#prefix + id) === null;
  }

  save(edit: EditRecord): void {
    const isStored = this.#write(edit);
    if (isStored || edit.state !== "pending") this.#unstored.delete(edit.id);
    else this.#unstored.set(edit.id, edit);
  }

  remove({ id }: EditRecord): void {
    this.#unstored.delete(id);
    this.#removeKey(this.#prefix + id);
  }

  find(id: string): EditRecord | undefined {
    return parsed(this.#storage?.getItem(this.#prefix + id))?.edit;
  }

  /** The edits for this store, of all users, in the order of their clicks. Those that have expired are removed, unless the caller reports that. */
  load(isExpired: (edit: EditRecord) => boolean, reportsExpiry?: (edit: EditRecord) => boolean): EditRecord[] {
    const storage = this.#storage;
    const edits = [...this.#unstored.values()];
    const kept: [string, EditRecord][] = [];
    const keys = Array.from({ length: storage?.length ?? 0 }, (_, index) => storage?.key(index) ?? "");
    for (const key of keys.filter((key) => this.isKey(key))) {
      const stored = parsed(storage?.getItem(key));
      const isForThisStore = stored?.endpoints.some((url) => this.#endpoints.includes(url));
      if (stored === undefined || (isExpired(stored.edit) && !(isForThisStore && reportsExpiry?.(stored.edit)))) {
        this.#removeKey(key);
        continue;
      }
      kept.push([key, stored.edit]);
      // Release 0.1 has stored the values of edits that had ended.
      if (hasSpareValues(stored.edit))
        storage?.setItem(key, JSON.stringify({ ...stored, edit: storable(stored.edit) }));
      if (isForThisStore) edits.push(stored.edit);
    }
    kept.sort(([, one], [, other]) => compareClicks(one, other));
    this.#keys = new Map(kept.map(([key, { state }]) => [key, state === "pending"]));
    return edits.sort(compareClicks);
  }

  /** Browsers throw if the user has blocked storage. */
  get #storage(): Storage | undefined {
    try {
      return this.#isEnabled && isPage() ? globalThis.localStorage : undefined;
    } catch {
      return undefined;
    }
  }

  #write(edit: EditRecord): boolean {
    const storage = this.#storage;
    const key = this.#prefix + edit.id;
    if (storage === undefined || edit.author === undefined) return false;
    if (!this.#keys.has(key) && !this.#makeRoom()) return false;
    try {
      const stored: Stored = { endpoints: this.#endpoints, edit: storable(edit) };
      storage.setItem(key, JSON.stringify(stored));
    } catch {
      // The origin's quota is used up. An older state of the edit must not be sent in its place.
      this.#removeKey(key);
      return false;
    }
    this.#keys.set(key, edit.state === "pending");
    return true;
  }

  /** The oldest edit that has ended makes way. A pending edit never does. */
  #makeRoom(): boolean {
    if (this.#keys.size < EDITS_MAX) return true;
    for (const [key, isPending] of this.#keys) {
      if (isPending) continue;
      this.#removeKey(key);
      return true;
    }
    return false;
  }

  #removeKey(key: string): void {
    this.#keys.delete(key);
    this.#storage?.removeItem(key);
  }
}

/**
 * An edit that has ended is never sent from the storage. Its values are left out, because an erasure cannot reach a browser.
 * No erasure removes a status or an author.
 */
function storable(edit: EditRecord): EditRecord {
  const { artifact_id, transition_id, status } = edit.post;
  const post = edit.state === "pending" ? edit.post : { artifact_id, transition_id, ...(status && { status }) };
  return { ...edit, post, steadyMs: undefined };
}

function hasSpareValues(edit: EditRecord): boolean {
  return JSON.stringify(edit.post) !== JSON.stringify(storable(edit).post);
}

/** `undefined` if the text is damaged. */
function parsed(text: string | null | undefined): Stored | undefined {
  try {
    const stored: Stored = JSON.parse(text ?? "");
    const { id, post, wallMs, time = "", notBefore = "" } = stored.edit;
    // Release 0.1 has sent the age of a repeated status, and a retry must have the same content.
    const { keptSince } = stored.edit as { keptSince?: string };
    if (keptSince && stored.edit.state === "pending") post.since = keptSince;
    const hasTexts = [id, post.artifact_id, time, notBefore].every((value) => typeof value === "string");
    return hasTexts && Number.isFinite(wallMs) && Array.isArray(stored.endpoints) ? stored : undefined;
  } catch {
    return undefined;
  }
}

/** Of the clicks of one millisecond on one artifact, each has a later `notBefore` than the one before it. */
function compareClicks(one: EditRecord, other: EditRecord): number {
  const [first, second] = [one.notBefore ?? "", other.notBefore ?? ""];
  return one.wallMs - other.wallMs || Number(first > second) - Number(first < second);
}
