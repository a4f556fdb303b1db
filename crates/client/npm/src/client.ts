// The calls of a client.

import { withAck } from "./ack.js";
import { checked } from "./attributes.js";
import type { Arguments, Call, Data, Method, PathOf } from "./call.js";
import { type Followed, type FollowOptions, followChanges } from "./changes.js";
import type { components, paths } from "./generated/api.js";
import { Nodes, type Options } from "./nodes.js";
import { positioned } from "./positions.js";
import { isProblem, type ProblemName } from "./problem.js";

type Schemas = components["schemas"];
export type Accepted = Schemas["Accepted"];
export type ComparedChange = Schemas["ComparedChange"];
export type Comparison = Schemas["Comparison"];
export type Cursor = Schemas["Cursor"];
export type HistoryEntry = Schemas["HistoryEntry"];
export type HistoryPage = Schemas["HistoryPage"];
export type LostDecision = Schemas["LostDecision"];
export type NearestGreen = Schemas["NearestGreen"];
export type NewTransition = Schemas["NewTransition"];
export type Projection = Schemas["Projection"];
export type ProjectionSummary = Schemas["ProjectionSummary"];
export type Repository = Schemas["Repository"];
export type Retirement = Schemas["Retirement"];
export type Rights = Schemas["Rights"];
export type StatusGroups = Schemas["StatusGroups"];
export type AttributeValues = Schemas["AttributeValues"];
export type AttributeNames = Schemas["AttributeNames"];
type CountQuery = NonNullable<paths["/status-groups"]["get"]["parameters"]["query"]>;
export type TokenAndTime = Schemas["TokenAndTime"];
export type Whereabouts = Schemas["Whereabouts"];
export type WhereArtifact = Schemas["WhereArtifact"];
export type WhereRef = Schemas["WhereRef"];
export type WhereStep = Schemas["WhereStep"];
export type Evidence = Schemas["Evidence"];
export type StaleHistory = Schemas["StaleHistory"];

/** The most artifacts whose cursors one request reads. */
const CURSORS_MAX = 1_000;

/** An answer with what its headers say. */
export interface Answer<Data> {
  /** 304 where `If-None-Match` was sent, and nothing has changed. Then there is no data. */
  status: number;
  headers: Headers;
  data: Data | undefined;
}

/** Talks to the nodes of a store: see the manual of the HTTP API for what each path does. */
export class Plimsoll {
  readonly #options: Options;
  #nodes: Nodes;
  #position: string | undefined;

  constructor(options: Options) {
    this.#options = options;
    this.#nodes = new Nodes(options);
  }

