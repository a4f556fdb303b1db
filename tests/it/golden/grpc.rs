//! The gRPC code that is generated from Stovepipe's schema. The compiler is a Rust library, so this needs no `protoc`.

use std::fs;

use plimsoll_tests::root;
use prost::Message as _;

use super::{expect, kept};

#[test]
fn golden_code_and_descriptors_of_the_grpc_schema() {
    let descriptors = protox::compile(["stovepipe.proto"], [root().join("crates/ledger/server/proto")]).unwrap();
    let encoded = descriptors.encode_to_vec();
    assert!(kept("crates/ledger/server/proto/stovepipe.descriptors", &encoded) == encoded, "run `cargo tidy-up`");
    let out = tempfile::tempdir().unwrap();
    let generator = tonic_prost_build::configure().build_transport(false).client_mod_attribute(".", "#[cfg(test)]");
    generator.out_dir(out.path()).compile_fds(descriptors).unwrap();
    let code = fs::read_to_string(out.path().join("uber.submitqueue.stovepipe.rs")).unwrap();
    expect("crates/ledger/server/proto/stovepipe.rs", &code);
}
