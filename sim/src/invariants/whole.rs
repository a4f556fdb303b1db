//! What was handed on stays whole: a closed package can be pulled at every node, and an upload goes on where it stood (*Whole*).

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use plimsoll_domain::digest::Digest;

use super::Run;
use crate::history::packages::{Closed, Pulled, Stuck};

/// The number of disks that hold the bytes before a write is acknowledged.
const COPIES: usize = 2;

/// Packages that are not what was sent, and those that can no longer be pulled.
#[must_use]
pub fn broken(run: &Run) -> Vec<String> {
    let seen = &run.seen.packages;
    let wrong = |pulled: &Pulled| {
        let Pulled { node, package, files } = pulled;
        let closed = seen.closed.iter().find(|closed| closed.id == *package)?;
        match files {
            Ok(files) if *files == closed.files => None,
            Ok(files) => {
                Some(format!("n{node} gives out package {package} with {files:?}, and not {:?}", closed.files))
            }
            Err(_) if !is_promised(run, closed.since, |file| has(closed, file)) => None,
            Err(problem) => Some(format!("n{node} does not give out package {package}: {problem}")),
        }
    };
    let stuck = seen.stuck.iter().filter(|stuck| is_promised(run, stuck.held.since, |_| true));
    let stuck = stuck.map(|Stuck { held, problem }| format!("upload {} becomes no file: {problem}", held.upload));
    seen.wrong.iter().cloned().chain(stuck).chain(seen.pulled.iter().filter_map(wrong)).collect()
}

/// Whether a stored file is one of a package.
fn has(package: &Closed, file: &str) -> bool {
    package.files.values().any(|text| Digest::of(text.as_bytes()).to_string().ends_with(file))
}

/// Whether bytes that were sent from a time on must be there. Disks may have been lost with both copies, or bits have flipped in both, and a
/// ledger that goes on from a survivor may not know of them. `is_concerned` tells whether a stored file, by its name, has some of these bytes.
fn is_promised(run: &Run, since: Duration, is_concerned: impl Fn(&str) -> bool) -> bool {
    let lost = run.losses.iter().filter(|loss| loss.at >= since).count();
    let mut damaged: BTreeMap<&str, BTreeSet<u8>> = BTreeMap::new();
    for damage in run.damages.iter().filter(|damage| damage.at >= since && is_concerned(&damage.file)) {
        damaged.entry(&damage.file).or_default().insert(damage.host);
    }
    let damaged = damaged.values().map(BTreeSet::len).max().unwrap_or(0);
    !run.is_ledger_recovered && lost + damaged < COPIES
}

#[cfg(test)]
mod tests {
    use super::super::Damage;
    use super::super::tests::{lost, sound};
    use super::*;
    use crate::history::packages::PendingUpload;

    #[test]
    fn a_package_that_is_not_whole_is_found() {
        let files = |text: &str| BTreeMap::from([("a".to_owned(), text.to_owned())]);
        let mut run = sound();
        let closed = Closed { id: "p".into(), files: files("x"), since: Duration::from_secs(3) };
        run.seen.packages.closed.push(closed);
        let mut pulled = |files, seconds: &[u64]| {
            run.losses = seconds.iter().map(|second| lost(1, *second)).collect();
            run.seen.packages.pulled = vec![Pulled { node: 2, package: "p".into(), files }];
            broken(&run).len()
        };
        assert_eq!(pulled(Ok(files("x")), &[]), 0);
        assert_eq!(pulled(Ok(files("y")), &[4, 5]), 1, "wrong bytes are never right");
        assert_eq!(pulled(Err("gone".into()), &[1, 4]), 1, "one disk of two was lost");
        assert_eq!(pulled(Err("gone".into()), &[4, 5]), 0);
        let damage = |host, text: &str| {
            let file = Digest::of(text.as_bytes()).to_string().split_off("blake3:".len() + 2);
            Damage { host, file, at: Duration::from_secs(4) }
        };
        run.losses.clear();
        run.damages = vec![damage(1, "x"), damage(1, "x"), damage(2, "other"), damage(3, "other")];
        assert_eq!(broken(&run).len(), 1, "another node has an intact copy");
        run.damages.push(damage(2, "x"));
        assert_eq!(broken(&run).len(), 0);
        run.damages.clear();
        run.losses = vec![lost(1, 4)];
        run.seen.packages.pulled.clear();
        let held = PendingUpload { upload: "u".into(), text: "x".into(), since: Duration::from_secs(3) };
        run.seen.packages.stuck.push(Stuck { held, problem: "n1: gone".into() });
        assert_eq!(broken(&run), ["upload u becomes no file: n1: gone"]);
    }
}
