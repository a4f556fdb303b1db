//! The commands of operators: members, the ledger, and certificates.

pub(crate) mod ledger;
pub(crate) mod members;
#[cfg(test)]
mod tests;
pub(crate) mod tls;
