// Ties edits to the mutations of TanStack Query, which calls `mutationFn` late while it is offline, and again for a retry.
//
// `post` is not told which mutation calls it. If it is the `mutationFn` itself, its argument is the mutation's variables.
// If the page wraps it, the caller has to be inferred.
//
// A paused mutation's edit is submitted early, so that it is shown and stored. That happens only once nothing but the network
// keeps TanStack Query from calling `post`: `onMutate` may still cancel it, and it may wait for others of its `scope`.

import type { Accepted } from "./client.js";
import { digest } from "./digest.js";
import { type EditRecord, type LivePost, replacePost } from "./edit.js";
import type { Edits } from "./edits.js";
import { uuidV7 } from "./nodes.js";

/** What is needed of a `Mutation`. */
interface CachedMutation {
  readonly options: { mutationFn?: unknown; onMutate?: unknown };
  readonly state: {
    status: string;
    isPaused: boolean;
    variables: unknown;
    submittedAt: number;
    failureReason: unknown;
  };
}

interface CacheEvent {
  type: string;
  mutation?: CachedMutation | undefined;
  action?: { type: string };
}

/** What is needed of a `MutationCache`. */
export interface MutationCache {
  readonly config: { onMutate?: unknown };
  getAll(): CachedMutation[];
  canRun(mutation: CachedMutation): boolean;
  subscribe(listener: (event: CacheEvent) => void): () => void;
}

/** A mutation that was paused at its click, and has not called `post` yet. */
interface Paused {
  /** It has the time and the user of the click. */
  edit: EditRecord;
  /** Whether `onMutate` can no longer cancel it. */
  isConfirmed: boolean;
  /** Present if the edit was submitted early. */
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
  #cache: MutationCache | undefined;
  #unsubscribe: (() => void) | undefined;

  constructor(edits: Edits, post: unknown) {
    this.#edits = edits;
    this.#post = post;
  }

  start(cache: MutationCache | undefined): void {
    if (cache === undefined || this.#unsubscribe !== undefined) return;
    this.#cache = cache;
    this.#unsubscribe = cache.subscribe((event) => this.#note(event));
    for (const mutation of cache.getAll()) this.#note({ type: "updated", mutation });
  }

  stop(): void {
    this.#unsubscribe?.();
  }

  /** Submits the edit of the mutation that is retried or resumed, or else a new one. */
  async submit(post: LivePost): Promise<Accepted> {
    const retried = this.#retriedEdit(post);
    const paused = retried === undefined ? this.#takeResumed(post) : undefined;
    if (paused !== undefined && paused.outcome === undefined) {
      const { id } = paused.edit;
      replacePost(paused.edit, post, this.#usedIds.has(id) ? uuidV7() : id);
      this.#usedIds.add(id);
    }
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
    this.#drop(mutation);
    this.#lastResumed = paused;
    return paused;
  }

  /** One click may post to many artifacts. */
  #furtherEdit(post: LivePost): EditRecord | undefined {
    const resumed = this.#lastResumed;
    if (resumed?.phase !== "resuming" || resumed.outcome !== undefined) return undefined;
    const edit = { ...resumed.edit };
    replacePost(edit, post, uuidV7());
    return edit;
  }

  #note({ type, mutation, action }: CacheEvent): void {
    if (mutation === undefined) return;
    const { status, isPaused, failureReason } = mutation.state;
    if (status === "pending" && failureReason instanceof Error) this.#retrying.add(mutation);
    else this.#retrying.delete(mutation);
    if (status !== "pending" || type === "removed") {
      this.#drop(mutation);
      if (type === "removed") this.#known.add(mutation);
      else if (action !== undefined) this.#submitNextOfScopes();
      return;
    }
    if (isPaused && !this.#known.has(mutation)) this.#notePausedClick(mutation);
    // A mutation that pauses before a retry has called `post` already.
    if (isPaused || failureReason !== null) this.#known.add(mutation);
    const paused = this.#paused.get(mutation);
    if (paused?.phase !== "paused") return;
    if (isPaused) {
      const hasOnMutate = (mutation.options.onMutate ?? this.#cache?.config.onMutate) !== undefined;
      // `pause` follows `onMutate`. A mutation that is added in this state was restored, and skips it.
      paused.isConfirmed ||= !hasOnMutate || action?.type === "pause" || type === "added";
      this.#submitEarly(mutation, paused);
      return;
    }
    paused.phase = "resuming";
    setTimeout(() => {
      paused.phase = "running";
    });
  }

  #notePausedClick(mutation: CachedMutation): void {
    const { variables, submittedAt } = mutation.state;
    try {
      let edit: EditRecord;
      if (this.#isDirect(mutation)) edit = this.#edits.create(variables as LivePost, submittedAt, this.#idOf(mutation));
      // Any other function has to run before its post is known.
      else edit = this.#edits.create(isPost(variables) ? guessOf(variables) : { artifact_id: "" }, submittedAt);
      this.#paused.set(mutation, { edit, isConfirmed: false, phase: "paused" });
      if (isPost(variables)) this.#edits.hold(edit);
    } catch {
      // The mutation gets the same error when it runs.
    }
  }

  /** A mutation has ended, so the next of its scope has its turn. */
  #submitNextOfScopes(): void {
    for (const [mutation, paused] of this.#paused) this.#submitEarly(mutation, paused);
  }

  #submitEarly(mutation: CachedMutation, paused: Paused): void {
    const { edit, isConfirmed, outcome, phase } = paused;
    const isDue = isConfirmed && outcome === undefined && phase === "paused";
    if (!isDue || !this.#isDirect(mutation) || !this.#cache?.canRun(mutation)) return;
    try {
      // `onMutate` may have changed the variables, and TanStack Query then renews `submittedAt`.
      const id = this.#idOf(mutation);
      if (id !== edit.id) replacePost(edit, mutation.state.variables as LivePost, id ?? uuidV7());
    } catch {
      return;
    }
    this.#usedIds.add(edit.id);
    this.#edits.release(edit);
    paused.outcome = this.#edits.submit(edit);
    paused.outcome.catch(() => {});
  }

  #isDirect({ options, state }: CachedMutation): boolean {
    return options.mutationFn === this.#post && isPost(state.variables);
  }

  /** If the application persists its mutations, a later page finds the same edit by this id. */
  #idOf({ state }: CachedMutation): string | undefined {
    const id = `${state.submittedAt}-${digest(state.variables)}`;
    // A browser's clock may be coarse, or stand still in a test.
    return this.#usedIds.has(id) ? undefined : id;
  }

  #drop(mutation: CachedMutation): void {
    const paused = this.#paused.get(mutation);
    this.#paused.delete(mutation);
    if (paused !== undefined) this.#edits.release(paused.edit);
  }
}

function isPost(variables: unknown): variables is LivePost {
  return typeof (variables as Partial<LivePost> | null | undefined)?.artifact_id === "string";
}

/** Enough to know what the user saw. */
function guessOf({ artifact_id, status }: LivePost): LivePost {
  return { artifact_id, ...(typeof status === "string" && { status }) };
}
