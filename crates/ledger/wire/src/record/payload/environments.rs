//! The payloads of the events of environments.

use plimsoll_ledger_domain::environments::{Effect, EnvironmentName, Event};
use serde::{Deserialize, Serialize};

use super::structs::{from_payload, to_payload};
use crate::canonical::Value;
use crate::record::form::{Recorded, read};

const DEPLOYED: &str = "v1.environment.deployed";
const DEPLOYED_WITH_TIME: &str = "v2.environment.deployed";
const CONFIRMED: &str = "v1.environment.confirmed";
const REPORTED_LATE: &str = "v1.environment.reported_late";
const DELETED: &str = "v1.environment.deleted";
const OBJECTED: &str = "v1.environment.objected";

pub(super) const ALL: [&str; 6] = [DEPLOYED, DEPLOYED_WITH_TIME, CONFIRMED, REPORTED_LATE, DELETED, OBJECTED];

#[derive(Serialize, Deserialize)]
struct DeletedV1 {
    deleted_at: Option<String>,
}

/// The type, the subject and the payload.
pub(super) fn write(event: &Event) -> (&'static str, &EnvironmentName, Value) {
    match event {
        Event::Deployed(environment) => (DEPLOYED, &environment.name, to_payload(environment.write())),
        Event::Reported(effect, reported) => {
            let event_type = match effect {
                Effect::Replaced => DEPLOYED_WITH_TIME,
                Effect::Confirmed => CONFIRMED,
                Effect::Late => REPORTED_LATE,
            };
            (event_type, &reported.name, to_payload(reported.write()))
        }
        Event::Objected(objections) => (OBJECTED, &objections.name, to_payload(objections.write())),
        Event::Deleted(name, at) => (DELETED, name, to_payload(DeletedV1 { deleted_at: at.write() })),
    }
}

/// `None` if a field is missing or breaks its rule.
pub(super) fn parse(event_type: &str, name: &str, payload: &Value) -> Option<Event> {
    Some(match event_type {
        DEPLOYED => Event::Deployed(boxed(payload)?),
        DEPLOYED_WITH_TIME => Event::Reported(Effect::Replaced, boxed(payload)?),
        CONFIRMED => Event::Reported(Effect::Confirmed, boxed(payload)?),
        REPORTED_LATE => Event::Reported(Effect::Late, boxed(payload)?),
        OBJECTED => Event::Objected(boxed(payload)?),
        DELETED => {
            let DeletedV1 { deleted_at } = from_payload(payload)?;
            Event::Deleted(read(name.to_owned()).ok()?, read(deleted_at).ok()?)
        }
        _ => return None,
    })
}

fn boxed<Content: Recorded>(payload: &Value) -> Option<Box<Content>> {
    read(from_payload(payload)?).ok().map(Box::new)
}
