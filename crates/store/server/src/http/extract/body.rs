//! Bodies that are read whole: of a known media type, of bounded size, within a deadline, and within the memory for all bodies.

use std::time::Duration;

use axum::body::Body;
use bytes::Bytes;
use http::{HeaderMap, HeaderValue, header};
use http_body_util::BodyExt;
use plimsoll_wire::problem::Kind;

use crate::http::body_memory::{BodyReservation, FREE_BYTES, overloaded};
use crate::http::error::ApiError;

/// The largest body that is read whole.
pub const BODY_BYTES_MAX: usize = 1 << 20;

/// A body that takes longer keeps memory busy for little: 1 MiB in this time is 100 KiB a second.
const BODY_TIME_MAX: Duration = Duration::from_secs(10);

/// How long nothing of a body may come where others need the memory that it takes.
const PAUSE_MAX: Duration = Duration::from_secs(1);

/// The media type that a route accepts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MediaType {
    Json,
    /// A part of a JSON object (RFC 7396); JSON is taken for one too.
    MergePatch,
    Ndjson,
}

impl MediaType {
    pub const fn text(self) -> &'static str {
        match self {
            Self::Json => "application/json",
            Self::MergePatch => "application/merge-patch+json",
            Self::Ndjson => "application/x-ndjson",
        }
    }
}

/// Refuses a body of another media type, of another charset than UTF-8, or with a content coding.
pub fn check_media_type(headers: &HeaderMap, wanted: MediaType) -> Result<(), ApiError> {
    let refused = |detail: String| Err(ApiError::new(Kind::UnsupportedMediaType, detail));
    let value = headers.get(header::CONTENT_TYPE).and_then(|value| value.to_str().ok()).unwrap_or_default();
    let mut parts = value.split(';');
    let is_wanted = parts.next().is_some_and(|essence| {
        let is = |wanted: MediaType| essence.trim().eq_ignore_ascii_case(wanted.text());
        is(wanted) || (wanted == MediaType::MergePatch && is(MediaType::Json))
    });
    let is_utf8 = parts.all(|parameter| match parameter.split_once('=') {
        Some((name, value)) if name.trim().eq_ignore_ascii_case("charset") => {
            value.trim().trim_matches('"').eq_ignore_ascii_case("utf-8")
        }
        _ => true,
    });
    if !is_wanted || !is_utf8 {
        return refused(format!("the body must be {0}: send `Content-Type: {0}`, in UTF-8", wanted.text()));
    }
    let is_plain = |value: &HeaderValue| value.as_bytes().eq_ignore_ascii_case(b"identity");
    if !headers.get_all(header::CONTENT_ENCODING).iter().all(is_plain) {
        return refused("the body must not be compressed".to_owned());
    }
    Ok(())
}

/// Reads a whole body of JSON. One that is announced to be too large is not begun.
pub async fn read_whole(room: BodyReservation, headers: &HeaderMap, body: Body) -> Result<Bytes, ApiError> {
    check_media_type(headers, MediaType::Json)?;
    read_up_to(BODY_BYTES_MAX, room, headers, body).await
}

/// How long a body is, if its request says so.
pub fn announced_bytes(headers: &HeaderMap) -> Option<u64> {
    headers.get(header::CONTENT_LENGTH)?.to_str().ok()?.parse().ok()
}

/// Reads a whole body of at most `bytes_max`. It takes its memory from `room` until the last part of it is dropped.
pub async fn read_up_to(
    bytes_max: usize,
    room: BodyReservation,
    headers: &HeaderMap,
    body: Body,
) -> Result<Bytes, ApiError> {
    let announced = announced_bytes(headers).map(|bytes| usize::try_from(bytes).unwrap_or(usize::MAX));
    if announced.is_some_and(|bytes| bytes > bytes_max) {
        return Err(too_large(bytes_max));
    }
    let whole = Whole { text: Vec::new(), room };
    let whole = whole.collect(bytes_max, announced.unwrap_or(bytes_max), body);
    tokio::time::timeout(BODY_TIME_MAX, whole).await.map_err(|_| {
        ApiError::new(Kind::SlowBody, format!("the body did not arrive within {} seconds", BODY_TIME_MAX.as_secs()))
    })?
}

