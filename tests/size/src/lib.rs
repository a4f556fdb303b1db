//! A test that would take over ten seconds has a small size for `cargo test`, and its full size for `cargo verify`.

/// Returns `full` if `PLIMSOLL_TEST_FULL_SIZE` is set, as `.cargo/verify.toml` does, and `small` otherwise.
pub fn small_or_full<T>(small: T, full: T) -> T {
    if std::env::var_os("PLIMSOLL_TEST_FULL_SIZE").is_some() { full } else { small }
}

/// For a size that CI cannot wait for. Returns `long` if `PLIMSOLL_TEST_LONG` is set, as `cargo verify --long` does.
pub fn small_or_long<T>(small: T, long: T) -> T {
    if std::env::var_os("PLIMSOLL_TEST_LONG").is_some() { long } else { small }
}
