// @plimsoll/cli, as npm installs it into an empty project.
//
// Compressing a debug build would take a minute, so the packed program is a script that becomes the real one.
// `npm run test:packed` packs the real one.

import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { chmod, cp, mkdir, mkdtemp, readdir, readFile, rename, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { createInterface } from "node:readline";
import { after, before, test } from "node:test";
import { fileURLToPath } from "node:url";

import { BINARY, until } from "./node.js";
import { serveRegistry } from "./registry.js";

const PACKAGE = fileURLToPath(new URL("..", import.meta.url));
const PLATFORMS = ["darwin-arm64", "darwin-x64", "linux-arm64", "linux-x64"];
const OWN = `cli-${process.platform}-${process.arch}`;
const LAUNCHER = "node_modules/.bin/plimsoll";

let home;
let project;
let registry;
let env;

/** Never fails: the result has the `code` or the `signal`. */
function run(program, words, { input, ...options } = {}) {
  return new Promise((resolve) => {
    const done = (error, stdout, stderr) =>
      resolve({ code: error ? error.code : 0, signal: error?.signal, stdout, stderr });
    execFile(program, words, { cwd: project, env, maxBuffer: 1 << 24, ...options }, done).stdin.end(input);
  });
}

async function succeed(program, words, options) {
  const result = await run(program, words, options);
  assert.equal(result.code, 0, result.stdout + result.stderr);
  return result.stdout;
}

/** Replaces a file of the installed platform package until the end of a test. */
async function replace(t, name, text, mode = 0o755) {
  const file = join(project, "node_modules/@plimsoll", OWN, name);
  await rename(file, `${file}.original`);
  t.after(() => rename(`${file}.original`, file));
  if (text === undefined) return;
  await writeFile(file, text);
  await chmod(file, mode);
}

before(async () => {
  home = await mkdtemp(join(tmpdir(), "plimsoll-cli-"));
  project = join(home, "my project");
  const packed = join(home, "packed");
  // No Rust, and none of the settings of the npm that runs these tests.
  env = { HOME: home, PATH: `${dirname(process.execPath)}:/usr/bin:/bin`, npm_config_update_notifier: "false" };
  await mkdir(project);
  const script = join(home, "program");
  await writeFile(script, `#!/bin/sh\nexec '${BINARY}' "$@"\n`);
  const own = process.env.PLIMSOLL_TEST_PACK_BINARY ? BINARY : script;
  const programs = PLATFORMS.map((platform) => `${platform}=${OWN.endsWith(platform) ? own : script}`);
  await succeed("node", [join(PACKAGE, "scripts/pack-cli.js"), "--out", packed, ...programs]);
  await succeed("npm", ["pack", "--ignore-scripts", "--pack-destination", packed], { cwd: PACKAGE });
  registry = await serveRegistry(packed);
  env.npm_config_registry = registry.url;
  await writeFile(join(project, "package.json"), JSON.stringify({ type: "module", scripts: { test: "node --test" } }));
  await succeed("npm", [
    "install",
    "--save-dev",
    "--ignore-scripts",
    "--no-audit",
    "@plimsoll/cli",
    "@plimsoll/client",
  ]);
});

after(() => {
  registry?.end();
  return rm(home, { recursive: true });
});

test("one package brings only the program of this platform, and the lock file has those of all", async () => {
  assert.deepEqual(await readdir(join(project, "node_modules/@plimsoll")), ["cli", OWN, "client"]);
  assert.equal(registry.requests.filter((path) => /^plimsoll-cli-[a-z]/.test(path)).length, 1);
  const { packages } = JSON.parse(await readFile(join(project, "package-lock.json")));
  for (const platform of PLATFORMS) assert.ok(packages[`node_modules/@plimsoll/cli-${platform}`].optional, platform);
  assert.ok(Object.values(packages).every((entry) => !entry.hasInstallScript));
});

test("the tests of the example pass under npx @plimsoll/cli dev run", async () => {
  for (const file of ["teams.test.js", "users.json"]) await cp(join(PACKAGE, "example", file), join(project, file));
  assert.match(await succeed("npx", ["@plimsoll/cli", "dev", "run", "--", "npm", "test"]), /pass 2\n. fail 0\n/);
});

test("npx returns the exit code of the command", async () => {
  assert.equal((await run("npx", ["plimsoll", "dev", "run", "--", "sh", "-c", "exit 42"])).code, 42);
});

for (const signal of ["SIGHUP", "SIGINT", "SIGTERM"]) {
  test(`${signal} reaches the command, whose cleanup is awaited`, async () => {
    const script = `trap 'sleep 0.2; exit 7' ${signal.slice(3)}; sleep 600 & echo $!; wait`;
    const options = { cwd: project, env, detached: true, stdio: ["ignore", "pipe", "inherit"] };
    const launcher = spawn(LAUNCHER, ["dev", "run", "--", "sh", "-c", script], options);
    const [child] = await once(createInterface({ input: launcher.stdout }), "line");
    launcher.kill(signal);
    assert.deepEqual(await once(launcher, "exit"), [7, null]);
    await until("the child has ended", async () => (await run("sh", ["-c", `kill -0 ${child}`])).code !== 0);
  });
}

test("SIGTERM to npx reaches the command, even through a shell that does not pass it on", async () => {
  const script = "trap 'echo cleaned up; exit' TERM; echo started; sleep 600 >&- & wait";
  const options = { cwd: project, env, detached: true, stdio: ["ignore", "pipe", "inherit"] };
  const npx = spawn("npx", ["@plimsoll/cli", "dev", "run", "--", "sh", "-c", script], options);
  const lines = [];
  for await (const line of createInterface({ input: npx.stdout })) {
    if (lines.push(line) === 1) npx.kill("SIGTERM");
  }
  assert.deepEqual(lines, ["started", "cleaned up"]);
});

test("a program that an npm script starts in the background outlives the script", async (t) => {
  await replace(t, "plimsoll", "#!/bin/sh\n: > started; sleep 1; echo survived\n");
  const script = "plimsoll & until [ -e started ]; do sleep 0.1; done";
  assert.equal(await succeed("npx", ["--call", script]), "survived\n");
});

test("arguments, input and long output pass through unchanged", async (t) => {
  await replace(t, "plimsoll", `#!/bin/sh\nprintf '%s|' "$@"\ncat\n`);
  const input = "é".repeat(1 << 20);
  const output = await succeed(LAUNCHER, ["two words", "", "$HOME", "--version"], { input });
  assert.ok(output === `two words||$HOME|--version|${input}`);
});

test("a program that a signal has ended never looks like a success", async (t) => {
  await replace(t, "plimsoll", '#!/bin/sh\nkill -s "$1" $$\n');
  assert.equal((await run(LAUNCHER, ["KILL"])).signal, "SIGKILL");
  assert.equal((await run(LAUNCHER, ["TERM"])).signal, "SIGTERM");
  const { code, signal } = await run(LAUNCHER, ["PIPE"]);
  assert.ok(code === 141 || signal === "SIGPIPE", `${code} ${signal}`);
});

test("a missing optional package is named, with what to do", async (t) => {
  await replace(t, "package.json", undefined);
  const { code, stderr } = await run(LAUNCHER, ["--version"]);
  assert.equal(code, 127);
  assert.match(stderr, new RegExp(`@plimsoll/${OWN}.* is not installed.*--omit=optional.*package-lock.json`));
});

test("a program of another version is refused", async (t) => {
  await replace(t, "package.json", '{"version": "0.0.1"}');
  assert.match((await run(LAUNCHER, ["--version"])).stderr, /has 0\.0\.1\. Run `npm install` again/);
});

test("a program that cannot be run is named without a stack trace", async (t) => {
  await replace(t, "plimsoll", "", 0o644);
  const { code, stderr } = await run(LAUNCHER, ["--version"]);
  assert.equal(code, 126);
  assert.match(stderr, /^plimsoll: cannot run .*EACCES\n$/);
});

for (const [platform, advice] of [
  ["win32", /in WSL/],
  ["freebsd", /no program for freebsd-.*only for linux-x64/],
]) {
  test(`on ${platform}, the launcher says what to do`, async () => {
    const pretend = `data:text/javascript,Object.defineProperty(process, "platform", { value: "${platform}" })`;
    const { code, stderr } = await run("node", ["--import", pretend, LAUNCHER]);
    assert.equal(code, 127);
    assert.match(stderr, advice);
  });
}
