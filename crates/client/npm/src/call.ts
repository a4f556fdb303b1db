// The types of a call, by its method and its path in the API.

import type { paths } from "./generated/api.js";

export type Method = "get" | "put" | "post" | "patch" | "delete";

/** The paths that take a method. */
export type PathOf<M extends Method> = {
  [Path in keyof paths]: paths[Path][M] extends object ? Path : never;
}[keyof paths];

type Operation<M extends Method, Path extends PathOf<M>> = paths[Path][M];

type BodyOf<Type, Json> = Type extends `${string}json`
  ? Type extends "application/x-ndjson"
    ? string
    : Json
  : Type extends "multipart/form-data"
    ? FormData
    : Blob | BufferSource;

type Body<O> = O extends { requestBody: { content: infer Content } }
  ? { body: { [Type in keyof Content]: BodyOf<Type, Content[Type]> }[keyof Content] }
  : O extends { requestBody?: { content: infer Content } }
    ? { body?: { [Type in keyof Content]: BodyOf<Type, Content[Type]> }[keyof Content] }
    : unknown;

type Parameters<O> = O extends { parameters: infer Parameters } ? Omit<Parameters, "cookie"> : unknown;

/** What a call is given: `path`, `query`, `header` and `body` as the API describes them. */
export type Given<M extends Method, Path extends PathOf<M>> = Parameters<Operation<M, Path>> &
  Body<Operation<M, Path>> & { signal?: AbortSignal };

/** The argument may be left out where nothing has to be given. */
export type Arguments<M extends Method, Path extends PathOf<M>> =
  Record<never, never> extends Given<M, Path> ? [given?: Given<M, Path>] : [given: Given<M, Path>];

type Content<Answer> = Answer extends { content: infer Content }
  ? Content extends { "application/json": infer Json }
    ? Json
    : Response
  : undefined;

type Success = 200 | 201 | 202 | 204;

/** What a call gives: what the JSON of the answer says, and an answer that is no JSON as it is. */
export type Data<M extends Method, Path extends PathOf<M>> =
  Operation<M, Path> extends { responses: infer Answers }
    ? { [Status in keyof Answers & Success]: Content<Answers[Status]> }[keyof Answers & Success]
    : never;

/** A call as it is sent. */
export interface Call {
  path?: Record<string, string | number>;
  query?: Record<string, unknown>;
  header?: Record<string, string | number | undefined>;
  body?: unknown;
  /** Whether the request goes on when its page is closed. */
  keepalive?: boolean;
  signal?: AbortSignal;
}

/** The path and the query of a URL. */
export function address(path: string, { path: names = {}, query = {} }: Call): string {
  const filled = path.replace(/\{(\w+)\}/g, (_, name: string) => {
    if (names[name] === undefined) throw new TypeError(`path.${name} is missing`);
    const segment = encodeURIComponent(String(names[name]));
    // A URL has no such segments, however they are written.
    if (segment === "." || segment === "..") throw new TypeError(`${name} cannot be "${segment}" in a path`);
    // An artifact that is called as a route is, `changes` for one.
    return segment.replace(/^[a-z]/, (letter) => `%${letter.charCodeAt(0).toString(16)}`);
  });
  const given = Object.entries(query).filter(([, value]) => value !== undefined && value !== null);
  const pairs = given.flatMap(([name, value]) => [value].flat().map((item) => [name, String(item)]));
  return pairs.length > 0 ? `${filled}?${new URLSearchParams(pairs)}` : filled;
}
