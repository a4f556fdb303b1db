//! The standard streams, which block even if another process has made them non-blocking.
//!
//! Node.js does that to the pipes that it shares with its child processes. The flag is shared too, so it is left as it is.

use std::io::{self, Read, Write};
use std::os::fd::AsFd;

use rustix::event::{PollFd, PollFlags, poll};
use rustix::io::retry_on_intr;

pub(crate) fn stdin() -> Blocking<io::Stdin> {
    Blocking(io::stdin())
}

pub(crate) fn stdout() -> Blocking<io::Stdout> {
    Blocking(io::stdout())
}

pub(crate) fn stderr() -> Blocking<io::Stderr> {
    Blocking(io::stderr())
}

/// Waits until its stream is ready, instead of failing with [`io::ErrorKind::WouldBlock`].
pub(crate) struct Blocking<Stream>(pub(crate) Stream);

impl<Stream: AsFd> Blocking<Stream> {
    fn when_ready<Done>(
        &mut self,
        readiness: PollFlags,
        mut attempt: impl FnMut(&mut Stream) -> io::Result<Done>,
    ) -> io::Result<Done> {
        loop {
            match attempt(&mut self.0) {
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                    retry_on_intr(|| poll(&mut [PollFd::new(&self.0, readiness)], None))?;
                }
                result => return result,
            }
        }
    }
}

impl<Stream: Read + AsFd> Read for Blocking<Stream> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.when_ready(PollFlags::IN, |stream| stream.read(buffer))
    }
}

impl<Stream: Write + AsFd> Write for Blocking<Stream> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.when_ready(PollFlags::OUT, |stream| stream.write(bytes))
    }

    fn flush(&mut self) -> io::Result<()> {
        self.when_ready(PollFlags::OUT, Write::flush)
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::net::UnixStream;
    use std::thread;

    use super::*;

    fn non_blocking_pair() -> (Blocking<UnixStream>, Blocking<UnixStream>) {
        let (one, other) = UnixStream::pair().unwrap();
        one.set_nonblocking(true).unwrap();
        other.set_nonblocking(true).unwrap();
        (Blocking(one), Blocking(other))
    }

    #[test]
    fn more_bytes_than_a_buffer_holds_arrive_whole() {
        let (mut writer, mut reader) = non_blocking_pair();
        let sent = Vec::from_iter((0..=u8::MAX).cycle().take(4 << 20));
        let mut received = Vec::new();
        thread::scope(|scope| {
            let sent = &sent;
            scope.spawn(move || writer.write_all(sent).unwrap());
            reader.read_to_end(&mut received).unwrap();
        });
        assert!(received == sent);
    }

    #[test]
    fn a_writer_stops_waiting_when_the_reader_leaves() {
        let (mut writer, mut reader) = non_blocking_pair();
        let writing = thread::spawn(move || writer.write_all(&vec![0; 4 << 20]));
        reader.read_exact(&mut [0]).unwrap();
        drop(reader);
        assert_ne!(writing.join().unwrap().unwrap_err().kind(), io::ErrorKind::WouldBlock);
    }
}
