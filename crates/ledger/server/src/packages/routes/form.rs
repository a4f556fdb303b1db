//! Forms with a file (RFC 7578), read as they come.
//!
//! The library searches the header of a part from its beginning for each portion that comes, and sets it no limit. So one is set here.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::Poll;

use axum::body::Body;
use bytes::Bytes;
use futures_util::{Stream, StreamExt as _, stream};
use http::header;
use multer::{Constraints, Field, Multipart, SizeLimit};
use plimsoll_domain::text::decode;
use plimsoll_server::http::error::{ApiError, invalid};
use plimsoll_wire::problem::Kind;
use tokio::time::timeout;

use super::incoming_bytes::{PIECE_TIME_MAX, slow_body};

/// The most bytes of a field of a form that is no file.
const FIELD_BYTES_MAX: u64 = 4 << 10;

/// About how many bytes of a form are in memory before they are handed on.
const PORTION_BYTES: usize = 64 << 10;

/// A header of this size is read in any case: a name, a file name and a type have some hundred.
const HEADER_BYTES_MAX: usize = 64 << 10;

/// What may come before the library has looked for the end of a header: the portion that ends it, and one that is read ahead.
const AHEAD_BYTES_MAX: usize = HEADER_BYTES_MAX + 3 * PORTION_BYTES;

/// A multipart body with limits on its fields and headers.
pub(super) struct Form {
    parts: Multipart<'static>,
    /// How many more bytes may come.
    allowance: Arc<AtomicUsize>,
}

impl Form {
    /// A form of some short fields, and a file.
    pub(super) fn new<const N: usize>(body: Body, boundary: &str, fields: [&str; N], file: &str) -> Self {
        let limits = fields.iter().fold(SizeLimit::new(), |limits, field| limits.for_field(*field, FIELD_BYTES_MAX));
        let allowed = fields.into_iter().chain([file]).collect();
        let constraints = Constraints::new().allowed_fields(allowed).size_limit(limits);
        let allowance = Arc::new(AtomicUsize::new(0));
        let bytes = in_portions(body, Arc::clone(&allowance));
        Self { parts: Multipart::with_constraints(bytes, boundary, constraints), allowance }
    }

    /// The next part, once its header is there.
    pub(super) async fn next_part(&mut self) -> Result<Option<Field<'static>>, ApiError> {
        self.allowance.store(AHEAD_BYTES_MAX, Ordering::Relaxed);
        let part = in_time(self.parts.next_field()).await;
        if self.allowance.swap(usize::MAX, Ordering::Relaxed) == 0 && part.is_err() {
            let detail = format!("the header of a part of the form may have at most {HEADER_BYTES_MAX} bytes");
            return Err(ApiError::new(Kind::TooLarge, detail));
        }
        part
    }
}

/// The bytes of a body, with a pause after each [`PORTION_BYTES`]: the parser buffers everything that is ready.
fn in_portions(body: Body, allowance: Arc<AtomicUsize>) -> impl Stream<Item = std::io::Result<Bytes>> + Send {
    let (mut pieces, mut taken) = (body.into_data_stream(), 0);
    stream::poll_fn(move |context| {
        if taken >= PORTION_BYTES {
            taken = 0;
            context.waker().wake_by_ref();
            return Poll::Pending;
        }
        let left = allowance.load(Ordering::Relaxed);
        if left == 0 {
            return Poll::Ready(Some(Err(std::io::Error::other("the header of a part is too long"))));
        }
        let piece = pieces.poll_next_unpin(context).map_err(std::io::Error::other);
        taken = if let Poll::Ready(Some(Ok(piece))) = &piece {
            allowance.store(left.saturating_sub(piece.len()), Ordering::Relaxed);
            taken + piece.len()
        } else {
            0
        };
        piece
    })
}

/// The text of a field. The library would replace bytes that are not UTF-8, and so change a name.
pub(super) async fn text(field: Field<'_>) -> Result<String, ApiError> {
    let charset = field.content_type().and_then(|kind| kind.get_param("charset"));
    let is_utf8 = charset.is_none_or(|charset| charset == "utf-8");
    let name = field.name().unwrap_or_default().to_owned();
    let text = if is_utf8 {
        decode(&in_time(field.bytes()).await?).ok().map(String::from)
    } else {
        Some(in_time(field.text()).await?).filter(|text| !text.contains(char::REPLACEMENT_CHARACTER))
    };
    text.ok_or_else(|| invalid(&name, "must be UTF-8"))
}

