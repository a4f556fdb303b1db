// Sends requests to the nodes of a store, and again to others where that does no harm.

import type { Ack } from "./ack.js";
import { address, type Call } from "./call.js";
import { type Endpoint, Endpoints } from "./endpoints.js";
import { type Failure, foreign, hungToken, refusal, unanswered } from "./failure.js";
import { isProblem, outcomeUnknown, ProblemError } from "./problem.js";
import { type Arrived, arrive, isAlteredByRedirect, isSuccess } from "./responses.js";
import { anyOf, atMost, BackOff, jittered, sleep } from "./waiting.js";

export type TokenFunction = () => string | Promise<string>;

/** How a client is made. */
export interface Options {
  /** The URL of a node or a load balancer, or several of one store. The client finds the nearest. */
  endpoints: string | readonly string[];
  /** Prefer the endpoints in their order, at any distance. Otherwise only those about equally near keep it. */
  keepOrder?: boolean;
  /**
   * An API token or a JWT, or a function that returns the current one. The function is called for each attempt and each
   * connection of the feed, and once more after `unauthenticated`. A page cannot keep a secret: give it a token that can
   * only read, or that of its user.
   */
  token?: string | TokenFunction;
  /** The disks that posts, batches and retirements wait for, such as `"regions=2"`; the node's own if it is left out. */
  ack?: Ack;
  /** How long a node may take to begin its answer, or the `token` function to return; 10,000 ms if it is left out. */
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

const ATTEMPT_MS = 10_000;

/** How long an answer may take to arrive once it has begun, in milliseconds. */
export const ARRIVAL_MS = 60_000;

/** The pause between two rounds, which doubles up to the longest. */
const PAUSE_MS = { first: 100, longest: 5_000 };

/** Where a command has a name, so that it is carried out once however often it is sent. */
const NAMED = /^\/(directives|environments|packages|pull-requests|uploads|validation)\b/;

/** What can be posted again as it is. */
const REPEATABLE = new Set(["/projections/cursors", "/projections/transitions"]);

/** An answer, and who gave it. */
export interface Answered extends Arrived {
  endpoint: Endpoint;
}

/** A request that is ready to be sent to any endpoint. */
interface Prepared {
  method: string;
  /** As the API names it, without the values of its parameters. */
  path: string;
  where: string;
  headers: Headers;
  body: BodyInit | undefined;
  /** How long a node may take to begin its answer. The duration of an upload cannot be predicted. */
  timeoutMs: number | undefined;
  keepalive: boolean;
  signal: AbortSignal | undefined;
}

export class Nodes {
  readonly endpoints: Endpoints;
  readonly #options: Options;
  readonly #fetcher: typeof fetch;

