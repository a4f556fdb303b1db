import { describeFreshness } from "@plimsoll/client";
import { useMutation, useQuery } from "@tanstack/react-query";
import { type ReactNode, useEffect, useState, useSyncExternalStore } from "react";
import { live } from "./store.js";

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

export function ArtifactList({ prefix }: { prefix: string }): ReactNode {
  const { data, error } = useQuery(live.listQuery(prefix));
  if (data === undefined) return <p>{error?.message ?? "Loading…"}</p>;
  const rows = data.slice(0, 200);
  return (
    <table>
      <caption>{`${rows.length} of ${data.length} artifacts`}</caption>
      <thead>
        <tr>
          <th>Artifact</th>
          <th>Status</th>
          <th>Since</th>
        </tr>
      </thead>
      <tbody>
        {rows.map(({ artifact_id, title, status, since }) => (
          <tr key={artifact_id}>
            <th scope="row">
              <a href={`#${encodeURIComponent(artifact_id)}`}>{title ?? artifact_id}</a>
            </th>
            <td>{status}</td>
            <td>{since?.slice(0, 10)}</td>
          </tr>
        ))}
      </tbody>
    </table>
  );
}

export function ArtifactDetail({ artifact }: { artifact: string }): ReactNode {
  const { data, error } = useQuery(live.projectionQuery(artifact));
  const approval = useMutation({ mutationFn: () => live.post({ artifact_id: artifact, status: "approved" }) });
  if (data === undefined) return <p>{error?.message ?? "Loading…"}</p>;
  if (data === null) return <p>{artifact} has no status.</p>;
  return (
    <article>
      <h2>{data.title ?? artifact}</h2>
      <p>{`Status: ${data.status}${data.optimistic ? " (saving)" : ""}`}</p>
      <button type="button" onClick={() => approval.mutate()}>
        Approve
      </button>
      {approval.error && <p role="alert">{approval.error.message}</p>}
      {data.produced_refs.map((ref) => (
        <p key={`${ref.target_repo} ${ref.idempotency_key}`}>
          {ref.target_repo} {ref.kind === "resolved" ? `#${ref.number}` : "(pending)"}
        </p>
      ))}
    </article>
  );
}
