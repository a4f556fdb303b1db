//! The settings that change while a node runs: the cluster key, the API tokens, and the certificate for clients.
//!
//! If a reload fails, the previous value stays in use, and the other members are told, so that `plimsoll status` shows it everywhere.

use std::path::{Path, PathBuf};
use std::time::Duration;

use plimsoll_cluster::net::cluster_key::{ClusterKey, ClusterKeys};
use plimsoll_server::http::access::BearerToken;
use plimsoll_server::http::app::App;
use plimsoll_server::settings::table::{CLUSTER_KEY_FILE, TOKENS};

/// How often the files are read. Kubernetes and certbot replace them without a signal.
const INTERVAL: Duration = Duration::from_secs(5);

/// What members call the tokens that the Debian package has generated, when they compare them.
const GENERATED_TOKENS: &str = "tokens of the Debian package";

#[derive(Clone)]
pub(crate) struct Reloader {
    pub(crate) app: App,
    pub(crate) key_file: Option<PathBuf>,
}

impl Reloader {
    /// Runs for ever.
    pub(crate) async fn watch_files(self) {
        loop {
            self.reload_files();
            // The first must always be polled, because it reports the reload.
            tokio::select! {
                biased;
                () = self.app.own_settings.until_next_reload() => {}
                () = self.app.clock.ticker().tick(INTERVAL) => {}
            }
        }
    }

    pub(crate) fn reload_files(&self) {
        let app = &self.app;
        if let Some(path) = &self.key_file {
            app.own_settings.record_reload(CLUSTER_KEY_FILE, self.reload_keys(path));
        }
        if let Some(https) = &app.https {
            app.own_settings.record_reload("https_cert", https.try_reload());
            https.warn_of_expiry(app.clock.time());
        }
    }

    fn reload_keys(&self, path: &Path) -> Result<(), String> {
        let keys = ClusterKeys::read(path).map_err(|error| error.to_string())?;
        if let Some(cluster) = &self.app.cluster {
            cluster.use_keys(&keys).map_err(|error| error.to_string())?;
        }
        // The order counts, so that `status` shows a member that has missed any step of a rotation.
        let derived: String = keys.all().map(ClusterKey::operator_token).collect();
        self.app.own_settings.set(CLUSTER_KEY_FILE, derived.as_bytes());
        if self.app.access.set_cluster_keys(&keys) {
            tracing::info!(keys = keys.all().count(), "the changed cluster key file is in use");
        }
        Ok(())
    }

    pub(crate) fn set_tokens(&self, tokens: Vec<BearerToken>) {
        let access = &self.app.access;
        let count = tokens.len();
        if access.set_tokens(tokens) {
            tracing::info!(count, "the API tokens have changed");
        }
        self.app.own_settings.record_reload(TOKENS, Ok::<(), &str>(()));
        self.publish_tokens();
    }

    /// Lets the other members compare their tokens with those of this node. With a cluster key, generated tokens stay local.
    pub(crate) fn publish_tokens(&self) {
        let tokens = self.app.access.tokens_of_settings();
        let (generated, chosen): (Vec<_>, Vec<_>) = tokens.into_iter().partition(BearerToken::is_generated);
        self.app.own_settings.set(TOKENS, &comparable(&chosen));
        if self.key_file.is_none() {
            self.app.own_settings.set(GENERATED_TOKENS, &comparable(&generated));
        }
    }
}

/// The order of the tokens does not matter.
fn comparable(tokens: &[BearerToken]) -> Vec<u8> {
    let mut fingerprints = Vec::from_iter(tokens.iter().map(BearerToken::fingerprint));
    fingerprints.sort_unstable();
    fingerprints.concat()
}
