//! Managed API tokens, and the frames with which members form a cluster and compare their settings.

use plimsoll_domain::digest::Digest;
use plimsoll_domain::id::{Actor, LedgerId};
use plimsoll_domain::prefixes::{PrefixLimits, Prefixes};
use plimsoll_domain::tokens::{ManagedToken, TokenEntry, TokenId, TokenSet};
use plimsoll_wire::peer::management::{
    AskTokens, Files, Frame, InitLedger, InitPromise, InitRequest, InitStage, Report, Tokens,
};
use plimsoll_wire::record::token::{decode_token_entry, encode_token_entry};

use super::*;

fn check<Kind: Frame + PartialEq + std::fmt::Debug>(name: &str, frame: &Kind) {
    expect_frame(20, name, frame, &frame.encode(), Kind::decode);
}

fn entries() -> [TokenEntry; 3] {
    let token = ManagedToken {
        name: Actor::parse("smugglr").unwrap(),
        tenant: TenantId::parse("acme").unwrap(),
        scopes: 0b1000_0011,
        limits: PrefixLimits::NONE,
        digest: Digest::of(b"secret"),
        session_digest: Digest::of(b"session"),
        created_by: Actor::parse("operator").unwrap(),
        created_at: stamp(1).time,
        expires_at: None,
    };
    let expiring = ManagedToken { expires_at: Some(stamp(2).time), ..token.clone() };
    [
        TokenEntry::created(TokenId::new(7), token),
        TokenEntry { is_revoked: true, ..TokenEntry::created(TokenId::new(70_000), expiring) },
        TokenEntry::revoked(TokenId::new(u64::MAX)),
    ]
}

/// Members compare its hashes, so the frames have real ones.
fn token_set() -> TokenSet {
    let mut set = TokenSet::default();
    entries().into_iter().for_each(|entry| set.merge(entry));
    set
}

#[test]
fn golden_managed_tokens() {
    for (name, entry) in ["api-token", "api-token-revoked", "api-token-revoked-in-advance"].iter().zip(entries()) {
        expect_record(name, &entry, &encode_token_entry(&entry), |bytes| decode_token_entry(bytes).unwrap());
    }
    let page = Tokens(entries().into());
    expect_frame(20, "tokens", &page, &page.encode(), Tokens::decode);
}

#[test]
fn golden_tokens_with_prefixes() {
    let prefixes = |texts: &[&str]| Prefixes::of(texts.iter().map(|text| ArtifactId::parse(*text).unwrap()));
    let [mut limited, unlimited, _] = entries();
    limited.token.as_mut().unwrap().limits =
        PrefixLimits { read: Prefixes::ALL, write: prefixes(&["web/", "späte/"]) };
    expect_record("api-token-limited", &limited, &encode_token_entry(&limited), |bytes| {
        decode_token_entry(bytes).unwrap()
    });
    let page = Tokens(vec![limited, unlimited]);
    expect_frame(23, "tokens-limited", &page, &page.encode(), Tokens::decode);
    let ask = AskTokens { summary: token_set().summary(), after: None };
    expect_frame(23, "ask-tokens", &ask, &ask.encode(), AskTokens::decode);
}

#[test]
fn golden_frames_of_reports() {
    let report = Report {
        condition: peer::Condition { refuses_posts: Some(peer::PostsRefused::Disk), is_out_of_ledger: true },
        tokens: token_set().summary().total(),
        settings: vec![("retention_s".to_owned(), 70_000), ("tokens".to_owned(), u64::MAX)],
        failed_reloads: vec!["cluster_key_file".to_owned()],
    };
    let report = (report, Files::Missing(0));
    expect_frame(23, "report", &report, &report.encode(), Frame::decode);
}

#[test]
fn golden_frames_of_init() {
    check("init-promise-only", &InitRequest::PromiseOnly);
    check("init-form-ledger", &InitRequest::FormLedger);
    check("init-finish", &InitRequest::Finish);
    let waiting = InitPromise {
        cluster: ClusterId::new(0x00c0_ffee_00c0_ffee),
        stage: InitStage::Waiting,
        refusal: Some("it is still starting".to_owned()),
        ledger: Some(InitLedger::default()),
        unmet_seeds: vec![("lima.example:7172".to_owned(), "cannot connect".to_owned())],
    };
    check("init-waiting", &waiting);
    let started =
        InitPromise { stage: InitStage::Started, refusal: None, ledger: None, unmet_seeds: Vec::new(), ..waiting };
    check("init-started", &started);
    let ledger = InitLedger { id: Some(LedgerId::new(70_000)), has_events: false, accepts_writes: true };
    check("init-formed", &InitPromise { stage: InitStage::Formed, ledger: Some(ledger), ..started });
}
