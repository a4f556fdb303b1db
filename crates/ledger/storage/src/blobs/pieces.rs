//! The hashes of a file's pieces: with them a piece is checked before it is sent, without reading the rest of the file.
//!
//! BLAKE3 hashes a file as a binary tree (section 2.1 of its paper). The hashes of all pieces of 256 KiB are one level of this tree, and the
//! digest is its root. So these hashes need no trust: they are right if they lead to the digest. They take 32 bytes for each piece. A file of
//! one piece needs none, as its digest is the hash of the piece.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::sync::Arc;

use blake3::Hasher;
use blake3::hazmat::{ChainingValue, HasherExt as _, Mode, merge_subtrees_non_root, merge_subtrees_root};
use plimsoll_domain::digest::Digest;
use rustix::io::Errno;

/// The length of a piece. Each download holds one in memory. It is a power of two, or a piece would be no part of BLAKE3's tree.
pub const PIECE_BYTES: u64 = 256 << 10;

const HASH_BYTES: usize = 32;

/// The hashes of a file's pieces, verified against its digest.
#[derive(Debug, Clone)]
pub struct PieceHashes {
    digest: Digest,
    size: u64,
    /// Empty for a file of one piece.
    hashes: Arc<[ChainingValue]>,
}

impl PieceHashes {
    /// Those of a file that is no longer than a piece; `None` for a longer one.
    pub fn of_one_piece(digest: &Digest, size: u64) -> Option<Self> {
        (size <= PIECE_BYTES).then(|| Self { digest: *digest, size, hashes: Arc::default() })
    }

    /// Reads the hashes of a file; `None` where they do not lead to its digest.
    pub fn parse(digest: &Digest, size: u64, bytes: &[u8]) -> Option<Self> {
        if size <= PIECE_BYTES {
            return Self::of_one_piece(digest, size);
        }
        let (hashes, rest) = bytes.as_chunks::<HASH_BYTES>();
        let is_whole = rest.is_empty() && hashes.len() as u64 == size.div_ceil(PIECE_BYTES);
        (is_whole && root_of(hashes) == *digest).then(|| Self { digest: *digest, size, hashes: hashes.into() })
    }

    /// As [`PieceHashes::parse`] reads them.
    pub fn to_bytes(&self) -> Vec<u8> {
        self.hashes.concat()
    }

    pub const fn digest(&self) -> &Digest {
        &self.digest
    }

    pub const fn size(&self) -> u64 {
        self.size
    }

    /// Where the piece with a byte begins and ends.
    pub fn piece_at(&self, at: u64) -> (u64, u64) {
        let from = at - at % PIECE_BYTES;
        (from, (from + PIECE_BYTES).min(self.size))
    }

    /// Reads the piece with a byte, and checks it.
    ///
    /// # Errors
    /// [`io::ErrorKind::InvalidData`] where it has other bytes than it had; [`io::ErrorKind::UnexpectedEof`] where the file is shorter.
    pub fn read(&self, file: &File, at: u64) -> io::Result<Vec<u8>> {
        let (from, to) = self.piece_at(at);
        let mut piece = vec![0; usize::try_from(to - from).map_err(io::Error::other)?];
        file.read_exact_at(&mut piece, from)?;
        if self.is_right(from, &piece) {
            return Ok(piece);
        }
        Err(io::Error::new(io::ErrorKind::InvalidData, "the file is damaged"))
    }

    /// Like [`PieceHashes::read`], but never waits for the disk. `None` unless the system has all of the piece in memory, and it is right.
    pub fn read_cached(&self, file: &File, at: u64) -> Option<Vec<u8>> {
        let (from, to) = self.piece_at(at);
        read_without_waiting(file, from, usize::try_from(to - from).ok()?).filter(|piece| self.is_right(from, piece))
    }

    fn is_right(&self, from: u64, piece: &[u8]) -> bool {
        if self.hashes.is_empty() {
            return blake3::hash(piece).as_bytes() == self.digest.bytes();
        }
        let hash = Hasher::new().set_input_offset(from).update(piece).finalize_non_root();
        let number = usize::try_from(from / PIECE_BYTES).ok();
        number.and_then(|number| self.hashes.get(number)) == Some(&hash)
    }
}

#[cfg(target_os = "linux")]
fn read_without_waiting(file: &File, from: u64, length: usize) -> Option<Vec<u8>> {
    let mut bytes = vec![0; length];
    let flags = rustix::io::ReadWriteFlags::NOWAIT;
    let read = rustix::io::preadv2(file, &mut [io::IoSliceMut::new(&mut bytes)], from, flags);
    (read == Ok(length)).then_some(bytes)
}

#[cfg(not(target_os = "linux"))]
fn read_without_waiting(_: &File, _: u64, _: usize) -> Option<Vec<u8>> {
    None
}

/// Whether a file has other bytes than it had, or fewer.
pub fn is_damage(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::InvalidData | io::ErrorKind::UnexpectedEof)
}

/// Whether the disk cannot read a part of a file any more.
pub fn is_unreadable(error: &io::Error) -> bool {
    error.raw_os_error() == Some(Errno::IO.raw_os_error())
}

