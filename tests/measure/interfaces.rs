//! Every route, command and page, and the main calls of both clients, at a small node and at one with ten times the data.
//!
//! The jobs are lines in the text files of `interfaces/`, whose form [`job`] explains. Each declares how its cost may grow, and
//! names a baseline. The two nodes and the baselines take turns, so a slow moment of the machine affects all of them.
//!
//! One client sends one request at a time to a node without peers. Other measures cover throughput and clusters.

mod coverage;
mod data;
mod http;
mod job;
mod npm_client;
mod report;
mod rust_client;
mod site;

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use self::job::Line;
use self::report::Row;
use self::site::Site;
use crate::median;
use crate::table::Table;

/// In the order in which they run. Those that add the most data come last.
const JOBS: [&str; 5] = ["console.txt", "routes.txt", "clients.txt", "commands.txt", "bulk.txt"];

/// How many times as much data the large node has.
const SCALE: u32 = 10;

/// The median of three leaves out a first round that fills caches.
const ROUNDS_MIN: usize = 3;

/// More rounds of writes would make the small node noticeably larger.
const ROUNDS_MAX: usize = 15;

/// A paragraph gets further rounds until it has used this much time for each of its lines.
const LINE_TIME: Duration = Duration::from_millis(250);

pub(crate) fn measure(table: &mut Table) -> Result<(), String> {
    let tables = JOBS.into_iter().map(job::read_table).collect::<Result<Vec<_>, _>>()?;
    let paragraphs = Vec::from_iter(tables.into_iter().flat_map(job::paragraphs));
    let baselines = job::read_table("baselines.txt")?;
    let mut faults = coverage::gaps(&paragraphs.concat())?;
    npm_client::build()?;
    let mut sites = [data::site(1)?, data::site(SCALE)?];
    let mut rows = Vec::new();
    for paragraph in &paragraphs {
        match time_paragraph(paragraph, baselines, &mut sites) {
            Ok(found) => rows.extend(found),
            Err(failure) => faults.push(failure),
        }
    }
    faults.extend(rows.iter().filter_map(Row::excess));
    table.quote(&report::markdown(rows, &faults), faults.is_empty());
    Ok(())
}

/// Runs the lines in rounds, and returns a row for each job. After a failure, none of them has a row.
fn time_paragraph(lines: &[Line], baselines: &str, sites: &mut [Site; 2]) -> Result<Vec<Row>, String> {
    let mut times = vec![[Vec::new(), Vec::new()]; lines.len()];
    let mut floors = BTreeMap::from_iter(lines.iter().filter_map(|line| Some((line.job?.baseline, Vec::new()))));
    let begun = Instant::now();
    for round in 0..ROUNDS_MAX {
        if round >= ROUNDS_MIN && begun.elapsed().div_duration_f64(LINE_TIME) > lines.len() as f64 {
            break;
        }
        for (size, site) in sites.iter_mut().enumerate() {
            site.begin_round()?;
            for (line, times) in lines.iter().zip(&mut times) {
                times[size].push(site.run(line.step)?.as_secs_f64());
            }
        }
        let [_, large] = sites;
        for (name, times) in &mut floors {
            times.push(time_baseline(name, baselines, large)?.as_secs_f64());
        }
    }
    let row = |(line, times): (&Line, [Vec<f64>; 2])| {
        let job = line.job?;
        let [small_s, large_s] = times.map(median);
        Some(Row { line: *line, job, small_s, large_s, baseline_s: median(floors[job.baseline].clone()) })
    };
    Ok(lines.iter().zip(times).filter_map(row).collect())
}

/// A baseline takes as long as all its steps together.
fn time_baseline(name: &str, baselines: &str, site: &mut Site) -> Result<Duration, String> {
    let steps = baselines.lines().map(job::first_word).filter(|(first, _)| *first == name);
    let times = steps.map(|(_, step)| site.run(step)).collect::<Result<Vec<_>, _>>()?;
    times.into_iter().reduce(Duration::saturating_add).ok_or_else(|| format!("There is no baseline `{name}`."))
}
