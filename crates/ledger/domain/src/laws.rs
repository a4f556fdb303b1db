//! What has to hold whatever is wanted, in whatever order, by however many.

mod pull_requests;

use std::collections::BTreeMap;

use plimsoll_domain::id::{Actor, TenantId};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_test_size::small_or_full;
use proptest::prelude::*;

use super::directives::{
    self, Content, Directive, DirectiveId, Patch, PullRequestState, PullRequestUrl, Report, RepositoryId, Title,
    WriteDraft,
};
use super::*;

const DAY: u64 = 24 * 3_600 * 1_000_000_000;

/// A ledger of one tenant, led by one node.
#[derive(Debug, Clone, Default)]
struct Ledger {
    state: State,
    events: Vec<Event>,
}

impl Ledger {
    fn tell(&mut self, id: CommandId, body: directives::Command, now: u64) -> Decision {
        let command = Command {
            tenant: TenantId::parse("acme").unwrap(),
            actor: Actor::parse("ci").unwrap(),
            id,
            body: CommandBody::Directives(body),
        };
        let Ok(decision) = decide(&self.state, &command, UnixNanos::new(now));
        if let Decision::Event(event) = &decision {
            self.state.fold(event);
            self.events.push(event.clone());
        }
        self.state.check();
        decision
    }

    /// Tells a command that must be carried out; the event that answers it.
    fn done(&mut self, body: directives::Command) -> Sequence {
        let drawn = CommandId::Drawn(self.events.len() as u128);
        match self.tell(drawn, body, self.events.len() as u64) {
            Decision::Event(event) => event.answered_by(),
            Decision::Done { by } => by,
            Decision::Refused(refusal) => panic!("refused: {refusal}"),
        }
    }

    fn refused(&mut self, body: directives::Command) -> Refusal {
        match self.tell(CommandId::Drawn(u128::MAX), body, 0) {
            Decision::Refused(refusal) => refusal,
            other => panic!("not refused: {other:?}"),
        }
    }

    fn directive(&self, id: &str) -> Directive {
        let Ok(directive) = rows::directive(&self.state, &DirectiveId::parse(id).unwrap());
        directive.unwrap()
    }

    fn revision(&self, id: &str, number: u64) -> Option<directives::Revision> {
        let key = Key::Revision(DirectiveId::parse(id).unwrap(), RevisionNumber::new(number));
        match self.state.row(&key) {
            Ok(Some(Row::Revision(revision))) => Some(revision),
            _ => None,
        }
    }
}

fn url(number: u64) -> PullRequestUrl {
    PullRequestUrl::parse(&format!("https://github.com/acme/web/pull/{number}")).unwrap()
}

fn put(id: &str, goal: &str, pull_request: Option<u64>, expected: Expected) -> directives::Command {
    let content = Content { title: None, goal: goal.into(), pull_request: pull_request.map(url), branch: None };
    directives::Command::Put { id: DirectiveId::parse(id).unwrap(), content, expected }
}

fn raise(id: &str, number: u64) -> directives::Command {
    let patch = Patch { pull_request: Some(Some(url(number))), ..Patch::default() };
    directives::Command::Patch { id: DirectiveId::parse(id).unwrap(), patch, expected: Expected::Unsaid }
}

const fn report(url: PullRequestUrl, state: PullRequestState) -> directives::Command {
    directives::Command::ReportPullRequest { url, state }
}

fn present(version: u64) -> Expected {
    Expected::OneOf(vec![Version::new(version)])
}

#[test]
fn a_pull_request_freezes_the_current_directive_text_once() {
    let mut ledger = Ledger::default();
    ledger.done(put("spec", "first", None, Expected::Absent));
    assert_eq!(ledger.revision("spec", 1), None);
    // The text of the same request is the one that is frozen.
    ledger.done(put("spec", "second", Some(1), present(1)));
    let events = ledger.events.len();
    ledger.done(put("spec", "second", Some(1), Expected::Unsaid));
    assert_eq!(ledger.events.len(), events, "the same again changes nothing");
    ledger.done(put("spec", "third", Some(1), present(2)));
    ledger.done(raise("spec", 2));
    ledger.done(raise("spec", 1));
    let frozen = |number| ledger.revision("spec", number).map(|revision| (revision.content, revision.pull_request));
    assert_eq!(frozen(1), Some((Text::Within("second".into()), url(1))));
    assert_eq!(frozen(2), Some((Text::Within("third".into()), url(2))));
    assert_eq!(frozen(3), None);
    assert_eq!(ledger.directive("spec").open, [1, 2].map(RevisionNumber::new));
}

#[test]
fn a_merge_is_final_and_a_closed_pull_request_may_open_again() {
    let mut ledger = Ledger::default();
    ledger.done(put("spec", "text", Some(1), Expected::Absent));
    ledger.done(raise("spec", 2));
    for state in [PullRequestState::Closed, PullRequestState::Open, PullRequestState::Merged, PullRequestState::Merged]
    {
        ledger.done(report(url(1), state));
    }
    assert_eq!(ledger.refused(report(url(1), PullRequestState::Open)), Refusal::Merged);
    assert_eq!(ledger.refused(report(url(9), PullRequestState::Open)), Refusal::NotThere);
    let directive = ledger.directive("spec");
    assert_eq!((directive.latest_merged, directive.open), (Some(RevisionNumber::new(1)), vec![RevisionNumber::new(2)]));
    assert_eq!(directive.version, Version::new(2), "a report writes nothing");
}