/// Hashes a file and its pieces in one pass.
#[derive(Debug, Clone, Default)]
pub struct PieceHasher {
    /// The pieces that are whole, and have others after them.
    hashes: Vec<ChainingValue>,
    /// The last piece, and how many bytes it has.
    last: Hasher,
    filled: u64,
}

impl PieceHasher {
    pub fn update(&mut self, mut bytes: &[u8]) {
        while !bytes.is_empty() {
            // Not before: the only piece of a file is hashed as the root.
            if self.filled == PIECE_BYTES {
                self.hashes.push(self.last.finalize_non_root());
                self.last = Hasher::new();
                self.last.set_input_offset(self.hashes.len() as u64 * PIECE_BYTES);
                self.filled = 0;
            }
            let room = usize::try_from(PIECE_BYTES - self.filled).unwrap_or(usize::MAX);
            let (now, later) = bytes.split_at(room.min(bytes.len()));
            self.last.update(now);
            self.filled += now.len() as u64;
            bytes = later;
        }
    }

    /// The digest of all bytes, which is in the answer.
    pub fn finish(mut self) -> (Digest, PieceHashes) {
        let size = self.hashes.len() as u64 * PIECE_BYTES + self.filled;
        let digest = if self.hashes.is_empty() {
            Digest::new(*self.last.finalize().as_bytes())
        } else {
            self.hashes.push(self.last.finalize_non_root());
            root_of(&self.hashes)
        };
        (digest, PieceHashes { digest, size, hashes: self.hashes.into() })
    }
}

/// The digest of a file of two pieces or more.
fn root_of(hashes: &[ChainingValue]) -> Digest {
    let (left, right) = halves(hashes);
    Digest::new(*merge_subtrees_root(&merged(left), &merged(right), Mode::Hash).as_bytes())
}

fn merged(hashes: &[ChainingValue]) -> ChainingValue {
    match hashes {
        [one] => *one,
        _ => {
            let (left, right) = halves(hashes);
            merge_subtrees_non_root(&merged(left), &merged(right), Mode::Hash)
        }
    }
}

/// The left part of the tree has the most pieces that are a power of two, and leave one for the right part.
fn halves(hashes: &[ChainingValue]) -> (&[ChainingValue], &[ChainingValue]) {
    hashes.split_at(hashes.len().next_power_of_two() / 2)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hashed(bytes: &[u8], step: usize) -> (Digest, PieceHashes) {
        let mut hasher = PieceHasher::default();
        bytes.chunks(step).for_each(|bytes| hasher.update(bytes));
        hasher.finish()
    }

    #[test]
    fn the_hashes_of_pieces_lead_to_the_digest() {
        let piece = usize::try_from(PIECE_BYTES).unwrap();
        let bytes: Vec<u8> = (0..piece * 9 + 5).map(|at| u8::try_from(at / 7 % 251).unwrap()).collect();
        for length in [0, 1, piece - 1, piece, piece + 1, 2 * piece, 3 * piece, 5 * piece + 9, 8 * piece, bytes.len()] {
            let bytes = &bytes[..length];
            let (digest, hashes) = hashed(bytes, 100_003);
            assert_eq!(digest, Digest::of(bytes), "{length} bytes");
            let read = PieceHashes::parse(&digest, length as u64, &hashes.to_bytes()).unwrap();
            for (number, piece_bytes) in bytes.chunks(piece).enumerate() {
                let from = (number * piece) as u64;
                assert!(read.is_right(from, piece_bytes));
                let mut damaged = piece_bytes.to_vec();
                damaged[piece_bytes.len() / 2] ^= 1;
                assert!(!read.is_right(from, &damaged));
                assert!(length <= piece || !read.is_right(from + PIECE_BYTES, piece_bytes), "it is of another place");
            }
        }
    }

    #[test]
    fn a_piece_in_memory_is_checked_too() {
        let (file, bytes) = (tempfile::tempfile().unwrap(), vec![7; 700 << 10]);
        let (_, hashes) = hashed(&bytes, 1 << 20);
        file.write_all_at(&bytes[..600 << 10], 0).unwrap();
        file.write_all_at(&[8], 300 << 10).unwrap();
        // Not every file system can read without waiting.
        assert_eq!(hashes.read_cached(&file, 5), read_without_waiting(&file, 0, 256 << 10));
        assert!(hashes.read_cached(&file, PIECE_BYTES).is_none(), "it is damaged");
        assert!(hashes.read_cached(&file, 2 * PIECE_BYTES).is_none(), "it is cut short");
    }

    #[test]
    fn hashes_that_do_not_lead_to_the_digest_are_refused() {
        let (digest, hashes) = hashed(&vec![7; 700 << 10], 1 << 20);
        let (bytes, size) = (hashes.to_bytes(), 700 << 10);
        assert!(PieceHashes::parse(&digest, size, &bytes).is_some());
        let mut damaged = bytes.clone();
        damaged[40] ^= 1;
        for wrong in [&damaged, &bytes[..64], &bytes[..95], &[]] {
            assert!(PieceHashes::parse(&digest, size, wrong).is_none());
        }
        assert!(PieceHashes::parse(&Digest::of(b"other"), size, &bytes).is_none());
    }
}
