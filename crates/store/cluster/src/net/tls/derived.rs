//! Certificates that a node derives from its cluster keys, and keeps in memory.
//!
//! Each key gives the same CA at every node. It uses Ed25519, because ring cannot derive a P-256 key from a seed. The certificates prove
//! only that a peer has a key. So they all carry one name, and are valid at any time that a wrong clock can show.

use std::io;

use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose, date_time_ymd,
};
use rustls::{AlertDescription, CertificateError, InvalidMessage};
use thiserror::Error;

use super::files::Files;
use crate::net::cluster_key::{ClusterKey, ClusterKeys};

/// The name that peers verify, whatever address they have dialled.
pub(super) const PEER_NAME: &str = "peer.plimsoll.invalid";
const CA_NAME: &str = "plimsoll cluster key";

/// In PKCS #8, the seed of an Ed25519 key follows these bytes (RFC 8410, section 7).
const PKCS8_HEADER: &[u8] = b"\x30\x2e\x02\x01\x00\x30\x05\x06\x03\x2b\x65\x70\x04\x22\x04\x20";

/// Why a handshake between this node and a peer has failed. In the messages, "it" is the peer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum KeyMismatch {
    #[error("it has another cluster key than this node")]
    OtherKey,
    #[error("it uses certificates from the setting `tls`, and this node uses a cluster key")]
    OwnCa,
    #[error("it does not speak TLS: it has no cluster key, or the port for clients was confused with that for peers")]
    NoTls,
}

impl KeyMismatch {
    /// Finds the cause that [`explain`] has put into an error.
    pub(crate) fn of(error: &io::Error) -> Option<Self> {
        error.get_ref()?.downcast_ref().copied()
    }
}

/// Replaces an error about certificates, which the operator has never seen, with one about the key.
pub(super) fn explain(error: io::Error) -> io::Error {
    let mismatch = match error.get_ref().and_then(|cause| cause.downcast_ref()) {
        Some(
            rustls::Error::InvalidCertificate(CertificateError::BadSignature)
            | rustls::Error::AlertReceived(AlertDescription::DecryptError),
        ) => KeyMismatch::OtherKey,
        Some(
            rustls::Error::InvalidCertificate(CertificateError::UnknownIssuer)
            | rustls::Error::AlertReceived(AlertDescription::UnknownCA),
        ) => KeyMismatch::OwnCa,
        Some(rustls::Error::InvalidMessage(InvalidMessage::InvalidContentType)) => KeyMismatch::NoTls,
        _ => return error,
    };
    io::Error::new(io::ErrorKind::InvalidData, mismatch)
}

/// The CA of each key, and a new certificate for this node from the first CA.
pub(super) fn files(keys: &ClusterKeys) -> Result<Files, rcgen::Error> {
    let mut authorities = String::new();
    for key in keys.all() {
        authorities.push_str(&ca_parameters().self_signed(&ca_key(key)?)?.pem());
    }
    let mut node = parameters(PEER_NAME);
    node.subject_alt_names = CertificateParams::new([PEER_NAME.to_owned()])?.subject_alt_names;
    node.is_ca = IsCa::ExplicitNoCa;
    node.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    node.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
    let node_key = KeyPair::generate()?;
    let certificate = node.signed_by(&node_key, &Issuer::new(ca_parameters(), ca_key(keys.first())?))?;
    Ok(Files { ca: authorities.into(), node: certificate.pem().into(), node_key: node_key.serialize_pem().into() })
}

fn ca_key(key: &ClusterKey) -> Result<KeyPair, rcgen::Error> {
    KeyPair::try_from([PKCS8_HEADER, &key.ca_seed()].concat())
}

fn ca_parameters() -> CertificateParams {
    let mut ca = parameters(CA_NAME);
    ca.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    ca.key_usages = vec![KeyUsagePurpose::KeyCertSign];
    ca
}

