// Sends requests to the nodes of a store, and again to others where that does no harm.

import type { Ack } from "./ack.js";
import { address, type Call } from "./call.js";
import { type Endpoint, Endpoints } from "./endpoints.js";
import { isProblem, outcomeUnknown, ProblemError, readProblem, UnansweredError } from "./problem.js";

/** How a client is made. */
export interface Options {
  /** The URL of a node or a load balancer, or several of one store, the nearest first. */
  endpoints: string | readonly string[];
  /**
   * An API token or a JWT, or a function that returns the current one. The function is called for each attempt and each
   * connection of the feed, and once more after `unauthenticated`. A page cannot keep a secret: give it a token that can
   * only read, or that of its user.
   */
  token?: string | (() => string | Promise<string>);
  /** The disks that posts, batches and retirements wait for, such as `"regions=2"`; the node's own if it is left out. */
  ack?: Ack;
  /** How long a node may take to begin its answer, in milliseconds; 10,000 if it is left out. */
  attemptMs?: number;
  /** How long a request is sent again after it has failed, in milliseconds; 10,000 if it is left out. */
  patienceMs?: number;
  /** Takes the place of the global `fetch`. */
  fetch?: typeof fetch;
}

/** What a node waits for by itself, so that its answer takes longer, in milliseconds. */
const WAITS_MS: Record<string, number> = {
  "/events": 50_000,
  "/cluster/leave": 120_000,
  "/validation/queues/{queue}/ingest": 15_000,
  "/validation/queues/{queue}/requests": 15_000,
  "/validation/queues/{queue}/requests/{request}/attempts/{attempt}/finish": 15_000,
  "/validation/queues/{queue}/requests/{request}/attempts/{attempt}/results": 15_000,
};

/** How long an answer may take to arrive once it has begun, in milliseconds. */
const ARRIVAL_MS = 60_000;

/** The pause between two rounds, which doubles up to the longest. */
const PAUSE_MS = { first: 100, longest: 5_000 };

/** Where a command has a name, so that it is carried out once however often it is sent. */
const NAMED = /^\/(directives|environments|packages|pull-requests|uploads|validation)\b/;

/** What can be posted again as it is. */
const REPEATABLE = new Set(["/projections/cursors", "/projections/transitions"]);

/** The problems after which a write is stored, or may be. */
const MAY_HAVE_EFFECT = new Set(["internal", "outcome-unknown", "storage-failed", "under-replicated"]);

/** The codes of Node.js for a connection that was never made. */
const NO_CONNECTION = new Set(["ECONNREFUSED", "ENOTFOUND", "EAI_AGAIN", "UND_ERR_CONNECT_TIMEOUT"]);

/** An answer, and who gave it. */
export interface Answered {
  response: Response;
  endpoint: Endpoint;
}

export class Nodes {
  readonly endpoints: Endpoints;
  readonly #options: Options;
  readonly #fetcher: typeof fetch;

