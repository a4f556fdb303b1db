//! Converts values of `domain` to plain texts, numbers and structs that serde can write, and validates them on the way back.

use plimsoll_domain::digest::Digest;
use plimsoll_domain::id::Actor;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::Sequence;
use plimsoll_ledger_domain::announcements::Consumer;
use plimsoll_ledger_domain::directives::PullRequestUrl;
use plimsoll_ledger_domain::environments::{EnvironmentName, EnvironmentUrl, Source};
use plimsoll_ledger_domain::packages::{PackageId, PackageName, Subject};
use plimsoll_ledger_domain::validation::{
    AttemptOutcome, BuildId, Colour, CommitId, Degree, Label, LinePosition, Mark, ProjectName, QueueName,
    RequestNumber, RequestState,
};
use plimsoll_wire::record::RecordError;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::canonical::INTEGER_MAX;

/// A value that has a form for serde.
pub(crate) trait Recorded: Sized {
    type Form: Serialize + DeserializeOwned;

    fn write(&self) -> Self::Form;

    fn read(form: Self::Form) -> Result<Self, RecordError>;
}

pub(crate) type Form<Value> = <Value as Recorded>::Form;

pub(crate) fn read<Value: Recorded>(form: Value::Form) -> Result<Value, RecordError> {
    Value::read(form)
}

/// Defines the form of each struct as the forms of its fields.
macro_rules! structs {
    ($($value:ident as $form:ident { $($field:ident: $type:ty),+ })+) => { $(
        #[derive(Serialize, Deserialize)]
        pub(crate) struct $form {
            $($field: Form<$type>),+
        }

        impl Recorded for $value {
            type Form = $form;

            fn write(&self) -> $form {
                $form { $($field: self.$field.write()),+ }
            }

            fn read(form: $form) -> Result<Self, RecordError> {
                Ok(Self { $($field: read(form.$field)?),+ })
            }
        }
    )+ };
}

pub(super) use structs;

/// Defines each form by a function that writes it, and one that reads it.
macro_rules! scalars {
    ($($value:ident as $form:ty: $write:expr, $read:expr;)+) => { $(
        impl Recorded for $value {
            type Form = $form;

            fn write(&self) -> $form {
                let write: fn(&Self) -> $form = $write;
                write(self)
            }

            fn read(form: $form) -> Result<Self, RecordError> {
                let read: fn($form) -> Option<Self> = $read;
                read(form).ok_or(RecordError::Name(stringify!($value)))
            }
        }
    )+ };
}

scalars! {
    bool as bool: |flag| *flag, Some;
    u32 as u32: |number| *number, Some;
    Sequence as u64: |event| event.number(), |number| count(number).map(Sequence::new);
    RequestNumber as u64: |request| request.number(), |number| count(number).map(RequestNumber::new);
    LinePosition as u64: |position| position.number(), |number| count(number).map(LinePosition::new);
    // Nanoseconds and foreign ids are too large for an integer of JSON.
    u64 as String: ToString::to_string, |text| text.parse().ok();
    UnixNanos as String: |time| time.to_text(), |text| UnixNanos::parse(&text);
    QueueName as String: ToString::to_string, |text| QueueName::parse(text).ok();
    ProjectName as String: ToString::to_string, |text| ProjectName::parse(text).ok();
    Degree as u32: |degree| degree.billionths(), Degree::from_billionths;
    BuildId as String: |build| build.0.to_string(), |text| text.parse().ok().map(BuildId);
    CommitId as String: ToString::to_string, |text| CommitId::parse(&text).ok();
    Label as String: ToString::to_string, |text| Some(Label::new(&text));
    Mark as String: ToString::to_string, |text| text.parse().ok();
    Digest as String: ToString::to_string, |text| text.parse().ok();
    PackageId as String: ToString::to_string, |text| text.parse().ok();
    PackageName as String: ToString::to_string, |text| PackageName::parse(text).ok();
    Subject as String: ToString::to_string, |text| Subject::parse(text).ok();
    Actor as String: ToString::to_string, |text| Actor::parse(text).ok();
    PullRequestUrl as String: ToString::to_string, |text| PullRequestUrl::parse(&text).ok();
    EnvironmentName as String: ToString::to_string, |text| EnvironmentName::parse(text).ok();
    EnvironmentUrl as String: ToString::to_string, |text| EnvironmentUrl::parse(text).ok();
    Consumer as String: ToString::to_string, |text| Consumer::parse(text).ok();
    Source as String: |source| source.name().into(), |text| Source::parse(&text);
    AttemptOutcome as String: |outcome| outcome.name().into(), |text| AttemptOutcome::parse(&text);
    Colour as String: |colour| colour.name().into(), |text| Colour::parse(&text);
    RequestState as String: |state| state.name().into(), |text| RequestState::ALL.into_iter().find(|state| state.name() == text);
}

/// Only numbers that the payload of an event can hold.
fn count(number: u64) -> Option<u64> {
    (number <= INTEGER_MAX.unsigned_abs()).then_some(number)
}

impl<Value: Recorded> Recorded for Option<Value> {
    type Form = Option<Value::Form>;

    fn write(&self) -> Self::Form {
        self.as_ref().map(Value::write)
    }

    fn read(form: Self::Form) -> Result<Self, RecordError> {
        form.map(Value::read).transpose()
    }
}

impl<Value: Recorded> Recorded for Vec<Value> {
    type Form = Vec<Value::Form>;

    fn write(&self) -> Self::Form {
        self.iter().map(Value::write).collect()
    }

    fn read(form: Self::Form) -> Result<Self, RecordError> {
        form.into_iter().map(Value::read).collect()
    }
}

impl<First: Recorded, Second: Recorded> Recorded for (First, Second) {
    type Form = (First::Form, Second::Form);

    fn write(&self) -> Self::Form {
        (self.0.write(), self.1.write())
    }

    fn read((first, second): Self::Form) -> Result<Self, RecordError> {
        Ok((read(first)?, read(second)?))
    }
}
