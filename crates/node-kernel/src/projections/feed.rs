//! The change feed, from the log to the bytes of each stream.
//!
//! One task, the [`shared`] feed, reads each change from the log and encodes it. It appends the event to every [`channel`] that wants it: a
//! channel has the recent events of one tenant and prefix, and [`audience`] finds them. The [`follower`] of a stream copies from its channel.
//!
//! A channel is only a cache of the log. A follower holds a position, and reads the log whenever its channel cannot continue from there. So a
//! slow client misses nothing, and nothing waits for it. Followers that are behind by the same pages share them in a [`backlog`].

mod audience;
mod backlog;
mod channel;
mod encoding;
pub(crate) mod follower;
#[cfg(test)]
mod laws;
pub(crate) mod origin;
pub(crate) mod reader_progress;
pub(crate) mod shared;
mod stream_lag;
