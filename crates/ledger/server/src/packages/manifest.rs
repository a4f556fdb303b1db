//! Computes the manifest of a package.

use plimsoll_domain::digest::Digest;
use plimsoll_domain::id::TenantId;
use plimsoll_ledger_domain::TEXT_WITHIN_BYTES_MAX;
use plimsoll_ledger_domain::packages::{Manifest, Package, Texts};
use plimsoll_ledger_storage::{Ledger, LedgerError};
use plimsoll_ledger_wire::manifest::{Form, pieces};

/// How many files are read before others get their turn.
const FILES_AT_ONCE: usize = 1_000;

/// Computes the manifest from the local copy of the ledger.
pub(crate) async fn manifest_of(
    ledger: &Ledger,
    tenant: &TenantId,
    package: &Package,
    provenance: &Texts,
) -> Result<Manifest, LedgerError> {
    let (mut hasher, mut size, mut whole) = (blake3::Hasher::new(), 0, Some(Vec::new()));
    for (place, piece) in pieces(Form::Cbor, package, provenance, ledger.all_files(tenant, package.id)).enumerate() {
        let piece = piece?;
        hasher.update(&piece);
        size += piece.len() as u64;
        whole = whole.filter(|whole| whole.len() + piece.len() <= TEXT_WITHIN_BYTES_MAX);
        whole.iter_mut().for_each(|whole| whole.extend_from_slice(&piece));
        if place % FILES_AT_ONCE == 0 {
            tokio::task::yield_now().await;
        }
    }
    Ok(Manifest { digest: Digest::new(*hasher.finalize().as_bytes()), size, whole: whole.map(Into::into) })
}
