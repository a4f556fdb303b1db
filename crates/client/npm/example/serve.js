// Serves the example to a browser on this machine. Under `plimsoll dev run` it also adds some cards, and signs users in.

import { execFile } from "node:child_process";
import { readFile } from "node:fs/promises";
import { createServer } from "node:http";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";

import { context } from "esbuild";

const { PORT = 8080, PLIMSOLL_URL_AP, TOKEN_SECONDS = 60 } = process.env;

const CARDS = [
  ["teams/web/login", "in_review", "Log in with a passkey", "ann"],
  ["teams/web/search", "draft", "Search as you type", "eve"],
  ["teams/api/limits", "in_review", "Rate limits", "bob"],
  ["teams/api/exports", "approved", "Exports", "eve"],
];

const read = (name) => readFile(new URL(name, import.meta.url), "utf8");
const plimsoll = async (...words) => (await promisify(execFile)("plimsoll", words)).stdout.trim();
const teams = new Map(Object.entries(JSON.parse(await read("users.json"))));
const bundler = await context({
  entryPoints: [fileURLToPath(new URL("main.tsx", import.meta.url))],
  define: { NODE_URL: JSON.stringify(PLIMSOLL_URL_AP ?? "http://127.0.0.1:7173") },
  bundle: true,
  format: "esm",
  write: false,
});

/** The type and the body of a response, or `undefined` if there is none. */
async function contentOf({ pathname, searchParams }) {
  if (pathname === "/") return ["text/html", await read("index.html")];
  if (pathname === "/main.js") return ["text/javascript", (await bundler.rebuild()).outputFiles[0].text];
  const user = searchParams.get("user");
  if (pathname !== "/token" || !teams.has(user)) return undefined;
  const groups = `groups=${JSON.stringify(teams.get(user))}`;
  const token = await plimsoll("dev", "token", user, "--claim", groups, "--expires", `${TOKEN_SECONDS}s`);
  return ["application/json", JSON.stringify({ token, lifetimeMs: 1_000 * TOKEN_SECONDS })];
}

if (PLIMSOLL_URL_AP !== undefined) {
  for (const [artifact, status, title, owner] of CARDS) {
    await plimsoll("set", artifact, status, "--title", title, "--attribute", `owner=${owner}`);
  }
}

const server = createServer(async (request, response) => {
  try {
    const [type, body] = (await contentOf(new URL(request.url, "http://localhost"))) ?? ["text/plain"];
    response.writeHead(body === undefined ? 404 : 200, { "content-type": type }).end(body);
  } catch (error) {
    console.error(error.message);
    response.writeHead(500).end();
  }
});
server.listen(Number(PORT), "127.0.0.1", () => console.log(`http://localhost:${server.address().port}`));
