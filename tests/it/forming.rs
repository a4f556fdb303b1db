//! The cluster key, `cluster init`, managed API tokens, and members whose settings differ. The nodes run on loopback.

mod backups;
mod churn;
mod compaction;
mod init;
mod key;
mod machine;
mod receiver;
mod revocation;
mod secrets;
mod settings;
mod slips;
mod tokens;
mod untended;
mod waiting;

use std::fs;
use std::process::Command;

use plimsoll_node::cluster_key::ClusterKeys;
use plimsoll_tests::cli::{Background, Run, finish, text};
use plimsoll_tests::cluster::until;
use plimsoll_tests::node::{TOKEN, binary};
use plimsoll_tests::trace::transition;
use serde_json::{Value, json};

use self::machine::Machine;

/// Machines with one key, which all list each other as seeds. No node runs yet.
fn machines<const COUNT: usize>() -> [Machine; COUNT] {
    let key = new_key();
    let mut all = std::array::from_fn(|number| Machine::new(["tokyo", "paris", "lima"][number % 3], &key));
    connect(&mut all);
    all
}

fn connect(all: &mut [Machine]) {
    let seeds = Vec::from_iter(all.iter().map(|machine| machine.peer.clone()));
    for (machine, peer) in all.iter_mut().zip(&seeds) {
        machine.set("advertise", peer.clone()).set("seed", seeds.clone());
    }
}

/// Starts the nodes, and runs `cluster init` at the first.
fn form<const COUNT: usize>(mut all: [Machine; COUNT]) -> [Machine; COUNT] {
    all.iter_mut().for_each(Machine::start);
    all[0].succeeds("cluster init");
    all
}

fn only_projections<const COUNT: usize>(mut all: [Machine; COUNT]) -> [Machine; COUNT] {
    for machine in &mut all {
        machine.set("only", "projections");
    }
    all
}

/// A machine with a key and without peers. No node runs yet.
fn single() -> Machine {
    Machine::new("tokyo", &new_key())
}

/// A command with only the arguments in this line, and no token.
fn plimsoll(line: &str) -> Command {
    let mut command = Command::new(binary());
    command.args(line.split_whitespace()).env_remove("PLIMSOLL_TOKEN").env_remove("PLIMSOLL_TOKEN_FILE");
    command
}

fn new_key() -> String {
    finish(plimsoll("cluster key"), "").answers.trim().to_owned()
}

fn operator_token(key: &str) -> String {
    ClusterKeys::parse(key).unwrap().first().operator_token()
}

fn has_line(text: &str, words: &[&str]) -> bool {
    text.lines().any(|line| words.iter().all(|word| line.contains(word)))
}

#[track_caller]
fn assert_line(text: &str, words: &[&str]) {
    assert!(has_line(text, words), "no line has all of {words:?}:\n{text}");
}

/// Posts a new artifact at one node, and waits until the other has it.
#[track_caller]
fn assert_replicates(from: &Machine, to: &Machine, artifact: &str) {
    from.post(artifact);
    until("the artifact arrives", || to.has(artifact));
}
