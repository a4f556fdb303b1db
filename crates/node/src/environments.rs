//! Environments: which package or commit runs where. The rules are in `plimsoll_domain::ledger::environments`.

mod reported_commit;
pub(crate) mod routes;
