//! What every repository does, whether fake or real, over any transport.

use std::slice;

use plimsoll_ledger_domain::validation::CommitId;
use plimsoll_scm::{Checkout, FakeRepository, Git, Repository, ScmError};

use crate::source::{GREEN, MAIN, Source};

/// The developers' side of a repository.
trait Upstream {
    fn push(&self, reference: &str, merged: Option<&CommitId>, title: &str) -> CommitId;
    fn force(&self, reference: &str, commit: Option<&CommitId>);
}

impl Upstream for FakeRepository {
    fn push(&self, reference: &str, merged: Option<&CommitId>, title: &str) -> CommitId {
        merged.map_or_else(|| self.commit(reference, title), |other| self.merge(reference, other, title))
    }

    fn force(&self, reference: &str, commit: Option<&CommitId>) {
        self.set_ref(reference, commit);
    }
}

impl Upstream for Source {
    fn push(&self, reference: &str, merged: Option<&CommitId>, title: &str) -> CommitId {
        self.merge(reference, merged.as_slice(), title)
    }

    fn force(&self, reference: &str, commit: Option<&CommitId>) {
        self.sh(&match commit {
            Some(commit) => format!("git update-ref {reference} {commit}"),
            None => format!("git update-ref -d {reference}"),
        });
    }
}

async fn check(upstream: &impl Upstream, repository: &impl Repository) {
    assert!(repository.refs(&[MAIN]).await.unwrap().is_empty());
    // This is first, so that there is no mirror yet.
    refs_move_by_compare_and_swap(upstream, repository).await;
    merges_list_their_commits(upstream, repository).await;
    branches_are_rewritten_and_deleted(upstream, repository).await;
}

/// Checks the contract and a checkout. The token for https is in the file `token`.
pub(crate) async fn check_git(source: &Source, location: &str) {
    let token = Some(source.path("token"));
    check(source, &Git::new(location, source.path("mirror"), token.clone())).await;
    let [base, _, head, _] = ["base", "between", "head", "later"].map(|title| source.commit(title));
    let checkout = Checkout::new(location, source.path("work"), token);
    checkout.update(MAIN, &head, Some(&base)).await.unwrap();
    assert!(source.sh(&format!("git -C ../work diff {base} HEAD")).ends_with("-base\n+head"));
    let unknown = CommitId::parse(&"1".repeat(head.as_str().len())).unwrap();
    assert_eq!(checkout.update(MAIN, &unknown, None).await, Err(ScmError::CommitNotFound(unknown)));
}

async fn refs_move_by_compare_and_swap(upstream: &impl Upstream, repository: &impl Repository) {
    let [a, b, c] = ["a", "b", "c"].map(|title| upstream.push(MAIN, None, title));
    repository.move_ref(GREEN, None, &b, MAIN).await.unwrap();
    for (from, to) in [(None, &c), (Some(&a), &c), (Some(&a), &b)] {
        assert_eq!(repository.move_ref(GREEN, from, to, MAIN).await, Err(ScmError::RefMoved));
    }
    repository.move_ref(GREEN, Some(&b), &a, MAIN).await.unwrap();
    upstream.force("refs/deployed/eu", Some(&b));
    let refs = repository.refs(&[GREEN, "refs/deployed/eu", "refs/heads/missing"]).await;
    assert_eq!(refs, Ok([(GREEN.into(), a), ("refs/deployed/eu".into(), b)].into()));
}

async fn merges_list_their_commits(upstream: &impl Upstream, repository: &impl Repository) {
    let topic = "refs/heads/topic";
    upstream.force(topic, Some(&upstream.push(MAIN, None, "fork")));
    let (x, plain) = (upstream.push(topic, None, "x"), upstream.push(MAIN, None, "Größe\nsecond line"));
    let (y, z) = (upstream.push(topic, Some(&plain), "y"), upstream.push(topic, None, "z"));
    let (first, second) = (upstream.push(MAIN, Some(&y), "first"), upstream.push(MAIN, Some(&z), "second"));
    let line = repository.first_parents(MAIN, &second, 3).await.unwrap();
    assert_eq!(line, [second, first, plain]);
    let commits = repository.describe(&line).await.unwrap();
    let found: Vec<_> = commits.iter().map(|commit| (commit.title.as_str(), commit.merged.clone())).collect();
    assert_eq!(found, [("second", vec![z]), ("first", vec![y, x]), ("Größe", vec![])]);
    assert_eq!(commits[0].author.as_str(), "Developer");
    assert_eq!(repository.describe(&line[..1]).await.unwrap(), commits[..1]);
    assert_eq!(repository.describe(&[]).await, Ok(Vec::new()));
}

async fn branches_are_rewritten_and_deleted(upstream: &impl Upstream, repository: &impl Repository) {
    let branch = "refs/heads/release";
    let [root, old] = ["root", "old"].map(|title| upstream.push(branch, None, title));
    assert_eq!(repository.first_parents(branch, &old, 9).await.unwrap().len(), 2);
    let lost = upstream.push(branch, None, "lost");
    upstream.force(branch, Some(&root));
    let new = upstream.push(branch, None, "new");
    assert_eq!(repository.first_parents(branch, &lost, 9).await, Err(ScmError::CommitNotFound(lost.clone())));
    assert_eq!(repository.first_parents(branch, &new, 9).await, Ok(vec![new, root]));
    assert_eq!(repository.move_ref("refs/tags/old", None, &old, branch).await, Err(ScmError::CommitNotFound(old)));
    upstream.force(branch, None);
    assert_eq!(repository.first_parents(branch, &lost, 9).await, Err(ScmError::CommitNotFound(lost)));
    let nested = upstream.push("refs/heads/release/1", None, "nested");
    assert_eq!(repository.first_parents("refs/heads/release/1", &nested, 9).await.unwrap(), slice::from_ref(&nested));
}

#[tokio::test]
async fn the_fake_keeps_the_contract() {
    let fake = FakeRepository::default();
    check(&fake, &fake).await;
    fake.set_reachable(false);
    assert!(fake.refs(&[MAIN]).await.is_err());
}

#[tokio::test]
async fn a_path_keeps_the_contract_with_sha256() {
    let source = Source::with_format("sha256");
    check_git(&source, &source.location()).await;
}
