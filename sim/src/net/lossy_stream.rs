//! A connection on which bytes come when the weather lets them, and in order.

use std::collections::VecDeque;
use std::io;
use std::mem::MaybeUninit;
use std::net::{IpAddr, SocketAddr};
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::{Buf as _, Bytes};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::{Sleep, sleep};
use turmoil::net::TcpStream;

use super::Weather;
use super::outages::Transmission;
use crate::clock::now;

/// No more than this waits to be read: then the sender waits.
const WAITING_MAX: usize = 256;

/// What is read at a time.
const CHUNK: usize = 16 << 10;

/// The retransmission timeout of Linux doubles up to this.
const TIMEOUT_MAX: Duration = Duration::from_secs(120);

#[derive(Debug)]
enum Segment {
    Data(Bytes),
    Close,
    Reset(io::Error),
}

/// The sender's state while a cut drops the first segment that waits.
#[derive(Debug, Clone, Copy)]
struct Retransmitting {
    since: Duration,
    timeout: Duration,
}

/// A stream that is delayed by the loss, the bandwidth and the cuts of its link.
#[derive(Debug)]
pub struct Shaped {
    stream: TcpStream,
    weather: Weather,
    here: IpAddr,
    there: IpAddr,
    /// What turmoil has delivered, in order, and the time of the run at which it is due.
    waiting: VecDeque<(Duration, Segment)>,
    retransmitting: Option<Retransmitting>,
    sleep: Option<Pin<Box<Sleep>>>,
    /// Ends when the other side reads again.
    window_opens: Option<Pin<Box<Sleep>>>,
    has_ended: bool,
}

impl Shaped {
    pub(crate) fn new(stream: TcpStream, weather: &Weather) -> io::Result<Self> {
        let (here, there) = (stream.local_addr()?.ip(), stream.peer_addr()?.ip());
        Ok(Self {
            stream,
            weather: weather.clone(),
            here,
            there,
            waiting: VecDeque::new(),
            retransmitting: None,
            sleep: None,
            window_opens: None,
            has_ended: false,
        })
    }

    pub(super) fn is_cut(&self) -> bool {
        self.weather.is_cut(self.here, self.there)
    }

    pub(crate) fn local_address(&self) -> io::Result<SocketAddr> {
        self.stream.local_addr()
    }

    /// Ready unless the other side has stopped reading. turmoil alone would buffer thousands of segments.
    fn poll_window(&mut self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let closed_until = self.weather.outages().window_closed_until(self.stream.peer_addr()?);
        if let Some(until) = closed_until {
            let opens = self.window_opens.get_or_insert_with(|| Box::pin(sleep(until.saturating_sub(now()))));
            ready!(opens.as_mut().poll(context));
        }
        self.window_opens = None;
        Poll::Ready(Ok(()))
    }

    /// Takes in what has arrived.
    fn take_in(&mut self, context: &mut Context<'_>) {
        // Of no connection: a hundred nodes have tens of thousands of them.
        let mut space = [MaybeUninit::uninit(); CHUNK];
        while !self.has_ended && self.waiting.len() < WAITING_MAX {
            let mut buffer = ReadBuf::uninit(&mut space);
            let segment = match Pin::new(&mut self.stream).poll_read(context, &mut buffer) {
                Poll::Pending => return,
                Poll::Ready(Err(error)) => Segment::Reset(error),
                Poll::Ready(Ok(())) if buffer.filled().is_empty() => Segment::Close,
                Poll::Ready(Ok(())) => Segment::Data(Bytes::copy_from_slice(buffer.filled())),
            };
            let mut due = now();
            match &segment {
                Segment::Data(bytes) => due += self.weather.delay(self.there, self.here, bytes.len(), due),
                Segment::Close | Segment::Reset(_) => self.has_ended = true,
            }
            self.waiting.push_back((due, segment));
        }
    }

    /// Ready once the first segment has got through, or if none waits.
    fn poll_first(&mut self, context: &mut Context<'_>) -> Poll<()> {
        while let Some((due, _)) = self.waiting.front_mut() {
            if *due > now() {
                let sleep = self.sleep.get_or_insert_with(|| Box::pin(sleep(*due - now())));
                ready!(sleep.as_mut().poll(context));
            }
            self.sleep = None;
            let retransmitting = self.retransmitting.take();
            let dropped_since = retransmitting.map(|state| state.since);
            let transmission = self.weather.outages().transmit(self.there, self.here, *due, dropped_since);
            match transmission {
                Transmission::Arrives => break,
                Transmission::Dropped => {
                    let timeout = match retransmitting {
                        Some(state) => (state.timeout * 2).min(TIMEOUT_MAX),
                        None => self.weather.retransmission_timeout(self.there, self.here),
                    };
                    self.retransmitting = Some(Retransmitting { since: dropped_since.unwrap_or(*due), timeout });
                    *due += timeout;
                }
                Transmission::Forgotten => {
                    self.waiting = [(*due, Segment::Reset(io::ErrorKind::ConnectionReset.into()))].into();
                    self.has_ended = true;
                }
            }
        }
        Poll::Ready(())
    }
}

impl AsyncRead for Shaped {
    fn poll_read(self: Pin<&mut Self>, context: &mut Context<'_>, into: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        this.take_in(context);
        ready!(this.poll_first(context));
        match this.waiting.pop_front() {
            None if !this.has_ended => Poll::Pending,
            None | Some((_, Segment::Close)) => Poll::Ready(Ok(())),
            Some((_, Segment::Reset(error))) => Poll::Ready(Err(error)),
            Some((due, Segment::Data(mut bytes))) => {
                let part = bytes.len().min(into.remaining());
                into.put_slice(&bytes[..part]);
                bytes.advance(part);
                if !bytes.is_empty() {
                    this.waiting.push_front((due, Segment::Data(bytes)));
                } else if let Some((next_due, _)) = this.waiting.front_mut() {
                    // The segments behind a retransmitted one follow it at once.
                    *next_due = due.max(*next_due);
                }
                Poll::Ready(Ok(()))
            }
        }
    }
}

impl AsyncWrite for Shaped {
    fn poll_write(self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let this = self.get_mut();
        ready!(this.poll_window(context))?;
        match ready!(Pin::new(&mut this.stream).poll_write(context, bytes)) {
            // The reset that turmoil has delivered would not have crossed the cut.
            Err(_) if this.is_cut() => Poll::Ready(Ok(bytes.len())),
            written => Poll::Ready(written),
        }
    }

    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().stream).poll_flush(context)
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().stream).poll_shutdown(context)
    }
}
