// What a node answers where it does not do what it was asked.

import type { ProblemStatuses } from "./generated/problems.js";

/** The names of problems. A later version of the node may have more: keep a branch for all others. */
export type ProblemName = keyof ProblemStatuses;

const FINAL = new Set([400, 403, 404, 405, 422]);

const PREFIX = "urn:plimsoll:problem:";

/** A problem document of one kind, or of any. `type` tells them apart. */
export type Problem<Name extends ProblemName = ProblemName> = Name extends ProblemName
  ? {
      readonly type: `${typeof PREFIX}${Name}`;
      readonly status: ProblemStatuses[Name];
      readonly title: string;
      /** What happened this time, and what to do. */
      readonly detail: string;
      /** The field, header or parameter that breaks a rule. */
      readonly field?: string | null;
      /** With `not-projected`: the artifact is retired, and has this version. Without it, the node may be behind. */
      readonly retired_version?: string;
    }
  : never;

/** A node has refused a request, or could not do it. */
export class ProblemError extends Error {
  override readonly name = "ProblemError";
  readonly problem: Problem;
  /** Those of the answer. `X-Request-Id` names the request in the log of the node. */
  readonly headers: Headers;

  constructor(problem: Problem, headers: Headers) {
    super(`${problem.title}: ${problem.detail}`);
    this.problem = problem;
    this.headers = headers;
  }
}

/** The error of a write whose retry was refused, while an earlier attempt may still arrive. Its `cause` is that refusal. */
export function outcomeUnknown(refusal: ProblemError): ProblemError {
  const problem: Problem<"outcome-unknown"> = {
    type: `${PREFIX}outcome-unknown`,
    status: 504,
    title: "The outcome is not known yet",
    detail: `an earlier attempt may still take effect, although the last one was refused: ${refusal.message}`,
  };
  return Object.assign(new ProblemError(problem, refusal.headers), { cause: refusal });
}

/** No node has answered. */
export class UnansweredError extends Error {
  override readonly name = "UnansweredError";
}

/** Whether an error is a problem of this name. */
export function isProblem<Name extends ProblemName>(
  error: unknown,
  name: Name,
): error is ProblemError & { readonly problem: Problem<Name> } {
  return error instanceof ProblemError && error.problem.type === PREFIX + name;
}

/** Whether the same request is refused again, however often it is sent. */
export function isFinal(error: unknown): boolean {
  return error instanceof ProblemError && FINAL.has(error.problem.status);
}

/** Whether some JSON is a node's problem document. API gateways have such documents of their own. */
export function isNodeProblem(json: unknown): json is Problem {
  return String(Object(json).type).startsWith(PREFIX);
}

/** Whether an answer is JSON, which a problem is too. */
export function isJson(response: Response): boolean {
  return /^application\/(problem\+)?json\b/.test(response.headers.get("content-type") ?? "");
}
