//! Data that the tour does not print, and that the console shows: directives with revisions, and a conflict.

use plimsoll_client::wire::http::v1::{NewTransition, ProducedRef, PutDirective, PutPullRequestState};
use plimsoll_client::{Client, Consistency, Error, PostOptions, Posted, VersionPrecondition};

const REPOSITORY: &str = "acme/auth";

const PASSKEYS: &str = "auth/passkeys";

const PASSKEYS_START: &str = "# Log in with a passkey

People forget passwords, and a code from the mail takes a minute to arrive. A passkey takes a second, and cannot be phished.

## What it should be

- The login page offers a passkey first.
";

const PASSKEYS_END: &str = "
| device | offered first |
|---|---|
| has a passkey for this site | the passkey |
| has none | a code from the mail |

## Not part of this

How long a login lasts. That is [auth/sessions](sessions).
";

/// The lines between those two in each version, with the number and the state of its pull request.
const PASSKEYS_VERSIONS: [(&str, u64, &str); 3] = [
    ("- An account has one passkey.\n", 41, "merged"),
    ("- An account has one passkey.\n- Passwords are removed at once.\n", 44, "closed"),
    ("- An account has up to ten passkeys.\n- People can rename and remove each of them.\n", 47, "open"),
];

const OTHERS: [(&str, &str, Option<u64>); 2] = [
    (
        "auth/sessions",
        "# A login lasts 30 days\n\nEach visit extends it. Logging out ends it on all devices.\n",
        Some(38),
    ),
    ("billing/invoices", "# Invoices name each seat\n\nCustomers ask which people they are paying for.\n", None),
];

/// The artifact whose pull request is opened twice, on both sides of a partition.
pub(super) const CONTESTED: &str = "spec-remember-device";

/// Writes the directives, unless an earlier demo has.
pub(super) async fn write_directives(client: &Client) -> Result<(), Error> {
    if client.directive(PASSKEYS, Consistency::Latest).await.is_ok() {
        return Ok(());
    }
    for (id, goal, number) in OTHERS {
        put(client, id, goal.to_owned(), number.map(|number| (number, "merged"))).await?;
    }
    for (lines, number, state) in PASSKEYS_VERSIONS {
        put(client, PASSKEYS, [PASSKEYS_START, lines, PASSKEYS_END].concat(), Some((number, state))).await?;
    }
    Ok(())
}

async fn put(client: &Client, id: &str, goal: String, pull_request: Option<(u64, &str)>) -> Result<(), Error> {
    let title = goal.lines().next().map(|heading| heading.trim_start_matches("# ").to_owned());
    let directive = PutDirective { title, goal, pr_url: pull_request.map(|(number, _)| url(number)), pr_branch: None };
    let known = client.directive(id, Consistency::Latest).await.map(|known| known.summary.version);
    client
        .put_directive(id, &directive, known.map_or(VersionPrecondition::Absent, VersionPrecondition::Version))
        .await?;
    if let Some((number, state)) = pull_request {
        let report = PutPullRequestState { pr_url: url(number), pr_state: state.to_owned(), merge_commit: None };
        client.put_pull_request_state(&report).await?;
    }
    Ok(())
}

/// Opens the contested ref, and resolves it with a pull request. Two nodes that cannot reach each other do so with different ones.
pub(super) async fn open_pull_request(client: &Client, number: u64) -> Result<(), Error> {
    let (target_repo, idempotency_key) = (REPOSITORY.to_owned(), "remember-device".to_owned());
    let pending = ProducedRef::Pending { target_repo: target_repo.clone(), idempotency_key: idempotency_key.clone() };
    let post = async |status: &str, produced| {
        let transition =
            NewTransition::new(CONTESTED, format!("{CONTESTED}-{number}-{status}"), status).with_refs(vec![produced]);
        client.post(&transition, &PostOptions::default()).await
    };
    // If it is repeated, an earlier demo has resolved the ref too, with its own time.
    if let Posted::Accepted(opened) = post("draft", pending).await? {
        let created_at = opened.updated_at;
        post("in_review", ProducedRef::Resolved { target_repo, idempotency_key, number, url: url(number), created_at })
            .await?;
    }
    Ok(())
}

fn url(number: u64) -> String {
    format!("https://github.com/{REPOSITORY}/pull/{number}")
}
