//! Reloads renewed certificates, and warns before one expires.

use std::sync::Arc;
use std::time::Duration;

use plimsoll_domain::timestamp::UnixNanos;
use tokio::time::timeout;

use crate::context::Context;
use crate::net::security::Security;
use crate::net::tls::{Reloaded, Severity, Tls, warning_of};

const POLL_INTERVAL: Duration = Duration::from_secs(10);

/// Runs for ever; does nothing where there are no certificates.
pub(crate) async fn watch(context: Arc<Context>) {
    let Security::Tls(tls) = context.dialer.security.clone() else { return };
    if tls.is_derived() {
        return;
    }
    let mut logged = None;
    loop {
        let reloaded = tls.reload();
        if matches!(reloaded, Ok(Reloaded::Changed)) {
            tracing::info!("the renewed certificates are in use");
        }
        context.settings.record_reload("tls", reloaded.map(drop));
        let worst = worst(&tls, context.clock.time());
        if worst.as_ref().map(|(severity, ..)| *severity) != logged {
            if let Some((severity, file, days)) = &worst {
                tracing::warn!(
                    file,
                    days_left = days,
                    severity = severity.name(),
                    "a certificate expires soon, or has expired"
                );
            }
            logged = worst.map(|(severity, ..)| severity);
        }
        drop(timeout(POLL_INTERVAL, context.dialer.reload_certificates.notified()).await);
    }
}

/// The severity, file and remaining days of the most urgent certificate.
fn worst(tls: &Tls, now: UnixNanos) -> Option<(Severity, &'static str, i64)> {
    let current = tls.current();
    let warned = current.certificates().filter_map(|(file, certificate)| {
        let days = certificate.days_left(now);
        Some((warning_of(days)?, file, days))
    });
    warned.max_by_key(|(severity, ..)| *severity)
}
