//! Directives: texts that say what work is for, with a revision for each pull request. The rules are in
//! `plimsoll_ledger_domain::directives`.

pub mod comparison_cache;
pub mod routes;
