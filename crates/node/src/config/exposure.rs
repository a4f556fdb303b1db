//! Secrets that others can guess or read. A node that listens only on loopback addresses warns about them, and any other refuses them.

use std::fs;
use std::net::SocketAddr;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use plimsoll_server::http::api_token::SECRET_BYTES_SAFE;

use super::{Config, ConfigError};

/// Where Docker, Podman and systemd put the secrets of one container or service.
const FOLDERS_OF_SECRETS: [&str; 3] = ["/run/secrets", "/var/run/secrets", "/run/credentials"];

/// Kubernetes keeps the files of a secret volume behind a link with this name.
const KUBERNETES_LINK: &str = "..data";

impl Config {
    /// Checks the secrets of the API tokens, at a start and at each reload.
    ///
    /// # Errors
    /// A secret can be guessed, and other machines can reach the node.
    pub fn refuse_guessable_secrets(&self) -> Result<(), ConfigError> {
        refuse(self.guessable_secrets(), self.client_addresses())
    }

    /// Checks the permissions of the keys with which a machine can join the cluster. It is not for a reload, which must still be able to
    /// remove a token.
    ///
    /// # Errors
    /// All users of the machine can read or change a key, and other machines can reach the node.
    pub fn refuse_open_keys(&self) -> Result<(), ConfigError> {
        refuse(self.open_keys(), self.client_addresses().chain(self.peer_listen))
    }

    fn client_addresses(&self) -> impl Iterator<Item = SocketAddr> {
        [self.listen].into_iter().chain(self.grpc_listen)
    }

    pub(super) fn guessable_secrets(&self) -> impl Iterator<Item = String> {
        (1..).zip(&self.tokens).filter(|(_, token)| !token.is_safe()).map(|(place, token)| {
            format!(
                "the secret of API token {place}, of tenant {}, can be guessed: use at least {SECRET_BYTES_SAFE} random characters, such \
                 as the output of `openssl rand -hex 32`",
                token.tenant()
            )
        })
    }

    pub(super) fn open_keys(&self) -> impl Iterator<Item = String> {
        let of_tls = self.tls.as_ref().map(|folder| folder.join("node.key"));
        self.cluster_key_file.clone().into_iter().chain(of_tls).filter_map(|path| {
            let mode = path.metadata().ok()?.permissions().mode() & 0o777;
            // The group is trusted, because that is how Kubernetes lets a pod read its secrets.
            let is_open = mode & 0o002 != 0 || mode & 0o004 != 0 && !is_mounted_secret(&path);
            let path = path.display();
            is_open.then(|| {
                format!("other users can read or change the key {path} (mode {mode:o}), and so control the cluster: run `chmod o= {path}`")
            })
        })
    }
}

/// Container platforms make such a file readable for all users by default, and only the container sees it.
fn is_mounted_secret(path: &Path) -> bool {
    let Ok(path) = path.canonicalize() else { return false };
    FOLDERS_OF_SECRETS.iter().any(|folder| path.starts_with(folder))
        || path.ancestors().skip(1).any(|folder| folder.join(KUBERNETES_LINK).is_symlink())
        || is_mount_point(&path)
}

/// Kubernetes mounts a single file for a `subPath`, and Compose for a secret with a `target`.
fn is_mount_point(path: &Path) -> bool {
    let mounts = fs::read_to_string("/proc/self/mounts").unwrap_or_default();
    mounts.lines().filter_map(|mount| mount.split(' ').nth(1)).any(|point| Path::new(point) == path)
}

fn refuse(
    mut weaknesses: impl Iterator<Item = String>,
    mut addresses: impl Iterator<Item = SocketAddr>,
) -> Result<(), ConfigError> {
    let Some(address) = addresses.find(|address| !address.ip().to_canonical().is_loopback()) else { return Ok(()) };
    weaknesses.next().map_or(Ok(()), |weakness| Err(ConfigError::Exposed { weakness, address }))
}
