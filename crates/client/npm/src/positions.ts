// Positions of the change feed, and reads that wait for one.

import type { Call } from "./call.js";

/** How long one attempt waits. A node that is behind for longer is probably cut off, and the next may reach another. */
const WAIT_S = 5;

/** The reads that take a position. */
const POSITIONED =
  /^(GET \/(projections|status-groups|attribute-(names|values)|(projection|projections\/\{artifact_id\})(\/cursor|\/transitions)?)|POST \/projections\/cursors)$/;

/** Whether a position is valid at every member. It is not if its node ran alone. */
export function isPortable(position: string | undefined): position is string {
  // The others have three parts: node, incarnation and sequence.
  return position !== undefined && position.split("-").length > 3;
}

/** The digest of the tenant and the prefixes of the token that a position was read with. */
export function rightsOf(position: string): string | undefined {
  return position.split(".")[1];
}

/** The same position without the digest of its feed's prefix, for a reader that reads the other artifacts by itself. */
export function forAnyPrefix(position: string): string {
  return position.split(".", 2).join(".");
}

/** Makes a call wait for a position, if it is a read that can, and the position is portable. */
export function positioned(method: string, path: string, call: Call, position: string | undefined): Call {
  if (!isPortable(position) || !POSITIONED.test(`${method} ${path}`)) return call;
  const has = (header: string) =>
    Object.entries(call.header ?? {}).some(([name, value]) => name.toLowerCase() === header && value !== undefined);
  // For a cursor, a wait together with a version would be a long poll.
  const mayWait = !has("prefer") && !(path.endsWith("/cursor") && has("if-none-match"));
  return {
    ...call,
    query: { position, ...call.query },
    header: { ...call.header, ...(mayWait && { prefer: `wait=${WAIT_S}` }) },
  };
}
