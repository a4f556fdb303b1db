// Tells a node's response from that of a captive portal, a gateway or a service worker, which may have any status.
//
// A node names itself in a header. Some proxies hide that, so a response that has the form of its route counts too.

import type { Accepted, NewTransition } from "./client.js";
import { SUCCESSES } from "./generated/successes.js";
import { isJson } from "./problem.js";

/** A node responds with these to a write that a redirect has turned into a read, or has sent on without its token. */
const ALTERED_WRITE = new Set([401, 403, 404, 405]);

/** A response, whose body has arrived if it is JSON. */
export interface Arrived {
  response: Response;
  /** `undefined` if the body is no JSON. Otherwise the response has no body left. */
  json: unknown;
}

export async function arrive(response: Response): Promise<Arrived> {
  return { response, json: isJson(response) ? parsed(await response.text()) : undefined };
}

/** Whether a response is a node's success. `route` is a method and a path of the API, such as `GET /projections`. */
export function isSuccess(route: string, { response, json }: Arrived): boolean {
  const { ok, status, headers, redirected } = response;
  if (!ok || (isJson(response) && status !== 204 && json === undefined)) return false;
  if (headers.has("plimsoll-node") && !redirected) return true;
  const type = headers.get("content-type") ?? "";
  const forms = SUCCESSES[route];
  if (forms === undefined) return !type.startsWith("text/html");
  return forms.some(
    ([expected, expectedType = "", ...fields]) =>
      status === expected && type.startsWith(expectedType) && fields.every((field) => field in Object(json)),
  );
}

/** Whether an error may be about another request than the one that was sent. */
export function isAlteredByRedirect(method: string, { redirected, status }: Response): boolean {
  return redirected && (method === "GET" ? status === 401 : ALTERED_WRITE.has(status));
}

/** Whether a node has accepted this very post. A cache may replay the receipt of another. */
export function isReceipt(post: NewTransition, status: unknown, body: unknown): body is Accepted {
  const { artifact_id, transition_id, committed_version, updated_at }: Partial<Accepted> = Object(body);
  const hasVersion = typeof committed_version === "string" && typeof updated_at === "string";
  const isForPost = artifact_id === post.artifact_id && transition_id === post.transition_id;
  return (status === 200 || status === 201) && hasVersion && isForPost;
}

export function parsed(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}
