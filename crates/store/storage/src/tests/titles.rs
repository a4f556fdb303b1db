//! Titles and URLs, and the reads that look at a whole prefix.

use plimsoll_domain::projection::SearchTerm;
use plimsoll_domain::projection::{Conditions, GroupFilter};

use super::order::at;
use super::*;

fn title(artifact: &str, id: &str, title: &str) -> Draft {
    Draft { status: None, title: Some(title.into()), ..draft(artifact, id, "") }
}

impl Fixture {
    async fn title(&self) -> Option<String> {
        let summary = self.projections.summary(&self.tenant, &artifact("spec")).await.unwrap();
        summary?.metadata.title.map(String::from)
    }
}

#[tokio::test]
async fn a_title_changes_the_version_and_leaves_the_winner() {
    let store = Fixture::memory();
    let before = store.accept(at(5, draft("spec", "t-1", "draft"))).await.token;
    let titled = store.accept(at(9, title("spec", "t-2", "New"))).await;
    assert!(titled.superseded && titled.token != before);
    store.accept(at(7, title("spec", "t-3", "Old"))).await;
    let winner = store.projections.summary(&store.tenant, &artifact("spec")).await.unwrap().unwrap().winner;
    assert_eq!((winner.transition.as_str(), store.title().await.as_deref()), ("t-1", Some("New")));
    store.accept(at(6, title("spec", "t-2", "New"))).await;
    assert_eq!(store.title().await.as_deref(), Some("Old"), "a repeat has moved the newer title back");
    let other = store.post(title("spec", "t-2", "Other")).await;
    assert!(matches!(other, Err(WriteError::Refused(Refusal::TransitionConflict))), "{other:?}");
}

#[tokio::test]
async fn a_title_makes_no_artifact_until_a_status_comes() {
    let store = Fixture::memory();
    for round in ["unknown", "retired"] {
        let accepted = store.accept(title("spec", &format!("title-{round}"), round)).await;
        let state = store.state("spec").await;
        assert_eq!((store.token("spec").await, state.winner), (None, None), "{round}");
        assert_eq!(
            state.token,
            (round == "retired").then_some(accepted.token),
            "only a deleted artifact has a version"
        );
        store.accept(draft("spec", round, "draft")).await;
        assert_eq!(store.state("spec").await.metadata.title.unwrap().as_str(), round);
        store.projections.retire(&store.tenant, artifact("spec"), Expectation::Any, author()).await.unwrap();
    }
    store.accept(draft("spec", "back", "draft")).await;
    assert_eq!(store.title().await, None, "the retirement hides it");
    store.projections.retire(&store.tenant, artifact("spec"), Expectation::Any, author()).await.unwrap();
    store.accept(title("spec", "late", "Late")).await;
    let retirement = store.state("spec").await;
    assert!(retirement.winner.is_none() && retirement.metadata.is_empty(), "a title does not hide the retirement");
}

async fn documents() -> Fixture {
    let store = Fixture::memory();
    for (id, status, since) in [
        ("api/a", "Accepted.", 3),
        ("api/rfcs/b", "accepted", 1),
        ("top", "Draft", 3),
        ("web/docs/adr/c", "accepted", 3),
        ("web/docs/adr/old/d", "removed", 2),
        ("zone/retired", "Draft", 1),
    ] {
        store.accept(at(since, draft(id, id, status))).await;
    }
    store.accept(title("top", "title", "Größe der Queues")).await;
    store.projections.retire(&store.tenant, artifact("zone/retired"), Expectation::Any, author()).await.unwrap();
    store
}

#[tokio::test]
async fn pages_in_the_order_of_since_miss_no_artifact_of_the_same_time() {
    let store = documents().await;
    let conditions = Conditions { except_groups: vec![GroupFilter::new("removed")], ..Conditions::NONE };
    let listed = ListFilter { conditions, ..ListFilter::default() };
    assert_eq!(store.pages(listed, "-since", 2).await.concat(), ["api/a", "top", "web/docs/adr/c", "api/rfcs/b"]);
    let conditions = Conditions { groups: vec![GroupFilter::new("accepted")], ..Conditions::NONE };
    let accepted = ListFilter { conditions, ..ListFilter::default() };
    assert_eq!(store.pages(accepted, "since", 2).await.concat(), ["api/rfcs/b", "api/a", "web/docs/adr/c"]);
    for (text, expected) in [("GRO\u{308}ß", "top"), ("RFC", "api/rfcs/b")] {
        let filter = ListFilter { text: Some(SearchTerm::new(text)), ..ListFilter::default() };
        assert_eq!(store.pages(filter, "since", 2).await, [[expected]]);
    }
}

#[tokio::test]
async fn the_census_has_groups_and_folders_without_retired_artifacts() {
    let store = documents().await;
    let census = async |prefix: &str| {
        let filter = Arc::new(ListFilter { prefix: prefix.into(), ..ListFilter::default() });
        let census = store.projections.count_statuses(&store.tenant, &filter, 9).await.unwrap();
        let groups = census
            .groups
            .iter()
            .map(|item| format!("{} {} {} {:?}", item.group, item.count, item.oldest.get(), item.spellings));
        groups
            .chain(census.folders.iter().map(|folder| format!("{} {}", folder.path, folder.deepest)))
            .collect::<Vec<_>>()
    };
    assert_eq!(
        census("").await,
        [
            r#"accepted 3 1 ["accepted", "Accepted."]"#,
            r#"draft 1 3 ["Draft"]"#,
            r#"removed 1 2 ["removed"]"#,
            "api/ api/",
            "web/ web/docs/adr/"
        ]
    );
    assert_eq!(census("api/r").await, [r#"accepted 1 1 ["accepted"]"#, "api/rfcs/ api/rfcs/"]);
}
