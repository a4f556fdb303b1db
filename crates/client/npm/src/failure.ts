// Why an attempt has failed, and what may be tried next.

import type { Endpoint } from "./endpoints.js";
import { isNodeProblem, type Problem, ProblemError, UnansweredError } from "./problem.js";
import type { Arrived } from "./responses.js";

/** The problems after which a write is stored, or may be. */
const MAY_HAVE_EFFECT = new Set(["internal", "outcome-unknown", "storage-failed", "under-replicated"]);

/** The codes of Node.js for a connection that was never made. */
const NO_CONNECTION = new Set(["ECONNREFUSED", "ENOTFOUND", "EAI_AGAIN", "UND_ERR_CONNECT_TIMEOUT"]);

/** With these statuses a proxy refuses one request, as malformed or too large, and still passes others on. */
const BAD_REQUEST = new Set([400, 413, 414, 431]);

/** A proxy has refused one request for its form or its size. */
export class ProxyRefusalError extends UnansweredError {}

/** An attempt that has not succeeded, as far as is known. */
export interface Failure {
  error: Error;
  /** What has failed: the node itself, the way to it, or the `token` function. */
  origin: "node" | "route" | "token";
  /** Whether the same attempt may succeed later. */
  isPassing: boolean;
  /** Whether this attempt has certainly changed nothing, and never will. */
  isWithoutEffect: boolean;
  retryAfterMs?: number;
}

export function hungToken(waitedMs: number): Failure {
  const error = new UnansweredError(`the token function has not returned within ${waitedMs / 1_000} seconds`);
  return { error, origin: "token", isPassing: true, isWithoutEffect: true };
}

export function unanswered(endpoint: Endpoint, cause: unknown): Failure {
  endpoint.noteFailure();
  const error = new UnansweredError(`${endpoint.url} has not answered: ${reason(cause)}`, { cause });
  return { error, origin: "route", isPassing: true, isWithoutEffect: isUnsent(cause) };
}

/** Something else than a node has responded, or a node to a request that a redirect has altered. */
export function foreign(endpoint: Endpoint, { status, headers, body, redirected }: Response): Failure {
  body?.cancel().catch(() => {});
  if (!BAD_REQUEST.has(status)) endpoint.noteFailure();
  const how = redirected ? "after a redirect" : "and not as a node does";
  const message = `${endpoint.url} has answered with ${status}, ${how}`;
  const error = BAD_REQUEST.has(status) ? new ProxyRefusalError(message) : new UnansweredError(message);
  const isPassing = status >= 500 || status === 408 || status === 429;
  // A proxy that has timed out or lost its client (499) may have passed the request on.
  const isWithoutEffect = status >= 400 && status < 499 && status !== 408;
  return { error, origin: "route", isPassing, isWithoutEffect, retryAfterMs: retryAfterMsOf(headers) };
}

export function refusal(endpoint: Endpoint, { response, json: problem }: Arrived): Failure {
  if (!isNodeProblem(problem)) return foreign(endpoint, response);
  const { headers } = response;
  const retryAfterMs = retryAfterMsOf(headers);
  const name = problem.type.split(":").pop();
  if (name === "not-ready" || name === "storage-failed") endpoint.noteFailure();
  const isPassing = isPassingProblem(problem);
  const isWithoutEffect = !MAY_HAVE_EFFECT.has(name ?? "");
  return { error: new ProblemError(problem, headers), origin: "node", isPassing, isWithoutEffect, retryAfterMs };
}

export function retryAfterMsOf(headers: Headers): number {
  return 1_000 * (Number(headers.get("retry-after")) || 0);
}

/** Whether the same request may succeed later. */
export function isPassingProblem({ status, type }: Problem): boolean {
  const name = type.split(":").pop();
  return [408, 423, 429, 500, 503].includes(status) || name === "outcome-unknown" || name === "disk-full";
}

/** Whether `fetch` has failed before it had a connection. A browser does not say. */
function isUnsent(error: unknown): boolean {
  const { code, cause } = error as Error & { code?: string };
  return NO_CONNECTION.has(code ?? "") || (cause instanceof Error && isUnsent(cause));
}

/** The innermost reason, which says most. */
function reason(error: unknown): string {
  const { cause, message } = error as Error;
  return cause instanceof Error ? reason(cause) : message;
}
