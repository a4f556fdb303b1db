//! Questions and answers as frames.

use plimsoll_domain::id::{LedgerId, NodeId, SeatId, TenantId};
use plimsoll_domain::ledger::{Digest, Sequence};
use serde::{Deserialize, Serialize};

use super::command::CommandV6;
use super::decided::DecidedV6;
use super::messages::{Answer, LeaseCall, Question, Reached};
use crate::peer::{Blob, FrameError, decode, encode};
use crate::record::ledger::{
    BallotV1, FormerV1, LogEntryV1, PlaceV1, SeatsV1, StoredSeat, TextPart, decode_event, encode_event,
};

/// From this version of the protocol on nodes speak of the ledger.
const SCHEMA: u8 = 6;

#[derive(Serialize, Deserialize)]
struct ToV6(u64, u64);

#[derive(Serialize, Deserialize)]
enum QuestionV6<'a> {
    Standing,
    Accept(u64),
    Join {
        ledger: u64,
        seat: u64,
    },
    Vote {
        to: ToV6,
        ballot: BallotV1,
        last: Option<PlaceV1>,
    },
    Append {
        to: ToV6,
        ballot: BallotV1,
        previous: Option<PlaceV1>,
        entries: Vec<LogEntryV1>,
        committed: Option<PlaceV1>,
    },
    CatchUp {
        to: ToV6,
        ballot: BallotV1,
        reached: ReachedV6,
    },
    Events {
        ledger: u64,
        tenant: String,
        after: u64,
    },
    Texts {
        ledger: u64,
        tenant: String,
        after: Option<[u8; 32]>,
    },
    Text {
        ledger: u64,
        tenant: String,
        text: [u8; 32],
    },
    Commands {
        ledger: u64,
        commands: Vec<CommandV6<'a>>,
    },
    ReadFrom(u64),
    Tenants(u64),
    Lease(u64, String, LeaseCallV9),
}

#[derive(Serialize, Deserialize)]
enum LeaseCallV9 {
    Renew(u64, Blob),
    ReadOutput,
}

#[derive(Serialize, Deserialize)]
enum AnswerV6 {
    Standing {
        seat: Option<ToV6>,
        leader: Option<u64>,
        former: Vec<FormerV1>,
        last: Option<PlaceV1>,
        applied: u64,
        events: u64,
        digest: u128,
        fold_version: u64,
    },
    Yes,
    No,
    Elsewhere(Option<u64>),
    Vote {
        ballot: BallotV1,
        is_granted: bool,
        last: Option<PlaceV1>,
    },
    Appended(Option<Option<PlaceV1>>),
    Conflict,
    Outvoted(BallotV1),
    Texts(Vec<[u8; 32]>),
    Events {
        texts: Vec<PartV6>,
        events: Vec<Blob>,
    },
    Decided(Vec<DecidedV6>),
    Index(u64),
    Tenants(Vec<(String, u64)>),
    Output(Blob),
}

#[derive(Serialize, Deserialize)]
struct PartV6(String, [u8; 32], u64, Blob);

impl From<StoredSeat> for ToV6 {
    fn from(to: StoredSeat) -> Self {
        Self(to.ledger.number(), to.seat.number())
    }
}

impl From<ToV6> for StoredSeat {
    fn from(ToV6(ledger, seat): ToV6) -> Self {
        Self { ledger: LedgerId::new(ledger), seat: SeatId::new(seat) }
    }
}

#[derive(Serialize, Deserialize)]
struct ReachedV6 {
    place: PlaceV1,
    seats: SeatsV1,
    seats_by: Option<PlaceV1>,
    tenants: Vec<(String, u64)>,
}

impl From<&Reached> for ReachedV6 {
    fn from(reached: &Reached) -> Self {
        let tenants = reached.tenants.iter().map(|(tenant, last)| (tenant.to_string(), last.number()));
        Self {
            place: reached.place.into(),
            seats: (&reached.seats).into(),
            seats_by: reached.seats_by.map(Into::into),
            tenants: tenants.collect(),
        }
    }
}

impl TryFrom<ReachedV6> for Reached {
    type Error = FrameError;

    fn try_from(reached: ReachedV6) -> Result<Self, FrameError> {
        let tenants = reached.tenants.into_iter().map(|(tenant, last)| Ok((tenant_of(tenant)?, Sequence::new(last))));
        Ok(Self {
            place: reached.place.into(),
            seats: reached.seats.into(),
            seats_by: reached.seats_by.map(Into::into),
            tenants: tenants.collect::<Result<_, FrameError>>()?,
        })
    }
}

fn tenant_of(tenant: String) -> Result<TenantId, FrameError> {
    TenantId::parse(tenant).map_err(FrameError::text("tenant"))
}

