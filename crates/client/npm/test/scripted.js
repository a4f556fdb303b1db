// A node that answers by a script.

/** The options for a client of it, and the values that a header had in its requests. */
export function scripted(responses) {
  const requests = [];
  const fetch = async (url, { headers }) => {
    if (url.endsWith("/readyz")) return Response.json({});
    requests.push(new Headers(headers));
    return responses.shift();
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
