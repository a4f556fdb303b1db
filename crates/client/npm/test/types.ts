// What has to compile, and what must not.

import {
  type AttributeValue,
  isProblem,
  type LostDecision,
  type NewTransition,
  Plimsoll,
  type Problem,
} from "@plimsoll/client";
import { LiveQueries } from "@plimsoll/client/query";
import { type QueryClient, QueryObserver } from "@tanstack/query-core";

const plimsoll = new Plimsoll({ endpoints: ["https://eu.example", "https://us.example"] });

export async function calls(): Promise<void> {
  const page = await plimsoll.get("/projections", { query: { limit: 10 } });
  const status: string | undefined = page.items[0]?.status;
  const file: Response = await plimsoll.get("/files/{id}/download", { path: { id: "a-1" } });
  const nothing: undefined = await plimsoll.delete("/projections/{artifact_id}", { path: { artifact_id: "a" } });
  await plimsoll.get("/cluster");
  // @ts-expect-error There is no such path.
  await plimsoll.get("/projectionz");
  // @ts-expect-error It has to be said which one.
  await plimsoll.get("/projections/{artifact_id}");
  // @ts-expect-error The path does not take this method.
  await plimsoll.put("/projections");
  // @ts-expect-error A field is missing.
  await plimsoll.post("/projections/transitions", { body: { artifact_id: "a" } });
  console.log(status, file, nothing);
}

export async function transitions(draft: NewTransition): Promise<void> {
  const status: string | null | undefined = draft.status;
  const late: NewTransition = { ...draft, occurred_at: "2026-04-22T18:04:11Z" };
  const callback: NewTransition = { artifact_id: "a", transition_id: "t" };
  for (const body of [draft, late, callback]) {
    const superseded: boolean | undefined = (await plimsoll.post("/projections/transitions", { body })).superseded;
    const undone: boolean | undefined = (await plimsoll.post("/projections/transitions", { body })).undone;
    console.log(status, superseded, undone);
  }
  const page = await plimsoll.history("a", { retired: true });
  console.log(page?.retirement?.author, page?.items[0]?.callback, (await plimsoll.retirements())[0]?.retired_at);
}

export function problems(error: unknown, problem: Problem): number {
  if (isProblem(error, "not-projected")) {
    const status: 404 = error.problem.status;
    return status;
  }
  // @ts-expect-error There is no such problem.
  isProblem(error, "not-projectet");
  switch (problem.type) {
    case "urn:plimsoll:problem:no-such-route":
      return problem.status;
    default:
      return 0;
  }
}

export function queries(client: QueryClient): string | undefined {
  const live = new LiveQueries(plimsoll, client);
  const observer = new QueryObserver(client, live.projectionQuery("a"));
  return observer.getCurrentResult().data?.status;
}

export function lists(client: QueryClient): string | undefined {
  const live = new LiveQueries(plimsoll, client, { whileHidden: true });
  return new QueryObserver(client, live.listQuery("specs/")).getCurrentResult().data?.[0]?.since;
}

export async function pages(client: QueryClient): Promise<number | undefined> {
  const live = new LiveQueries(plimsoll, client);
  const page = await client.fetchQuery(live.pageQuery({ order: "-attribute:rank", limit: 20 }));
  const row = await client.fetchQuery(live.rowQuery("a"));
  // @ts-expect-error There is no such order.
  live.listQuery({ order: "owner" });
  // @ts-expect-error A whole list has no limit.
  live.listQuery({ limit: 20 });
  const { items } = await plimsoll.attributeNames({ since_after: "2026-01-01T00:00:00Z" });
  console.log(page.rows[0]?.status, page.hasMore, row?.title, items[0]?.name);
  return client.getQueryData(live.countQuery({ since_before: "2026-01-01T00:00:00Z" }).queryKey)?.total;
}

export async function attributes(client: QueryClient): Promise<AttributeValue | undefined> {
  const live = new LiveQueries(plimsoll, client);
  const filter = { prefix: "specs/", attribute: ["owner=ann"] };
  await live.post({ artifact_id: "a", attributes: { owner: "ann", rank: 2, done: false, labels: ["api"], old: null } });
  // @ts-expect-error An object is no value.
  await live.post({ artifact_id: "a", attributes: { owner: { name: "ann" } } });
  await plimsoll.statusGroups(filter);
  await plimsoll.get("/projections", { query: filter });
  console.log(["specs/"].map(live.listQuery), (await plimsoll.projection("a"))?.removed_refs?.[0]?.target_repo);
  return client.getQueryData(live.listQuery(filter).queryKey)?.[0]?.attributes?.owner;
}

export async function keys(client: QueryClient): Promise<string> {
  const live = new LiveQueries(plimsoll, client);
  const status: string | undefined = client.getQueryData(live.projectionQuery("a").queryKey)?.optimistic?.confirmed
    ?.status;
  client.setQueryData(live.listQuery().queryKey, (rows) => rows?.map((row) => ({ ...row, status: "saving" })));
  // @ts-expect-error A list has rows.
  client.setQueryData(live.listQuery().queryKey, "saving");
  return (await live.post({ artifact_id: "a", status: status ?? "draft" })).committed_version;
}

export async function conflicts(client: QueryClient): Promise<string | undefined> {
  const live = new LiveQueries(plimsoll, client);
  const [row] = await client.fetchQuery(live.listQuery({ conflicted: true }));
  const lost: LostDecision[] | undefined = row?.lost;
  console.log(lost, (await plimsoll.statusGroups({ conflicted: false })).total);
  return live.edits()[0]?.winner?.author;
}

export async function follow(): Promise<void> {
  for await (const event of plimsoll.followChanges({ prefix: "specs/" })) {
    if (event.type !== "change") continue;
    const status: string | undefined = event.status;
    const projection = await plimsoll.atLeast(event.position).projection(event.artifact_id);
    console.log(status, event.retired_version, projection?.produced_refs);
  }
}

export async function states(): Promise<void> {
  const { colour } = await plimsoll.get("/validation/queues/{queue}", { path: { queue: "web/main" } });
  const known: Extract<typeof colour, "green"> = "green";
  const ofNewerNode: typeof colour = "amber";
  // @ts-expect-error It is not one of the known values.
  const misspelt: Extract<typeof colour, "gren"> = "gren";
  console.log(colour, known, ofNewerNode, misspelt);
}

export async function reports(): Promise<void> {
  const receipt = await plimsoll.put("/environments/{name}", {
    path: { name: "production" },
    header: { Prefer: "respond-async" },
    body: { image: "acme/web:v1.4.2", deployed_at: "2025-03-01T12:00:00Z" },
  });
  const path = { queue: "web/main" };
  await plimsoll.post("/validation/queues/{queue}/requests", { path, body: { commit: "4f1c2e9", colour: "green" } });
  // @ts-expect-error The verdict is missing.
  await plimsoll.post("/validation/queues/{queue}/requests", { path, body: { commit: "4f1c2e9" } });
  console.log(receipt.current, receipt.pending, receipt.warning);
}
