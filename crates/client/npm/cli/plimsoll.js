#!/usr/bin/env node
// Runs the program from the package for this platform, and passes signals and the exit status on.

import { spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { constants } from "node:os";
import { dirname, join } from "node:path";

const PLATFORMS = ["linux-x64", "linux-arm64", "darwin-x64", "darwin-arm64"];

/** @type {NodeJS.Signals[]} */
const FORWARDED_SIGNALS = ["SIGHUP", "SIGINT", "SIGQUIT", "SIGTERM"];

const PARENT_CHECK_INTERVAL_MS = 200;

// The exit codes of a shell.
const NOT_EXECUTABLE = 126;
const NOT_FOUND = 127;
const KILLED_BY_SIGNAL = 128;

/**
 * @param {number} code
 * @param {string} message
 * @returns {never}
 */
function fail(code, message) {
  console.error(`plimsoll: ${message}`);
  process.exit(code);
}

/**
 * @param {string | URL} manifest
 * @returns {string}
 */
function versionIn(manifest) {
  return JSON.parse(readFileSync(manifest, "utf8")).version;
}

/** @returns {string} */
function findProgram() {
  const platform = `${process.platform}-${process.arch}`;
  if (process.platform === "win32") {
    fail(NOT_FOUND, "there is no program for Windows. Install and run this project in WSL.");
  }
  if (!PLATFORMS.includes(platform)) {
    fail(NOT_FOUND, `there is no program for ${platform}, only for ${PLATFORMS.join(", ")}. Build it with cargo.`);
  }
  const name = `@plimsoll/cli-${platform}`;
  const version = versionIn(new URL("package.json", import.meta.url));
  let manifest;
  try {
    manifest = createRequire(import.meta.url).resolve(`${name}/package.json`);
  } catch {
    fail(
      NOT_FOUND,
      `the package ${name}, which has the program, is not installed. Run \`npm install\` on this machine, without ` +
        "--omit=optional. If that does not help, delete node_modules and package-lock.json first.",
    );
  }
  const found = versionIn(manifest);
  if (found !== version) {
    fail(NOT_FOUND, `@plimsoll/cli has version ${version}, but ${name} has ${found}. Run \`npm install\` again.`);
  }
  return join(dirname(manifest), "plimsoll");
}

/** Whether npx or an npm script has started this process, and is waiting for it. */
function isAwaitedByNpm() {
  return /^["']?plimsoll\b[^&]*$/.test(process.env.npm_lifecycle_script ?? "");
}

/**
 * npm passes SIGTERM on only to the shell that it has started. Debian's shell then ends without telling its child.
 * @param {() => void} react
 */
function whenParentEnds(react) {
  const parent = process.ppid;
  const timer = setInterval(() => {
    if (process.ppid === parent) return;
    clearInterval(timer);
    react();
  }, PARENT_CHECK_INTERVAL_MS);
  timer.unref();
}

const program = findProgram();

// The handlers come first, so that no signal can end this process and leave the program running.
for (const signal of FORWARDED_SIGNALS) {
  process.on(signal, () => child.kill(signal));
}
if (isAwaitedByNpm()) whenParentEnds(() => child.kill("SIGTERM"));
const child = spawn(program, process.argv.slice(2), { stdio: "inherit" });

child.on("error", (error) => fail(NOT_EXECUTABLE, `cannot run ${program}: ${error.message}`));
child.on("exit", (code, signal) => {
  if (signal === null) process.exit(code);
  // This counts if the signal does not end Node.js, as with SIGPIPE.
  process.exitCode = KILLED_BY_SIGNAL + constants.signals[signal];
  process.removeAllListeners(signal);
  process.kill(process.pid, signal);
});