/// A body of several frames, in the memory that it takes.
struct Whole {
    text: Vec<u8>,
    room: BodyReservation,
}

impl AsRef<[u8]> for Whole {
    fn as_ref(&self) -> &[u8] {
        &self.text
    }
}

impl Whole {
    /// Collects a body of about `expected` bytes. The usual one is one frame, which is not copied.
    async fn collect(mut self, bytes_max: usize, expected: usize, mut body: Body) -> Result<Bytes, ApiError> {
        let mut first = Bytes::new();
        while let Some(data) = self.next(&mut body).await? {
            if first.len().max(self.text.len()) + data.len() > bytes_max {
                return Err(too_large(bytes_max));
            }
            if first.is_empty() {
                first = data;
                continue;
            }
            if self.text.is_empty() {
                self.push(&first, expected)?;
            }
            self.push(&data, expected)?;
        }
        Ok(if self.text.is_empty() { first } else { Bytes::from_owner(self) })
    }

    fn push(&mut self, data: &[u8], expected: usize) -> Result<(), ApiError> {
        let bytes = self.text.len() + data.len();
        if bytes > self.text.capacity() {
            let capacity = (2 * self.text.capacity()).min(expected).max(bytes);
            if capacity > FREE_BYTES {
                self.room.grow_to(capacity)?;
            }
            self.text.reserve_exact(capacity - self.text.len());
        }
        self.text.extend_from_slice(data);
        Ok(())
    }

    /// The next chunk of the body.
    async fn next(&self, body: &mut Body) -> Result<Option<Bytes>, ApiError> {
        loop {
            let frame = match self.text.is_empty() {
                true => body.frame().await,
                false => match tokio::time::timeout(PAUSE_MAX, body.frame()).await {
                    Ok(frame) => frame,
                    Err(_) if self.room.is_scarce() => {
                        return Err(overloaded("the body has stalled, and other requests need its memory"));
                    }
                    Err(_) => continue,
                },
            };
            match frame.transpose().map_err(|_| unreadable())?.map(http_body::Frame::into_data) {
                None => return Ok(None),
                Some(Ok(data)) => return Ok(Some(data)),
                // Trailers say nothing.
                Some(Err(_)) => {}
            }
        }
    }
}

fn too_large(bytes_max: usize) -> ApiError {
    ApiError::new(Kind::TooLarge, format!("the body may have at most {bytes_max} bytes"))
}

/// The connection broke within the body, or the body's framing is not HTTP.
pub(crate) fn unreadable() -> ApiError {
    ApiError::new(Kind::BadRequest, "the body ended early")
}

#[cfg(test)]
mod tests {
    use futures_util::{StreamExt as _, stream};
    use plimsoll_domain::id::TenantId;
    use tokio::time;

    use super::*;
    use crate::http::body_memory::BodyMemory;

    fn headers(content_type: &'static str) -> HeaderMap {
        HeaderMap::from_iter([(header::CONTENT_TYPE, HeaderValue::from_static(content_type))])
    }

    #[test]
    fn json_is_json_in_utf8() {
        for good in ["application/json", "Application/JSON ; charset=UTF-8", "application/json;charset=\"utf-8\""] {
            assert!(check_media_type(&headers(good), MediaType::Json).is_ok(), "{good}");
        }
        for bad in ["", "text/json", "application/json-patch+json", "application/json; charset=latin1"] {
            let error = check_media_type(&headers(bad), MediaType::Json).unwrap_err();
            assert_eq!(error.kind(), Kind::UnsupportedMediaType, "{bad}");
        }
        assert!(check_media_type(&HeaderMap::new(), MediaType::Json).is_err());
        let mut compressed = headers("application/json");
        compressed.insert(header::CONTENT_ENCODING, HeaderValue::from_static("gzip"));
        assert!(check_media_type(&compressed, MediaType::Json).is_err());
    }

