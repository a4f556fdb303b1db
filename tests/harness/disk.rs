//! A disk of its own for a test: a file system in a file, which can be filled, and stopped as a power cut stops one.
//!
//! It needs root, a loop device, `xfs_io`, and `fallocate`.

use std::env;
use std::fs;
use std::path::{Path, PathBuf};

use plimsoll_storage::directory::free_bytes;

use crate::cluster::until;
use crate::machine::command;

/// An ext4 file system in a file, mounted over a loop device. Gone when dropped: whatever has files open there has to have
/// ended by then.
#[derive(Debug)]
pub struct Disk {
    folder: tempfile::TempDir,
    device: String,
    mount_options: &'static str,
}

impl Disk {
    /// Creates a disk of the given size in MiB.
    ///
    /// # Errors
    /// Why this machine cannot have one.
    pub fn new(mebibytes: u64) -> Result<Self, String> {
        Self::made(&env::temp_dir(), mebibytes, &[], &[], "defaults")
    }

    /// Creates a disk that can hold about the given number of files.
    ///
    /// # Errors
    /// As [`Disk::new`].
    pub fn with_inodes(mebibytes: u64, inodes: u64) -> Result<Self, String> {
        Self::made(&env::temp_dir(), mebibytes, &["-N", &inodes.to_string()], &[], "defaults")
    }

    /// One that takes its room from another as it is written, and has none where that has none. What the file system needs for itself
    /// it has.
    ///
    /// # Errors
    /// As [`Disk::new`].
    pub fn thin_on(&self, mebibytes: u64) -> Result<Self, String> {
        let whole = ["-E", "nodiscard,lazy_journal_init=0,lazy_itable_init=0"];
        // Through the cache of the disk below, a device that fails to write a page loses what it had synced of it.
        // With delayed allocation, Linux 7.3 answers reads of a block whose first write has failed with EIO until the next mount. That
        // needs an operator: see docs/operate/troubleshooting.md.
        Self::made(&self.mount_point(), mebibytes, &whole, &["--direct-io=on"], "nodelalloc")
    }

    fn made(
        place: &Path,
        mebibytes: u64,
        of_file_system: &[&str],
        of_device: &[&str],
        mount_options: &'static str,
    ) -> Result<Self, String> {
        if command("id", &["-u"])? != "0" {
            return Err("needs root".into());
        }
        let folder = tempfile::tempdir_in(place).map_err(|error| error.to_string())?;
        let image = folder.path().join("image");
        let file = fs::File::create(&image).map_err(|error| error.to_string())?;
        file.set_len(mebibytes << 20).map_err(|error| error.to_string())?;
        command("xfs_io", &["-V"])?;
        command("mkfs.ext4", &[&["-q", "-F"], of_file_system, &[&image.to_string_lossy()]].concat())?;
        let device = command("losetup", &[&["--find", "--show"], of_device, &[&image.to_string_lossy()]].concat())?;
        let disk = Self { folder, device, mount_options };
        fs::create_dir(disk.mount_point()).map_err(|error| error.to_string())?;
        disk.mount()?;
        Ok(disk)
    }

    /// Where it is mounted.
    #[must_use]
    pub fn mount_point(&self) -> PathBuf {
        self.folder.path().join("mnt")
    }

    /// Mounts it again.
    ///
    /// # Errors
    /// Why it cannot be.
    pub fn mount(&self) -> Result<String, String> {
        command("mount", &["-o", self.mount_options, &self.device, &self.mount_point().to_string_lossy()])
    }

    /// Unmounts it.
    ///
    /// # Errors
    /// Why it cannot be.
    pub fn unmount(&self) -> Result<String, String> {
        command("umount", &[&self.mount_point().to_string_lossy()])
    }

    /// Stops the file system where it stands: what it was not made to write is gone.
    ///
    /// # Panics
    /// If it cannot be stopped.
    pub fn cut(&self) {
        let stopped = command("xfs_io", &["-x", "-c", "shutdown", &self.mount_point().to_string_lossy()]);
        stopped.expect("a file system can be stopped");
    }

