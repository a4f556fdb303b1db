//! `plimsoll artifacts explain`.

use plimsoll_client::Client;
use plimsoll_client::wire::http::v1::{
    Conflict, Conflicts, ExplainedRef, Explanation, MemberToken, ProducedRef, RefReason, Retirement, Said,
};
use plimsoll_client::wire::problem::Kind;
use serde_json::{Value, json};

use super::conflicts::{details, lost_to_deletion, settling_advice};
use super::read::{attribute_text, logged_status};
use super::retired::{self, Life, State, command_for, redo_advice, when_and_who};
use crate::failure::Failure;
use crate::printer::{Lines, Printer, counted};

pub(crate) async fn explain(client: &Client, artifact_id: &str, printer: &mut Printer) -> Result<(), Failure> {
    let asked = || Failure::request(format!("explain {artifact_id:?}"));
    let explanation = match client.explanation(artifact_id).await {
        Ok(explanation) => explanation,
        Err(error) if error.kind() == Some(Kind::NotProjected) => {
            // A reader without an API token may not see retirements.
            return match State::read(client, artifact_id).await {
                Ok(Some(State::Known(life))) => print_deleted(client, &life, printer).await,
                Ok(Some(State::Purged(retirement))) => {
                    print_without_status(&retirement, "unknown: its transitions are purged", printer)
                }
                Ok(Some(State::Undone(retirement))) => {
                    let advice = redo_advice(client, artifact_id).await.unwrap_or_default();
                    let reason = format!("none: its statuses were undone. {advice}");
                    print_without_status(&retirement, &reason, printer)
                }
                Err(error) if error.is_transient() => Err(asked()(error)),
                _ => Err(retired::failure(client, artifact_id, format!("explain {artifact_id:?}"), error).await),
            };
        }
        Err(error) => return Err(asked()(error)),
    };
    let conflicts = client.conflicts(artifact_id).await.map_err(asked())?;
    let projection = client.projection(artifact_id).await.map_err(asked())?;
    let since = (projection.transition_id == explanation.status_by.transition_id).then_some(projection.since);
    let value = json!({"explanation": explanation, "since": since, "conflicts": conflicts.items});
    printer.answer(&value, || text(&explanation, since.as_deref(), &conflicts))
}

async fn print_deleted(client: &Client, life: &Life, printer: &mut Printer) -> Result<(), Failure> {
    let Life { last, retirement, earlier } = life;
    let status_by = logged_status(client, last).await.map(|write| Said {
        transition_id: last.transition_id.clone(),
        stamp: write.stamp,
        occurred_at: write.occurred_at,
        author: write.author,
    });
    let lost = lost_to_deletion(client, &last.artifact_id).await;
    let lost = lost.map_err(Failure::request(format!("explain {:?}", last.artifact_id)))?;
    let mut value = json!({
        "retirement": retirement,
        "last": {
            "status": last.status,
            "status_by": status_by,
            "title": last.title,
            "url": last.url,
            "attributes": last.attributes,
            "produced_refs": last.produced_refs,
            "removed_refs": last.removed_refs,
        },
    });
    if !lost.is_empty() {
        value["lost"] = json!(lost);
    }
    printer.answer(&value, || {
        let mut lines = deletion_lines(retirement);
        lines.extend(earlier.iter().map(|deletion| format!("          and {}", when_and_who(deletion))));
        lines.extend([format!(
            "status    was {}, with {}",
            last.status,
            counted(last.produced_refs.len() as u64, "ref")
        )]);
        lines.extend(status_by.iter().map(|by| format!("          from {}", who(by))));
        lines.extend(lost.iter().map(|decision| format!("lost      {}", details(decision))));
        let undelete = command_for("artifacts undelete", &last.artifact_id);
        lines.extend([String::new(), format!("Bring it back: {undelete}")]);
        lines
    })
}

fn print_without_status(retirement: &Retirement, reason: &str, printer: &mut Printer) -> Result<(), Failure> {
    printer.answer(&json!({"retirement": retirement, "last": null}), || {
        let mut lines = deletion_lines(retirement);
        lines.extend([format!("status    {reason}")]);
        lines
    })
}

fn deletion_lines(retirement: &Retirement) -> Lines {
    Lines::from_iter([
        format!("artifact  {}", retirement.artifact_id),
        format!("deleted   {}", when_and_who(retirement)),
    ])
}

fn text(explanation: &Explanation, since: Option<&str>, conflicts: &Conflicts) -> Lines {
    let mut lines = vec![
        format!("artifact  {}", explanation.artifact_id),
        format!("version   {}", explanation.committed_version),
        format!("status    {}", explanation.status),
        format!("          from {}, the transition that happened last", who(&explanation.status_by)),
    ];
    lines.extend(since.map(|since| format!("since     {since}")));
    lines.extend(explanation.lost.iter().map(|decision| format!("lost      {}", details(decision))));
    lines.extend(explanation.settled.iter().map(|decision| format!("lost      {}  (settled)", details(decision))));
    let Explanation { title, title_by, url, url_by, .. } = explanation;
    for (name, value, by) in [("title", title, title_by), ("link", url, url_by)] {
        if let (Some(value), Some(by)) = (value, by) {
            lines.extend([format!("{name:<8}  {value}"), format!("          from {}", who(by))]);
        }
    }
    for (name, by) in &explanation.attributes_by {
        let value = explanation.attributes.get(name).unwrap_or(&Value::Null);
        lines.extend([format!("attribute {}", attribute_text(name, value)), format!("          from {}", who(by))]);
    }
    for explained in &explanation.produced_refs {
        lines.extend(ref_lines(explained));
        lines.extend(explained.removed_by.iter().map(|by| format!("          removed in {}", who(by))));
    }
    if !conflicts.items.is_empty() {
        lines.push(String::new());
        lines.push("conflicts".to_owned());
        lines.extend(conflicts.items.iter().map(|conflict| format!("  {}", conflict_line(conflict))));
    }
    if !explanation.members.is_empty() {
        lines.push(String::new());
        lines.push("members".to_owned());
        lines.extend(explanation.members.iter().map(|member| format!("  {}", member_line(member))));
    }
    if !explanation.lost.is_empty() {
        lines.push(String::new());
        lines.extend(settling_advice(&explanation.artifact_id, &explanation.status, &explanation.lost));
    }
    lines.into_iter().collect()
}

