//! Projections: the state of an artifact, derived from its set of facts.
//!
//! A client's [`Transition`] becomes a [`Fact`] when a node stamps it. Facts are joined and folded; the result, the
//! [`Projection`], depends on the set of facts alone, not on the order or the number of their arrivals. The rules:
//!
//! 1. The facts of one transition id are one transition. Its *effective* stamp is the smallest, and its [`Place`] the earliest: the
//!    writer's `occurred_at`, or else that stamp ([`Fact::join`]).
//! 2. The transition with the greatest place gives the status, and the first of its repeats the age ([`Winner`]). The title, the URL, each
//!    attribute and the mark of each ref come from the transition with the greatest place that names them ([`Registers`]).
//! 3. Of one ref, `resolved` beats `pending`; of two resolved, the greater effective stamp wins ([`RefState`]).
//! 4. The latest deletion hides every transition with an earlier place, whenever either arrives.
//! 5. The token carries the greatest stamp ever seen for the artifact, superseded retries included ([`Token`]).
//! 6. Of two contents under one transition id, that of the smaller effective stamp stands. Contents that differ only in how far their
//!    refs are resolved are no conflict: they merge ([`Transition::merge`]). One id in two artifacts is two transitions ([`IdScope`]).
//! 7. An undone fact takes no part in rules 2 to 4, and an erased field is as if it had never been posted ([`Amendments`]).
//! 8. A status or a deletion that has lost to one which did not know it is reported, until a later one knows both ([`Decisions`]).

mod acceptance;
mod age;
mod amendments;
mod artifact_limits;
mod attribute;
mod conditions;
mod decisions;
mod explain;
mod fact;
mod field;
mod fingerprint;
mod fold;
mod group;
mod history;
mod invalid;
mod judge;
mod key;
mod knowledge;
mod list_filter;
mod list_order;
mod mentions;
mod metadata;
mod number;
mod past;
mod place;
mod produced_refs;
mod purging;
pub mod reconcile;
mod registers;
mod repair;
mod repeats;
mod search;
mod selection;
mod shared_marks;
mod sort_key;
mod sought_text;
mod submission;
mod token;
mod transition;

pub use acceptance::{Acceptance, Acceptances};
pub use age::{Gap, RunStart, Winner};
pub use amendments::{Amendments, Signature, UndoMark};
pub use artifact_limits::{Limits, REMEMBERED_NAMES_MAX};
pub use attribute::{
    ATTRIBUTE_VALUE_BYTES_MAX, ATTRIBUTES_BYTES_MAX, ATTRIBUTES_MAX, AttributeFilter, AttributeName, AttributeRule,
    AttributeValue,
};
pub use conditions::{AttributeCondition, Conditions, GroupFilter};
pub use decisions::{Decisions, Hole, LOST_LISTED_MAX, LostDecision};
pub use explain::{DecidedRef, Decider, Explanation, Why, explain};
pub use fact::{Body, Fact, IdScope, Joined, Provenance};
pub use field::{Field, NotAField};
pub use fingerprint::{FactHash, Fingerprint};
pub use fold::{Fold, Merge, Merged, Projection};
pub use group::{REMOVED, status_group};
pub use history::History;
pub use invalid::{Invalid, PRODUCED_REFS_MAX, REFS_TEXT_BYTES_MAX, Rule};
pub use judge::{Refusal, Verdict, judge};
pub use key::FactKey;
pub use knowledge::Knowledge;
pub use list_filter::ListFilter;
pub use list_order::{ListOrder, OrderKey, Sortable};
pub use mentions::Mentions;
pub use metadata::{Metadata, REF_MARKS_MAX, RefMark};
pub use number::{LosesDigits, Number};
pub use past::{ForgottenDeletions, MOVED_TO};
pub use place::Place;
pub use produced_refs::{RefKey, RefRows, RefState, RefsDigest, Resolution};
pub use purging::{Horizon, Purge, PurgeCheck, purge_until};
pub use registers::{Placed, Registers};
pub use repair::{Effect, Erasure, Repair, TextPlace};
pub use repeats::Repeats;
pub use search::{SearchTerm, SearchText, SearchWord, folded};
pub use selection::{ExceptAfter, Selection};
pub use shared_marks::comparable_url;
pub use sort_key::{SortDirection, SortKey, split_attribute_order};
pub use sought_text::{SoughtText, as_it_looks};
pub use submission::{Draft, Expectation, Submission};
pub use token::{NotAToken, Token};
pub use transition::{ProducedRef, RefDraft, Transition};

#[cfg(test)]
mod laws;
