//! The fuzz targets, over their corpora and many mutations of them: the same ones each time.

use std::fs;

use plimsoll_tests::root;
use plimsoll_wire::peer::v1::{Downstream, Page, Recent, decode_downstream, encode_downstream};
use plimsoll_wire::peer::{FRAME_BYTES_MAX, FrameError};

#[path = "../fuzz/src/lib.rs"]
#[expect(unreachable_pub, reason = "it is the library of the fuzzer's programs too")]
mod targets;

/// Mutations of a corpus, spread over its files: how long a test takes does not depend on how much was found worth keeping.
const MUTATIONS: usize = 60_000;

/// Steele and others' SplitMix64: small, and the same on every machine.
pub(crate) struct Random(pub(crate) u64);

impl Random {
    fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }

    pub(crate) fn below(&mut self, bound: usize) -> usize {
        usize::try_from(self.next() % bound.max(1) as u64).unwrap()
    }
}

fn mutate(random: &mut Random, seed: &[u8], other: &[u8]) -> Vec<u8> {
    let mut bytes = seed.to_vec();
    for _ in 0..=random.below(4) {
        let at = random.below(bytes.len() + 1);
        match random.below(6) {
            0 if at < bytes.len() => bytes[at] ^= 1 << random.below(8),
            1 if at < bytes.len() => bytes[at] = u8::try_from(random.below(256)).unwrap(),
            2 => bytes.insert(at, u8::try_from(random.below(256)).unwrap()),
            3 if at < bytes.len() => drop(bytes.remove(at)),
            4 => bytes.truncate(at),
            _ => {
                let from = random.below(other.len());
                let to = (from + random.below(16)).min(other.len());
                bytes.splice(at..at, other[from..to].iter().copied());
            }
        }
    }
    bytes
}

fn run(name: &str, target: fn(&[u8])) {
    let folder = root().join("tests/fuzz/corpus").join(name);
    let mut paths: Vec<_> = fs::read_dir(&folder).unwrap().map(|entry| entry.unwrap().path()).collect();
    paths.sort();
    assert!(paths.len() >= 5, "{name} has a corpus");
    let seeds: Vec<Vec<u8>> = paths.iter().map(|path| fs::read(path).unwrap()).collect();
    let mut random = Random(7);
    for seed in &seeds {
        target(seed);
        for _ in 0..MUTATIONS / seeds.len() {
            let other = &seeds[random.below(seeds.len())];
            target(&mutate(&mut random, seed, other));
        }
    }
}

#[test]
fn no_json_body_breaks_the_parser() {
    run("json", targets::json);
}

#[test]
fn no_text_breaks_the_token() {
    run("token", targets::token);
}

#[test]
fn no_stored_bytes_break_the_reader() {
    run("record", targets::record);
}

#[test]
fn no_bytes_of_a_peer_break_the_reader_of_frames() {
    run("frame", targets::frame);
}

const BOUND: u32 = FRAME_BYTES_MAX as u32;

/// Checks how a page of `actual` bytes decodes for each length that it claims.
fn only_what_is_true_and_fits_is_believed(
    actual: u32,
    page: &Downstream,
    claimed: impl Fn(u32) -> Result<Downstream, FrameError>,
) {
    assert_eq!(claimed(actual).unwrap(), *page);
    assert!(matches!(claimed(BOUND + 1), Err(FrameError::TooLong { .. })));
    assert!(matches!(claimed(u32::MAX), Err(FrameError::TooLong { .. })));
    assert!(matches!(claimed(actual - 1), Err(FrameError::Compressed(_))));
}

/// What a page claims to decompress to is believed up to the bound of a frame, and no further.
#[test]
fn a_page_cannot_claim_more_than_a_frame() {
    let facts = vec![(1, vec![7; 60])];
    let page = Downstream::Page(Page { after: 0, up_to: 1, clock: 0, awaited: true, facts });
    let frame = encode_downstream(&mut Recent::default(), &page);
    // Length, format, schema, variant, after, span, clock and what is awaited come before the claim, which is one byte here, and five for a
    // number of 32 bits.
    let place = 4 + 2 + 1 + 1 + 1 + 1 + 1;
    let claimed = |claim: u32| {
        let mut body = frame[4..place].to_vec();
        body.push(252);
        body.extend(claim.to_le_bytes());
        body.extend(&frame[place + 1..]);
        decode_downstream(&mut Recent::default(), &body)
    };
    only_what_is_true_and_fits_is_believed(u32::from(frame[place]), &page, claimed);
    assert!(matches!(claimed(BOUND), Err(FrameError::Compressed(_))));
}