fn who(said: &Said) -> String {
    let Said { transition_id, stamp, occurred_at, author } = said;
    let by = author.as_ref().map(|author| format!(" by {author}")).unwrap_or_default();
    match occurred_at {
        Some(time) => format!("{transition_id} at {time} (posted at {stamp}){by}"),
        None => format!("{transition_id} at {stamp}{by}"),
    }
}

fn ref_lines(explained: &ExplainedRef) -> [String; 2] {
    let why = match explained.why() {
        RefReason::Alone => "no other transition has it",
        RefReason::Resolved => "a resolved ref replaces a pending one",
        RefReason::Later => "the later of two resolutions counts",
        _ => &explained.why,
    };
    [format!("ref       {}", ref_text(&explained.stands)), format!("          from {}: {why}", who(&explained.by))]
}

fn ref_text(produced: &ProducedRef) -> String {
    match produced {
        ProducedRef::Pending { target_repo, idempotency_key } => format!("{target_repo} {idempotency_key} pending"),
        ProducedRef::Resolved { target_repo, idempotency_key, number, url, .. } => {
            format!("{target_repo} {idempotency_key} #{number} {url}")
        }
    }
}

fn conflict_line(conflict: &Conflict) -> String {
    match conflict {
        Conflict::ResolvedTwice { stands, stands_by, lost, lost_by } => {
            format!(
                "{} counts, from {}; discarded: {}, from {}",
                ref_text(stands),
                who(stands_by),
                ref_text(lost),
                who(lost_by)
            )
        }
        Conflict::IdUsedTwice { lost, lost_by } => format!(
            "the id {} was used twice; discarded: {} of {}, from {}",
            lost.transition_id,
            lost.status.as_deref().unwrap_or("a callback"),
            lost.artifact_id,
            lost_by.stamp
        ),
    }
}

fn member_line(member: &MemberToken) -> String {
    let state = match (member.same, &member.committed_version) {
        (None, _) => "no response".to_owned(),
        (Some(true), _) => "the same version".to_owned(),
        (Some(false), Some(version)) => format!("another version: {version}"),
        (Some(false), None) => "does not have the artifact".to_owned(),
    };
    format!("{} in {}: {state}", member.node_id, member.region)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn explain_shows_discarded_resolutions_and_the_version_at_each_member() {
        let said = |id: &str| Said {
            transition_id: id.to_owned(),
            stamp: format!("stamp-{id}"),
            occurred_at: None,
            author: None,
        };
        let resolved = |number| ProducedRef::Resolved {
            target_repo: "acme/web".to_owned(),
            idempotency_key: "k".to_owned(),
            number,
            url: format!("u/{number}"),
            created_at: String::new(),
        };
        let member = |region: &str, token: Option<&str>, same| MemberToken {
            node_id: "00".to_owned(),
            region: region.to_owned(),
            committed_version: token.map(str::to_owned),
            same,
        };
        let explanation = Explanation {
            artifact_id: "spec".to_owned(),
            committed_version: "v".to_owned(),
            status: "approved".to_owned(),
            status_by: said("t-2"),
            lost: Vec::new(),
            settled: Vec::new(),
            title: Some("Queues".to_owned()),
            title_by: Some(said("t-3")),
            url: None,
            url_by: None,
            attributes: [("owner".to_owned(), json!("ann"))].into(),
            attributes_by: [("owner".to_owned(), said("t-4")), ("team".to_owned(), said("t-5"))].into(),
            produced_refs: vec![ExplainedRef {
                stands: resolved(7),
                by: said("t-2"),
                why: "later".to_owned(),
                removed_by: Some(said("t-6")),
            }],
            members: vec![
                member("us", Some("v"), Some(true)),
                member("ap", Some("w"), Some(false)),
                member("eu", None, None),
            ],
        };
        let lost = Conflict::ResolvedTwice {
            stands: resolved(7),
            stands_by: said("t-2"),
            lost: resolved(6),
            lost_by: said("t-1"),
        };
        let text = text(&explanation, None, &Conflicts { items: vec![lost], lost: Vec::new() }).to_string();
        for part in [
            "status    approved\n          from t-2 at stamp-t-2",
            "title     Queues\n          from t-3",
            "the later of two resolutions counts",
            "discarded: acme/web k #6 u/6, from t-1",
            "attribute owner=ann\n          from t-4",
            "attribute team removed\n          from t-5",
            "removed in t-6",
            "in us: the same version",
            "in ap: another version: w",
            "in eu: no response",
        ] {
            assert!(text.contains(part), "{part:?} is not in\n{text}");
        }
    }
}