#[test]
fn overwriting_a_directive_needs_a_matching_precondition() {
    let mut ledger = Ledger::default();
    ledger.done(put("spec", "first", None, Expected::Unsaid));
    let moved = |present| Refusal::OtherVersion { present: Version::new(present) };
    assert_eq!(ledger.refused(put("spec", "x", None, Expected::Absent)), moved(1));
    let unread = Refusal::Unconditional { present: Version::new(1) };
    assert_eq!(ledger.refused(put("spec", "x", None, Expected::Unsaid)), unread);
    let patch = Patch { goal: Some("x".into()), ..Patch::default() };
    let id = DirectiveId::parse("spec").unwrap();
    assert_eq!(ledger.refused(directives::Command::Patch { id, patch, expected: Expected::Unsaid }), unread);
    ledger.done(put("spec", "second", None, present(1)));
    assert_eq!(ledger.refused(put("spec", "third", None, present(1))), moved(2));
    assert_eq!(ledger.refused(put("other", "x", None, Expected::Present)), Refusal::NotThere);
    ledger.done(put("spec", "third", None, Expected::Present));
}

#[test]
fn a_retired_directive_keeps_its_revisions_and_may_come_back() {
    let mut ledger = Ledger::default();
    let retire = || directives::Command::Retire { id: DirectiveId::parse("spec").unwrap(), expected: Expected::Unsaid };
    assert_eq!(ledger.refused(retire()), Refusal::NotThere);
    ledger.done(put("spec", "text", Some(1), Expected::Unsaid));
    let by = ledger.done(retire());
    assert_eq!(ledger.done(retire()), by);
    assert_eq!(ledger.refused(raise("spec", 2)), Refusal::Retired);
    assert!(ledger.revision("spec", 1).is_some());
    ledger.done(put("spec", "again", Some(1), Expected::Absent));
    ledger.done(raise("spec", 2));
    assert_eq!(ledger.directive("spec").version, Version::new(4));
    assert_eq!(ledger.revision("spec", 2).unwrap().content, Text::Within("again".into()));
}

#[test]
fn an_idempotency_key_expires_after_seven_days() {
    let mut ledger = Ledger::default();
    let key = || CommandId::Given(IdempotencyKey::parse("retry-1").unwrap());
    let first = || put("spec", "text", None, Expected::Absent);
    assert!(matches!(ledger.tell(key(), first(), 0), Decision::Event(_)));
    let other = put("spec", "text", None, Expected::Unsaid);
    assert_eq!(ledger.tell(key(), other, 1), Decision::Refused(Refusal::KeyReused));
    for day in 1..=7 {
        ledger.tell(CommandId::Drawn(day.into()), put("other", &day.to_string(), None, Expected::Unsaid), day * DAY);
        let retried = ledger.tell(key(), first(), day * DAY);
        assert_eq!(retried, Decision::Done { by: Sequence::new(1) }, "on day {day}");
    }
    ledger.tell(CommandId::Drawn(8), put("third", "text", None, Expected::Unsaid), 8 * DAY);
    assert!(matches!(ledger.tell(key(), first(), 8 * DAY), Decision::Refused(Refusal::OtherVersion { .. })));
}

/// Another client has changed it meanwhile: the retry of a report that had changed nothing must not change that.
#[test]
fn the_retry_of_a_no_op_command_does_not_undo_a_later_change() {
    let mut ledger = Ledger::default();
    ledger.done(put("spec", "text", Some(1), Expected::Absent));
    let key = CommandId::Given(IdempotencyKey::parse("delivery-1").unwrap());
    let again = || report(url(1), PullRequestState::Open);
    assert!(matches!(ledger.tell(key.clone(), again(), 1), Decision::Event(_)));
    ledger.done(report(url(1), PullRequestState::Closed));
    assert_eq!(ledger.tell(key, again(), 2), Decision::Done { by: Sequence::new(1) });
    assert!(ledger.directive("spec").open.is_empty());
}

#[test]
fn texts_are_the_same_however_an_editor_saves_them() {
    let read = |goal: &str| WriteDraft { goal: Some(Some(goal.into())), ..WriteDraft::default() }.into_content();
    assert_eq!(read("\u{feff}# Goal\r\n\r\ntext\r"), read("# Goal\n\ntext\n"));
    assert_eq!(read("").unwrap_err().to_string(), "goal must be 1 to 1048576 bytes of UTF-8, and is 0");
    let branch =
        WriteDraft { goal: Some(Some("x".into())), pr_branch: Some(Some("b".into())), ..WriteDraft::default() };
    assert_eq!(branch.into_content().unwrap_err().field, "pr_branch");
}

