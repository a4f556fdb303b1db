//! The states and kinds of the API as open enums: a newer node may send a value that this version does not know.
//!
//! The fields that have them are texts, so an unknown value is kept as it came. Each has a method of the same name that returns the enum.

use utoipa::openapi::schema::AnyOfBuilder;
use utoipa::openapi::{ObjectBuilder, RefOr, Schema, Type};

/// Defines open enums.
#[macro_export]
macro_rules! open_enums {
    ($(#[doc = $meaning:literal] $name:ident { $($variant:ident = $text:literal,)+ })+) => { $(
        #[doc = $meaning]
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        #[non_exhaustive]
        pub enum $name {
            $(#[doc = concat!("`", $text, "`")] $variant,)+
            /// A value that this version does not know.
            Other,
        }

        impl $name {
            /// The value that has this name in JSON.
            #[must_use]
            pub fn of(text: &str) -> Self {
                match text {
                    $($text => Self::$variant,)+
                    _ => Self::Other,
                }
            }

            /// Its name in JSON.
            #[must_use]
            pub const fn name(self) -> &'static str {
                match self {
                    $(Self::$variant => $text,)+
                    Self::Other => "other",
                }
            }
        }

        impl ::std::fmt::Display for $name {
            fn fmt(&self, formatter: &mut ::std::fmt::Formatter<'_>) -> ::std::fmt::Result {
                formatter.write_str(self.name())
            }
        }

        impl ::utoipa::PartialSchema for $name {
            fn schema() -> ::utoipa::openapi::RefOr<::utoipa::openapi::Schema> {
                $crate::http::v1::open_schema($meaning, &[$($text),+])
            }
        }

        impl ::utoipa::ToSchema for $name {}
    )+ };
}

/// One of the known texts, or any other.
pub fn open_schema(meaning: &str, known: &[&str]) -> RefOr<Schema> {
    let text = || ObjectBuilder::new().schema_type(Type::String);
    let any_of = AnyOfBuilder::new().item(text().enum_values(Some(known.iter().copied()))).item(text());
    Schema::AnyOf(any_of.description(Some(format!("{} Later versions may add values.", meaning.trim()))).build()).into()
}

open_enums! {
    /// How current the statuses of a node or a change feed are.
    FreshnessState {
        Current = "current", CatchingUp = "catching_up", Stale = "stale", CutOff = "cut_off",
    }
    /// What a produced ref of an artifact stands for.
    RefKind {
        Pending = "pending", PullRequest = "pull_request", Issue = "issue",
    }
    /// A way in which a node exchanges data with another system.
    SourceKind {
        Webhook = "webhook", Poll = "poll", VersionUrl = "version_url", Announcer = "announcer",
    }
    /// Why a value of a ref counts.
    RefReason {
        Alone = "alone", Resolved = "resolved", Later = "later",
    }
    /// Why an undo leaves an effect in place, or where an erasure leaves its text.
    RemainderReason {
        Purged = "purged", RepeatedStatus = "repeated_status", ResolvedRef = "resolved_ref", EarlierTime = "earlier_time",
        EarlierDeletion = "earlier_deletion", Undeleted = "undeleted", OldDeletion = "old_deletion", Copied = "copied", Hidden = "hidden",
        TextInStatus = "text_in_status", TextInRef = "text_in_ref", TextInAttributeName = "text_in_attribute_name",
        TextInTransitionId = "text_in_transition_id", TextInArtifactId = "text_in_artifact_id", TextInAuthor = "text_in_author",
        SimilarValue = "similar_value",
    }
    /// What a request to bring back an artifact has done, or why it has done nothing.
    UndeleteOutcome {
        Restored = "restored", NotRetired = "not_retired", Undone = "undone", Purged = "purged", NotSelected = "not_selected",
    }
    /// The state of a node, as it reports it.
    NodeState {
        Starting = "starting", CatchingUp = "catching_up", Ready = "ready", ClockFenced = "clock_fenced",
        ReadOnly = "read_only", Leaving = "leaving",
    }
    /// The state of another member, according to the failure detector.
    MemberState {
        Alive = "alive", Suspect = "suspect", Down = "down", Gone = "gone",
    }
    /// Where a member stands with compacting its files.
    CompactionState {
        Done = "done", Scheduled = "scheduled", Running = "running", Failed = "failed", Unsupported = "unsupported",
        Unreachable = "unreachable",
    }
    /// Where an API token is kept.
    TokenSource {
        Managed = "managed", Settings = "settings", Local = "local",
    }
    /// Whether an API token is accepted.
    TokenState {
        Valid = "valid", Expired = "expired", Revoked = "revoked",
    }
    /// The state of a node's part in the ledger. `apart` is a replica that has diverged.
    LedgerState {
        None = "none", Forming = "forming", Ready = "ready", NoMajority = "no_majority",
        UpgradeNeeded = "upgrade_needed", Failed = "failed", Diverged = "apart",
    }
    /// The kind of thing that has changed.
    ActivityKind {
        Artifact = "artifact", Directive = "directive", PullRequest = "pull_request", Commit = "commit",
        Validation = "validation", Package = "package", Environment = "environment", Retirement = "retirement",
    }
    /// What has happened to it.
    ActivityState {
        Written = "written", Frozen = "frozen", Retired = "retired", Open = "open", Closed = "closed",
        Merged = "merged", Pushed = "pushed", Green = "green", Red = "red", Finalized = "finalized",
        Deployed = "deployed",
    }
}

/// Gives a struct a method for each of these fields, which returns its text as an enum.
#[macro_export]
macro_rules! typed_fields {
    ($($owner:ident . $field:ident: $type:ident $(<$inner:ident>)?;)+) => {
        $(impl $owner { $crate::typed_fields!(method $field $type $($inner)?); })+
    };
    (method $field:ident Option $type:ident) => {
        #[doc = concat!("The field `", stringify!($field), "` as an enum.")]
        #[must_use]
        pub fn $field(&self) -> Option<$type> {
            self.$field.as_deref().map($type::of)
        }
    };
    (method $field:ident $type:ident) => {
        #[doc = concat!("The field `", stringify!($field), "` as an enum.")]
        #[must_use]
        pub fn $field(&self) -> $type {
            $type::of(&self.$field)
        }
    };
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unknown_value_is_no_known_one() {
        assert_eq!(MemberState::of("down"), MemberState::Down);
        assert_eq!(MemberState::of("Down"), MemberState::Other);
    }
}
