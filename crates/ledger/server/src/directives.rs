//! Directives: texts that say what work is for, with a revision for each pull request. The rules are in
//! `plimsoll_domain::ledger::directives`.

pub(crate) mod comparison_cache;
pub(crate) mod routes;
