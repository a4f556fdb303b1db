//! The end of a build's output, as text. Bytes that are not UTF-8 become U+FFFD, and offsets count the bytes of the text.

use std::io::{ErrorKind, Read};

use tokio::sync::watch;

/// As much as the nodes keep.
pub(super) const KEPT_BYTES_MAX: usize = 1 << 20;

/// The output in one renewal, which has to arrive within a quarter of the lease on a slow link too.
pub(super) const CHUNK_BYTES_MAX: usize = 64 << 10;

/// The output of one build. Clones share it.
#[derive(Clone, Default)]
pub(super) struct Output(watch::Sender<Tail>);

#[derive(Default)]
struct Tail {
    /// Up to twice [`KEPT_BYTES_MAX`], so that it is seldom moved.
    text: String,
    /// The offset of `text` in the whole output.
    offset: u64,
}

impl Output {
    /// Reads `source` to its end, and passes each piece to `echo` too. This blocks.
    pub(super) fn capture(&self, mut source: impl Read, echo: impl Fn(&str)) {
        let emit = |bytes: &[u8]| {
            if !bytes.is_empty() {
                let text = String::from_utf8_lossy(bytes);
                self.push(&text);
                echo(&text);
            }
        };
        let mut buffer = vec![0; CHUNK_BYTES_MAX];
        let mut held = 0;
        loop {
            let filled = match source.read(&mut buffer[held..]) {
                Err(error) if error.kind() == ErrorKind::Interrupted => continue,
                Ok(0) | Err(_) => return emit(&buffer[..held]),
                Ok(count) => held + count,
            };
            // Up to three invalid bytes at the end may be a character that the next read completes.
            held = buffer[..filled].utf8_chunks().last().map_or(0, |chunk| chunk.invalid().len());
            emit(&buffer[..filled - held]);
            buffer.copy_within(filled - held..filled, 0);
        }
    }

    pub(super) fn push(&self, text: &str) {
        self.0.send_modify(|tail| {
            tail.text.push_str(text);
            if tail.text.len() > 2 * KEPT_BYTES_MAX {
                let dropped = tail.start_of_last(KEPT_BYTES_MAX);
                tail.text.drain(..dropped);
                tail.offset += dropped as u64;
            }
        });
    }

    /// The end of the output.
    pub(super) fn last(&self, bytes_max: usize) -> String {
        let tail = self.0.borrow();
        tail.text[tail.start_of_last(bytes_max)..].to_owned()
    }

    /// The chunk after one that ended at `offset`, with its own offset. It skips output that is no longer kept.
    pub(super) fn chunk_from(&self, offset: u64) -> (u64, String) {
        let tail = self.0.borrow();
        let wanted = usize::try_from(offset.saturating_sub(tail.offset)).unwrap_or(tail.text.len());
        let start = wanted.max(tail.start_of_last(KEPT_BYTES_MAX));
        let end = tail.text.floor_char_boundary(start + CHUNK_BYTES_MAX);
        (tail.offset + start as u64, tail.text[start..end].to_owned())
    }

    /// Waits for output after `offset`.
    pub(super) async fn grown_beyond(&self, offset: u64) {
        // The channel cannot close: this is a sender.
        let _ = self.0.subscribe().wait_for(|tail| tail.offset + tail.text.len() as u64 > offset).await;
    }
}

impl Tail {
    fn start_of_last(&self, bytes_max: usize) -> usize {
        self.text.ceil_char_boundary(self.text.len().saturating_sub(bytes_max))
    }
}

#[cfg(test)]
mod tests {
    use std::io;

    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn the_last_mebibyte_is_kept_and_streamed_in_whole_characters() {
        let (output, whole) = (Output::default(), "€".repeat(2 * KEPT_BYTES_MAX) + "end");
        output.capture(whole.as_bytes(), |_| assert!(output.0.borrow().text.len() <= 2 * KEPT_BYTES_MAX));
        let (mut acknowledged, mut streamed) = (0, String::new());
        while acknowledged < whole.len() as u64 {
            let (offset, chunk) = output.chunk_from(acknowledged);
            assert!((1..=CHUNK_BYTES_MAX).contains(&chunk.len()));
            acknowledged = offset + chunk.len() as u64;
            streamed += &chunk;
        }
        assert_eq!(streamed.len(), KEPT_BYTES_MAX - 1);
        assert!(whole.ends_with(&streamed) && streamed == output.last(KEPT_BYTES_MAX));
    }

    proptest! {
        #[test]
        fn the_text_does_not_depend_on_how_reads_split_the_bytes(
            parts in vec(prop_oneof![".{0,4}".prop_map(String::into_bytes), vec(any::<u8>(), 0..4)], 0..8),
            read_size in 1..6_usize,
        ) {
            let (bytes, output) = (parts.concat(), Output::default());
            let empty: Box<dyn Read> = Box::new(io::empty());
            output.capture(bytes.chunks(read_size).fold(empty, |source, read| Box::new(source.chain(read))), |_| {});
            prop_assert_eq!(output.last(KEPT_BYTES_MAX), String::from_utf8_lossy(&bytes));
        }
    }
}
