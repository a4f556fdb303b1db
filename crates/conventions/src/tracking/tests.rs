mod concurrent_runs;
mod moves;

use std::collections::BTreeMap;

use plimsoll_domain::projection::AttributeName;
use plimsoll_domain::timestamp::UnixNanos;

use super::ids::Reason;
use super::*;
use crate::documents::{Document, Field, Format};

const SECOND: u64 = 1_000_000_000;

/// Later commits are dated in the future.
const NOW_S: u64 = 1_000;

/// A commit's second, and its changes: `a=draft` writes `a.md`, `a=draft/Title` with a title, `a>b=draft` moves it, and `a-` deletes it.
/// The pathspecs do not match names in capitals. The field `owner` repeats the title.
type Step<'a> = (u64, &'a str);

fn commits(steps: &[Step<'_>]) -> Vec<FileCommit> {
    let path = |name: &str| format!("{name}.md").into_bytes();
    let change = |name: &str, content: Option<&str>, from: Option<&str>| FileChange {
        path: path(name),
        blob: content.map(|content| BlobId(content.to_owned())),
        is_added: from.is_some(),
        moved_from: from.map(path),
        is_matched: !name.starts_with(char::is_uppercase),
    };
    let changes = |text: &str| match text.split_once('=') {
        None => vec![change(text.trim_end_matches('-'), None, None)],
        Some((names, content)) => match names.split_once('>') {
            None => vec![change(names, Some(content), None)],
            Some((from, to)) => vec![change(from, None, None), change(to, Some(content), Some(from))],
        },
    };
    let commit = |(index, (second, text)): (usize, &Step<'_>)| FileCommit {
        id: blake3::hash(format!("{index} {second} {text}").as_bytes()).to_hex().to_string(),
        parent: None,
        committed_at_s: *second,
        is_cut_off: false,
        changes: text.split(' ').flat_map(changes).collect(),
    };
    steps.iter().enumerate().map(commit).collect()
}

/// A clone, and the options of a run.
struct Run {
    commits: Vec<FileCommit>,
    /// Turns the status in a file into the one that this release reads.
    reading: fn(&str) -> &str,
    links: Option<Links>,
    force: Force,
    now_s: u64,
}

fn whole(steps: &[Step<'_>]) -> Run {
    Run { commits: commits(steps), reading: |status| status, links: None, force: Force::No, now_s: NOW_S }
}

/// The last commits. The first of them has to write each file.
fn shallow(steps: &[Step<'_>], depth: usize) -> Run {
    let mut run = whole(steps);
    run.commits.drain(..steps.len() - depth);
    run.commits[0].is_cut_off = true;
    run
}

/// What a node has, by artifact.
#[derive(Default)]
struct Store(BTreeMap<String, Stored>);

impl Run {
    fn timelines(&self) -> Timelines {
        let names = BTreeMap::from([(AttributeName::parse("owner").unwrap(), crate::documents::Shape::AsWritten)]);
        let read = |blob: &BlobId| {
            let (status, title) = blob.0.split_once('/').unwrap_or((&blob.0, ""));
            let text = format!("Title: {title}\nStatus: {}\nOwner: {title}\n", (self.reading)(status));
            let document = Document::read_with_attributes(text.as_bytes(), Format::Text, &Field::status(), &names);
            ((blob.clone(), Format::Text), document)
        };
        let blobs = self.commits.iter().flat_map(|commit| &commit.changes).filter_map(|change| change.blob.as_ref());
        let naming = Naming { prefix: "", pathspecs: &[] };
        Timelines::of(&self.commits, &blobs.map(read).collect(), naming, UnixNanos::new(self.now_s * SECOND))
    }

    fn line(&self) -> Line {
        Line::new(self.commits.iter().map(|commit| commit.id.clone()).collect())
    }

    /// Returns the number of new transitions, and the causes of the differences.
    fn on(&self, store: &mut Store) -> (usize, Vec<Cause>) {
        let line = self.line();
        let (mut new, mut causes) = (0, Vec::new());
        for mut timeline in self.timelines().artifacts {
            let stored = store.0.entry(timeline.artifact.clone()).or_default();
            close_gaps(&mut timeline, stored);
            new += transitions(&timeline, Some(stored)).iter().filter(|transition| stored.accept(transition)).count();
            let Settlement { corrections, difference } = settle(&timeline, stored, &line, self.force);
            new += corrections.iter().filter(|correction| stored.accept(correction)).count();
            causes.extend(difference.map(|difference| difference.cause));
            if let Some(transition) = metadata_transition(&timeline, stored, &line, self.links.as_ref(), self.force) {
                new += 1;
                stored.visible.metadata.insert(0, transition);
            }
        }
        (new, causes)
    }
}

impl Store {
    fn after(runs: &[Run]) -> Self {
        let mut store = Self::default();
        runs.iter().for_each(|run| drop(run.on(&mut store)));
        store
    }

    /// `a=final@7` for each artifact, with the second of its `since`.
    fn shown(&self) -> String {
        let winners = self.0.values().filter_map(Stored::winner);
        let shown =
            winners.map(|winner| format!("{}={}@{}", winner.artifact, winner.status, winner.time.get() / SECOND));
        shown.collect::<Vec<_>>().join(" ")
    }

    fn a(&mut self) -> &mut Stored {
        self.0.entry("a".to_owned()).or_default()
    }

    /// The times of the statuses of `a`, the oldest first.
    fn times(&mut self) -> Vec<u64> {
        self.a().visible.statuses.iter().rev().map(|transition| transition.time.get()).collect()
    }

    fn title(&mut self) -> (String, u64) {
        let mut metadata = self.a().visible.metadata.iter();
        metadata.find_map(|transition| Some((transition.title.clone()?, transition.time.get()))).unwrap()
    }

    fn post(&mut self, id: &str, status: &str, time: u64) {
        let (id, status, time) = (id.to_owned(), status.to_owned(), UnixNanos::new(time));
        self.a().accept(&StatusTransition { artifact: "a".to_owned(), id, status, time });
    }

    fn post_title(&mut self, id: &str, title: &str, time: u64) {
        let (id, title, time) = (id.to_owned(), Some(title.to_owned()), UnixNanos::new(time));
        self.a().visible.metadata.insert(
            0,
            MetadataTransition { artifact: "a".to_owned(), id, title, time, ..MetadataTransition::default() },
        );
    }

    fn retire(&mut self, second: u64) {
        let hidden = std::mem::take(&mut self.a().visible);
        self.a().retired = Some(Retired { at: UnixNanos::new(second * SECOND), hidden });
    }
}

#[test]
fn the_formulas_of_ids_stay_as_they_are() {
    let id = |reason| ids::of_status("adr/1", "0123456789abcdef0123456789abcdef01234567", "Accepted", reason);
    assert_eq!(id(Reason::Change), "track-0123456789ab-e6fad015004b74d9871b9aec49ab428a");
    assert_eq!(id(Reason::OwnDate), "track-0123456789ab-e016afba937c311261ffedaea50941e3");
    assert_eq!(id(Reason::Overrides("t-1")), "track-0123456789ab-2f5d854b4a72901d7cd9a23b4ab49d4e");
}

#[test]
fn only_the_last_extension_of_the_name_is_dropped() {
    let cases =
        [("a/b.md", "a/b"), ("a/1.2.md", "a/1.2"), ("a.d/b", "a.d/b"), ("a/.b", "a/.b"), (".b.md", ".b"), ("b.", "b")];
    for (path, expected) in cases {
        assert_eq!(timeline::stem(path.as_bytes()), expected.as_bytes());
    }
}

#[test]
fn times_rise_even_if_those_of_the_commits_do_not() {
    let mut store = Store::after(&[whole(&[(5, "a=a"), (5, "a=b"), (3, "a=c"), (NOW_S + 1, "a=d"), (9, "a=e")])]);
    assert_eq!(store.times(), [5 * SECOND, 5 * SECOND + 1, 5 * SECOND + 2, 5 * SECOND + 3, 9 * SECOND]);
    let mut store = Store::after(&[whole(&[(7, "b=a"), (NOW_S + 1, "a=a"), (8, "a=b")])]);
    assert_eq!(store.times(), [7 * SECOND + 1, 8 * SECOND]);
}

#[test]
fn the_first_commit_of_a_shallow_clone_overrides_only_an_older_run() {
    let is_posted = |store: &mut Store| shallow(&[(5, "a=b")], 1).on(store).0 == 1;
    assert!(is_posted(&mut Store::default()));
    for (earlier, expected) in [((4, "a=a"), true), ((5, "a=a"), false), ((6, "a=a"), false), ((4, "a=b"), false)] {
        assert_eq!(is_posted(&mut Store::after(&[whole(&[earlier])])), expected, "{earlier:?}");
    }
    for (id, expected) in [("by-hand", false), ("undelete-0123-1-of-1", true)] {
        let mut store = Store::default();
        store.post(id, "a", 4 * SECOND);
        assert_eq!(is_posted(&mut store), expected, "{id}");
    }
    let mut retired = Store::default();
    retired.retire(1);
    assert!(!is_posted(&mut retired));
}

#[test]
fn a_shallow_clone_continues_after_the_stored_times_of_a_rebase() {
    let steps = [(5, "a=a"), (5, "a=b"), (5, "a=c"), (5, "a=c"), (5, "a=d")];
    for depth in [2, 4] {
        let mut store = Store::after(&[whole(&steps[..3]), shallow(&steps, depth)]);
        assert_eq!(store.times(), [0, 1, 2, 3].map(|nanos| 5 * SECOND + nanos));
    }
}

#[test]
fn a_whole_clone_corrects_since_after_a_shallow_one() {
    let steps = [(1, "a=draft"), (2, "a=final"), (9, "a=final")];
    assert_eq!(Store::after(&[shallow(&steps, 1)]).shown(), "a=final@9");
    assert_eq!(Store::after(&[shallow(&steps, 1), whole(&steps), shallow(&steps, 1)]).shown(), "a=final@2");
}

#[test]
fn what_an_earlier_release_has_misread_gives_way_each_time() {
    let steps = [(1, "a=draft"), (2, "a=final"), (9, "a=final+example")];
    let old = || Run { reading: |status| status.rsplit('+').next().unwrap(), ..whole(&steps) };
    let new = || Run { reading: |status| status.split('+').next().unwrap(), ..whole(&steps) };
    assert_eq!(Store::after(&[old(), new()]).shown(), "a=final@2");
    assert_eq!(Store::after(&[old(), new(), old()]).shown(), "a=example@9");
    assert_eq!(Store::after(&[old(), new(), old(), new()]).shown(), "a=final@2");
}

#[test]
fn another_history_needs_force_and_another_writer_stays() {
    let (old, overwritten) = ([(1, "a=draft")], [(1, "a=draft"), (7, "a=final")]);
    let mut store = Store::after(&[whole(&overwritten)]);
    assert!(matches!(whole(&old).on(&mut store), (0, causes) if matches!(causes[..], [Cause::OtherHistory(_)])));
    let forced = Run { force: Force::Yes, ..whole(&old) };
    assert_eq!((forced.on(&mut store), store.times()[2]), ((1, Vec::new()), 7 * SECOND + 1));
    assert_eq!((whole(&overwritten).on(&mut store).0, store.shown().as_str()), (0, "a=draft@7"));
    store.post("by-hand", "blocked", 8 * SECOND);
    assert!(matches!(forced.on(&mut store).1[..], [Cause::OtherWriter(_)]));
}

#[test]
fn a_commit_that_was_posted_before_its_date_wins_once_that_has_passed() {
    let steps = [(1, "a=a"), (6, "a=b")];
    let mut store = Store::after(&[Run { now_s: 2, ..whole(&steps) }]);
    store.post("by-hand", "c", 5 * SECOND);
    assert_eq!((whole(&steps).on(&mut store), store.shown().as_str()), ((1, Vec::new()), "a=b@6"));
}

#[test]
fn an_undelete_gives_way_to_a_later_commit_but_not_to_an_old_checkout() {
    let steps = [(1, "a=draft"), (2, "a=review"), (3, "a=final")];
    let mut store = Store::after(&[whole(&steps[..2])]);
    store.retire(50);
    store.post("undelete-0123-1-of-1", "review", 50 * SECOND + 1);
    assert_eq!((whole(&steps[..1]).on(&mut store).0, store.shown().as_str()), (0, "a=review@50"));
    assert_eq!((whole(&steps).on(&mut store).1, store.shown().as_str()), (Vec::new(), "a=final@50"));
}

#[test]
fn a_moved_file_keeps_its_history_also_from_outside_the_pathspecs() {
    let mut store = Store::after(&[whole(&[(1, "OUT=draft"), (2, "OUT>b=final"), (3, "b>a=final")])]);
    assert_eq!((store.shown().as_str(), store.times()), ("a=final@2", vec![SECOND, 2 * SECOND]));
}

#[test]
fn a_former_name_is_removed_only_if_the_store_has_it() {
    let steps = [(1, "a=draft"), (2, "a>b=draft"), (3, "b>a=draft")];
    assert_eq!(Store::after(&[whole(&steps[..1]), whole(&steps[..2])]).shown(), "a=removed@2 b=draft@1");
    assert_eq!(Store::after(&[shallow(&steps[..2], 2)]).shown(), "b=draft@2");
    assert_eq!(Store::after(&[whole(&steps)]).shown(), "a=draft@1");
    let mut store = Store::after(&[whole(&steps[..1]), whole(&steps[..2]), whole(&steps)]);
    assert_eq!((whole(&steps).on(&mut store).0, store.shown().as_str()), (0, "a=draft@3 b=removed@3"));
}

#[test]
fn a_file_that_moves_onto_a_deleted_name_gets_its_status_at_the_move() {
    assert_eq!(Store::after(&[whole(&[(1, "a=old b=draft"), (2, "a-"), (3, "b>a=draft")])]).shown(), "a=draft@3");
}

#[test]
fn a_file_that_exists_is_never_left_removed() {
    let run = whole(&[(1, "a=draft"), (2, "a-"), (3, "a= b=")]);
    let Timelines { lost_status, without_status, .. } = run.timelines();
    assert_eq!([lost_status, without_status.into_keys().collect()], [["a.md"], ["b.md"]]);
    assert_eq!(Store::after(&[run]).shown(), "a=unknown@3");
}

#[test]
fn a_lost_status_is_unknown_until_a_run_sees_that_it_is_back() {
    let steps = [(1, "a=final"), (2, "a="), (3, "a=final")];
    assert_eq!(Store::after(&[whole(&steps[..1]), whole(&steps[..2])]).shown(), "a=unknown@2");
    assert_eq!(Store::after(&[whole(&steps[..2]), whole(&steps)]).shown(), "a=final@3");
    assert_eq!(Store::after(&[whole(&steps), whole(&steps[..2]), whole(&steps)]).shown(), "a=final@3");
}

#[test]
fn a_loss_that_was_repaired_before_a_run_saw_it_leaves_a_status_that_was_set_by_hand() {
    let steps = [(1, "a=draft"), (3, "a="), (4, "a=draft"), (5, "a="), (6, "a=draft")];
    let mut store = Store::after(&[whole(&steps[..1])]);
    store.post("by-hand", "approved", 2 * SECOND);
    assert_eq!((whole(&steps).on(&mut store).0, store.shown().as_str()), (0, "a=approved@2"));
    // This file has not lost its status.
    assert_eq!(Store::after(&[whole(&[(1, "a=draft"), (2, "a=unknown"), (3, "a=draft")])]).shown(), "a=draft@3");
}

#[test]
fn a_retired_artifact_whose_file_is_gone_stays_retired_without_a_word() {
    let steps = [(1, "a=draft"), (9, "a-")];
    let mut store = Store::after(&[whole(&steps[..1])]);
    store.retire(5);
    assert_eq!(whole(&steps[..1]).on(&mut store), (0, vec![Cause::Retired]));
    assert_eq!((whole(&steps).on(&mut store), store.shown().as_str()), ((0, Vec::new()), ""));
}

#[test]
fn a_template_is_a_document_only_if_a_pathspec_spells_it_out() {
    let timelines = whole(&[(1, "adr/template=draft")]).timelines();
    assert_eq!((timelines.artifacts.len(), timelines.templates), (0, vec!["adr/template".to_owned()]));
    for (pathspec, expected) in
        [("./template.md", true), (":/adr/template.md", true), ("*.md", false), ("late.md", false)]
    {
        assert_eq!(Naming { prefix: "", pathspecs: &[pathspec.to_owned()] }.is_document(b"adr/template.md"), expected);
    }
}

#[test]
fn a_title_stands_at_the_commit_that_changed_it_and_is_posted_once() {
    let steps = [(1, "a=draft/Old"), (2, "a=draft/New"), (3, "a=final/New"), (4, "a=final/New")];
    let mut store = Store::after(&[whole(&steps[..3])]);
    for run in [whole(&steps), whole(&steps[..1]), shallow(&steps, 1), shallow(&steps[..1], 1)] {
        assert_eq!((run.on(&mut store).0, store.title()), (0, ("New".to_owned(), 2 * SECOND)));
    }
}

#[test]
fn a_title_comes_just_after_a_tombstone_or_an_earlier_one_of_the_same_second() {
    let steps = [(1, "a=draft/Old"), (1, "a=draft/New"), (9, "a=final/New")];
    let mut store = Store::after(&[whole(&steps[..1]), whole(&steps[..2])]);
    assert_eq!(store.title(), ("New".to_owned(), SECOND + 1));
    store.retire(5);
    whole(&steps).on(&mut store);
    assert_eq!(store.title(), ("New".to_owned(), 5 * SECOND + 1));
}

#[test]
fn the_later_title_of_another_writer_stands() {
    let steps = [(1, "a=draft/Old"), (9, "a=draft/New")];
    let mut store = Store::after(&[whole(&steps[..1])]);
    store.post_title("by-hand", "Mine", 5 * SECOND);
    for run in [Run { force: Force::Yes, ..whole(&steps[..1]) }, shallow(&steps, 1)] {
        assert_eq!(run.on(&mut store).0, 0);
    }
    assert_eq!((whole(&steps).on(&mut store).0, store.title().0.as_str()), (1, "New"));
}

#[test]
fn a_clone_with_another_remote_changes_a_url_only_with_link_or_force() {
    let with = |links, force| Run { links, force, ..whole(&[(1, "a=draft")]) };
    let at = |remote| Links::at_forge(remote, Some("main"));
    let mut store = Store::after(&[with(at("git@github.com:acme/web"), Force::No)]);
    let mut url_after = |run: Run| {
        run.on(&mut store);
        store.a().visible.metadata[0].url.clone().unwrap()
    };
    assert_eq!(url_after(with(at("git@github.com:fork/web"), Force::No)), "https://github.com/acme/web/blob/main/a.md");
    assert_eq!(
        url_after(with(at("git@github.com:fork/web"), Force::Yes)),
        "https://github.com/fork/web/blob/main/a.md"
    );
    assert_eq!(url_after(with(Links::parse("https://a.example/{path}").ok(), Force::No)), "https://a.example/a.md");
}

#[test]
fn a_file_that_moves_back_to_a_retired_name_is_listed_again() {
    let steps = [(1, "a=draft"), (2, "a>b=draft"), (9, "b>a=draft")];
    let mut store = Store::after(&[whole(&steps[..1]), whole(&steps[..2])]);
    store.retire(5);
    assert_eq!(whole(&steps).on(&mut store).1, []);
    assert_eq!(store.shown(), "a=draft@9 b=removed@9");
}

#[test]
fn a_pull_request_that_was_linked_does_not_keep_a_misread_status_alive() {
    let steps = [(1, "a=draft"), (5, "a=final")];
    let misread = Run { reading: |status| if status == "final" { "example" } else { "draft" }, ..whole(&steps) };
    let mut store = Store::after(&[misread]);
    store.post("set-repeat-1", "example", 5 * SECOND - 1);
    let right = Run { reading: |_| "draft", ..whole(&steps) };
    assert_eq!(right.on(&mut store).1, []);
    assert_eq!(store.shown(), "a=draft@5");
    assert_eq!(right.on(&mut store).0, 0);
}

#[test]
fn a_file_that_an_earlier_release_saw_leave_and_come_back_gets_the_date_of_its_status() {
    let steps = [(1, "a=final"), (2, "a>B=final"), (9, "B>a=final")];
    let mut without_moves = whole(&steps);
    for change in without_moves.commits.iter_mut().flat_map(|commit| &mut commit.changes) {
        change.moved_from = None;
    }
    let mut store = Store::after(&[without_moves]);
    assert_eq!(store.shown(), "a=final@9");
    whole(&steps).on(&mut store);
    assert_eq!(store.shown(), "a=final@1");
}

#[test]
fn a_new_reading_of_the_last_commit_is_posted_once() {
    let steps = [(1, "a=draft"), (5, "a=open")];
    let misreadings: [fn(&str) -> &str; 2] = [|_| "draft", |status| if status == "open" { "done" } else { status }];
    for reading in misreadings {
        let mut store = Store::after(&[Run { reading, ..whole(&steps) }, whole(&steps)]);
        assert_eq!(store.shown(), "a=open@5");
        assert_eq!(whole(&steps).on(&mut store), (0, Vec::new()));
    }
}
