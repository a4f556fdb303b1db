//! Removes backups that are no longer kept, and objects that no backup has. The caller has the destination to itself.

use std::collections::BTreeSet;
use std::num::NonZeroUsize;

use anyhow::{Context as _, Result};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use plimsoll_client::wire::http::v1::BackupPoint;

use super::repository::{OBJECTS_AT_ONCE, Repository, is_complete};

/// Removes the backups of the same cluster beyond `keep`. The new one at `point` stays, even if a clock was ahead for others.
/// So does one with more events: the node may have lost those. Returns how many it has removed.
pub(super) async fn remove_old_backups(
    repository: &Repository,
    point: &BackupPoint,
    keep: NonZeroUsize,
) -> Result<u64> {
    let mut removed = 0;
    let mut older_left = keep.get() - 1;
    for (name, manifest) in repository.backups().await?.into_iter().rev() {
        let manifest = manifest.with_context(|| if_lost(&name))?;
        if manifest.point.origin() != point.origin()
            || manifest.point == *point
            || manifest.point.events() > point.events()
        {
            continue;
        }
        if older_left == 0 {
            repository.delete_manifest(&name).await?;
            removed += 1;
        } else if is_complete(&manifest) {
            older_left -= 1;
        }
    }
    Ok(removed)
}

/// Removes the objects of removed backups, and of runs that did not finish. It removes none unless it can read all backups.
pub(super) async fn collect_garbage(repository: &Repository) -> Result<()> {
    repository.delete_partial_files().await?;
    let mut unused: BTreeSet<_> = repository.objects().await?.into_keys().collect();
    for name in repository.names().await?.iter().rev() {
        if unused.is_empty() {
            break;
        }
        let manifest = repository.manifest(name).await.with_context(|| if_lost(name))?;
        unused = &unused - &repository.objects_of(&manifest).await.with_context(|| if_lost(name))?;
    }
    let objects = stream::iter(&unused).map(Ok);
    objects.try_for_each_concurrent(OBJECTS_AT_ONCE, |object| repository.delete_object(object)).await
}

fn if_lost(name: &str) -> String {
    format!("if the backup {name} is lost, delete backups/{name}.json")
}
