//! The options of packages, and their retention classes.

use std::str::FromStr;
use std::time::Duration;

use plimsoll_domain::duration;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::packages::RetentionClass;
use plimsoll_server::settings::rules::entries;

use super::bucket::BucketOptions;

/// The most classes.
const CLASSES_MAX: usize = 64;

/// Retention, quota and storage of packages.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct PackageOptions {
    /// For how long packages are kept.
    pub classes: RetentionClasses,
    /// How long the files of a package are kept after it has expired.
    pub files_kept: Duration,
    /// At how many members files are kept.
    pub copies: usize,
    /// Bytes of files that one tenant may store; 0 for no quota.
    pub tenant_bytes_max: u64,
    /// The storage that all members share for files.
    pub bucket: BucketOptions,
}

/// For how long packages are kept, by the name that their producer gives; `None` is for ever.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct RetentionClasses(Vec<(RetentionClass, Option<Duration>)>);

impl RetentionClasses {
    /// The expiry time of a new package in this retention class. `Some(None)` means that it never expires, and `None` that the class is unknown.
    #[must_use]
    pub fn expires_at(&self, class: &RetentionClass, now: UnixNanos) -> Option<Option<UnixNanos>> {
        let (_, time) = self.0.iter().find(|(name, _)| name == class)?;
        Some(time.map(|time| now.after(time)))
    }

    /// The shortest time of all; `None` where all are for ever.
    pub(crate) fn shortest(&self) -> Option<Duration> {
        self.0.iter().filter_map(|(_, time)| *time).min()
    }

    /// Their names.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(|(name, _)| name.as_str())
    }
}

impl FromStr for RetentionClasses {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let mut classes: Vec<(RetentionClass, Option<Duration>)> = Vec::new();
        for class in entries(text) {
            let (name, time) = class.split_once(':').ok_or_else(|| format!("{class:?} must be <class>:<time>"))?;
            let name = RetentionClass::parse(name.trim()).map_err(|rule| format!("the class {name:?} {rule}"))?;
            if classes.iter().any(|(known, _)| *known == name) {
                return Err(format!("the class {:?} is there twice", name.as_str()));
            }
            classes.push((name, time_of(time.trim())?));
        }
        match classes.len() {
            0 => Err("must have one class at least".to_owned()),
            1..=CLASSES_MAX => Ok(Self(classes)),
            _ => Err(format!("must be at most {CLASSES_MAX}")),
        }
    }
}

/// A time, as `7d`; `None` is for ever.
fn time_of(text: &str) -> Result<Option<Duration>, String> {
    if text == "forever" {
        return Ok(None);
    }
    match duration::parse_whole_seconds(text) {
        Some(seconds @ 1..=3_153_600_000) => Ok(Some(Duration::from_secs(seconds))),
        _ => Err(format!("{text:?} must be forever, or a time with a unit, in whole seconds from 1s to 36500d")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn classes_are_read_with_their_times() {
        let classes: RetentionClasses = " short:90s, long:2d,kept:forever ,".parse().unwrap();
        let expires_at = |name: &str| classes.expires_at(&RetentionClass::parse(name).unwrap(), UnixNanos::new(7));
        assert_eq!(expires_at("short"), Some(Some(UnixNanos::new(90_000_000_007))));
        assert_eq!(expires_at("long"), Some(Some(UnixNanos::new(172_800_000_000_007))));
        assert_eq!((expires_at("kept"), expires_at("other")), (Some(None), None));
        for wrong in [
            "",
            "short",
            "short:",
            "short:0s",
            "short:1",
            "short:1.5s",
            "short:-1d",
            "short:36501d",
            "a:1d,a:2d",
            "A B:1d",
        ] {
            assert!(wrong.parse::<RetentionClasses>().is_err(), "{wrong:?}");
        }
    }
}
