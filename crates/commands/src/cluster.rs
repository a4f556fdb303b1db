//! The commands of operators: forming a cluster, members, the ledger, and certificates.

pub(crate) mod compacting;
pub(crate) mod forgetting;
pub(crate) mod forming;
pub(crate) mod ledger;
pub(crate) mod members;
mod regions;
mod reports;
#[cfg(test)]
mod tests;
pub(crate) mod tls;
mod tokens;
