//! Version 4 of facts and heads: with a title or a URL.
//!
//! Each is the record of version 3, followed by the fields below. It is written only if it has a title or a URL.

use plimsoll_domain::id::{DocumentUrl, Title};
use plimsoll_domain::projection::{Fact, Metadata, Place, Placed, Projection};
use plimsoll_domain::timestamp::UnixNanos;
use serde::{Deserialize, Serialize};

use super::RecordError;
use super::stamp::{StampV1, place};

pub(super) const SCHEMA: u8 = 4;

/// Whether a fact is written in this version or a later one, which releases up to protocol 18 cannot read.
pub fn is_needed_for(fact: &Fact) -> bool {
    fact.transition().is_some_and(|transition| !transition.metadata.is_empty())
}

/// Follows a fact of version 3.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct FactV4<'a> {
    title: Option<&'a str>,
    url: Option<&'a str>,
}

impl<'a> FactV4<'a> {
    /// `None` if the fact has neither.
    pub(super) fn of(fact: &'a Fact) -> Option<Self> {
        let Metadata { title, url, .. } = &fact.transition()?.metadata;
        let title = title.as_ref().map(Title::as_str);
        let url = url.as_ref().map(DocumentUrl::as_str);
        is_needed_for(fact).then_some(Self { title, url })
    }

    pub(super) fn into_metadata(self) -> Result<Metadata, RecordError> {
        Ok(Metadata::parse(self.title.map(str::to_owned), self.url.map(str::to_owned))?)
    }
}

/// Follows a head of version 3.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct HeadV4<'a> {
    #[serde(borrow)]
    title: Option<PlacedV4<'a>>,
    url: Option<PlacedV4<'a>>,
}

#[derive(Serialize, Deserialize)]
struct PlacedV4<'a> {
    stamp: StampV1,
    occurred_at: Option<u64>,
    text: &'a str,
}

impl<'a> HeadV4<'a> {
    /// `None` if the projection has neither.
    pub(super) fn of(projection: &'a Projection) -> Option<Self> {
        let title = projection.registers.title.as_ref().map(|title| PlacedV4::new(title.place, title.value.as_str()));
        let url = projection.registers.url.as_ref().map(|url| PlacedV4::new(url.place, url.value.as_str()));
        (title.is_some() || url.is_some()).then_some(Self { title, url })
    }

    pub(super) fn add_to(self, projection: &mut Projection) -> Result<(), RecordError> {
        if let Some(PlacedV4 { stamp, occurred_at, text }) = self.title {
            projection.registers.title =
                Some(Placed { place: place(occurred_at, stamp.into())?, value: Title::parse(text)? });
        }
        if let Some(PlacedV4 { stamp, occurred_at, text }) = self.url {
            let value = DocumentUrl::parse(text)?;
            projection.registers.url = Some(Placed { place: place(occurred_at, stamp.into())?, value });
        }
        Ok(())
    }
}

impl<'a> PlacedV4<'a> {
    fn new(place: Place, text: &'a str) -> Self {
        Self { stamp: place.stamp().into(), occurred_at: place.occurred_at().map(UnixNanos::get), text }
    }
}