pub fn encode_question(question: &Question) -> Vec<u8> {
    let question = match question {
        Question::Standing => QuestionV6::Standing,
        Question::Accept(ledger) => QuestionV6::Accept(ledger.number()),
        Question::Join { ledger, seat } => QuestionV6::Join { ledger: ledger.number(), seat: seat.number() },
        Question::Vote { to, ballot, last } => {
            QuestionV6::Vote { to: (*to).into(), ballot: ballot.into(), last: last.map(Into::into) }
        }
        Question::Append { to, ballot, previous, entries, committed } => QuestionV6::Append {
            to: (*to).into(),
            ballot: ballot.into(),
            previous: previous.map(Into::into),
            entries: entries.iter().map(Into::into).collect(),
            committed: committed.map(Into::into),
        },
        Question::CatchUp { to, ballot, reached } => {
            QuestionV6::CatchUp { to: (*to).into(), ballot: ballot.into(), reached: reached.into() }
        }
        Question::Events { ledger, tenant, after } => {
            QuestionV6::Events { ledger: ledger.number(), tenant: tenant.to_string(), after: after.number() }
        }
        Question::Texts { ledger, tenant, after } => QuestionV6::Texts {
            ledger: ledger.number(),
            tenant: tenant.to_string(),
            after: after.map(|after| *after.bytes()),
        },
        Question::Text { ledger, tenant, text } => {
            QuestionV6::Text { ledger: ledger.number(), tenant: tenant.to_string(), text: *text.bytes() }
        }
        Question::Commands { ledger, commands } => {
            QuestionV6::Commands { ledger: ledger.number(), commands: commands.iter().map(Into::into).collect() }
        }
        Question::ReadFrom(ledger) => QuestionV6::ReadFrom(ledger.number()),
        Question::Tenants(ledger) => QuestionV6::Tenants(ledger.number()),
        Question::Lease(ledger, mark, call) => {
            let call = match call {
                LeaseCall::Renew { offset, output } => LeaseCallV9::Renew(*offset, Blob(output.clone())),
                LeaseCall::ReadOutput => LeaseCallV9::ReadOutput,
            };
            QuestionV6::Lease(ledger.number(), mark.to_string(), call)
        }
    };
    encode(SCHEMA, &question)
}

/// Reads a question, given without the length of its frame.
pub fn decode_question(frame: &[u8]) -> Result<Question, FrameError> {
    Ok(match decode::<QuestionV6<'_>>(SCHEMA, frame)? {
        QuestionV6::Standing => Question::Standing,
        QuestionV6::Accept(ledger) => Question::Accept(LedgerId::new(ledger)),
        QuestionV6::Join { ledger, seat } => Question::Join { ledger: LedgerId::new(ledger), seat: SeatId::new(seat) },
        QuestionV6::Vote { to, ballot, last } => {
            Question::Vote { to: to.into(), ballot: ballot.into(), last: last.map(Into::into) }
        }
        QuestionV6::Append { to, ballot, previous, entries, committed } => Question::Append {
            to: to.into(),
            ballot: ballot.into(),
            previous: previous.map(Into::into),
            entries: entries.into_iter().map(Into::into).collect(),
            committed: committed.map(Into::into),
        },
        QuestionV6::CatchUp { to, ballot, reached } => {
            Question::CatchUp { to: to.into(), ballot: ballot.into(), reached: reached.try_into()? }
        }
        QuestionV6::Events { ledger, tenant, after } => {
            Question::Events { ledger: LedgerId::new(ledger), tenant: tenant_of(tenant)?, after: Sequence::new(after) }
        }
        QuestionV6::Texts { ledger, tenant, after } => {
            Question::Texts { ledger: LedgerId::new(ledger), tenant: tenant_of(tenant)?, after: after.map(Digest::new) }
        }
        QuestionV6::Text { ledger, tenant, text } => {
            Question::Text { ledger: LedgerId::new(ledger), tenant: tenant_of(tenant)?, text: Digest::new(text) }
        }
        QuestionV6::Commands { ledger, commands } => Question::Commands {
            ledger: LedgerId::new(ledger),
            commands: commands.into_iter().map(TryInto::try_into).collect::<Result<_, FrameError>>()?,
        },
        QuestionV6::ReadFrom(ledger) => Question::ReadFrom(LedgerId::new(ledger)),
        QuestionV6::Tenants(ledger) => Question::Tenants(LedgerId::new(ledger)),
        QuestionV6::Lease(ledger, mark, call) => {
            let call = match call {
                LeaseCallV9::Renew(offset, Blob(output)) => LeaseCall::Renew { offset, output },
                LeaseCallV9::ReadOutput => LeaseCall::ReadOutput,
            };
            Question::Lease(LedgerId::new(ledger), mark.parse().map_err(FrameError::text("mark"))?, call)
        }
    })
}

