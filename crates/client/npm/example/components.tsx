import { type AttributeValue, mayPost } from "@plimsoll/client";
import type { ListFilter } from "@plimsoll/client/query";
import { useMutation, useQuery } from "@tanstack/react-query";
import { type ReactNode, type SyntheticEvent, useSyncExternalStore } from "react";
import { live, plimsoll } from "./store.js";

const COLUMNS = ["draft", "in_review", "approved", "rejected"];

const text = (value: AttributeValue = "") => [value].flat().join(", ");

export function Notice(): ReactNode {
  const notice = useSyncExternalStore(live.subscribeNotice, live.notice, live.notice);
  return <p role="status">{notice && `${notice}. This page may be out of date.`}</p>;
}

export function Board({ filter }: { filter: ListFilter }): ReactNode {
  const { data, error } = useQuery(live.listQuery(filter));
  if (data === undefined) return <p>{error?.message ?? "Loading…"}</p>;
  const cards = data.slice(0, 200);
  const columns = new Set([...COLUMNS, ...cards.map(({ status }) => status)]);
  return (
    <section>
      <h2>{`${filter.prefix} (${cards.length} of ${data.length})`}</h2>
      {[...columns].map((column) => (
        <ul key={column} aria-label={column}>
          {cards
            .filter(({ status }) => status === column)
            .map(({ artifact_id, title, attributes }) => (
              <li key={artifact_id}>
                <a href={`#${encodeURIComponent(artifact_id)}`}>{title ?? artifact_id}</a> {text(attributes?.owner)}
              </li>
            ))}
        </ul>
      ))}
    </section>
  );
}

export function Card({ artifact }: { artifact: string }): ReactNode {
  const { data, error } = useQuery(live.projectionQuery(artifact));
  const rights = useQuery({ queryKey: ["rights"], queryFn: () => plimsoll.rights() });
  const isReadOnly = rights.isSuccess && !mayPost(rights.data, artifact);
  const post = useMutation({ mutationFn: live.post });
  const assign = (event: SyntheticEvent<HTMLFormElement>) => {
    event.preventDefault();
    const owner = String(new FormData(event.currentTarget).get("owner")).trim();
    post.mutate({ artifact_id: artifact, attributes: { owner: owner || null } });
  };
  if (data === undefined) return <p>{error?.message ?? "Loading…"}</p>;
  if (data === null) return <p>{artifact} has no status.</p>;
  return (
    <article>
      <h2>{data.title ?? artifact}</h2>
      <p>{`Status: ${data.status}${data.optimistic ? " (saving)" : ""}`}</p>
      {Object.entries(data.attributes ?? {}).map(([name, value]) => (
        <p key={name}>{`${name}: ${text(value)}`}</p>
      ))}
      {isReadOnly && <p>Only its team can change this card.</p>}
      <fieldset disabled={isReadOnly}>
        <button type="button" onClick={() => post.mutate({ artifact_id: artifact, status: "approved" })}>
          Approve
        </button>
        <button type="button" onClick={() => post.mutate({ artifact_id: artifact, status: "rejected" })}>
          Reject
        </button>
        <form onSubmit={assign}>
          <input name="owner" aria-label="New owner" placeholder="New owner" />
          <button type="submit">Assign</button>
        </form>
      </fieldset>
    </article>
  );
}

export function Edits(): ReactNode {
  const edits = useSyncExternalStore(live.subscribeEdits, live.edits, live.edits);
  const ended = edits.filter(({ state }) => state !== "pending");
  return (
    <footer>
      {edits.length > ended.length && <p>Edits that are not saved yet: {edits.length - ended.length}</p>}
      {ended.map(({ id, post, state, reason }) => (
        <p key={id} role="alert">
          {`Your edit of ${post.artifact_id} has ${state}: ${reason} `}
          <button type="button" onClick={() => live.dismiss(id)}>
            Dismiss
          </button>
        </p>
      ))}
    </footer>
  );
}
