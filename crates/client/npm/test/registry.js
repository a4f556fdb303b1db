// An npm registry on loopback, which serves the packed packages of a folder.

import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { readdirSync, readFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";

export async function serveRegistry(folder) {
  const bodies = new Map();
  const requests = [];
  const server = createServer((request, response) => {
    const path = decodeURIComponent(request.url.slice(1));
    requests.push(path);
    response.writeHead(bodies.has(path) ? 200 : 404).end(bodies.get(path));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const url = `http://127.0.0.1:${server.address().port}`;
  for (const file of readdirSync(folder)) {
    const manifest = JSON.parse(execFileSync("tar", ["-xOzf", join(folder, file), "package/package.json"]));
    const { name, version } = manifest;
    const versions = { [version]: { ...manifest, dist: { tarball: `${url}/${file}` } } };
    bodies.set(name, JSON.stringify({ name, "dist-tags": { latest: version }, versions }));
    bodies.set(file, readFileSync(join(folder, file)));
  }
  return { url, requests, end: () => server.close().closeAllConnections() };
}
