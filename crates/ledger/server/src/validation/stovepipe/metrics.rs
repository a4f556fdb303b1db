//! Metrics of the gRPC API.

use std::sync::atomic::{AtomicU64, Ordering};

use plimsoll_server::metrics::text_format::counter;
use tonic::Code;

/// The names of gRPC's status codes, by their numbers.
const CODES: [&str; 17] = [
    "OK",
    "CANCELLED",
    "UNKNOWN",
    "INVALID_ARGUMENT",
    "DEADLINE_EXCEEDED",
    "NOT_FOUND",
    "ALREADY_EXISTS",
    "PERMISSION_DENIED",
    "RESOURCE_EXHAUSTED",
    "FAILED_PRECONDITION",
    "ABORTED",
    "OUT_OF_RANGE",
    "UNIMPLEMENTED",
    "INTERNAL",
    "UNAVAILABLE",
    "DATA_LOSS",
    "UNAUTHENTICATED",
];

/// Calls by status code.
#[derive(Debug, Default)]
pub(crate) struct GrpcMetrics([AtomicU64; CODES.len()]);

impl GrpcMetrics {
    pub(crate) fn count(&self, code: Code) {
        self.0[code as usize].fetch_add(1, Ordering::Relaxed);
    }

    pub(crate) fn render(&self, text: &mut String) {
        let calls = self.0.iter().map(|calls| calls.load(Ordering::Relaxed));
        counter(text, "plimsoll_grpc_calls_total", "Answered gRPC calls by status code.")
            .by("code", CODES.iter().zip(calls));
    }
}
