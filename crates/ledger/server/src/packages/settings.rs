//! Settings of packages.

use std::time::Duration;

use plimsoll_server::settings::BrokenRule;
use plimsoll_server::settings::rules::number;
use plimsoll_server::settings::table::{Has, MIB, Setting};

use super::PackageOptions;

#[expect(clippy::too_many_lines, reason = "it is a table")]
pub const fn rows<Config: Has<PackageOptions>>() -> &'static [Setting<Config>] {
    &[
        Setting {
            key: "retention_classes",
            value: "LIST",
            default: "transient:7d,raw-evidence:90d,summary-evidence:365d,release-evidence:1825d,permanent-record:forever",
            meaning: "How long packages are kept, by retention class. The producer of a package chooses the class. Entries are \
                      `class:time`, separated by commas, at most 64. A time is a number with `s`, `m`, `h` or `d`, from 1s to 36500d, or \
                      `forever`. A change applies to packages that are created after it. Use the same value on every node.",
            has_flag: true,
            set: |config, text| text.parse().map(|classes| config.options().classes = classes).map_err(BrokenRule::new),
        },
        Setting {
            key: "expired_files_s",
            value: "SECONDS",
            default: "86400",
            meaning: "How long the files of an expired package stay on the disks, from 0 to 315360000 seconds. The default is one day. They \
                      can no longer be read through that package, but a new package with the same files need not upload them again. Use \
                      the same value on every node.",
            has_flag: true,
            set: |config, text| {
                number(text, 0, 315_360_000).map(|seconds| config.options().files_kept = Duration::from_secs(seconds))
            },
        },
        Setting {
            key: "blob_copies",
            value: "COUNT",
            default: "3",
            meaning: "The number of members that keep a copy of each package file, from 2 to 16. Copies go to different regions first. A \
                      smaller cluster keeps fewer. Use the same value on every node.",
            has_flag: true,
            set: |config, text| number(text, 2, 16).map(|copies| config.options().copies = copies as usize),
        },
        Setting {
            key: "tenant_files_max_mib",
            value: "MIB",
            default: "0",
            meaning: "The quota of one tenant for package files on each disk, in MiB; 0 for no quota. Identical files count once. \
                      Uploads beyond the quota return 507. The metric `plimsoll_tenant_file_bytes` shows the space in use.",
            has_flag: true,
            set: |config, text| {
                number(text, 0, u64::MAX / MIB).map(|mib| config.options().tenant_bytes_max = mib * MIB)
            },
        },
        Setting {
            key: "bucket",
            value: "URL",
            default: "",
            meaning: "An S3-compatible bucket that stores the package files for all members. The URL has the server, the bucket, and a \
                      folder in it, as in `https://s3.eu-central-1.amazonaws.com/artifacts/team`. Without a bucket, members keep copies on \
                      their disks. Use the same value on every node.",
            has_flag: true,
            set: |config, text| config.options().bucket.set_address(text),
        },
        Setting {
            key: "bucket_region",
            value: "NAME",
            default: "us-east-1",
            meaning: "The region for which requests to the bucket are signed. Most servers other than Amazon S3 accept the default.",
            has_flag: true,
            set: |config, text| config.options().bucket.set_region(text),
        },
        Setting {
            key: "bucket_key",
            value: "KEY",
            default: "",
            meaning: "The access key for the bucket: `<access key id>:<secret access key>`, and for temporary credentials also \
                      `:<session token>`. It needs permission to list, read, write and delete in the folder.",
            has_flag: false,
            set: |config, text| config.options().bucket.set_key(text),
        },
        Setting {
            key: "bucket_held_mib",
            value: "MIB",
            default: "10240",
            meaning: "Space on the node's own disk for a cache of the bucket, from 64 to 1073741824 MiB. When the space is full, the oldest \
                      files are evicted. Files that are not in the cache are downloaded when a client reads them.",
            has_flag: true,
            set: |config, text| number(text, 64, 1 << 30).map(|mib| config.options().bucket.held_bytes_max = mib * MIB),
        },
    ]
}