  constructor(options: Options) {
    const { endpoints } = options;
    this.#fetcher = options.fetch ?? ((...given) => globalThis.fetch(...given));
    this.endpoints = new Endpoints(typeof endpoints === "string" ? [endpoints] : endpoints, this.#fetcher);
    this.#options = options;
  }

  /** Sends a request until one of `which` does what it asks for. All other answers are errors. */
  async send(
    method: string,
    path: string,
    call: Call,
    which: () => readonly Endpoint[] = () => this.endpoints.inOrder(),
  ): Promise<Answered> {
    try {
      return await this.#retry(method, path, call, which);
    } catch (error) {
      const field = isProblem(error, "bad-request") && error.problem.field;
      if (!field || !call.dispensable?.includes(field) || call.query?.[field] === undefined) throw error;
      return this.send(method, path, { ...call, query: { ...call.query, [field]: undefined } }, which);
    }
  }

  async #retry(method: string, path: string, call: Call, which: () => readonly Endpoint[]): Promise<Answered> {
    const { signal } = call;
    const where = address(path, call);
    const headers = new Headers();
    for (const [name, value] of Object.entries(call.header ?? {})) {
      if (value !== undefined) headers.set(name, String(value));
    }
    const body = write(call.body, headers);
    const isRead = method === "GET";
    const isWrite = !isRead && path !== "/projections/cursors";
    if (!isRead && NAMED.test(path) && !isBytes(call.body) && !headers.has("idempotency-key")) {
      headers.set("idempotency-key", uuidV7());
    }
    const mayRepeat = isRead || headers.has("idempotency-key") || REPEATABLE.has(path);
    let deadline: number | undefined;
    let mayTakeEffect = false;
    // After a lost attempt, a refusal of the next one proves nothing: the first may still arrive.
    const outcome = (failure: Failure | undefined) =>
      mayTakeEffect && failure?.error instanceof ProblemError && failure.isWithoutEffect
        ? outcomeUnknown(failure.error)
        : failure?.error;
    for (let pause = PAUSE_MS.first; ; pause = Math.min(2 * pause, PAUSE_MS.longest)) {
      let failure: Failure | undefined;
      for (const endpoint of which()) {
        const patience = isBytes(call.body) || body instanceof FormData ? undefined : this.#patience(path, headers);
        const attempt = () => this.#try(endpoint, where, { method, headers, body }, patience, signal);
        let tried = await attempt();
        if ("error" in tried && this.#mayHaveExpired(tried.error)) tried = await attempt();
        if ("response" in tried) return { ...tried, endpoint };
        if (!mayRepeat || !(tried.isPassing || lacksPosition(call, tried.error))) throw outcome(tried);
        mayTakeEffect ||= isWrite && !tried.isWithoutEffect;
        failure = tried;
      }
      // From the first failure on: one node that hangs behind a load balancer must not use up the time of the others.
      deadline ??= Date.now() + (this.#options.patienceMs ?? 10_000);
      const wait = (failure?.retryAfterMs ?? 0) + pause * (0.5 + Math.random() / 2);
      if (Date.now() + wait > deadline) throw outcome(failure);
      await sleep(wait, signal);
    }
  }

  /** Whether the token may have expired on its way. The node has done nothing then, so any request can be sent again. */
  #mayHaveExpired(error: Error): boolean {
    return typeof this.#options.token === "function" && isProblem(error, "unauthenticated");
  }

  /** How long a node may take to begin its answer. */
  #patience(path: string, headers: Headers): number {
    const asked = 1_000 * Number(/^wait=(\d+)$/.exec(headers.get("prefer") ?? "")?.[1] ?? 0);
    return (this.#options.attemptMs ?? 10_000) + Math.max(asked, WAITS_MS[path] ?? 0);
  }

  async #try(
    endpoint: Endpoint,
    where: string,
    { method, headers, body }: { method: string; headers: Headers; body: BodyInit | undefined },
    patienceMs: number | undefined,
    signal: AbortSignal | undefined,
  ): Promise<{ response: Response } | Failure> {
    await authorize(headers, this.#options.token);
    signal?.throwIfAborted();
    const attempt = new AbortController();
    // The duration of an upload cannot be predicted.
    let timer = patienceMs === undefined ? undefined : setTimeout(() => attempt.abort(), patienceMs);
    let response: Response;
    try {
      response = await this.#fetcher(endpoint.url + where, {
        method,
        headers,
        ...(body !== undefined && { body }),
        signal: signal ? AbortSignal.any([signal, attempt.signal]) : attempt.signal,
      });
      clearTimeout(timer);
      if (isJson(response)) {
        timer = setTimeout(() => attempt.abort(), ARRIVAL_MS);
        const { status, headers } = response;
        response = new Response(await response.blob(), { status, headers });
      }
    } catch (cause) {
      signal?.throwIfAborted();
      endpoint.noteFailure();
      const error = new UnansweredError(`${endpoint.url} has not answered: ${reason(cause)}`, { cause });
      return { error, isPassing: true, isWithoutEffect: isUnsent(cause) };
    } finally {
      clearTimeout(timer);
    }
    // A page to log in, or that of another server.
    const isPage = response.headers.get("content-type")?.startsWith("text/html") && !where.startsWith("/docs");
    if (isPage) return failure(endpoint, response);
    if (response.ok || response.status === 304) {
      endpoint.noteSuccess();
      return { response };
    }
    return failure(endpoint, response);
  }
}