    /// Starts the file system again after [`Disk::cut`].
    ///
    /// # Panics
    /// If it does not come back.
    pub fn remount(&self) {
        until("the disk works again", || {
            // A git process of the node can outlive it for a moment.
            if self.unmount().is_err() {
                return false;
            }
            self.mount().expect("a disk can be mounted");
            // `ip netns exec` in another test copies all mounts. While a copy lives, mounting returns the file system that was stopped.
            fs::File::open(self.mount_point()).and_then(|folder| folder.sync_all()).is_ok()
        });
    }

    /// Makes every write to the file system wait, until the result is dropped.
    ///
    /// # Panics
    /// If it cannot be frozen.
    #[must_use]
    pub fn freeze(&self) -> Frozen<'_> {
        let frozen = command("xfs_io", &["-x", "-c", "freeze", &self.mount_point().to_string_lossy()]);
        frozen.expect("a file system can be frozen");
        Frozen(self)
    }

    fn filler(&self) -> PathBuf {
        self.mount_point().join("filler")
    }

    /// Fills the disk until only `mebibytes` are free.
    ///
    /// # Panics
    /// If that is not possible, or less than `mebibytes` is free.
    pub fn fill_but(&self, mebibytes: u64) {
        let free = free_bytes(&self.mount_point()).expect("a file system tells its room");
        let length = free.checked_sub(mebibytes << 20).expect("there is more room").to_string();
        command("fallocate", &["--length", &length, &self.filler().to_string_lossy()]).expect("a disk can be filled");
    }

    /// Fills it to the last byte.
    ///
    /// # Panics
    /// If that is not possible.
    pub fn fill(&self) {
        let filling = format!("cat /dev/zero >> {} 2>/dev/null; true", self.filler().display());
        command("sh", &["-c", &filling]).expect("a disk can be filled");
    }

    /// Takes the whole room at once, as another process does that makes a large file.
    ///
    /// # Panics
    /// If that is not possible.
    pub fn take_all(&self) {
        let file = self.filler();
        let taking = format!(
            "for size in 67108864 1048576 4096; do while fallocate --offset $(stat -c %s {0}) --length $size {0} 2>/dev/null; do :; done; done",
            file.display()
        );
        fs::File::create(&file).expect("a disk can be filled");
        command("sh", &["-c", &taking]).ok();
    }

    /// Makes files until there can be no more.
    ///
    /// # Panics
    /// If that is not possible.
    pub fn take_all_inodes(&self) {
        let folder = self.mount_point().join("files");
        fs::create_dir(&folder).expect("there is an inode left");
        for number in 0.. {
            if fs::File::create(folder.join(number.to_string())).is_err() {
                break;
            }
        }
    }

    /// Removes them.
    ///
    /// # Panics
    /// If that is not possible.
    pub fn give_back_inodes(&self) {
        fs::remove_dir_all(self.mount_point().join("files")).expect("they were made");
    }

    /// Makes room again.
    ///
    /// # Panics
    /// If that is not possible.
    pub fn make_room(&self) {
        fs::remove_file(self.filler()).expect("it was filled");
        // Or the file is there again after a power cut.
        fs::File::open(self.mount_point()).and_then(|folder| folder.sync_all()).expect("the disk works");
    }
}

/// A disk that hangs. Drop it before its node: a process that waits for it cannot be killed.
#[derive(Debug)]
pub struct Frozen<'a>(&'a Disk);

impl Drop for Frozen<'_> {
    fn drop(&mut self) {
        let _ = command("xfs_io", &["-x", "-c", "thaw", &self.0.mount_point().to_string_lossy()]);
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        // A mount left by a failed test must not hold on to the loop device.
        let _ = self.unmount();
        let _ = command("losetup", &["--detach", &self.device]);
    }
}