  /**
   * A client whose reads of artifacts, histories, cursors, lists and counts have at least what the change feed had at a
   * `position`, at whichever member they arrive. If none has that in time, they fail with `not-yet-replicated`.
   * A position that is not portable is ignored.
   */
  atLeast(position: string): Plimsoll {
    const client = new Plimsoll(this.#options);
    client.#nodes = this.#nodes;
    client.#position = position;
    return client;
  }

  /** @internal */
  get options(): Options {
    return this.#options;
  }

  /**
   * A client of the same nodes with other options.
   * @internal
   */
  with(options: Pick<Options, "token" | "patienceMs">): Plimsoll {
    const client = new Plimsoll({ ...this.#options, ...options });
    client.#nodes = new Nodes(client.#options, this.#nodes.endpoints);
    client.#position = this.#position;
    return client;
  }

  get<Path extends PathOf<"get">>(path: Path, ...given: Arguments<"get", Path>): Promise<Data<"get", Path>> {
    return this.#data("get", path, given);
  }

  put<Path extends PathOf<"put">>(path: Path, ...given: Arguments<"put", Path>): Promise<Data<"put", Path>> {
    return this.#data("put", path, given);
  }

  post<Path extends PathOf<"post">>(path: Path, ...given: Arguments<"post", Path>): Promise<Data<"post", Path>> {
    return this.#data("post", path, given);
  }

  patch<Path extends PathOf<"patch">>(path: Path, ...given: Arguments<"patch", Path>): Promise<Data<"patch", Path>> {
    return this.#data("patch", path, given);
  }

  delete<Path extends PathOf<"delete">>(
    path: Path,
    ...given: Arguments<"delete", Path>
  ): Promise<Data<"delete", Path>> {
    return this.#data("delete", path, given);
  }

  /** The same as the others, for those who need the headers of the answer. */
  async request<M extends Method, Path extends PathOf<M>>(
    method: M,
    path: Path,
    ...given: Arguments<M, Path>
  ): Promise<Answer<Data<M, Path>>> {
    const verb = method.toUpperCase();
    const call = positioned(verb, path as string, prepared(given[0]), this.#position);
    if (path === "/projections/transitions") checked((call.body as NewTransition | undefined)?.attributes);
    const { response, json } = await this.#nodes.send(
      verb,
      path as string,
      withAck(verb, path as string, call, this.#options.ack),
    );
    const { status, headers } = response;
    const isEmpty = status === 204 || status === 304;
    const data = isEmpty ? undefined : json === undefined ? response : json;
    return { status, headers, data: data as Data<M, Path> };
  }

  async #data<M extends Method, Path extends PathOf<M>>(
    method: M,
    path: Path,
    given: Arguments<M, Path>,
  ): Promise<Data<M, Path>> {
    return (await this.request(method, path, ...given)).data as Data<M, Path>;
  }

  /**
   * How far a change has come, and what it waits for; `null` if nothing matches. For an artifact, `refs` has a row for
   * each pull request, or only for those in `repository`.
   */
  where(of: string | { of: string; repository?: string }, signal?: AbortSignal): Promise<Whereabouts | null> {
    const query = typeof of === "object" ? of : { of };
    return orNull(this.get("/where", { query, ...(signal && { signal }) }), "not-found");
  }

  /** All changes that one of two environments, tags, branches or commits contains, and the other does not. */
  async compare(sides: { from: string; to?: string; repository?: string }, signal?: AbortSignal): Promise<Comparison> {
    const query = { ...sides, limit: 1_000 };
    const whole = await this.get("/compare", { query, ...(signal && { signal }) });
    while (whole.next) {
      const page = await this.get("/compare", { query: { ...query, page: whole.next }, ...(signal && { signal }) });
      whole.items.push(...page.items);
      whole.next = page.next;
    }
    return whole;
  }

  /** The earliest commit that contains a commit, and is green: for one project of a monorepo, or else as a whole. */
  nearestGreen(
    queue: string,
    query: { contains: string; project?: string },
    signal?: AbortSignal,
  ): Promise<NearestGreen> {
    return this.get("/validation/queues/{queue}/green", { path: { queue }, query, ...(signal && { signal }) });
  }

  /** All repositories that the node follows, and whether it can read them. */
  async repositories(signal?: AbortSignal): Promise<Repository[]> {
    const all: Repository[] = [];
    const query: { page?: string } = {};
    for (;;) {
      const { items, next } = await this.get("/repositories", { query, ...(signal && { signal }) });
      all.push(...items);
      if (!next) return all;
      query.page = next;
    }
  }

  /** The tenant, the author, the scopes and the prefixes of the client's own token. */
  rights(signal?: AbortSignal): Promise<Rights> {
    return this.get("/whoami", { ...(signal && { signal }) });
  }

  /** The cursor of an artifact; `null` if it is not projected. */
  cursor(artifact: string, signal?: AbortSignal): Promise<Cursor | null> {
    const query = { artifact_id: artifact };
    return orNull(this.get("/projection/cursor", { query, ...(signal && { signal }) }));
  }

  /** The projection of an artifact; `null` if it is not projected. */
  projection(artifact: string, signal?: AbortSignal): Promise<Projection | null> {
    const query = { artifact_id: artifact };
    return orNull(this.get("/projection", { query, ...(signal && { signal }) }));
  }

  /**
   * A page of an artifact's transitions, the one that happened last first; `null` if it is not projected. With `retired`, a retired
   * artifact has a page too: its `retirement`, and the transitions that are not purged yet.
   */
  history(
    artifact: string,
    options: { retired?: boolean; limit?: number; page?: string } = {},
    signal?: AbortSignal,
  ): Promise<HistoryPage | null> {
    const query = { ...options, artifact_id: artifact };
    return orNull(this.get("/projection/transitions", { query, ...(signal && { signal }) }));
  }

  /** How many artifacts have which status. It takes the filters of `GET /projections`. */
  statusGroups(query: CountQuery = {}, signal?: AbortSignal): Promise<StatusGroups> {
    return this.get("/status-groups", { query, ...(signal && { signal }) });
  }

  /** How many artifacts have which value of an attribute, the most frequent first. */
  attributeValues(name: string, filter: CountQuery = {}, signal?: AbortSignal): Promise<AttributeValues> {
    return this.get("/attribute-values", { query: { ...filter, name }, ...(signal && { signal }) });
  }

  /** How many artifacts have which attribute, the most frequent first. */
  attributeNames(filter: CountQuery = {}, signal?: AbortSignal): Promise<AttributeNames> {
    return this.get("/attribute-names", { query: filter, ...(signal && { signal }) });
  }

  /** The latest retirement of each artifact: since a time in RFC 3339, and by the API token with a name, if these are given. */
  async retirements(filter: { since?: string; author?: string } = {}, signal?: AbortSignal): Promise<Retirement[]> {
    const all: Retirement[] = [];
    const query: typeof filter & { limit: number; page?: string } = { ...filter, limit: 1_000 };
    for (;;) {
      const { items, next } = await this.get("/retirements", { query, ...(signal && { signal }) });
      all.push(...items);
      if (!next) return all;
      query.page = next;
    }
  }

  /** The tokens of many artifacts; `null` for those that are not projected. */
  async cursors(artifacts: Iterable<string>, signal?: AbortSignal): Promise<Map<string, TokenAndTime | null>> {
    const found = new Map<string, TokenAndTime | null>();
    for (const artifact_ids of pagesOf(artifacts)) {
      const body = { artifact_ids };
      const { cursors } = await this.post("/projections/cursors", { body, ...(signal && { signal }) });
      for (const artifact of artifact_ids) found.set(artifact, cursors[artifact] ?? null);
    }
    return found;
  }

  /** Tells what there is, and then what changes, as long as somebody listens. It fails only where it is refused. */
  followChanges(options: FollowOptions = {}): AsyncGenerator<Followed, void, undefined> {
    return followChanges(this.#nodes, options);
  }
}

/** Whether a token with these rights may post to an artifact. */
export function mayPost(rights: Rights | undefined, artifact: string): boolean {
  return rights?.write_prefixes.some((prefix) => artifact.startsWith(prefix)) ?? false;
}

/** The artifacts whose cursors each of some requests reads. */
export function* pagesOf(artifacts: Iterable<string>): Generator<string[]> {
  const all = [...new Set(artifacts)];
  for (let first = 0; first < all.length; first += CURSORS_MAX) yield all.slice(first, first + CURSORS_MAX);
}

/** Asks for JSON, unless something else was asked for: some routes have several forms. */
function prepared(given: Call = {}): Call {
  return { ...given, header: { accept: "application/json, */*;q=0.5", ...given.header } };
}

async function orNull<Value>(asked: Promise<Value>, absent: ProblemName = "not-projected"): Promise<Value | null> {
  try {
    return await asked;
  } catch (error) {
    if (isProblem(error, absent)) return null;
    throw error;
  }
}