async function authorize(headers: Headers, token: Options["token"]): Promise<void> {
  const secret = typeof token === "function" ? await token() : token;
  try {
    if (secret !== undefined) headers.set("authorization", `Bearer ${secret}`);
  } catch {
    // The error of `Headers` quotes the token.
    throw new TypeError("the token has a character that no header may have");
  }
}

/** An attempt that has not succeeded, as far as is known. */
interface Failure {
  error: Error;
  /** Whether another node may do it, or the same one later. */
  isPassing: boolean;
  /** Whether this attempt has certainly changed nothing, and never will. */
  isWithoutEffect: boolean;
  retryAfterMs?: number;
}

/** Whether `fetch` has failed before it had a connection. A browser does not say. */
function isUnsent(error: unknown): boolean {
  const { code, cause } = error as Error & { code?: string };
  return NO_CONNECTION.has(code ?? "") || (cause instanceof Error && isUnsent(cause));
}

async function failure(endpoint: Endpoint, response: Response): Promise<Failure> {
  const { status, headers } = response;
  const problem = await readProblem(response).catch(() => null);
  if (problem === null) {
    endpoint.noteFailure();
    const error = new UnansweredError(`${endpoint.url} has answered with ${status}, and not as a node does`);
    return { error, isPassing: status >= 500, isWithoutEffect: status < 500 };
  }
  const name = problem.type.split(":").pop();
  if (name === "not-ready" || name === "storage-failed") endpoint.noteFailure();
  const isPassing = [408, 423, 429, 500, 503].includes(status) || name === "outcome-unknown" || name === "disk-full";
  const retryAfterMs = 1_000 * (Number(headers.get("retry-after")) || 0);
  const isWithoutEffect = !MAY_HAVE_EFFECT.has(name ?? "");
  return { error: new ProblemError(problem, headers), isPassing, isWithoutEffect, retryAfterMs };
}

/** Whether a read has failed because its node does not have its position. Another member may have it. */
function lacksPosition(call: Call, error: Error): boolean {
  const isBehind = isProblem(error, "not-yet-replicated") || isProblem(error, "position-gone");
  return isBehind && call.query?.position !== undefined;
}

/** The innermost reason, which says most. */
function reason(error: unknown): string {
  const { cause, message } = error as Error;
  return cause instanceof Error ? reason(cause) : message;
}

/** A UUID of version 7 (RFC 9562). `crypto.randomUUID` makes version 4, and pages without TLS do not have it. */
function uuidV7(): string {
  const time = Date.now().toString(16).padStart(12, "0");
  const digits = Array.from(crypto.getRandomValues(new Uint8Array(19)), (byte, index) => {
    const isVariant = index === 3;
    return (isVariant ? 8 + (byte % 4) : byte % 16).toString(16);
  }).join("");
  return `${time.slice(0, 8)}-${time.slice(8)}-7${digits.slice(0, 3)}-${digits.slice(3, 7)}-${digits.slice(7)}`;
}

function isBytes(body: unknown): body is Blob | BufferSource {
  return body instanceof Blob || body instanceof ArrayBuffer || ArrayBuffer.isView(body);
}

/** Whether an answer is JSON, which a problem is too. */
export function isJson(response: Response): boolean {
  return /^application\/(problem\+)?json\b/.test(response.headers.get("content-type") ?? "");
}

/** A body as `fetch` takes it. Its type is noted in the headers. */
function write(body: unknown, headers: Headers): BodyInit | undefined {
  if (body === undefined || body instanceof FormData) return body;
  const [type, bytes] =
    typeof body === "string"
      ? ["application/x-ndjson", body]
      : isBytes(body)
        ? ["application/octet-stream", body]
        : ["application/json", JSON.stringify(body)];
  if (!headers.has("content-type")) headers.set("content-type", type);
  return bytes;
}

/** Waits, unless the signal ends that. */
export async function sleep(ms: number, signal?: AbortSignal): Promise<void> {
  signal?.throwIfAborted();
  await new Promise<void>((resolve) => {
    const timer = setTimeout(done, ms);
    function done() {
      clearTimeout(timer);
      signal?.removeEventListener("abort", done);
      resolve();
    }
    signal?.addEventListener("abort", done);
  });
  signal?.throwIfAborted();
}
