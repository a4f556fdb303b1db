//! `plimsoll serve --check`: finds the mistakes that only a start would show, without opening the data or a port.

use std::sync::Arc;

use plimsoll_cluster::net::Tcp;

use super::real_platform::{cluster_keys, https, security};
use super::real_products::check_secret_files;
use crate::config::Config;
use crate::error::StartError;

impl Config {
    /// Checks the files that the settings name, such as keys and certificates, and the protection of the peer port.
    ///
    /// # Errors
    /// The error with which a start would fail.
    pub fn check_files(&self) -> Result<(), StartError> {
        cluster_keys(self.cluster_key_file.as_deref())?;
        https(self)?;
        if let Some(address) = self.peer_listen {
            security(self, address)?;
        }
        if !self.runs_only_projections {
            check_secret_files(self)?;
            self.packages.bucket.open(Arc::new(Tcp)).map_err(StartError::Bucket)?;
        }
        Ok(())
    }
}
