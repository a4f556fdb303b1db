//! The program that a node runs, which it hands out as its client.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::sync::Arc;

use bytes::Bytes;
use ring::digest::{Context, Digest, SHA256};
use tokio::sync::OnceCell;
use tokio::task::spawn_blocking;

const PIECE_BYTES: usize = 256 << 10;

/// The file stays open, so an upgrade that replaces it on the disk does not change what the running node hands out.
#[derive(Debug)]
pub(crate) struct OwnProgram {
    file: Arc<File>,
    pub(crate) size: u64,
    sha256: OnceCell<Digest>,
}

impl OwnProgram {
    pub(crate) fn open() -> io::Result<Self> {
        let file = File::open("/proc/self/exe").or_else(|_| File::open(std::env::current_exe()?))?;
        Ok(Self { size: file.metadata()?.len(), file: Arc::new(file), sha256: OnceCell::new() })
    }

    /// Computed at the first request.
    pub(crate) async fn sha256(&self) -> io::Result<&Digest> {
        let hash = async || {
            let (mut context, mut offset) = (Context::new(&SHA256), 0);
            while offset < self.size {
                let piece = self.piece(offset).await?;
                context.update(&piece);
                offset += piece.len() as u64;
            }
            Ok(context.finish())
        };
        self.sha256.get_or_try_init(hash).await
    }

    /// The next bytes from an offset before the end.
    pub(crate) async fn piece(&self, offset: u64) -> io::Result<Bytes> {
        let file = Arc::clone(&self.file);
        let mut piece = vec![0; PIECE_BYTES.min(usize::try_from(self.size - offset).unwrap_or(usize::MAX))];
        spawn_blocking(move || file.read_exact_at(&mut piece, offset).map(|()| piece.into())).await?
    }
}
