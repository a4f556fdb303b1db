//! What each kind of storage tells about its files.

/// A file in a listing.
pub(super) struct Listed {
    /// Its name, without its folder.
    pub(super) name: String,
    pub(super) bytes: u64,
    /// When it was written, in seconds since 1970 by the storage's clock.
    pub(super) written_at: i64,
}