  constructor(options: Options, shared?: Endpoints) {
    this.#fetcher = (...given) => (options.fetch ?? globalThis.fetch)(...given);
    this.endpoints = shared ?? new Endpoints([options.endpoints].flat(), this.#fetcher, options);
    this.#options = options;
  }

  /** Sends a request until one of `which` does what it asks for. All other answers are errors. */
  async send(
    method: string,
    path: string,
    call: Call,
    which: () => readonly Endpoint[] = () => this.endpoints.inOrder(),
  ): Promise<Answered> {
    const { signal, keepalive = false } = call;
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
    const isUpload = isBytes(call.body) || body instanceof FormData;
    const timeoutMs = isUpload ? undefined : this.#patience(path, headers);
    const request = { method, path, where, headers, body, timeoutMs, keepalive, signal };
    // Each node checks the condition of a post by itself, so the next may refuse what the hung one goes on to accept.
    const isConditional = REPEATABLE.has(path) && (headers.has("if-match") || headers.has("if-none-match"));
    const maySkipHung = mayRepeat && !isUpload && !isConditional;
    await this.endpoints.measured(signal);
    let deadline: number | undefined;
    let mayTakeEffect = false;
    // After a lost attempt, a refusal of the next one proves nothing: the first may still arrive.
    const outcome = (failure: Failure | undefined) =>
      mayTakeEffect && failure?.error instanceof ProblemError && failure.isWithoutEffect
        ? outcomeUnknown(failure.error)
        : failure?.error;
    const pauses = new BackOff(PAUSE_MS);
    for (;;) {
      let failure: Failure | undefined;
      let isWorthWaiting = false;
      const endpoints = which();
      for (const [index, endpoint] of endpoints.entries()) {
        const alternatives = maySkipHung ? endpoints.slice(index + 1) : [];
        let tried = await this.#try(endpoint, request, alternatives);
        if ("error" in tried && this.#mayHaveExpired(tried.error))
          tried = await this.#try(endpoint, request, alternatives);
        if ("response" in tried) return { ...tried, endpoint };
        const isPassing = tried.isPassing || lacksPosition(call, tried.error);
        const mayGoOn = tried.origin === "node" ? mayRepeat && isPassing : mayRepeat || tried.isWithoutEffect;
        if (!mayGoOn) throw outcome(tried);
        mayTakeEffect ||= isWrite && !tried.isWithoutEffect;
        isWorthWaiting ||= mayRepeat && isPassing;
        // A node's own answer says more than that another endpoint is unreachable.
        if (tried.origin === "node" || failure?.origin !== "node") failure = tried;
        if (tried.origin === "token") break;
      }
      if (!isWorthWaiting) throw outcome(failure);
      // From the first failure on: one node that hangs behind a load balancer must not use up the time of the others.
      deadline ??= performance.now() + (this.#options.patienceMs ?? 10_000);
      const wait = (failure?.retryAfterMs ?? 0) + jittered(pauses.next());
      if (performance.now() + wait > deadline) throw outcome(failure);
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
    return (this.#options.attemptMs ?? ATTEMPT_MS) + Math.max(asked, WAITS_MS[path] ?? 0);
  }

  /** Makes one attempt. It is given up early if the node hangs, and one of the `alternatives` is ready. */
  async #try(
    endpoint: Endpoint,
    { method, path, where, headers, body, timeoutMs, keepalive, signal }: Prepared,
    alternatives: readonly Endpoint[],
  ): Promise<Arrived | Failure> {
    const { token, attemptMs = ATTEMPT_MS } = this.#options;
    const credential = await atMost(attemptMs, credentialOf(token), signal);
    if (credential === undefined) return hungToken(attemptMs);
    authorize(headers, credential.secret);
    signal?.throwIfAborted();
    const attempt = new AbortController();
    const watching = new AbortController();
    if (alternatives.length > 0) {
      const giveUp = (): void => attempt.abort(new Error("it does not respond to probes either"));
      endpoint.untilHung(alternatives, watching.signal).then(giveUp, () => {});
    }
    let timer = timeoutMs === undefined ? undefined : setTimeout(() => attempt.abort(), timeoutMs);
    let arrived: Arrived;
    try {
      const response = await this.#fetcher(endpoint.url + where, {
        method,
        headers,
        ...(body !== undefined && { body }),
        ...(keepalive && { keepalive }),
        signal: anyOf(signal, attempt.signal),
      });
      clearTimeout(timer);
      endpoint.noteResponse(response);
      timer = setTimeout(() => attempt.abort(), ARRIVAL_MS);
      arrived = await arrive(response);
    } catch (cause) {
      signal?.throwIfAborted();
      return unanswered(endpoint, cause);
    } finally {
      clearTimeout(timer);
      watching.abort();
    }
    const isUnchanged = arrived.response.status === 304 && method === "GET" && headers.has("if-none-match");
    if (isUnchanged || isSuccess(`${method} ${path}`, arrived)) {
      endpoint.noteSuccess();
      return arrived;
    }
    const isForeign = arrived.response.ok || isAlteredByRedirect(method, arrived.response);
    return isForeign ? foreign(endpoint, arrived.response) : refusal(endpoint, arrived);
  }
}

async function credentialOf(token: Options["token"]): Promise<{ secret: string | undefined }> {
  return { secret: typeof token === "function" ? await token() : token };
}

function authorize(headers: Headers, secret: string | undefined): void {
  try {
    if (secret !== undefined) headers.set("authorization", `Bearer ${secret}`);
  } catch {
    // The error of `Headers` quotes the token.
    throw new TypeError("the token has a character that no header may have");
  }
}

/** Whether a read has failed because its node does not have its position. Another member may have it. */
function lacksPosition(call: Call, error: Error): boolean {
  const isBehind = isProblem(error, "not-yet-replicated") || isProblem(error, "position-gone");
  return isBehind && call.query?.position !== undefined;
}

/** A UUID of version 7 (RFC 9562). `crypto.randomUUID` makes version 4, and pages without TLS do not have it. */
export function uuidV7(): string {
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
