//! The program that a node runs, which it hands out as its client.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::pin::pin;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::{Stream, StreamExt as _, TryStreamExt as _, stream};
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
            let mut context = Context::new(&SHA256);
            let mut pieces = pin!(self.pieces());
            while let Some(piece) = pieces.try_next().await? {
                context.update(&piece);
            }
            Ok(context.finish())
        };
        self.sha256.get_or_try_init(hash).await
    }

    /// The bytes of the program, from its beginning.
    pub(crate) fn pieces(&self) -> impl Stream<Item = io::Result<Bytes>> + use<> {
        let file = Arc::clone(&self.file);
        let size = self.size;
        stream::iter((0..size).step_by(PIECE_BYTES)).then(move |offset| {
            let file = Arc::clone(&file);
            let mut piece = vec![0; PIECE_BYTES.min(usize::try_from(size - offset).unwrap_or(usize::MAX))];
            async move { spawn_blocking(move || file.read_exact_at(&mut piece, offset).map(|()| piece.into())).await? }
        })
    }
}
