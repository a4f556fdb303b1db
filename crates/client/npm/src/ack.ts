// How far a write has to be replicated before the node responds: `Plimsoll-Ack`.

import type { Call } from "./call.js";

/** The disks that a write must reach: those of a number of members, or disks in a number of regions. */
export type Ack = number | `regions=${number}`;

const BATCH = "/projections/transitions/batch";

const isPost = (method: string, path: string) =>
  method === "POST" && ["/projections/transitions", BATCH].includes(path);

const isRetirement = (method: string, path: string) =>
  method === "DELETE" && ["/projection", "/projections/{artifact_id}"].includes(path);

/** Adds the header to a write of the projection plane, unless the call has its own. */
export function withAck(method: string, path: string, call: Call, ack: Ack | undefined): Call {
  const takesAck = isPost(method, path) || isRetirement(method, path);
  if (!takesAck || ack === undefined || ackOf(call) !== undefined) return call;
  return { ...call, header: { ...call.header, "plimsoll-ack": ack } };
}

function ackOf({ header = {} }: Call): string | number | undefined {
  const given = Object.entries(header).filter(([, value]) => value !== undefined);
  return given.find(([name]) => name.toLowerCase() === "plimsoll-ack")?.[1];
}
