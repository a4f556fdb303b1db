//! One backup in a tar file. Unpacked, it is a folder of backups.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{self, Seek as _};
use std::os::unix::fs::{FileExt as _, MetadataExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};

use tar::{Builder, Header};
use tempfile::TempPath;

use super::folder::{parent_of, persist};
use super::listed::Listed;

/// The unit of a tar file, and the size of a header.
const BLOCK_BYTES: u64 = 512;

/// The first bytes of compressed files.
const COMPRESSIONS: [(&[u8], &str); 5] = [
    (b"\x1f\x8b", "gzip"),
    (b"\x28\xb5\x2f\xfd", "zstd"),
    (b"\xfd7zXZ", "xz"),
    (b"BZh", "bzip2"),
    (b"PK\x03\x04", "zip"),
];

/// The offset and the size of each member.
type Members = BTreeMap<String, (u64, usize)>;

pub(super) struct Archive {
    /// First, so that the temporary file is removed while it is still locked.
    writing: Option<Writing>,
    file: File,
    members: RefCell<Members>,
}

struct Writing {
    temporary: TempPath,
    builder: RefCell<Builder<File>>,
    /// The name that the file will get.
    path: PathBuf,
}

impl Archive {
    /// The temporary file has a fixed name, so that it replaces what a killed backup has left. Fails with `WouldBlock` if another backup
    /// has it.
    pub(super) fn create(path: &Path) -> io::Result<Self> {
        let name: OsString =
            [".".as_ref(), path.file_name().unwrap_or_default(), ".partial".as_ref()].into_iter().collect();
        let temporary = parent_of(path).join(name);
        let file = File::options().create(true).truncate(false).read(true).write(true).mode(0o600).open(&temporary)?;
        file.try_lock()?;
        // The other backup may have finished between those two calls. Then this file is its archive.
        if fs::symlink_metadata(&temporary).map(|named| named.ino()).ok() != Some(file.metadata()?.ino()) {
            return Err(io::ErrorKind::WouldBlock.into());
        }
        file.set_len(0)?;
        let builder = RefCell::new(Builder::new(file.try_clone()?));
        let writing = Writing { temporary: TempPath::try_from_path(temporary)?, builder, path: path.to_path_buf() };
        Ok(Self { writing: Some(writing), file, members: RefCell::default() })
    }

    pub(super) fn open(path: &Path) -> io::Result<Self> {
        let file = File::open(path)?;
        let mut start = [0; 8];
        file.read_at(&mut start, 0)?;
        if let Some((_, program)) = COMPRESSIONS.iter().find(|(magic, _)| start.starts_with(magic)) {
            return Err(io::Error::other(format!("it is compressed with {program}: decompress it first")));
        }
        // The library's message quotes the bytes that it does not understand.
        let members = read_members(&file).map_err(|error| match error.raw_os_error() {
            Some(_) => error,
            None => io::Error::other("it is not a tar file, or it is damaged or truncated"),
        })?;
        Ok(Self { writing: None, file, members: RefCell::new(below_root(members)?) })
    }

    pub(super) fn list(&self, folder: &str) -> Vec<Listed> {
        let listed = |(name, (_, size)): (&String, &(u64, usize))| {
            let name = name.strip_prefix(folder)?.strip_prefix('/')?.to_owned();
            Some(Listed { name, bytes: *size as u64, written_at: 0 })
        };
        self.members.borrow().iter().filter_map(listed).collect()
    }

    pub(super) fn get(&self, name: &str) -> io::Result<Vec<u8>> {
        let (offset, size) = *self.members.borrow().get(name).ok_or(io::ErrorKind::NotFound)?;
        let mut bytes = vec![0; size];
        self.file.read_exact_at(&mut bytes, offset)?;
        Ok(bytes)
    }

    /// The name has to fit into one header, as those of a repository do.
    pub(super) fn put(&self, name: &str, bytes: &[u8]) -> io::Result<()> {
        let mut builder = self.writing.as_ref().ok_or(io::ErrorKind::ReadOnlyFilesystem)?.builder.borrow_mut();
        let offset = builder.get_mut().stream_position()? + BLOCK_BYTES;
        let mut header = Header::new_ustar();
        header.set_path(name)?;
        header.set_size(bytes.len() as u64);
        header.set_mode(0o600);
        header.set_uid(0);
        header.set_gid(0);
        header.set_cksum();
        builder.append(&header, bytes)?;
        self.members.borrow_mut().insert(name.to_owned(), (offset, bytes.len()));
        Ok(())
    }

    /// A backup that lacks files is named `….incomplete.tar`: the one that it would replace may have their last copies.
    pub(super) fn close(self, is_complete: bool) -> io::Result<()> {
        let Some(Writing { temporary, builder, path }) = self.writing else { return Ok(()) };
        let path = if is_complete { path } else { incomplete_path(&path) };
        persist(&builder.into_inner().into_inner()?, temporary, &path)
    }
}

pub(super) fn incomplete_path(path: &Path) -> PathBuf {
    path.with_extension("incomplete.tar")
}

fn read_members(file: &File) -> io::Result<Members> {
    let length = file.metadata()?.len();
    let mut members = Members::new();
    for entry in tar::Archive::new(file).entries_with_seek()? {
        let entry = entry?;
        let size = usize::try_from(entry.size()).ok().filter(|_| entry.size() <= length);
        let name = entry.path()?.to_string_lossy().into_owned();
        members.insert(name, (entry.raw_file_position(), size.ok_or(io::ErrorKind::UnexpectedEof)?));
    }
    Ok(members)
}

/// If `tar` has packed a folder of backups, each name begins with the path of that folder.
fn below_root(members: Members) -> io::Result<Members> {
    let manifests = members.keys().filter(|name| Path::new(name).extension().is_some_and(|ending| ending == "json"));
    let roots: BTreeSet<&str> = manifests.filter_map(|name| name.rsplit_once('/')?.0.strip_suffix("backups")).collect();
    match Vec::from_iter(roots)[..] {
        [] => Ok(members),
        [root] => {
            Ok(members.iter().filter_map(|(name, place)| Some((name.strip_prefix(root)?.to_owned(), *place))).collect())
        }
        _ => Err(io::Error::other("it has several folders of backups: unpack it, and name one of them")),
    }
}
