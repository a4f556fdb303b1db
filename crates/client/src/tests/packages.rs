//! Files of packages, as they are sent.

use futures_util::stream;
use plimsoll_domain::digest::Digest;
use plimsoll_ledger_wire::http::v1::{NewPackageFile, Package};
use plimsoll_wire::problem::Kind;
use serde_json::json;

use super::node::{Node, Reply};
use crate::Consistency;

/// Equal bytes, which nothing named, may go at the moment at which these come.
#[tokio::test(start_paused = true)]
async fn bytes_that_were_dropped_as_they_came_are_sent_once_more() {
    let digest = Digest::of(b"hello");
    let file = json!({
        "id": "1-2", "package_id": "1", "relative_path": "a", "media_type": "text/plain", "size": 5,
        "content_address": digest.to_string(), "digest_sha256": "0", "created_at": "2026-04-22T18:04:11Z",
    });
    let new = NewPackageFile {
        relative_path: "a".to_owned(),
        media_type: "text/plain".to_owned(),
        content_address: digest.to_string(),
        executable: false,
    };
    let gone = || Reply::problem(Kind::BytesNotHere);
    for (script, is_sent) in [(vec![gone(), Reply::json(201, &file)], true), (vec![gone(), gone()], false)] {
        let node = Node::new(script);
        let bytes = || stream::iter([bytes::Bytes::from_static(b"hello")]);
        let sent = node.client().send_package_file("1", &new, bytes).await;
        assert_eq!(sent.is_ok(), is_sent, "{sent:?}");
        let seen = node.finished();
        assert!(seen.len() == 2 && seen.iter().all(|request| request.body.windows(5).any(|part| part == b"hello")));
    }
}

/// A node, or what stands before it, may answer with another package.
#[tokio::test(start_paused = true)]
async fn a_package_that_is_asked_for_by_its_digest_has_it() {
    let (digest, other) = (Digest::of(b"manifest"), Digest::of(b"other"));
    let package = |digest: Option<&Digest>| {
        let digest = digest.map(ToString::to_string);
        json!({
            "id": "1", "name": "a", "producer": "p", "subject": "s", "retention_class": "transient", "metadata": {},
            "status": "finalized", "created_at": "2026-04-22T18:04:11Z", "finalized_at": null, "file_count": 0, "byte_count": 0,
            "last_event_sequence": 1, "retention": {"expires_at": null, "hold": null}, "version": 1, "manifest_digest": digest,
        })
    };
    for (told, is_it) in [(Some(&digest), true), (Some(&other), false), (None, false)] {
        let node = Node::new(vec![Reply::json(200, &json!({"items": [package(told)], "next": null}))]);
        let found = node.client().package_by_digest(&digest, Consistency::Latest).await;
        assert_eq!(found.is_ok(), is_it, "{found:?}");
        assert!(node.finished()[0].path.contains("manifest_digest=blake3%3A"));
    }
    let asked: Package = serde_json::from_value(package(Some(&digest))).unwrap();
    for (bytes, is_it) in [("manifest", true), ("other", false)] {
        let node = Node::new(vec![Reply::stream("application/cbor", &[bytes])]);
        assert_eq!(node.client().manifest(&asked).await.is_ok(), is_it);
    }
}
