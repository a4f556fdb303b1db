// Packs @plimsoll/cli, and one package for each program that it is given. It needs only Node.js and npm.

import { execFileSync } from "node:child_process";
import {
  chmodSync,
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";

const USAGE = `usage: node pack-cli.js --out FOLDER [--repository URL] [PLATFORM=]PROGRAM...
PLATFORM is linux-x64, linux-arm64, darwin-x64 or darwin-arm64. The default is that of this machine.
A file THIRD-PARTY-LICENSES beside a program is packed with it.`;

const PACKAGE = fileURLToPath(new URL("..", import.meta.url));
const LICENSE = join(PACKAGE, "../../../LICENSE");

/** @typedef {{ os: string, cpu: string, file: string }} Program */

/**
 * @param {string} message
 * @returns {never}
 */
function fail(message) {
  console.error(`${message}\n${USAGE}`);
  process.exit(2);
}

/** @param {string} path */
function readManifest(path) {
  return JSON.parse(readFileSync(join(PACKAGE, path), "utf8"));
}

function parseOptions() {
  try {
    return parseArgs({ options: { out: { type: "string" }, repository: { type: "string" } }, allowPositionals: true });
  } catch (error) {
    return fail(String(error));
  }
}

/**
 * @param {string} argument
 * @returns {Program}
 */
function parseProgram(argument) {
  const [, os = process.platform, cpu = process.arch, file = argument] =
    /^(linux|darwin)-(x64|arm64)=(.*)$/.exec(argument) ?? [];
  if (!existsSync(file)) fail(`The program ${file} does not exist.`);
  return { os, cpu, file };
}

/**
 * @param {object} manifest
 * @param {Record<string, string>} files The source of each file in the package. Those named `plimsoll*` are programs.
 * @param {string} out
 */
function pack(manifest, files, out) {
  const folder = mkdtempSync(join(tmpdir(), "plimsoll-npm-"));
  try {
    writeFileSync(join(folder, "package.json"), `${JSON.stringify(manifest, null, 2)}\n`);
    for (const [name, source] of Object.entries({ ...files, LICENSE })) {
      copyFileSync(source, join(folder, name));
      chmodSync(join(folder, name), name.startsWith("plimsoll") ? 0o755 : 0o644);
    }
    execFileSync("npm", ["pack", "--loglevel=error", "--pack-destination", out], { cwd: folder, stdio: "inherit" });
  } finally {
    rmSync(folder, { recursive: true });
  }
}

const { values, positionals } = parseOptions();
if (values.out === undefined || positionals.length === 0) fail("Give a folder and at least one program.");
const programs = positionals.map(parseProgram);
const out = resolve(values.out);
mkdirSync(out, { recursive: true });

const launcher = readManifest("cli/package.json");
const { version } = readManifest("package.json");
// npm accepts a package from a workflow only if it names the workflow's repository.
const repository = values.repository && { type: "git", url: `git+${values.repository}.git` };

/** @type {Record<string, string>} */
const optionalDependencies = {};
for (const { os, cpu, file } of programs) {
  const name = `${launcher.name}-${os}-${cpu}`;
  const manifest = {
    name,
    version,
    description: `The program of ${launcher.name} for ${os} on ${cpu}`,
    license: launcher.license,
    repository,
    os: [os],
    cpu: [cpu],
    // Yarn would otherwise keep the program in a zip file.
    preferUnplugged: true,
  };
  const notices = join(file, "../THIRD-PARTY-LICENSES");
  pack(manifest, existsSync(notices) ? { plimsoll: file, "THIRD-PARTY-LICENSES": notices } : { plimsoll: file }, out);
  optionalDependencies[name] = version;
}
const files = { "plimsoll.js": join(PACKAGE, "cli/plimsoll.js"), "README.md": join(PACKAGE, "cli/README.md") };
pack({ ...launcher, version, repository, optionalDependencies }, files, out);
