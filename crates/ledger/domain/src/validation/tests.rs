//! A queue with a branch, a clock and a runner in the test's hand.

mod cases;
mod laws;
mod project_laws;
mod projects;
mod reports;

use std::time::Duration;

use plimsoll_domain::digest::Digest;
use plimsoll_domain::id::{Actor, TenantId};
use plimsoll_domain::timestamp::UnixNanos;

use super::*;
use crate::{CommandId, Decision, EventBody, Refusal, State, decide};

struct Trunk {
    state: State,
    name: QueueName,
    events: Vec<Event>,
    now: UnixNanos,
    drawn: u128,
}

/// The commit whose id repeats the code of a letter: `A` is `4141414…`.
fn id(letter: char) -> CommitId {
    CommitId::parse(&format!("{:02x}", u32::from(letter)).repeat(20)).unwrap()
}

fn commit(letter: char) -> Commit {
    let (title, author) = (Label::new(&letter.to_string()), Label::default());
    Commit { id: id(letter), title, author, committed_at: UnixNanos::default(), merged: Vec::new() }
}

impl Trunk {
    fn with_slots(slots: u32) -> Self {
        let (name, now) = (QueueName::parse("web/main").unwrap(), UnixNanos::new(1_776_000_000_000_000_000));
        let mut trunk = Self { state: State::default(), name, events: Vec::new(), now, drawn: 0 };
        trunk.submit(Action::Configure { slots }).unwrap();
        trunk
    }

    /// Returns the event that answers the command.
    fn submit(&mut self, action: Action) -> Result<Event, Refusal> {
        self.drawn += 1;
        let command = crate::Command {
            tenant: TenantId::parse("acme").unwrap(),
            actor: Actor::parse("test").unwrap(),
            id: CommandId::Drawn(self.drawn),
            body: Command { queue: self.name.clone(), action }.into(),
        };
        let by = match decide(&self.state, &command, self.now).unwrap() {
            Decision::Refused(refusal) => return Err(refusal),
            Decision::Done { by } => by,
            Decision::Event(event) => {
                self.state.fold(&event);
                self.state.check();
                let EventBody::Validation(body) = event.body else { panic!("{event:?}") };
                self.events.push(*body);
                event.sequence
            }
        };
        Ok(self.events[by.number() as usize - 1].clone())
    }

    fn read(&self) -> QueueState<'_, State> {
        QueueState { tenant: &self.state, name: &self.name }
    }

    fn queue(&self) -> Queue {
        self.read().queue().unwrap().unwrap()
    }

    fn request(&self, letter: char) -> Request {
        self.read().latest_request(&id(letter)).unwrap().unwrap()
    }

    fn last_green(&self) -> Option<CommitId> {
        self.queue().last_green.map(|green| green.commit)
    }

    fn update_line(&mut self, keep: Option<LinePosition>, commits: Vec<Commit>) {
        let expected = self.queue().line.map(|line| line.changed_by);
        self.submit(Action::UpdateLine { expected, update: LineUpdate { keep, commits } }).unwrap();
    }

    /// Makes these commits the branch, oldest first.
    fn move_branch(&mut self, line: &str) {
        let kept: Vec<_> = line.chars().map_while(|letter| self.read().position(&id(letter)).unwrap()).collect();
        self.update_line(kept.last().copied(), line.chars().skip(kept.len()).map(commit).collect());
    }

    /// The same, and ingests the last one.
    fn push(&mut self, line: &str) -> u64 {
        self.move_branch(line);
        self.ingest()
    }

    fn ingest(&mut self) -> u64 {
        let (head, events) = (self.queue().head().unwrap().clone(), self.events.len());
        let is_needed = needs_ingest(&self.read(), &head, self.now).unwrap();
        let number = ingested(&self.submit(Action::Ingest { head, force_full: false }).unwrap());
        assert_eq!(is_needed, self.events.len() > events);
        number
    }

    fn force(&mut self) -> Result<u64, Refusal> {
        let head = self.queue().head().unwrap().clone();
        self.submit(Action::Ingest { head, force_full: true }).map(|event| ingested(&event))
    }

    fn take_with(&mut self, request: RequestNumber, secret: &[u8]) -> Result<AttemptId, Refusal> {
        let attempt = AttemptId { request, mark: Mark::new(self.now, self.drawn.to_be_bytes().last_chunk().unwrap()) };
        self.submit(Action::Take { attempt, runner: Label::new("w1"), lease: Some(Digest::of(secret)) })
            .map(|_| attempt)
    }

    fn take(&mut self, letter: char) -> AttemptId {
        self.take_with(self.request(letter).number, &self.drawn.to_be_bytes()).unwrap()
    }

    fn finish(&mut self, attempt: AttemptId, outcome: AttemptOutcome) -> Result<Event, Refusal> {
        self.submit(Action::Finish { attempt, end: AttemptEnd::new(outcome, outcome.name()) })
    }

    /// Runs one attempt for each outcome.
    fn build(&mut self, letter: char, outcomes: &[AttemptOutcome]) {
        for outcome in outcomes {
            let attempt = self.take(letter);
            self.finish(attempt, *outcome).unwrap();
        }
    }

    fn wait(&mut self, seconds: u64) {
        self.now = self.now.after(Duration::from_secs(seconds));
    }
}

fn ingested(event: &Event) -> u64 {
    let Cause::Ingested(number) = event.cause else { panic!("{event:?}") };
    number.number()
}
