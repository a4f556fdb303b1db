//! Posts a status, and gates a deployment. Written for `57c3043`: if it no longer compiles, mend the crate, not this program.

use std::error::Error;
use std::time::Duration;

use plimsoll_client::wire::http::v1::{PostTransition, PutEnvironment, WhereStep};
use plimsoll_client::wire::problem::{Kind, Problem};
use plimsoll_client::{Client, Consistency, CursorQuery, CursorState, PageQuery, PostOptions};

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    let client = Client::builder(&std::env::var("PLIMSOLL_URL")?).token(&std::env::var("PLIMSOLL_TOKEN")?).build()?;
    let transition = PostTransition {
        artifact_id: "spec-login".to_owned(),
        transition_id: "T-1".to_owned(),
        status: "in_review".to_owned(),
        produced_refs: Vec::new(),
        committed_version: None,
    };
    client.post_transition(&transition, &PostOptions::default()).await?;
    let query = CursorQuery { wait: Duration::from_secs(5), if_none_match: None, contains: Some("T-1".to_owned()) };
    if let CursorState::Current(cursor) = client.cursor("spec-login", &query).await? {
        println!("{}", cursor.committed_version);
    }
    for artifact in client.list(Some("in_review"), &PageQuery { limit: Some(10), page: None }).await?.items {
        println!("{}: {}", artifact.artifact_id, artifact.status);
    }

    let change = match client.whereabouts("acme/web#7", Consistency::Latest).await {
        Err(error) if error.kind() == Some(Kind::NotFound) => return Err(not_found().detail.into()),
        found => found?,
    };
    let is_green = |step: &&WhereStep| step.kind == "validated" && step.state.as_str() == "green";
    if let Some(green) = change.steps.iter().find(is_green) {
        let report =
            PutEnvironment { package_id: None, manifest_digest: None, commit: green.commit.clone(), url: None };
        client.put_environment("production", &report, None).await?;
    } else if let Some(waiting) = change.waiting_for {
        let kind: String = waiting.kind;
        println!("waiting for {kind}: {}", waiting.message);
    }
    Ok(())
}

fn not_found() -> Problem {
    Problem {
        kind: Kind::NotFound.uri(),
        title: String::new(),
        status: 404,
        detail: "no such change".to_owned(),
        field: None,
    }
}
