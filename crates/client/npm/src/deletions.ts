// Keeps an edit that has waited from bringing back an artifact that was deleted meanwhile.
//
// A status that is later than a deletion revives the artifact, without its title and its attributes. The user has not asked for
// that if they still saw the artifact. So the edit is dated before the deletion, and loses to it as to any later decision.

import type { Plimsoll } from "./client.js";
import { millisOf, timeOf } from "./clock.js";
import type { EditRecord } from "./edit.js";
import { isFinal } from "./problem.js";

/** Returns the edits whose time has changed. It fails if the node cannot be asked now. */
export async function dateBeforeDeletions(
  edits: readonly EditRecord[],
  plimsoll: Plimsoll,
  signal: AbortSignal,
): Promise<EditRecord[]> {
  const doubtful = edits.filter(mayRevive);
  const changed: EditRecord[] = [];
  try {
    const cursors = await plimsoll.cursors(
      doubtful.map(({ post }) => post.artifact_id),
      signal,
    );
    for (const edit of doubtful.filter(({ post }) => cursors.get(post.artifact_id) === null)) {
      const history = await plimsoll.history(edit.post.artifact_id, { retired: true, limit: 1 }, signal);
      const beforeDeletion = history?.retirement && timeOf(millisOf(history.retirement.stamp) - 1);
      if (!beforeDeletion || (edit.time !== undefined && edit.time <= beforeDeletion)) continue;
      edit.time = beforeDeletion;
      changed.push(edit);
    }
  } catch (error) {
    // The token may no longer read what the user saw.
    if (!isFinal(error)) throw error;
  }
  return changed;
}

/** A condition fails after a deletion anyway, and a time that the page has given is left alone. */
function mayRevive({ post, sawArtifact = false, ifMatch }: EditRecord): boolean {
  return sawArtifact && Boolean(post.status) && !post.occurred_at && ifMatch === undefined;
}
