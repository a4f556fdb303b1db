//! The log of a process, and, with the feature `otlp`, its spans on their way to an OpenTelemetry collector.
//!
//! Spans go by OTLP over HTTP with protobuf, to where the standard variable `OTEL_EXPORTER_OTLP_ENDPOINT` says, and
//! nowhere without it. The other standard variables (`OTEL_SERVICE_NAME`, `OTEL_EXPORTER_OTLP_HEADERS`, …) hold as
//! OpenTelemetry defines them. There is no TLS: a collector stands beside its node.

use std::backtrace::{Backtrace, BacktraceStatus};
use std::fs::File;
use std::io::{self, IsTerminal as _};
use std::os::fd::AsFd as _;
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use anyhow::{Context as _, anyhow};
use plimsoll_node::config::LogFormat;
use tokio::runtime::Handle;
use tracing_appender::non_blocking::{ErrorCounter, NonBlockingBuilder, WorkerGuard};
use tracing_subscriber::layer::SubscriberExt as _;
use tracing_subscriber::util::SubscriberInitExt as _;
use tracing_subscriber::{EnvFilter, Layer, Registry};

use crate::exit::Exit;
use crate::failure::Failure;
use crate::streams::Blocking;

#[cfg(feature = "otlp")]
mod otlp;

/// The capacity of the log's queue. Further lines are dropped, so that a blocked log does not block the node.
const LINES_MAX: usize = 10_000;

/// How long the exit waits for the log to be read.
const FAREWELL_MAX: Duration = Duration::from_secs(5);

/// How often it is looked whether some were.
const LOSS_INTERVAL: Duration = Duration::from_secs(10);

/// What has to be ended for all to be told.
pub(crate) struct Telemetry {
    lost: ErrorCounter,
    writer: WorkerGuard,
    #[cfg(feature = "otlp")]
    spans: Option<otlp::Spans>,
}

/// The library of the consensus, as it names itself in the log.
const CONSENSUS: &str = "openraft";

/// Begins the log on standard error; `runtime` carries the spans.
pub(crate) fn begin(filter: EnvFilter, format: LogFormat, runtime: &Handle) -> Result<Telemetry, Failure> {
    let writer = NonBlockingBuilder::default().buffered_lines_limit(LINES_MAX).thread_name("plimsoll-log");
    // Not the shared handle: a write that blocks there would hold its lock against all other writers.
    let output = io::stderr().as_fd().try_clone_to_owned().context("cannot write the log")?;
    let (writer, guard) = writer.finish(Blocking(File::from(output)));
    let lost = writer.error_counter();
    let log = tracing_subscriber::fmt::layer().with_writer(writer);
    let log = match format {
        LogFormat::Text => log.with_ansi(io::stderr().is_terminal()).boxed(),
        LogFormat::Json => log.json().flatten_event(true).with_span_list(false).boxed(),
    };
    let filter = filter.add_directive("panic=error".parse().expect("it is a directive"));
    // The consensus tells of each message that came too late. What matters of it a node tells itself.
    let filter = match filter.to_string().contains(CONSENSUS) {
        true => filter,
        false => filter.add_directive(format!("{CONSENSUS}=off").parse().expect("it is a directive")),
    };
    let mut layers: Vec<Box<dyn Layer<Registry> + Send + Sync>> = vec![log.with_filter(filter).boxed()];
    let telemetry = Telemetry::begin(&mut layers, runtime, (lost.clone(), guard))?;
    let installed = tracing_subscriber::registry().with(layers).try_init();
    installed.map_err(|error| Failure::Other(anyhow!("cannot write the log: {error}")))?;
    std::panic::set_hook(Box::new(|panic| {
        let backtrace = Backtrace::capture();
        let backtrace = (backtrace.status() == BacktraceStatus::Captured).then(|| backtrace.to_string());
        tracing::error!(target: "panic", %panic, backtrace, "a thread panicked");
    }));
    runtime.spawn(tell_of_loss(lost));
    Ok(telemetry)
}

/// Logs the number of dropped lines, once the log is read again.
async fn tell_of_loss(lost: ErrorCounter) {
    let mut told = 0;
    loop {
        tokio::time::sleep(LOSS_INTERVAL).await;
        let now = lost.dropped_lines();
        if now > told {
            tracing::warn!(lines = now - told, "log lines were dropped, because they were not read in time");
            told = now;
        }
    }
}

impl Telemetry {
    /// Tells how many lines of the log were dropped.
    pub(crate) fn lines_lost(&self) -> Arc<dyn Fn() -> u64 + Send + Sync> {
        let lost = self.lost.clone();
        Arc::new(move || lost.dropped_lines() as u64)
    }

    /// Flushes the log and the traces; the runtime must still exist. The process ends after a timeout, even if the log is not read.
    pub(crate) fn end(self, result: &Result<(), Failure>) {
        let exit = result.as_ref().map_or_else(Failure::exit, |()| Exit::Done);
        thread::spawn(move || {
            thread::sleep(FAREWELL_MAX);
            std::process::exit(exit as i32);
        });
        #[cfg(feature = "otlp")]
        if let Some(spans) = self.spans {
            spans.end();
        }
        // It complains on standard output, which may be closed, where it cannot write what is left.
        let _ = thread::spawn(move || drop(self.writer)).join();
    }
}

#[cfg(feature = "otlp")]
impl Telemetry {
    fn begin(
        layers: &mut Vec<Box<dyn Layer<Registry> + Send + Sync>>,
        runtime: &Handle,
        (lost, writer): (ErrorCounter, WorkerGuard),
    ) -> Result<Self, Failure> {
        let spans = otlp::Spans::begin(runtime)?;
        layers.extend(spans.as_ref().map(otlp::Spans::layer));
        Ok(Self { lost, writer, spans })
    }
}

#[cfg(not(feature = "otlp"))]
impl Telemetry {
    #[expect(clippy::unnecessary_wraps, reason = "it fails where spans are sent")]
    fn begin(
        _: &mut Vec<Box<dyn Layer<Registry> + Send + Sync>>,
        _: &Handle,
        (lost, writer): (ErrorCounter, WorkerGuard),
    ) -> Result<Self, Failure> {
        Ok(Self { lost, writer })
    }
}
