// A node that answers by a script.

/** The data of a `position` event. The next one is not due during a test. */
export const HEARTBEAT = {
  time: "2026-04-22T18:04:11.000000000+00:00",
  heartbeat_ms: 600_000,
  elapsed_ms: 0,
  freshness: { state: "current", staleness_ms: 0, regions_missing: [] },
  staleness_max_ms: 600_000,
};

/** Makes a response a node's, whatever its content is. */
export function fromNode(response) {
  response.headers.set("plimsoll-node", "00c0ffee00c0ffee");
  return response;
}

/** The options for a client of it, and the values that a header had in its requests. */
export function scripted(responses) {
  const requests = [];
  const fetch = async (url, { headers }) => {
    if (url.endsWith("/readyz")) return fromNode(Response.json({}));
    requests.push(new Headers(headers));
    return fromNode(responses.shift());
  };
  return {
    options: { endpoints: "http://node.test", fetch },
    sent: (name) => requests.map((headers) => headers.get(name)),
  };
}

export function problem(status, name, more = {}) {
  const body = { type: `urn:plimsoll:problem:${name}`, status, title: name, detail: "as scripted", ...more };
  return Response.json(body, { status, headers: { "content-type": "application/problem+json" } });
}
