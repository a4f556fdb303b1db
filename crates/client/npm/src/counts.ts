// The subject of a live count. An event does not say what its artifact was before, so the node counts again after each.

import type { ListSelection } from "./filter.js";
import type { Counts, Reader } from "./reader.js";
import type { Subject } from "./subjects.js";

export class CountSubject implements Subject<Counts> {
  readonly #selection: ListSelection;
  /** The number of events, gaps and changes of user so far. */
  #changes = 0;
  #forgottenAt = 0;
  /** `changes` is the number that the response includes. */
  #newest: { counts: Counts; changes: number; isFollowed: boolean } | undefined;

  constructor(selection: ListSelection) {
    this.#selection = selection;
  }

  isCurrent(data: Counts): boolean {
    return this.#newest?.changes === this.#changes && this.#newest.isFollowed && !this.isSuperseded(data);
  }

  isSuperseded(data: Counts): boolean {
    return this.#newest !== undefined && JSON.stringify(data) !== JSON.stringify(this.#newest.counts);
  }

  latest(shown?: Counts): Counts | undefined {
    return shown === undefined || this.isSuperseded(shown) ? this.#newest?.counts : shown;
  }

  knownVersion(): undefined {
    return undefined;
  }

  async poll(reader: Reader, signal?: AbortSignal): Promise<void> {
    const changes = this.#changes;
    const { value: counts, coverage } = await reader.counts(this.#selection, signal);
    if (changes < (this.#newest?.changes ?? this.#forgottenAt)) return;
    this.#newest = { counts, changes, isFollowed: coverage.isFollowed };
  }

  /** An edit counts once a node has it. */
  withPosts(data: Counts): Counts {
    return data;
  }

  withoutPosts(shown: Counts): Counts {
    return shown;
  }

  async fetch(reader: Reader, _shown: unknown, signal?: AbortSignal): Promise<Counts> {
    do await this.poll(reader, signal);
    while (this.#newest === undefined);
    return this.#newest.counts;
  }

  noteChange(): void {
    this.#changes += 1;
  }

  noteGap(): void {
    this.#changes += 1;
  }

  forget(): void {
    this.#changes += 1;
    this.#forgottenAt = this.#changes;
    this.#newest = undefined;
  }
}
