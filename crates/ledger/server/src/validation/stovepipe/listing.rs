//! Lists the requests that were accepted within a time window, in pages.
//!
//! The times of requests never decrease with their numbers, so a binary search finds the end of the window. Pages
//! go down from there: a request that arrives after the first page is on no later one.

use std::ops::Range;

use plimsoll_ledger_domain::validation::RequestNumber;
use plimsoll_ledger_storage::{Ledger, LedgerError};
use tonic::Status;

use super::history::{millis, summary};
use super::proto::{ListRequest, ListResponse};
use super::spelling::Spelling;
use super::status::invalid;
use crate::validation::QueueSettings;
use crate::validation::queue_handle::LocalState;

/// Stovepipe's page sizes.
const PAGE_SIZE_DEFAULT: usize = 50;
const PAGE_SIZE_MAX: usize = 200;

pub(super) fn page_size(asked: i32) -> Result<usize, Status> {
    match usize::try_from(asked) {
        Ok(0) => Ok(PAGE_SIZE_DEFAULT),
        Ok(size @ 1..=PAGE_SIZE_MAX) => Ok(size),
        _ => Err(invalid("page_size", format_args!("must be 0 to {PAGE_SIZE_MAX}"))),
    }
}

/// The checked arguments of `List`.
pub(super) struct Listing<'a> {
    queue: &'a QueueSettings,
    accepted_ms: Range<i64>,
    page_size: usize,
    /// The last request of the previous page.
    before: Option<RequestNumber>,
}

impl<'a> Listing<'a> {
    pub(super) fn parse(queue: &'a QueueSettings, call: &ListRequest) -> Result<Self, Status> {
        let accepted_ms = call.accepted_at_or_after_ms.unwrap_or(0)..call.accepted_before_ms.unwrap_or(i64::MAX);
        if accepted_ms.is_empty() {
            return Err(invalid("accepted_at_or_after_ms", "must be less than accepted_before_ms"));
        }
        let page_size = page_size(call.page_size)?;
        let before = call.page_token.split_once('-').and_then(|(number, _)| RequestNumber::parse(number));
        let listing = Self { queue, accepted_ms, page_size, before };
        if call.page_token != before.map(|number| listing.token(number)).unwrap_or_default() {
            return Err(invalid("page_token", "must be the next_page_token of a call with the same queue and times"));
        }
        Ok(listing)
    }

    /// `None` if this replica does not have the previous page yet, and so would skip requests.
    pub(super) fn page(&self, ledger: &Ledger, state: &LocalState<'_>) -> Result<Option<ListResponse>, LedgerError> {
        let latest = state.queue()?.unwrap_or_default().latest_request;
        let end = match self.before {
            Some(before) if before > latest => return Ok(None),
            Some(before) => before,
            None => self.end_of_window(ledger, latest)?,
        };
        let mut page = ListResponse::default();
        let mut last = end;
        let has_results = ledger.has_results(&self.queue.tenant, state.name)?;
        for request in ledger.requests_before(&self.queue.tenant, state.name, end) {
            let request = request?;
            if millis(request.accepted_at) < self.accepted_ms.start {
                break;
            }
            if page.requests.len() == self.page_size {
                page.next_page_token = self.token(last);
                break;
            }
            let results = if has_results { state.results_of(&request)? } else { None };
            page.requests.push(summary(state.name, &request, results.as_ref(), Spelling::default()));
            last = request.number;
        }
        Ok(Some(page))
    }

    /// The least number from which on all requests were accepted after the window.
    fn end_of_window(&self, ledger: &Ledger, latest: RequestNumber) -> Result<RequestNumber, LedgerError> {
        let mut numbers = 1..latest.next().number();
        while !numbers.is_empty() {
            let middle = numbers.start.midpoint(numbers.end);
            let nearest =
                ledger.requests_before(&self.queue.tenant, &self.queue.name, RequestNumber::new(middle + 1)).next();
            if nearest.transpose()?.is_none_or(|request| millis(request.accepted_at) < self.accepted_ms.end) {
                numbers.start = middle + 1;
            } else {
                numbers.end = middle;
            }
        }
        Ok(RequestNumber::new(numbers.start))
    }

    /// The checksum ties a token to its selection. It needs no key: a forged token selects only requests that its sender may read.
    fn token(&self, last: RequestNumber) -> String {
        let (QueueSettings { tenant, name, .. }, Range { start, end }) = (self.queue, &self.accepted_ms);
        let checksum = blake3::hash(format!("{tenant}\n{name}\n{start}\n{end}\n{last}").as_bytes());
        format!("{last}-{}", &checksum.to_hex()[..16])
    }
}