fn wishes() -> impl Strategy<Value = directives::Command> {
    let ids = || (0..3_u8).prop_map(|id| DirectiveId::parse(format!("spec-{id}")).unwrap());
    let urls = || (1..4_u64).prop_map(url);
    let expected = || {
        prop_oneof![
            Just(Expected::Unsaid),
            Just(Expected::Absent),
            Just(Expected::Present),
            (1..6_u64).prop_map(present)
        ]
    };
    let states = || prop::sample::select(PullRequestState::ALL.to_vec());
    let numbers = |range: std::ops::Range<u64>| prop::option::of(range);
    let reports = (urls(), states(), numbers(1..6), numbers(1..3)).prop_map(|(url, state, updated_at, repository)| {
        Report { url, state, updated_at: updated_at.map(UnixNanos::new), repository: repository.map(RepositoryId::new) }
    });
    let goals = || prop::sample::select(vec!["a", "b", "c"]).prop_map(Into::into);
    let titles = || prop::option::of(Just(Title::parse("title").unwrap()));
    let contents = (titles(), goals(), prop::option::of(urls())).prop_map(|(title, goal, pull_request)| Content {
        title,
        goal,
        pull_request,
        branch: None,
    });
    let patches = (prop::option::of(goals()), prop::option::of(prop::option::of(urls())))
        .prop_map(|(goal, pull_request)| Patch { goal, pull_request, ..Patch::default() });
    prop_oneof![
        4 => (ids(), contents, expected()).prop_map(|(id, content, expected)| directives::Command::Put { id, content, expected }),
        4 => (ids(), patches, expected()).prop_map(|(id, patch, expected)| directives::Command::Patch { id, patch, expected }),
        1 => (ids(), expected()).prop_map(|(id, expected)| directives::Command::Retire { id, expected }),
        3 => (urls(), states()).prop_map(|(url, state)| directives::Command::ReportPullRequest { url, state }),
        3 => reports.prop_map(directives::Command::RecordPullRequest),
    ]
}

fn names() -> impl Strategy<Value = CommandId> {
    prop_oneof![
        any::<u128>().prop_map(CommandId::Drawn),
        (0..20_u8).prop_map(|key| CommandId::Given(IdempotencyKey::parse(key.to_string()).unwrap())),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(small_or_full(64, 256)))]

    /// [`Ledger::tell`] checks the state after each command.
    #[test]
    fn a_repeated_command_gets_the_first_answer(told in prop::collection::vec((names(), wishes(), 0..DAY / 20), 1..80)) {
        let mut ledger = Ledger::default();
        let mut answers: BTreeMap<CommandId, (directives::Command, Sequence)> = BTreeMap::new();
        let mut now = 0;
        for (id, body, pause) in told {
            now += pause;
            let known = answers.get(&id).cloned();
            match (ledger.tell(id.clone(), body.clone(), now), known) {
                (Decision::Done { by }, Some((first, answered))) => {
                    let digest = |body| CommandBody::Directives(body).digest();
                    prop_assert_eq!((digest(body), by), (digest(first), answered));
                }
                (Decision::Refused(Refusal::KeyReused), Some((first, _))) => prop_assert_ne!(body, first),
                (other, Some(_)) => prop_assert!(false, "{:?} for a name that was used", other),
                (Decision::Event(event), None) => drop(answers.insert(id, (body, event.answered_by()))),
                (Decision::Done { .. } | Decision::Refused(_), None) => {}
            }
        }
        prop_assert!(ledger.events.is_sorted_by_key(|event| event.origin.created_at));
    }

    /// An event that was decided on stale state has no effect, and a revision never changes.
    #[test]
    fn duplicated_events_apply_once_and_replay_gives_the_same_state(
        told in prop::collection::vec((names(), wishes()), 1..60),
        repeated in prop::collection::vec(any::<prop::sample::Index>(), 0..20),
    ) {
        let mut ledger = Ledger::default();
        let mut frozen = BTreeMap::new();
        for (id, body) in told {
            ledger.tell(id, body, 0);
            for row in ledger.state.rows() {
                if let Row::Revision(revision) = row {
                    prop_assert_eq!(frozen.entry(row.key()).or_insert_with(|| revision.clone()), revision);
                }
            }
        }
        let mut order: Vec<usize> = (0..ledger.events.len()).collect();
        for index in repeated.iter().filter(|_| !ledger.events.is_empty()) {
            let event = index.index(ledger.events.len());
            let place = order.iter().position(|placed| *placed == event).unwrap_or_default();
            order.insert(place + 1 + index.index(order.len() - place), event);
        }
        let empty = State::default();
        let mut draft = Draft::over(&empty);
        let mut folded = 0;
        for event in order {
            let Ok(applied) = draft.apply(&ledger.events[event]);
            prop_assert_eq!(applied == Applied::Folded, event == folded);
            folded += usize::from(event == folded);
        }
        let changed: Vec<Row> = draft
            .into_changes()
            .0
            .filter_map(|change| match change {
                RowChange::Add(row) | RowChange::Put(row) => Some(row),
                RowChange::Remove(_) => None,
            })
            .collect();
        prop_assert!(changed.iter().eq(ledger.state.rows()));
    }
}
