//! Finds the copies that `track` has made of selected writes, when it gave a moved document the values of its former name.
//!
//! A copy does not name its original. It is taken for the copy of an earlier write with the same value, if the artifact of that write is
//! a tracked document that was removed or deleted, as a former name is.

use std::collections::BTreeMap;

use plimsoll_client::wire::http::v1::{LoggedWrite, ProducedRef, Remainder, RemainderReason, WriteSelection};
use plimsoll_client::{Client, Error, WriteOrder};
use plimsoll_domain::command_ids;
use plimsoll_domain::projection::{Field, REMOVED, SoughtText};

use crate::projections::read::value_text;

/// One value of a write, as a copy has it too.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Value {
    Status(String),
    Field(Field, String),
    /// The URL, or the repository and the key of a pending ref.
    Ref(String),
}

/// What a repair takes from the selected writes.
pub(super) enum Taken<'a> {
    All,
    /// Without `fields`, any field.
    Erased {
        fields: &'a [Field],
        containing: Option<&'a SoughtText>,
    },
}

/// The copies that the repair would leave. A token that cannot read the log finds none, and neither does a node of an earlier release.
pub(super) async fn find(
    client: &Client,
    selection: &WriteSelection,
    taken: &Taken<'_>,
) -> Result<Vec<Remainder>, Error> {
    match search(client, selection, taken).await {
        Err(error) if error.problem().is_some_and(|problem| matches!(problem.status, 400 | 403)) => Ok(Vec::new()),
        found => found,
    }
}

async fn search(client: &Client, selection: &WriteSelection, taken: &Taken<'_>) -> Result<Vec<Remainder>, Error> {
    // The search reads the whole log, which a repair of one artifact does not.
    if let Some(artifact_id) = &selection.artifact_id
        && !may_be_former_name(client, artifact_id).await?
    {
        return Ok(Vec::new());
    }
    let mut copies = copies_by_value(client, selection, taken).await?;
    let mut left = BTreeMap::new();
    let mut are_former_names = BTreeMap::new();
    let mut log = client.writes(selection, WriteOrder::OldestFirst);
    let mut selected_copies = Vec::new();
    while !copies.is_empty()
        && let Some(writes) = log.next_page().await?
    {
        for write in writes.iter().filter(|write| selection.author.is_none() || write.author == selection.author) {
            let id = write.transition_id.as_deref().unwrap_or_default();
            selected_copies.extend(command_ids::is_copy_of_track(id).then(|| write.stamp.clone()));
            for value in taken.values_of(write).into_iter().filter(|_| !command_ids::is_of_track(id)) {
                let Some(same) = copies.get_mut(&value) else { continue };
                let original = &write.artifact_id;
                if !are_former_names.contains_key(original) {
                    are_former_names.insert(original.clone(), may_be_former_name(client, original).await?);
                }
                if are_former_names[original] {
                    let later = same.extract_if(.., |copy| copy.stamp > write.stamp && copy.artifact_id != *original);
                    left.extend(later.map(|copy| (copy.stamp.clone(), taken.remainder(copy, original))));
                }
            }
        }
    }
    for stamp in selected_copies {
        left.remove(&stamp);
    }
    Ok(left.into_values().collect())
}

async fn copies_by_value(
    client: &Client,
    selection: &WriteSelection,
    taken: &Taken<'_>,
) -> Result<BTreeMap<Value, Vec<LoggedWrite>>, Error> {
    let mut of_copies = WriteSelection::default();
    of_copies.since.clone_from(&selection.since);
    of_copies.copies = true;
    let mut log = client.writes(&of_copies, WriteOrder::OldestFirst);
    let mut copies = BTreeMap::<Value, Vec<LoggedWrite>>::new();
    while let Some(writes) = log.next_page().await? {
        for copy in writes {
            if matches!(taken, Taken::All) && (copy.hidden || copy.amendments.undone.is_some()) {
                continue;
            }
            for value in taken.values_of(&copy) {
                copies.entry(value).or_default().push(copy.clone());
            }
        }
    }
    Ok(copies)
}

/// The artifact's own status does not tell, because one that was set by hand can be later than the move.
async fn may_be_former_name(client: &Client, artifact_id: &str) -> Result<bool, Error> {
    let mut of_artifact = WriteSelection::default();
    of_artifact.artifact_id = Some(artifact_id.to_owned());
    let mut log = client.writes(&of_artifact, WriteOrder::OldestFirst);
    while let Some(writes) = log.next_page().await? {
        let mut tracked =
            writes.iter().filter(|write| write.transition_id.as_deref().is_some_and(command_ids::is_of_track));
        if tracked.any(|write| write.hidden || write.status.as_deref() == Some(REMOVED)) {
            return Ok(true);
        }
    }
    Ok(false)
}

impl Taken<'_> {
    fn values_of(&self, write: &LoggedWrite) -> Vec<Value> {
        let attributes = write
            .attributes
            .iter()
            .filter_map(|(name, value)| Some((Field::parse(&format!("attribute:{name}")).ok()?, value_text(value))));
        let values = attributes.chain(write.title.clone().map(|title| (Field::Title, title)));
        if let Self::Erased { fields, containing } = self {
            let erased = values.filter(|(field, text)| {
                (fields.is_empty() || fields.contains(field)) && containing.is_none_or(|sought| sought.is_in(text))
            });
            return erased.map(|(field, text)| Value::Field(field, text)).collect();
        }
        let refs = write.produced_refs.iter().map(|produced| match produced {
            ProducedRef::Pending { target_repo, idempotency_key } => format!("{target_repo} {idempotency_key}"),
            ProducedRef::Resolved { url, .. } => url.clone(),
        });
        let fields = values.map(|(field, text)| Value::Field(field, text));
        fields.chain(refs.map(Value::Ref)).chain(write.status.clone().map(Value::Status)).collect()
    }

    fn remainder(&self, copy: LoggedWrite, original: &str) -> Remainder {
        let advice = if matches!(self, Self::All) { "undo that transition too" } else { "erase it there too" };
        Remainder {
            artifact_id: copy.artifact_id,
            transition_id: copy.transition_id,
            reason: RemainderReason::Copied.to_string(),
            detail: format!("`track` has copied a value of {original} after a move: {advice}"),
        }
    }
}
