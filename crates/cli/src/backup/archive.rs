//! One backup in a tar file. Unpacked, it is a folder of backups.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Seek as _};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use tar::{Builder, Header};
use tempfile::NamedTempFile;

use super::folder::{parent_of, persist};

/// The unit of a tar file, and the size of a header.
const BLOCK_BYTES: u64 = 512;

pub(super) struct Archive {
    file: File,
    /// The offset and the size of each member.
    members: RefCell<BTreeMap<String, (u64, usize)>>,
    /// While it is written: its temporary file, and the name that it will get.
    writing: Option<(RefCell<Builder<NamedTempFile>>, PathBuf)>,
}

impl Archive {
    pub(super) fn create(path: &Path) -> io::Result<Self> {
        let temporary = NamedTempFile::with_prefix_in(".plimsoll-backup-", parent_of(path))?;
        let file = temporary.reopen()?;
        Ok(Self {
            file,
            members: RefCell::default(),
            writing: Some((RefCell::new(Builder::new(temporary)), path.to_path_buf())),
        })
    }

    pub(super) fn open(path: &Path) -> io::Result<Self> {
        let (file, mut members) = (File::open(path)?, BTreeMap::new());
        let length = file.metadata()?.len();
        for entry in tar::Archive::new(&file).entries_with_seek()? {
            let entry = entry?;
            let size = usize::try_from(entry.size())
                .ok()
                .filter(|_| entry.size() <= length)
                .ok_or(io::ErrorKind::UnexpectedEof)?;
            let name = entry.path()?.to_string_lossy().trim_start_matches("./").to_owned();
            members.insert(name, (entry.raw_file_position(), size));
        }
        Ok(Self { file, members: RefCell::new(members), writing: None })
    }

    pub(super) fn list(&self, folder: &str) -> Vec<String> {
        let members = self.members.borrow();
        members.keys().filter_map(|name| Some(name.strip_prefix(folder)?.strip_prefix('/')?.to_owned())).collect()
    }

    pub(super) fn get(&self, name: &str) -> io::Result<Vec<u8>> {
        let (offset, size) = *self.members.borrow().get(name).ok_or(io::ErrorKind::NotFound)?;
        let mut bytes = vec![0; size];
        self.file.read_exact_at(&mut bytes, offset)?;
        Ok(bytes)
    }

    /// The name has to fit into one header, as those of a repository do.
    pub(super) fn put(&self, name: &str, bytes: &[u8]) -> io::Result<()> {
        let mut builder = self.writing.as_ref().ok_or(io::ErrorKind::ReadOnlyFilesystem)?.0.borrow_mut();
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
        let Some((builder, path)) = self.writing else { return Ok(()) };
        let path = if is_complete { path } else { path.with_extension("incomplete.tar") };
        persist(builder.into_inner().into_inner()?, &path)
    }
}
