// Keeps edits in `localStorage` until they are done, so that they survive their page.
//
// Each edit has a key of its own, so tabs never overwrite each other's. Two tabs may send one edit: it is one transition.

import type { EditRecord } from "./edit.js";
import { isPage } from "./page.js";

const KEY_PREFIX = "plimsoll-edit-1:";

/** The most edits that are stored for one origin, of all users. */
export const EDITS_MAX = 1_000;

interface Stored {
  /** The URLs of the store that the edit is for. */
  endpoints: readonly string[];
  edit: EditRecord;
}

export class EditStorage {
  readonly #endpoints: readonly string[];
  readonly #isEnabled: boolean;
  /** Whether each stored edit is pending, by its key, as far as this page knows. */
  #keys = new Map<string, boolean>();
  /** The pending edits that could not be stored. They last as long as the page. */
  readonly #unstored = new Map<string, EditRecord>();

  constructor(endpoints: readonly string[], isEnabled: boolean) {
    this.#endpoints = endpoints;
    this.#isEnabled = isEnabled;
  }

  /** Whether closing the page now would lose an edit. */
  get hasUnstored(): boolean {
    return this.#unstored.size > 0;
  }

  static isKey(key: string | null): boolean {
    return key?.startsWith(KEY_PREFIX) ?? false;
  }

  /** The id of the edit that another tab has dismissed, if an event of the storage is about that. */
  static dismissedId({ key, oldValue, newValue }: StorageEvent): string | undefined {
    const edit = EditStorage.isKey(key) && newValue === null ? parsed(oldValue)?.edit : undefined;
    return edit?.state === "pending" ? undefined : edit?.id;
  }

  /** Whether another tab has removed an edit since the last `load`. */
  wasRemoved({ id }: EditRecord): boolean {
    return this.#keys.has(KEY_PREFIX + id) && this.#storage?.getItem(KEY_PREFIX + id) === null;
  }

  save(edit: EditRecord): void {
    const isStored = this.#write(edit);
    if (isStored || edit.state !== "pending") this.#unstored.delete(edit.id);
    else this.#unstored.set(edit.id, edit);
  }

  remove({ id }: EditRecord): void {
    this.#unstored.delete(id);
    this.#removeKey(KEY_PREFIX + id);
  }

  find(id: string): EditRecord | undefined {
    return parsed(this.#storage?.getItem(KEY_PREFIX + id))?.edit;
  }

  /** The edits for this store, of all users, in the order of their clicks. Those that have expired are removed, unless the caller reports that. */
  load(isExpired: (edit: EditRecord) => boolean, reportsExpiry: (edit: EditRecord) => boolean): EditRecord[] {
    const storage = this.#storage;
    const edits = [...this.#unstored.values()];
    this.#keys = new Map();
    const keys = Array.from({ length: storage?.length ?? 0 }, (_, index) => storage?.key(index) ?? "");
    for (const key of keys.filter(EditStorage.isKey)) {
      const stored = parsed(storage?.getItem(key));
      const isForThisStore = stored?.endpoints.some((url) => this.#endpoints.includes(url));
      if (stored === undefined || (isExpired(stored.edit) && !(isForThisStore && reportsExpiry(stored.edit)))) {
        this.#removeKey(key);
        continue;
      }
      this.#keys.set(key, stored.edit.state === "pending");
      // Release 0.1 has stored the values of edits that had ended.
      if (hasSpareValues(stored.edit))
        storage?.setItem(key, JSON.stringify({ ...stored, edit: storable(stored.edit) }));
      if (isForThisStore) edits.push(stored.edit);
    }
    return edits.sort((one, other) => one.wallMs - other.wallMs || compareTimes(one, other));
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
    const key = KEY_PREFIX + edit.id;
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

  /** A report of an edit that has lost or failed makes way. A pending edit never does. */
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

/** An edit that has ended is never sent from the storage. Its values are left out, because an erasure cannot reach a browser. */
function storable(edit: EditRecord): EditRecord {
  const { artifact_id, transition_id } = edit.post;
  const post = edit.state === "pending" ? edit.post : { artifact_id, transition_id, produced_refs: [] };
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

/** Orders the clicks of one millisecond on one artifact: each has a later `notBefore` than the one before it. */
function compareTimes(one: EditRecord, other: EditRecord): number {
  const [first, second] = [one.notBefore ?? "", other.notBefore ?? ""];
  return Number(first > second) - Number(first < second);
}
