//! The ledger's requests between nodes, and their responses.
//!
//! Each question but the first names the ledger, and those of the consensus the seat too that they are for: a node may have come to
//! another one since. Terms, places and ballots are those of Raft (Ongaro and Ousterhout, "In Search of an Understandable Consensus
//! Algorithm", USENIX ATC 2014).

mod backlog;
mod command;
mod command_list;
mod decided;
mod messages;

pub use self::backlog::{decode_backlog_bounds, decode_kept_command, encode_backlog_bounds, encode_kept_command};
pub use self::decided::Decided;
pub use self::messages::{
    Answer, LeaseCall, Question, Reached, decode_answer, decode_question, encode_answer, encode_question, known_since,
};
