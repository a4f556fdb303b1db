//! Explains a failed request to the routes of writes, which earlier releases lack.

use plimsoll_client::Error;
use plimsoll_client::wire::problem::Kind;

use crate::failure::{EARLIER_RELEASE, Failure};

pub(super) fn failure(tried: &str, error: Error) -> Failure {
    let hint = (error.kind() == Some(Kind::NoSuchRoute)).then(|| EARLIER_RELEASE.into());
    Failure::Request { tried: tried.to_owned(), error: Box::new(error), hint }
}
