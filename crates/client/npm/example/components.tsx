import { type AttributeValue, mayPost } from "@plimsoll/client";
import type { ListFilter } from "@plimsoll/client/query";
import { keepPreviousData, type UseQueryResult, useMutation, useQuery } from "@tanstack/react-query";
import { type ReactNode, type SyntheticEvent, useState, useSyncExternalStore } from "react";
import { linkTo } from "./edits.js";
import { live, plimsoll } from "./store.js";

const COLUMNS = ["draft", "in_review", "approved", "rejected"];
const MOVES = { Approve: "approved", Reject: "rejected", "Move to draft": "draft", "Move to review": "in_review" };
const CARDS_AT_ONCE = 50;

const text = (value: AttributeValue = "") => [value].flat().join(", ");
const useFreshness = () => useSyncExternalStore(live.subscribeFreshness, live.freshness, live.serverFreshness);

function useIsReadOnly(idOrPrefix: string): boolean {
  const { data } = useQuery({ queryKey: ["rights"], queryFn: () => plimsoll.rights() });
  return data !== undefined && !mayPost(data, idOrPrefix);
}

export function Notice(): ReactNode {
  const notice = useSyncExternalStore(live.subscribeNotice, live.notice, live.notice);
  if (useFreshness().isSignedOut) return <p role="status">Sign in to see the current board.</p>;
  return <p role="status">{notice && `${notice}. This page may be out of date.`}</p>;
}

function Missing({ query }: { query: UseQueryResult }): ReactNode {
  if (useFreshness().isSignedOut) return null;
  return <p>{query.isPaused ? "This will load when you are online again." : (query.error?.message ?? "Loading…")}</p>;
}

export function Board({ filter }: { filter: ListFilter }): ReactNode {
  const count = useQuery(live.countQuery(filter));
  // This also loads the rights before the first card is opened, which may be offline.
  const isReadOnly = useIsReadOnly(filter.prefix ?? "");
  if (count.data === undefined) return <Missing query={count} />;
  return (
    <section>
      <h2>{`${filter.prefix ?? ""} (${count.data.total} in all${isReadOnly ? ", read-only" : ""})`}</h2>
      {COLUMNS.map((name) => (
        <Column key={name} name={name} filter={{ ...filter, group: [name] }} />
      ))}
      <Column name="other" filter={{ ...filter, except_group: COLUMNS }} />
    </section>
  );
}

function Column({ name, filter }: { name: string; filter: ListFilter }): ReactNode {
  const [limit, setLimit] = useState(CARDS_AT_ONCE);
  const page = useQuery({ ...live.pageQuery({ ...filter, limit }), placeholderData: keepPreviousData });
  const count = useQuery({ ...live.countQuery(filter), enabled: page.data?.hasMore === true });
  if (page.data === undefined) return <Missing query={page} />;
  const { rows, hasMore } = page.data;
  if (name === "other" && rows.length === 0 && !hasMore) return null;
  const total = hasMore ? (count.data?.total ?? `over ${rows.length}`) : rows.length;
  return (
    <div>
      <h3>{`${name} (${total})`}</h3>
      <ul aria-label={name}>
        {rows.map(({ artifact_id, title, status, attributes, lost }) => (
          <li key={artifact_id}>
            <a href={linkTo(artifact_id)}>{title ?? artifact_id}</a> {text(attributes?.owner)}
            {status !== name && ` (${status})`} {lost && <mark>conflict</mark>}
          </li>
        ))}
      </ul>
      {hasMore && rows.length < limit && <Missing query={page} />}
      {hasMore && rows.length >= limit && (
        <button type="button" onClick={() => setLimit(limit + CARDS_AT_ONCE)}>
          Show more ({rows.length} of {total})
        </button>
      )}
    </div>
  );
}

export function Card({ artifact }: { artifact: string }): ReactNode {
  const row = useQuery(live.rowQuery(artifact));
  const isReadOnly = useIsReadOnly(artifact);
  const post = useMutation({ mutationFn: live.post });
  const setOwner = (owner: string | null) => post.mutate({ artifact_id: artifact, attributes: { owner } });
  const assign = (event: SyntheticEvent<HTMLFormElement>) => {
    event.preventDefault();
    const owner = String(new FormData(event.currentTarget).get("owner")).trim();
    if (owner !== "") setOwner(owner);
    event.currentTarget.reset();
  };
  const { data } = row;
  if (data === undefined) return <Missing query={row} />;
  if (data === null) return <p>{artifact} has no status.</p>;
  return (
    <article>
      <h2>{data.title ?? artifact}</h2>
      <p>{`Status: ${data.status}${data.optimistic ? " (saving)" : ""}`}</p>
      {Object.entries(data.attributes ?? {}).map(([name, value]) => (
        <p key={name}>{`${name}: ${text(value)}`}</p>
      ))}
      {data.lost?.map(({ stamp, author, status }) => (
        <p key={stamp}>
          <mark>Conflict</mark> {author ?? "someone else"} {status ? `moved it to ${status}` : "deleted it"}, but a
          later change was made without seeing that. Choose a status to settle it.
        </p>
      ))}
      {isReadOnly && <p>Only its team can change this card.</p>}
      <fieldset disabled={isReadOnly}>
        {Object.entries(MOVES).map(([label, status]) => (
          <button key={status} type="button" onClick={() => post.mutate({ artifact_id: artifact, status })}>
            {label}
          </button>
        ))}
        <form onSubmit={assign}>
          <input name="owner" aria-label="New owner" placeholder="New owner" />
          <button type="submit">Assign</button>
        </form>
        {data.attributes?.owner !== undefined && (
          <button type="button" onClick={() => setOwner(null)}>
            Remove owner
          </button>
        )}
      </fieldset>
    </article>
  );
}
