// Ties edits to the mutations of TanStack Query, which calls `mutationFn` late while it is offline, and again for a retry.

import type { Accepted } from "./client.js";
import type { EditRecord, LivePost } from "./edit.js";
import type { Edits } from "./edits.js";

/** What is needed of a `Mutation`. */
interface CachedMutation {
  readonly options: { mutationFn?: unknown };
  readonly state: { status: string; isPaused: boolean; variables: unknown; submittedAt: number };
}

/** What is needed of a `MutationCache`. */
export interface MutationCache {
  getAll(): CachedMutation[];
  subscribe(listener: (event: { mutation?: CachedMutation | undefined }) => void): () => void;
}

interface Click {
  mutation: CachedMutation;
  edit?: EditRecord;
  /** The outcome of an edit that was submitted while its mutation was paused, until the mutation asks for it. */
  outcome?: Promise<Accepted> | undefined;
}

export class Mutations {
  readonly #edits: Edits;
  readonly #post: unknown;
  readonly #known = new WeakSet<CachedMutation>();
  /** By the variables of their mutations, which is all that `post` is given. */
  readonly #clicks = new WeakMap<object, Click>();
  #unsubscribe: (() => void) | undefined;

  constructor(edits: Edits, post: unknown) {
    this.#edits = edits;
    this.#post = post;
  }

  start(cache: MutationCache | undefined): void {
    if (cache === undefined || this.#unsubscribe !== undefined) return;
    this.#unsubscribe = cache.subscribe(({ mutation }) => mutation && this.#note(mutation));
    for (const mutation of cache.getAll()) this.#note(mutation);
  }

  stop(): void {
    this.#unsubscribe?.();
  }

  /** Submits the edit of the running mutation that has these variables, or else a new one. */
  submit(post: LivePost): Promise<Accepted> {
    const click = this.#clicks.get(post);
    if (click?.mutation.state.status !== "pending") return this.#edits.submit(this.#edits.create(post));
    click.edit ??= this.#edits.create(post);
    const outcome = click.outcome ?? this.#edits.submit(click.edit);
    click.outcome = undefined;
    return outcome;
  }

  #note(mutation: CachedMutation): void {
    const { status, isPaused, variables, submittedAt } = mutation.state;
    if (status !== "pending" || this.#known.has(mutation) || !isPost(variables)) return;
    this.#known.add(mutation);
    const click: Click = { mutation };
    this.#clicks.set(variables, click);
    if (!isPaused) return;
    try {
      click.edit = this.#edits.create(variables, submittedAt);
    } catch {
      // The mutation gets the same error when it runs.
      return;
    }
    // Any other function may do something else with its variables, so it has to run first.
    if (mutation.options.mutationFn !== this.#post) return;
    click.outcome = this.#edits.submit(click.edit);
    click.outcome.catch(() => {});
  }
}

function isPost(variables: unknown): variables is LivePost {
  return typeof (variables as Partial<LivePost> | null | undefined)?.artifact_id === "string";
}
