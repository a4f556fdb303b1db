// Tells the user about edits that wait, have lost or were refused.

import type { Edit } from "@plimsoll/client/query";
import { useQuery } from "@tanstack/react-query";
import { type ReactNode, useSyncExternalStore } from "react";
import { live, plimsoll } from "./store.js";

const useEdits = () => useSyncExternalStore(live.subscribeEdits, live.edits, live.edits);

export const isPending = ({ state }: Edit): boolean => state === "pending";
export const linkTo = (artifact: string): string => `#${encodeURIComponent(artifact)}`;

export function PendingCount(): ReactNode {
  const count = useEdits().filter(isPending).length;
  return <footer>{count > 0 && <p>Edits that are not saved yet: {count}</p>}</footer>;
}

export function Reports(): ReactNode {
  const edits = useEdits();
  const { state } = useSyncExternalStore(live.subscribeFreshness, live.freshness, live.serverFreshness);
  // Without a connection, the page says so already.
  const obstacle = state !== "disconnected" && edits.find((edit) => isPending(edit) && edit.reason);
  return (
    <>
      {obstacle && (
        <div role="alert">
          <p>
            <Choice edit={obstacle} />. That is not saved yet: {sentence(obstacle.reason)} This page keeps trying.
          </p>
        </div>
      )}
      {edits
        .filter((edit) => !isPending(edit))
        .map((edit) => (
          <div key={edit.id} role="alert">
            <p>
              <Choice edit={edit} />, but {outcomeOf(edit)}
            </p>
            <button type="button" onClick={() => live.dismiss(edit.id)}>
              Dismiss
            </button>
          </div>
        ))}
    </>
  );
}

function Choice({ edit: { post } }: { edit: Edit }): ReactNode {
  const card = <a href={linkTo(post.artifact_id)}>{useTitle(post.artifact_id) ?? post.artifact_id}</a>;
  const owner = post.attributes?.owner;
  if (post.status)
    return (
      <>
        You moved {card} to {post.status}
      </>
    );
  if (owner === null) return <>You removed the owner of {card}</>;
  // After a reload, an edit that has ended has no attributes.
  return owner === undefined ? (
    <>You changed {card}</>
  ) : (
    <>
      You assigned {card} to {owner}
    </>
  );
}

function outcomeOf({ state, winner, reason }: Edit): string {
  const other = winner?.author ?? "someone else";
  if (state === "failed") return `that could not be saved: ${sentence(reason)}`;
  if (winner?.deleted) return `${other} deleted it.`;
  return winner?.status ? `${other} moved it to ${winner.status}.` : sentence(reason);
}

/** A deleted card has its title only in its history. */
function useTitle(artifact: string): string | undefined {
  const row = useQuery(live.rowQuery(artifact)).data;
  const queryFn = () => plimsoll.history(artifact, { retired: true });
  const history = useQuery({ queryKey: ["history", artifact], queryFn, enabled: row === null }).data;
  return row === null ? history?.items.find(({ title }) => title)?.title : row?.title;
}

const sentence = (reason = ""): string => reason.replace(/\.?$/, ".");
