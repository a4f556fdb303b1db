//! A history of requests to registers, and its check for linearizability by Porcupine.
//!
//! Each value is written once, so a value names its version. A request without an answer may take effect at any later time, or never.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use porcupine_rs::{CheckResult, Model, Operation, check_operations_timeout};

/// The search for an order of one register's requests takes milliseconds.
const SEARCH_TIME_MAX: Duration = Duration::from_secs(60);

/// What a register must hold for a write to take effect.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Condition {
    Always,
    Absent,
    Present,
    Holds(u64),
}

/// What a client was told about a write.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Outcome {
    Done,
    /// Its condition did not hold.
    Refused,
    /// A deletion is done, or the register was absent already.
    Gone,
    Unknown,
}

/// A request with its answer. A value of `None` is an absent register, so a deletion writes `None`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Request {
    Read(Option<u64>),
    Write { value: Option<u64>, condition: Condition, outcome: Outcome },
}

#[derive(Debug, Clone)]
struct Register;

impl Model for Register {
    type State = Option<u64>;
    type Op = Request;
    type Metadata = ();

    fn init() -> Option<u64> {
        None
    }

    fn step(state: &Option<u64>, request: &Request) -> (bool, Option<u64>) {
        let Request::Write { value, condition, outcome } = *request else {
            return (*request == Request::Read(*state), *state);
        };
        let holds = match condition {
            Condition::Always => true,
            Condition::Absent => state.is_none(),
            Condition::Present => state.is_some(),
            Condition::Holds(expected) => *state == Some(expected),
        };
        let is_possible = match outcome {
            Outcome::Done => holds,
            Outcome::Refused => !holds,
            Outcome::Gone => holds || state.is_none(),
            Outcome::Unknown => true,
        };
        (is_possible, if holds { value } else { *state })
    }
}

/// The requests of all clients, by register.
#[derive(Debug)]
pub struct Registers {
    begun: Instant,
    requests: Mutex<BTreeMap<String, Vec<Operation<Register>>>>,
}

impl Default for Registers {
    fn default() -> Self {
        Self { begun: Instant::now(), requests: Mutex::default() }
    }
}

impl Registers {
    /// Records a request that was sent at `sent`, and has ended now. One that has certainly had no effect is not recorded.
    pub fn record(&self, register: &str, sent: Instant, request: Request) {
        let nanos = |at: Instant| i64::try_from((at - self.begun).as_nanos()).unwrap_or(i64::MAX);
        let is_open = matches!(request, Request::Write { outcome: Outcome::Unknown, .. });
        let return_time = if is_open { i64::MAX } else { nanos(Instant::now()) };
        let operation = Operation { client_id: None, call_time: nanos(sent), return_time, op: request, metadata: None };
        let mut requests = self.requests.lock().unwrap_or_else(PoisonError::into_inner);
        requests.entry(register.to_owned()).or_default().push(operation);
    }

    /// Returns how many requests were checked.
    ///
    /// # Errors
    /// The history of a register for which the checker finds no order.
    pub fn check(&self) -> Result<usize, String> {
        let requests = self.requests.lock().unwrap_or_else(PoisonError::into_inner);
        for (register, operations) in &*requests {
            let verdict = check_operations_timeout(operations, SEARCH_TIME_MAX);
            if verdict != CheckResult::Ok {
                let line =
                    |one: &Operation<Register>| format!("{} to {} ns: {:?}", one.call_time, one.return_time, one.op);
                let lines = Vec::from_iter(operations.iter().map(line));
                return Err(format!("{register} is not shown to be linearizable ({verdict:?}):\n{}", lines.join("\n")));
            }
        }
        Ok(requests.values().map(Vec::len).sum())
    }
}
