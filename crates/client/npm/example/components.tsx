import { type AttributeValue, describeFreshness } from "@plimsoll/client";
import type { ListFilter } from "@plimsoll/client/query";
import { useMutation, useQuery } from "@tanstack/react-query";
import { type ReactNode, type SyntheticEvent, useEffect, useState, useSyncExternalStore } from "react";
import { live } from "./store.js";

const text = (value: AttributeValue = "") => [value].flat().join(", ");

export function FreshnessNotice(): ReactNode {
  const freshness = useSyncExternalStore(live.subscribeFreshness, live.freshness, live.serverFreshness);
  const isConnecting = freshness.state === "connecting";
  // Each load begins with a moment of connecting, which is not worth a notice.
  const [isSlow, setSlow] = useState(false);
  useEffect(() => {
    const timer = setTimeout(() => setSlow(isConnecting), isConnecting ? 2_000 : 0);
    return () => clearTimeout(timer);
  }, [isConnecting]);
  const reason = isConnecting && !isSlow ? null : describeFreshness(freshness);
  return <p role="status">{reason && `${reason}. This page may be out of date.`}</p>;
}

export function ArtifactList({ filter }: { filter: ListFilter }): ReactNode {
  const { data, error } = useQuery(live.listQuery(filter));
  if (data === undefined) return <p>{error?.message ?? "Loading…"}</p>;
  const rows = data.slice(0, 200);
  return (
    <table>
      <caption>{`${rows.length} of ${data.length} artifacts`}</caption>
      <thead>
        <tr>
          <th>Artifact</th>
          <th>Status</th>
          <th>Owner</th>
          <th>Since</th>
        </tr>
      </thead>
      <tbody>
        {rows.map(({ artifact_id, title, status, since, attributes }) => (
          <tr key={artifact_id}>
            <th scope="row">
              <a href={`#${encodeURIComponent(artifact_id)}`}>{title ?? artifact_id}</a>
            </th>
            <td>{status}</td>
            <td>{text(attributes?.owner)}</td>
            <td>{since?.slice(0, 10)}</td>
          </tr>
        ))}
      </tbody>
    </table>
  );
}

export function ArtifactDetail({ artifact }: { artifact: string }): ReactNode {
  const { data, error } = useQuery(live.projectionQuery(artifact));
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
      <button type="button" onClick={() => post.mutate({ artifact_id: artifact, status: "approved" })}>
        Approve
      </button>
      {Object.entries(data.attributes ?? {}).map(([name, value]) => (
        <p key={name}>{`${name}: ${text(value)}`}</p>
      ))}
      <form onSubmit={assign}>
        <input name="owner" aria-label="New owner" placeholder="New owner" />
        <button type="submit">Assign</button>
      </form>
      {post.error && <p role="alert">{post.error.message}</p>}
      {data.produced_refs.map((ref) => (
        <p key={`${ref.target_repo} ${ref.idempotency_key}`}>
          {ref.target_repo} {ref.kind === "resolved" ? `#${ref.number}` : "(pending)"}
        </p>
      ))}
    </article>
  );
}
