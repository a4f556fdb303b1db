// The subject of the first page of a list. It costs the same however many artifacts match.
//
// It follows a list that is somewhat longer than the page. The spare rows move up when others leave, even offline, and the
// list is read again only when they are used up.

import type { ListSelection } from "./filter.js";
import { ListSubject } from "./list.js";
import type { Posts } from "./posts.js";
import type { Reader } from "./reader.js";
import { areIdentical, type ListRow } from "./rows.js";
import type { Change, Subject } from "./subjects.js";

const SPARE_ROWS = 50;

/** The first rows of a list. */
export interface ListPage {
  readonly rows: readonly ListRow[];
  /** If this is `false`, `rows` is the whole list. */
  readonly hasMore: boolean;
}

/** The rows of a page together with its spare ones. */
interface Source {
  rows: readonly ListRow[];
  isPart: boolean;
}

const SOURCES = new WeakMap<ListPage, Source>();

export class PageSubject implements Subject<ListPage> {
  readonly #limit: number;
  readonly #list: ListSubject;
  /** For each page that a query has shown, the same without pending posts. */
  readonly #confirmed = new WeakMap<ListPage, ListPage>();

  constructor(selection: ListSelection & { limit: number }, posts?: Posts) {
    this.#limit = selection.limit;
    this.#list = new ListSubject({ ...selection, limit: selection.limit + SPARE_ROWS }, posts);
  }

  /** Takes the rows of the same list with another limit, until a node has answered. */
  borrow(page: ListPage): ListPage {
    return this.#pageOf(sourceOf(page), undefined);
  }

  isCurrent(data: ListPage): boolean {
    const { rows, isPart } = sourceOf(data);
    const isShort = isPart && rows.length <= this.#limit;
    return this.#list.isCurrent(rows) && isPart === this.#list.isPart && !isShort;
  }

  isSuperseded(data: ListPage): boolean {
    const { rows, isPart } = sourceOf(data);
    return this.#list.isSuperseded(rows) || (this.#list.latest(rows) !== undefined && isPart !== this.#list.isPart);
  }

  latest(shown?: ListPage): ListPage | undefined {
    const rows = this.#list.latest(shown && sourceOf(shown).rows);
    return rows && this.#pageOf({ rows, isPart: this.#list.isPart }, shown);
  }

  knownVersion(artifact: string): string | undefined {
    return this.#list.knownVersion(artifact);
  }

  poll(reader: Reader, signal: AbortSignal): Promise<void> {
    return this.#list.poll(reader, signal);
  }

  withPosts(data: ListPage, posts: Posts, shown: ListPage | undefined): ListPage {
    const source = sourceOf(data);
    const rows = this.#list.withPosts(source.rows, posts, shown && sourceOf(shown).rows);
    if (rows === source.rows) return data;
    const page = this.#pageOf({ ...source, rows }, shown);
    this.#confirmed.set(page, data);
    return page;
  }

  withoutPosts(shown: ListPage): ListPage {
    let confirmed = this.#confirmed.get(shown);
    if (confirmed === undefined) {
      const source = sourceOf(shown);
      confirmed = this.#pageOf({ ...source, rows: this.#list.withoutPosts(source.rows) }, shown);
      this.#confirmed.set(shown, confirmed);
    }
    return confirmed;
  }

  async fetch(reader: Reader, shown: ListPage | undefined, signal?: AbortSignal): Promise<ListPage> {
    await this.#list.fetch(reader, undefined, signal);
    // Events may have come in between, and the rows have to agree with `isPart`.
    const rows = this.#list.latest();
    if (rows === undefined) return this.fetch(reader, undefined, signal);
    return this.#pageOf({ rows, isPart: this.#list.isPart }, shown);
  }

  noteChange(change: Change): void {
    this.#list.noteChange(change);
  }

  noteGap(): void {
    this.#list.noteGap();
  }

  forget(): void {
    this.#list.forget();
  }

  /** What is unchanged in `shown` stays the same object. */
  #pageOf(source: Source, shown: ListPage | undefined): ListPage {
    const before = shown && sourceOf(shown);
    if (shown !== undefined && before?.rows === source.rows && before.isPart === source.isPart) return shown;
    const rows = source.rows.slice(0, this.#limit);
    const page = {
      rows: shown !== undefined && areIdentical(rows, shown.rows) ? shown.rows : rows,
      hasMore: source.isPart || source.rows.length > this.#limit,
    };
    SOURCES.set(page, source);
    return page;
  }
}

/** With the spare rows, which the page shows when pending posts take others out. */
export function allRowsOf(page: ListPage): readonly ListRow[] {
  return sourceOf(page).rows;
}

/** A page from hydration or `setQueryData` has no spare rows. */
function sourceOf(page: ListPage): Source {
  return SOURCES.get(page) ?? { rows: page.rows, isPart: page.hasMore };
}