/// The name of a file. The library has none for one that is not UTF-8.
pub(super) fn file_name(field: &Field<'_>) -> Result<Option<String>, ApiError> {
    match field.headers().get(header::CONTENT_DISPOSITION).map(|value| str::from_utf8(value.as_bytes())) {
        Some(Err(_)) => Err(invalid("file", "must have a name in UTF-8")),
        _ => Ok(field.file_name().map(str::to_owned)),
    }
}

/// Reads from a form, with a timeout.
pub(super) async fn in_time<Value>(reading: impl Future<Output = multer::Result<Value>>) -> Result<Value, ApiError> {
    let read = timeout(PIECE_TIME_MAX, reading).await.map_err(|_| slow_body())?;
    read.map_err(|error| match error {
        multer::Error::FieldSizeExceeded { field_name, .. } => {
            let detail = format!("a field may have at most {FIELD_BYTES_MAX} bytes");
            ApiError::new(Kind::TooLarge, detail).in_field(field_name.unwrap_or_default())
        }
        multer::Error::UnknownField { field_name } => {
            let field = field_name.unwrap_or_default();
            ApiError::new(Kind::InvalidField, "the form has a field that is not known").in_field(field)
        }
        error => ApiError::new(Kind::BadRequest, format!("the form cannot be read: {error}")),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_large_file_is_in_memory_in_portions() {
        let head = "--x\r\nContent-Disposition: form-data; name=\"file\"\r\n\r\n";
        let pieces = std::iter::repeat_n(Bytes::from_static(&[1; 1_000]), 1_000);
        let pieces = [head.into()].into_iter().chain(pieces).chain(["\r\n--x--\r\n".into()]);
        let body = Body::from_stream(stream::iter(pieces.map(Ok::<Bytes, std::convert::Infallible>)));
        let mut form = Form::new(body, "x", [], "file");
        let mut file = form.next_part().await.unwrap().unwrap();
        let mut come = 0;
        while let Some(portion) = file.chunk().await.unwrap() {
            assert!(portion.len() < 3 * PORTION_BYTES, "{}", portion.len());
            come += portion.len();
        }
        assert_eq!(come, 1_000_000);
    }

    #[tokio::test]
    async fn a_name_that_is_not_utf8_is_refused_unless_its_charset_is_given() {
        let part = async |header: &[u8], value: &[u8]| {
            let head = b"--x\r\nContent-Disposition: form-data; name=\"file\"";
            let body = Body::from([head, header, b"\r\n\r\n", value, b"\r\n--x--\r\n"].concat());
            Form::new(body, "x", [], "file").next_part().await.unwrap().unwrap()
        };
        assert_eq!(text(part(b"", "café".as_bytes()).await).await.unwrap(), "café");
        assert_eq!(text(part(b"", b"caf\xe9").await).await.unwrap_err().kind(), Kind::InvalidField);
        let latin = part(b"\r\nContent-Type: text/plain; charset=ISO-8859-1", b"caf\xe9").await;
        assert_eq!(text(latin).await.unwrap(), "café");
        assert_eq!(file_name(&part("; filename=\"café\"".as_bytes(), b"").await).unwrap().unwrap(), "café");
        assert_eq!(file_name(&part(b"; filename=\"caf\xe9\"", b"").await).unwrap_err().kind(), Kind::InvalidField);
    }

    #[tokio::test]
    async fn a_header_has_a_bound() {
        let read = async |bytes: usize| {
            let head = format!("--x\r\nContent-Disposition: form-data; name=\"name\"\r\nx: {}", "x".repeat(bytes));
            let form = head + "\r\n\r\nvalue\r\n--x--\r\n";
            let taken = Arc::new(AtomicUsize::new(0));
            let (counted, form) = (Arc::clone(&taken), Bytes::from(form));
            let pieces = (0..form.len()).step_by(16 << 10).map(move |from| {
                let piece = form.slice(from..form.len().min(from + (16 << 10)));
                counted.fetch_add(piece.len(), Ordering::Relaxed);
                Ok::<Bytes, std::convert::Infallible>(piece)
            });
            let mut form = Form::new(Body::from_stream(stream::iter(pieces)), "x", ["name"], "file");
            let part = form.next_part().await.map(|part| part.unwrap().name().unwrap().to_owned());
            (part.map_err(|error| error.kind()), taken.load(Ordering::Relaxed))
        };
        assert_eq!(read(HEADER_BYTES_MAX - 100).await.0.unwrap(), "name");
        let (part, taken) = read(12 << 20).await;
        assert_eq!(part, Err(Kind::TooLarge));
        assert!(taken < 2 * AHEAD_BYTES_MAX, "{taken}");
    }
}
