//! What the index of lists costs the posts.

use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use plimsoll_tests::cli;
use plimsoll_tests::node::{Node, TOKEN, binary, old_binary};

use super::data::{self, Data, Shape};
use super::{reads, sizes, until_idle};
use crate::load::{self, Found};
use crate::table::{Table, digits};
use crate::{median, rotating_rounds};

const ROUNDS: usize = 11;
const POSTED_ARTIFACTS: u32 = 20_000;

const LIST_INTERVAL: Duration = Duration::from_millis(10);

/// So many lists can be open at once, so that a slow one does not lower their rate.
const LISTERS: u32 = 8;

/// The columns of a round, each with a node of its own. The first two run the program in `PLIMSOLL_TEST_OLD_BINARY`, or else this one.
const PREVIOUS: usize = 0;
const CONTROL: usize = 1;
const UNLISTED: usize = 2;
const LISTED: usize = 3;

struct Rates {
    posts: f64,
    lists: f64,
}

pub(crate) fn measure(table: &mut Table) -> Result<(), String> {
    sizes()?.into_iter().try_for_each(|size| measure_size(Data { shape: Shape::Ordinary, size }, table))
}

fn measure_size(data: Data, table: &mut Table) -> Result<(), String> {
    let folder = tempfile::tempdir().map_err(|error| error.to_string())?;
    let previous = old_binary().unwrap_or_else(|| binary().to_owned());
    let filled = |(column, program): (usize, &Path)| {
        let node = data::node(program, &folder.path().join(column.to_string())).start()?;
        data.fill_node(&node);
        load::prepare(&node, POSTED_ARTIFACTS, 2);
        Ok(node)
    };
    let programs = [&*previous, &*previous, binary(), binary()];
    let nodes = programs.into_iter().enumerate().map(filled).collect::<Result<Vec<Node>, String>>()?;
    let authorization = format!("Bearer {TOKEN}");
    for read in reads::of(data.shape) {
        read.send(&nodes[LISTED], &authorization);
    }
    let rounds = rotating_rounds(ROUNDS, &[PREVIOUS, CONTROL, UNLISTED, LISTED], |column| {
        until_idle(&nodes);
        let node = &nodes[*column];
        Ok(if *column == LISTED {
            beside_lists(node, &authorization)
        } else {
            Rates { posts: posts_per_second(node), lists: 0.0 }
        })
    })?;
    let of = |figure: &dyn Fn(&[Rates]) -> f64| median(rounds.iter().map(|round| figure(round)).collect());
    let ratio = |one: usize, other: usize| of(&|round| round[one].posts / round[other].posts);
    table.row(
        &format!("**{} artifacts:** posts/s of the baseline", data.size),
        digits(of(&|round| round[PREVIOUS].posts)),
    );
    table.row("control: the baseline against itself", digits(ratio(CONTROL, PREVIOUS)));
    table.at_least("posts when nobody lists, against the baseline", 0.97, ratio(UNLISTED, PREVIOUS), "");
    table.at_least("posts beside lists, against those when nobody lists", 0.8, ratio(LISTED, UNLISTED), "");
    table.at_least("lists a second meanwhile, of 100", 95.0, of(&|round| round[LISTED].lists), "");
    Ok(())
}

fn posts_per_second(node: &Node) -> f64 {
    let bench =
        format!("cluster bench post --connections 64 --max --seconds 2 --warmup 0 --artifacts {POSTED_ARTIFACTS}");
    Found::in_report(&cli::run(&node.url, &Vec::from_iter(bench.split(' '))).json(), "post").per_second
}

/// The ten reads take turns.
fn beside_lists(node: &Node, authorization: &str) -> Rates {
    let (began, reads) = (Instant::now(), reads::of(Shape::Ordinary));
    let (next, answered, has_ended) = (AtomicU32::new(0), AtomicU32::new(0), AtomicBool::new(false));
    let list = || {
        while !has_ended.load(Ordering::Relaxed) {
            let number = next.fetch_add(1, Ordering::Relaxed);
            thread::sleep((LIST_INTERVAL * number).saturating_sub(began.elapsed()));
            reads[number as usize % reads.len()].send(node, authorization);
            answered.fetch_add(1, Ordering::Relaxed);
        }
    };
    thread::scope(|scope| {
        for _ in 0..LISTERS {
            scope.spawn(list);
        }
        let posts = scope.spawn(|| posts_per_second(node)).join();
        let lists = f64::from(answered.load(Ordering::Relaxed)) / began.elapsed().as_secs_f64();
        has_ended.store(true, Ordering::Relaxed);
        Rates { posts: posts.expect("the posts are reported"), lists }
    })
}
