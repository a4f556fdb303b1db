//! The bytes of the ledger's numbers and names within frames and records: see [`plimsoll_wire::compact`].

use plimsoll_ledger_domain::validation::Mark;
use plimsoll_ledger_domain::{IdempotencyKey, Sequence, Version};
use plimsoll_wire::compact::broken;
use plimsoll_wire::compact_scalars;

/// The owner of the ledger's formats.
pub(crate) struct Ledger;

compact_scalars! {
    Ledger;
    Sequence as u64: |event| event.number(), |number| Ok(Self::new(number));
    Version as u64: |version| version.number(), |number| Ok(Self::new(number));
    IdempotencyKey as String: ToString::to_string, |text| Self::parse(text).map_err(broken("id"));
    Mark as String: ToString::to_string, |text| text.parse().map_err(broken("mark"));
}
