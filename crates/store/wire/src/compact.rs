//! The bytes of the ids, numbers and names of `domain` within frames and records: `#[serde(with = "compact")]`.
//!
//! `domain` knows nothing of serde, so that no change there can change a byte. With this attribute, a type of this crate has such a value
//! as a field and still derives its format. Bincode writes no names: the order of fields and variants is the format.
//!
//! The payloads of events, which clients read too, have digests and times as texts instead: see `record::form` in the ledger's crate.

use plimsoll_domain::digest::Digest;
use plimsoll_domain::id::{Actor, ArtifactId, ClusterId, LedgerId, NodeId, SeatId, TenantId};
use plimsoll_domain::projection::{FactHash, FactKey, Fingerprint, Horizon};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_domain::tokens::{TokenId, TokenSummary};
use serde::de::{DeserializeOwned, Error};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::peer::Blob;

pub fn serialize<Owner, Value: Compact<Owner>, S: Serializer>(value: &Value, serializer: S) -> Result<S::Ok, S::Error> {
    value.pack().serialize(serializer)
}

pub fn deserialize<'de, Owner, Value: Compact<Owner>, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Value, D::Error> {
    Value::unpack(Value::Packed::deserialize(deserializer)?)
}

/// A value that is written as another type, which serde knows.
///
/// `Owner` is a type of the crate that defines the format. Without it, Rust would not let another crate do that for the types of a third.
pub trait Compact<Owner>: Sized {
    type Packed: Serialize + DeserializeOwned;

    fn pack(&self) -> Self::Packed;

    /// Fails if the value breaks the rule of its type.
    fn unpack<E: Error>(packed: Self::Packed) -> Result<Self, E>;
}

/// The owner of the formats in this file.
pub struct Store;

/// Each row names a type, the type that it is written as, and the functions there and back.
#[macro_export]
macro_rules! compact_scalars {
    ($owner:ty; $($value:ty as $packed:ty: $pack:expr, $unpack:expr;)+) => { $(
        impl $crate::compact::Compact<$owner> for $value {
            type Packed = $packed;

            fn pack(&self) -> $packed {
                let pack: fn(&Self) -> $packed = $pack;
                pack(self)
            }

            fn unpack<E: ::serde::de::Error>(packed: $packed) -> Result<Self, E> {
                let unpack: fn($packed) -> Result<Self, E> = $unpack;
                unpack(packed)
            }
        }
    )+ };
}

compact_scalars! {
    Store;
    ClusterId as u64: |id| id.number(), |number| Ok(Self::new(number));
    TokenId as u64: |id| id.number(), |number| Ok(Self::new(number));
    TokenSummary as [u64; 32]: |summary| summary.0, |buckets| Ok(Self(buckets));
    LedgerId as u64: |id| id.number(), |number| Ok(Self::new(number));
    NodeId as u64: |id| id.number(), |number| Ok(Self::new(number));
    SeatId as u64: |id| id.number(), |number| Ok(Self::new(number));
    UnixNanos as u64: |time| time.get(), |nanos| Ok(Self::new(nanos));
    Digest as [u8; 32]: |digest| *digest.bytes(), |bytes| Ok(Self::new(bytes));
    FactKey as [u8; FactKey::BYTES]: |key| key.bytes(), |bytes| Ok(Self::new(bytes));
    FactHash as u128: |hash| hash.get(), |number| Ok(Self::new(number));
    Fingerprint as (u128, u64): |set| (set.sum, set.count), |(sum, count)| Ok(Self { sum, count });
    Vec<u8> as Blob: |bytes| Blob(bytes.clone()), |Blob(bytes)| Ok(bytes);
    TenantId as String: ToString::to_string, |text| Self::parse(text).map_err(broken("tenant"));
    ArtifactId as String: ToString::to_string, |text| Self::parse(text).map_err(broken("artifact"));
    Actor as String: ToString::to_string, |text| Self::parse(text).map_err(broken("actor"));
}

/// The error for a field that breaks the rule of its type.
pub fn broken<Rule: std::fmt::Display, E: Error>(field: &'static str) -> impl Fn(Rule) -> E {
    move |rule| E::custom(format_args!("{field} {rule}"))
}

impl Compact<Store> for Horizon {
    type Packed = (u64, (u128, u64));

    fn pack(&self) -> Self::Packed {
        (self.until, self.facts).pack()
    }

    fn unpack<E: Error>(packed: Self::Packed) -> Result<Self, E> {
        Compact::unpack(packed).map(|(until, facts)| Self { until, facts })
    }
}

impl<Owner, Value: Compact<Owner>> Compact<Owner> for Option<Value> {
    type Packed = Option<Value::Packed>;

    fn pack(&self) -> Self::Packed {
        self.as_ref().map(Value::pack)
    }

    fn unpack<E: Error>(packed: Self::Packed) -> Result<Self, E> {
        packed.map(Value::unpack).transpose()
    }
}

impl<Owner, Value: Compact<Owner>> Compact<Owner> for Vec<Value> {
    type Packed = Vec<Value::Packed>;

    fn pack(&self) -> Self::Packed {
        self.iter().map(Value::pack).collect()
    }

    fn unpack<E: Error>(packed: Self::Packed) -> Result<Self, E> {
        packed.into_iter().map(Value::unpack).collect()
    }
}

impl<A, B, First: Compact<A>, Second: Compact<B>> Compact<(A, B)> for (First, Second) {
    type Packed = (First::Packed, Second::Packed);

    fn pack(&self) -> Self::Packed {
        (self.0.pack(), self.1.pack())
    }

    fn unpack<E: Error>((first, second): Self::Packed) -> Result<Self, E> {
        Ok((First::unpack(first)?, Second::unpack(second)?))
    }
}
