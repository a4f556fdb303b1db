// Writes the types of the API, from the document that the nodes serve.

import { mkdir, readFile, writeFile } from "node:fs/promises";
import openapiTS, { astToString } from "openapi-typescript";

const DOCUMENT = new URL("../../../../docs/openapi.json", import.meta.url);
const GENERATED = new URL("../src/generated/", import.meta.url);

const document = JSON.parse(await readFile(DOCUMENT, "utf8"));
const problems = new Map();

for (const response of Object.values(document.components.responses)) {
  const { examples } = response.content["application/problem+json"];
  for (const { value } of Object.values(examples)) problems.set(value.type, value);
}

// The shared responses are all problems, whose one type is in `problem.ts`.
delete document.components.responses;
for (const operations of Object.values(document.paths)) {
  for (const operation of Object.values(operations)) {
    for (const [status, response] of Object.entries(operation.responses ?? {})) {
      if (response.$ref) delete operation.responses[status];
    }
  }
}

const lines = [...problems.values()]
  .sort((a, b) => a.status - b.status || a.type.localeCompare(b.type))
  .map(({ type, status, title }) => `  /** ${title}. */\n  "${type.split(":").pop()}": ${status};`);
const names = `/** The status of each problem, by its name. */\nexport interface ProblemStatuses {\n${lines.join("\n")}\n}\n`;

// TypeScript would reduce `"green" | string` to `string`. With `string & {}` it keeps the known values, and accepts others.
const ANY_OTHER = "any other value";
for (const schema of Object.values(document.components.schemas)) {
  const known = schema.anyOf?.[0].enum;
  if (known) {
    delete schema.anyOf;
    Object.assign(schema, { type: "string", enum: [...known, ANY_OTHER] });
  }
}
const types = astToString(await openapiTS(document)).replaceAll(`"${ANY_OTHER}"`, "(string & {})");

// A few required fields are enough to tell a node's JSON from that of another server.
const FIELDS_MAX = 3;
const requiredBy = ({ $ref, required = [], allOf = [] } = {}) =>
  $ref ? requiredBy(document.components.schemas[$ref.split("/").pop()]) : [...required, ...allOf.flatMap(requiredBy)];
const formsOf = ([status, { content = {} }]) => {
  const fieldsOf = (type) => (type === "application/json" ? requiredBy(content[type].schema) : []);
  const forms = Object.keys(content).map((type) => [Number(status), type, ...fieldsOf(type).slice(0, FIELDS_MAX)]);
  return forms.length === 0 ? [[Number(status)]] : forms;
};
const successes = {};
for (const [path, operations] of Object.entries(document.paths)) {
  for (const [method, { responses = {} }] of Object.entries(operations)) {
    const listed = Object.entries(responses).filter(([status]) => status.startsWith("2"));
    successes[`${method.toUpperCase()} ${path}`] = listed.flatMap(formsOf);
  }
}
const forms = `/** The status, the content type and some fields of each successful response, by its method and path. */
export const SUCCESSES: Record<string, [number, ...string[]][]> = ${JSON.stringify(successes)};\n`;

await mkdir(GENERATED, { recursive: true });
await writeFile(new URL("problems.ts", GENERATED), names);
await writeFile(new URL("successes.ts", GENERATED), forms);
await writeFile(new URL("api.ts", GENERATED), types);
