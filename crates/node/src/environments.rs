//! Environments: which package or commit runs where. The rules are in `plimsoll_domain::ledger::environments`.

pub(crate) mod routes;
