// Ties edits to the mutations of TanStack Query, which calls `mutationFn` late while it is offline, and again for a retry.
//
// `post` is not told which mutation calls it. If it is the `mutationFn` itself, its argument is the mutation's variables.
// If the page wraps it, the caller has to be inferred.

import type { Accepted } from "./client.js";
import { digest } from "./digest.js";
import { type EditRecord, type LivePost, replacePost } from "./edit.js";
import type { Edits } from "./edits.js";
import { uuidV7 } from "./nodes.js";

/** What is needed of a `Mutation`. */
interface CachedMutation {
  readonly options: { mutationFn?: unknown };
  readonly state: {
    status: string;
    isPaused: boolean;
    variables: unknown;
    submittedAt: number;
    failureReason: unknown;
  };
}

/** What is needed of a `MutationCache`. */
export interface MutationCache {
  getAll(): CachedMutation[];
  subscribe(listener: (event: { mutation?: CachedMutation | undefined }) => void): () => void;
}

/** A mutation that was paused at its click, and has not called `post` yet. */
interface Paused {
  /** It has the time and the user of the click. */
  edit: EditRecord;
  /** Present if the edit was submitted at the click. */
  outcome?: Promise<Accepted>;
  /** `resuming` lasts for one turn of the event loop, in which TanStack Query calls the `mutationFn`. */
  phase: "paused" | "resuming" | "running";
}

/** An edit whose promise has rejected, with the JSON of what `post` was given. */
interface Rejection {
  edit: EditRecord;
  given: string;
}

export class Mutations {
  readonly #edits: Edits;
  readonly #post: unknown;
  readonly #known = new WeakSet<CachedMutation>();
  readonly #paused = new Map<CachedMutation, Paused>();
  /** By their errors. A mutation that is going to retry has that error as its `failureReason`. */
  readonly #rejections = new WeakMap<object, Rejection[]>();
  readonly #retrying = new Set<CachedMutation>();
  readonly #usedIds = new Set<string>();
  #lastResumed: Paused | undefined;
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

  /** Submits the edit of the mutation that is retried or resumed, or else a new one. */
  async submit(post: LivePost): Promise<Accepted> {
    const retried = this.#retriedEdit(post);
    const paused = retried === undefined ? this.#takeResumed(post) : undefined;
    if (paused !== undefined && paused.outcome === undefined) replacePost(paused.edit, post);
    const edit = retried ?? paused?.edit ?? this.#furtherEdit(post) ?? this.#edits.create(post);
    try {
      return await (paused?.outcome ?? this.#edits.submit(edit));
    } catch (error) {
      if (error instanceof Error) {
        const rejections = this.#rejections.get(error) ?? [];
        rejections.push({ edit, given: JSON.stringify(post) });
        this.#rejections.set(error, rejections);
      }
      throw error;
    }
  }

  #retriedEdit(post: LivePost): EditRecord | undefined {
    const errors = new Set([...this.#retrying].map(({ state }) => state.failureReason as object));
    for (const error of errors) {
      const given = JSON.stringify(post);
      const rejections = this.#rejections.get(error) ?? [];
      const index = rejections.findIndex((rejection) => rejection.given === given);
      if (index >= 0) return rejections.splice(index, 1)[0]?.edit;
    }
    return undefined;
  }

  /** Mutations resume in the order of their clicks. So a wrong guess takes an earlier click, which overwrites nothing. */
  #takeResumed(post: LivePost): Paused | undefined {
    const resumed = [...this.#paused].filter(([, { phase }]) => phase !== "paused");
    const wrapped = resumed.filter(([, { outcome }]) => outcome === undefined);
    const found =
      resumed.find(([{ state }]) => state.variables === post) ??
      wrapped.find(([, { edit }]) => edit.post.artifact_id === post.artifact_id) ??
      wrapped.find(([, { edit, phase }]) => edit.post.artifact_id === "" && phase === "resuming");
    if (found === undefined) return undefined;
    const [mutation, paused] = found;
    this.#paused.delete(mutation);
    this.#lastResumed = paused;
    return paused;
  }

  /** One click may post to many artifacts. */
  #furtherEdit(post: LivePost): EditRecord | undefined {
    const resumed = this.#lastResumed;
    if (resumed?.phase !== "resuming" || resumed.outcome !== undefined) return undefined;
    const edit = { ...resumed.edit, id: uuidV7() };
    replacePost(edit, post);
    return edit;
  }

  #note(mutation: CachedMutation): void {
    const { status, isPaused, failureReason } = mutation.state;
    if (status === "pending" && failureReason instanceof Error) this.#retrying.add(mutation);
    else this.#retrying.delete(mutation);
    if (status !== "pending") {
      this.#paused.delete(mutation);
      return;
    }
    if (isPaused && !this.#known.has(mutation)) this.#notePausedClick(mutation);
    this.#known.add(mutation);
    const paused = this.#paused.get(mutation);
    if (isPaused || paused?.phase !== "paused") return;
    paused.phase = "resuming";
    setTimeout(() => {
      paused.phase = "running";
    });
  }

  #notePausedClick(mutation: CachedMutation): void {
    const { variables, submittedAt } = mutation.state;
    try {
      // Any other function has to run before its post is known.
      if (mutation.options.mutationFn !== this.#post || !isPost(variables)) {
        const edit = this.#edits.create(isPost(variables) ? guessOf(variables) : { artifact_id: "" }, submittedAt);
        this.#paused.set(mutation, { edit, phase: "paused" });
        return;
      }
      // If the application persists its mutations, a later page finds the same edit.
      const id = `${submittedAt}-${digest(variables)}`;
      // A browser's clock may be coarse, or stand still in a test.
      const edit = this.#edits.create(variables, submittedAt, this.#usedIds.has(id) ? undefined : id);
      this.#usedIds.add(id);
      const outcome = this.#edits.submit(edit);
      outcome.catch(() => {});
      this.#paused.set(mutation, { edit, outcome, phase: "paused" });
    } catch {
      // The mutation gets the same error when it runs.
    }
  }
}

function isPost(variables: unknown): variables is LivePost {
  return typeof (variables as Partial<LivePost> | null | undefined)?.artifact_id === "string";
}

/** Enough to know what the user saw. */
function guessOf({ artifact_id, status }: LivePost): LivePost {
  return { artifact_id, ...(typeof status === "string" && { status }) };
}