    fn parts(sizes: &[usize]) -> Body {
        let parts: Vec<_> = sizes.iter().map(|size| Ok::<_, std::io::Error>(Bytes::from(vec![b'x'; *size]))).collect();
        Body::from_stream(stream::iter(parts))
    }

    async fn read_whole(headers: &HeaderMap, body: Body) -> Result<Bytes, ApiError> {
        super::read_whole(BodyMemory::default().of_anonymous(), headers, body).await
    }

    #[tokio::test(start_paused = true)]
    async fn a_body_has_a_bound() {
        let json = headers("application/json");
        let half = BODY_BYTES_MAX / 2;
        assert_eq!(read_whole(&json, parts(&[half, 0, half])).await.unwrap().len(), BODY_BYTES_MAX);
        assert_eq!(read_whole(&json, parts(&[half, half, 1])).await.unwrap_err().kind(), Kind::TooLarge);
        let mut announced = json.clone();
        announced.insert(header::CONTENT_LENGTH, HeaderValue::from_static("1048577"));
        let never = Body::from_stream(stream::pending::<std::io::Result<Bytes>>());
        assert_eq!(read_whole(&announced, never).await.unwrap_err().kind(), Kind::TooLarge);
    }

    #[tokio::test(start_paused = true)]
    async fn a_body_has_a_deadline() {
        let never = Body::from_stream(stream::pending::<std::io::Result<Bytes>>());
        assert_eq!(read_whole(&headers("application/json"), never).await.unwrap_err().kind(), Kind::SlowBody);
    }

    /// All but the last bytes of a body of 1 MiB, and then nothing.
    async fn stalled(room: BodyReservation) -> Kind {
        static HALF: [u8; 1 << 19] = [b'x'; 1 << 19];
        let begin = stream::iter([&HALF[..], &HALF[9..]].map(|part| Ok::<_, std::io::Error>(Bytes::from_static(part))));
        let body = Body::from_stream(begin.chain(stream::pending::<std::io::Result<Bytes>>()));
        super::read_whole(room, &headers("application/json"), body).await.unwrap_err().kind()
    }

    #[tokio::test(start_paused = true)]
    async fn bodies_that_stall_take_no_memory_that_others_need() {
        let json = headers("application/json");
        let memory = BodyMemory::default();
        let tenant = TenantId::parse("a").unwrap();
        let read = |bytes: usize| super::read_whole(memory.of_tenant(&tenant), &json, parts(&[bytes / 2, bytes / 2]));
        let mut many = tokio::task::JoinSet::new();
        (0..1_500).for_each(|_| drop(many.spawn(stalled(memory.of_tenant(&tenant)))));
        time::sleep(Duration::from_millis(1)).await;
        assert_eq!(read(1 << 20).await.unwrap_err().kind(), Kind::Overloaded);
        assert!(read(FREE_BYTES).await.is_ok(), "a small one is not counted");
        time::sleep(2 * PAUSE_MAX).await;
        let kept = read(1 << 20).await.unwrap();
        let kinds = many.join_all().await;
        let count = |kind| kinds.iter().filter(|other| **other == kind).count();
        let refused = count(Kind::Overloaded);
        let slow = count(Kind::SlowBody);
        assert!(refused + slow == 1_500 && slow > 0, "as long as there is memory they are waited for: {slow}");
        let scarce = |room: &mut BodyReservation| room.grow_to(96 << 20).is_err();
        assert!(scarce(&mut memory.of_tenant(&tenant)), "one body is there yet");
        drop(kept);
        assert!(!scarce(&mut memory.of_tenant(&tenant)));
    }
}