pub fn encode_answer(answer: &Answer) -> Vec<u8> {
    let answer = match answer {
        Answer::Standing { seat, leader, former, last, applied, events, digest, fold_version } => AnswerV6::Standing {
            former: former.iter().map(Into::into).collect(),
            last: last.map(Into::into),
            seat: seat.map(Into::into),
            leader: leader.map(NodeId::number),
            applied: *applied,
            events: *events,
            digest: *digest,
            fold_version: *fold_version,
        },
        Answer::Yes => AnswerV6::Yes,
        Answer::No => AnswerV6::No,
        Answer::Elsewhere(leader) => AnswerV6::Elsewhere(leader.map(NodeId::number)),
        Answer::Vote { ballot, is_granted, last } => {
            AnswerV6::Vote { ballot: ballot.into(), is_granted: *is_granted, last: last.map(Into::into) }
        }
        Answer::Appended(up_to) => AnswerV6::Appended(up_to.map(|up_to| up_to.map(Into::into))),
        Answer::Conflict => AnswerV6::Conflict,
        Answer::Outvoted(ballot) => AnswerV6::Outvoted(ballot.into()),
        Answer::Texts(texts) => AnswerV6::Texts(texts.iter().map(|text| *text.bytes()).collect()),
        Answer::Events { texts, events } => {
            let part = |part: &TextPart| {
                PartV6(part.tenant.to_string(), *part.text.bytes(), part.offset, Blob(part.bytes.clone()))
            };
            let events = events.iter().map(|event| Blob(encode_event(event)));
            AnswerV6::Events { texts: texts.iter().map(part).collect(), events: events.collect() }
        }
        Answer::Decided(decided) => AnswerV6::Decided(decided.iter().map(Into::into).collect()),
        Answer::Index(index) => AnswerV6::Index(*index),
        Answer::Output(output) => AnswerV6::Output(Blob(output.clone())),
        Answer::Tenants(tenants) => {
            AnswerV6::Tenants(tenants.iter().map(|(tenant, last)| (tenant.to_string(), last.number())).collect())
        }
    };
    encode(SCHEMA, &answer)
}

/// Reads an answer, given without the length of its frame.
pub fn decode_answer(frame: &[u8]) -> Result<Answer, FrameError> {
    Ok(match decode::<AnswerV6>(SCHEMA, frame)? {
        AnswerV6::Standing { seat, leader, former, last, applied, events, digest, fold_version } => Answer::Standing {
            seat: seat.map(Into::into),
            leader: leader.map(NodeId::new),
            former: former.into_iter().map(Into::into).collect(),
            last: last.map(Into::into),
            applied,
            events,
            digest,
            fold_version,
        },
        AnswerV6::Yes => Answer::Yes,
        AnswerV6::No => Answer::No,
        AnswerV6::Elsewhere(leader) => Answer::Elsewhere(leader.map(NodeId::new)),
        AnswerV6::Vote { ballot, is_granted, last } => {
            Answer::Vote { ballot: ballot.into(), is_granted, last: last.map(Into::into) }
        }
        AnswerV6::Appended(up_to) => Answer::Appended(up_to.map(|up_to| up_to.map(Into::into))),
        AnswerV6::Conflict => Answer::Conflict,
        AnswerV6::Outvoted(ballot) => Answer::Outvoted(ballot.into()),
        AnswerV6::Texts(texts) => Answer::Texts(texts.into_iter().map(Digest::new).collect()),
        AnswerV6::Events { texts, events } => {
            let part = |PartV6(tenant, text, offset, Blob(bytes))| {
                Ok(TextPart { tenant: tenant_of(tenant)?, text: Digest::new(text), offset, bytes })
            };
            let event = |Blob(event): Blob| decode_event(&event).map_err(FrameError::text("event"));
            Answer::Events {
                texts: texts.into_iter().map(part).collect::<Result<_, FrameError>>()?,
                events: events.into_iter().map(event).collect::<Result<_, FrameError>>()?,
            }
        }
        AnswerV6::Decided(decided) => Answer::Decided(decided.into_iter().map(Into::into).collect()),
        AnswerV6::Index(index) => Answer::Index(index),
        AnswerV6::Output(Blob(output)) => Answer::Output(output),
        AnswerV6::Tenants(tenants) => {
            let last = |(tenant, last)| Ok((tenant_of(tenant)?, Sequence::new(last)));
            Answer::Tenants(tenants.into_iter().map(last).collect::<Result<_, FrameError>>()?)
        }
    })
}