fn parameters(common_name: &str) -> CertificateParams {
    let mut parameters = CertificateParams::default();
    parameters.distinguished_name = DistinguishedName::new();
    parameters.distinguished_name.push(DnType::CommonName, common_name);
    parameters.not_before = date_time_ymd(1970, 1, 1);
    parameters.not_after = date_time_ymd(9999, 12, 31);
    parameters
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use plimsoll_domain::timestamp::UnixNanos;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, duplex};

    use super::*;
    use crate::net::tls::Tls;
    use crate::net::{Security, Stream};

    fn keys(numbers: &[u8]) -> ClusterKeys {
        let lines = Vec::from_iter(numbers.iter().map(|number| ClusterKey::new([*number; 32]).reveal()));
        ClusterKeys::parse(&lines.join("\n")).unwrap()
    }

    fn node(numbers: &[u8], nanos: u64) -> Tls {
        Tls::of_keys(keys(numbers), Arc::new(move || UnixNanos::new(nanos))).unwrap()
    }

    async fn connect(client: &Tls, server: &Tls) -> [io::Result<Box<dyn Stream>>; 2] {
        let (near, far) = duplex(1 << 16);
        let [client, server] = [client, server].map(|tls| Security::Tls(tls.clone()));
        // A server of HTTP/2 sends its settings at once.
        let serving = async {
            let mut stream = server.accept(Box::new(far)).await?;
            stream.write_u8(0).await.map(|()| stream)
        };
        tokio::join!(client.connect("any-alias", Box::new(near)), serving).into()
    }

    /// The public key was computed with OpenSSL. If it or the subject changes, nodes of two releases refuse each other.
    #[test]
    fn the_ca_matches_its_test_vector() {
        let public_key = blake3::Hash::from_slice(ca_key(keys(&[1]).first()).unwrap().public_key_raw()).unwrap();
        assert_eq!(public_key.to_string(), "eaaf80062f192ad07669d7cc457e5078b290c7526ee9e2c7e2e4b4a20626cc15");
        let credentials = node(&[1], 0).current();
        assert_eq!(credentials.authorities()[0].subject, "CN=plimsoll cluster key");
        assert_eq!(credentials.node().names, ["peer.plimsoll.invalid"]);
    }

    #[tokio::test]
    async fn nodes_connect_at_each_step_of_a_rotation_whatever_their_clocks_show() {
        let steps: [&[u8]; 5] = [&[1], &[1], &[1, 2], &[2, 1], &[2]];
        for pair in steps.windows(2) {
            let earlier = node(pair[0], 0);
            let later = node(pair[1], u64::MAX);
            assert!(connect(&earlier, &later).await.iter().all(Result::is_ok), "{pair:?}");
            assert!(connect(&later, &earlier).await.iter().all(Result::is_ok), "{pair:?}");
        }
    }

    #[tokio::test]
    async fn both_ends_say_that_the_keys_differ() {
        for client in [node(&[2], 0), node(&[2, 1], 0)] {
            for end in connect(&client, &node(&[1], 0)).await {
                assert_eq!(KeyMismatch::of(&end.err().unwrap()), Some(KeyMismatch::OtherKey));
            }
        }
    }

    #[tokio::test]
    async fn a_connection_outlasts_a_new_key_and_ends_when_its_key_is_removed() {
        let tls = node(&[1], 0);
        let [mut client, mut server] = connect(&node(&[1], 0), &tls).await.map(Result::unwrap);
        tls.use_keys(&keys(&[2, 1])).unwrap();
        client.write_u8(7).await.unwrap();
        assert_eq!(server.read_u8().await.unwrap(), 7);

        let (read, ()) = tokio::join!(server.read_u8(), async { tls.use_keys(&keys(&[2])).unwrap() });
        assert_eq!(read.unwrap_err().kind(), io::ErrorKind::ConnectionAborted);
        assert!(server.write_u8(8).await.is_err());
    }
}
