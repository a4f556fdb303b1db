//! What attributes cost. The baseline is the same work without attributes.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpStream;
use std::thread;
use std::time::{Duration, Instant};

use plimsoll_tests::node::{Start, TOKEN};

use crate::table::{Table, digits};
use crate::{median, rotating_rounds};

const ROUNDS: usize = 15;
const CONNECTIONS: u32 = 64;
const POSTING_TIME: Duration = Duration::from_secs(1);
const POSTED_ARTIFACTS: u32 = 1_000;

#[derive(Clone, Copy)]
enum Attributes {
    None,
    Five,
}

impl Attributes {
    /// Four of the five values change from one transition to the next.
    fn transition(self, artifact: u32, number: u32) -> String {
        let attributes = match self {
            Self::None => String::new(),
            Self::Five => format!(
                r#","attributes":{{"owner":"user-{}","priority":{},"labels":["api","l-{}"],"team":"search","urgent":{}}}"#,
                number % 997,
                number % 7,
                number % 11,
                number.is_multiple_of(3)
            ),
        };
        format!(
            r#"{{"artifact_id":"specs/{artifact}","transition_id":"t-{number}","status":"in_review","produced_refs":[]{attributes}}}"#
        )
    }
}

pub(crate) fn measure(table: &mut Table) -> Result<(), String> {
    let runs = [Attributes::None, Attributes::None, Attributes::Five];
    let rounds = rotating_rounds(ROUNDS, &runs, |attributes| posts_per_second(*attributes))?;
    let ratio = |column: usize| median(rounds.iter().map(|rates| rates[column] / rates[0]).collect());
    table.row("posts a second of the baseline", digits(median(rounds.iter().map(|rates| rates[0]).collect())));
    table.row("control: the same again, against that", digits(ratio(1)));
    table.row("with five attributes, against that", digits(ratio(2)));
    table.rate("posts with five attributes", median(rounds.iter().map(|rates| rates[2]).collect()), "a second");
    Ok(())
}

fn posts_per_second(attributes: Attributes) -> Result<f64, String> {
    let data = tempfile::tempdir().map_err(|error| error.to_string())?;
    let node = Start::on(data.path()).start()?;
    let address = node.url.trim_start_matches("http://");
    let began = Instant::now();
    let count: u32 = thread::scope(|scope| {
        let clients = Vec::from_iter(
            (0..CONNECTIONS)
                .map(|client| scope.spawn(move || post_until(address, client, attributes, began + POSTING_TIME))),
        );
        clients.into_iter().map(|client| client.join().expect("all posts are accepted")).sum()
    });
    Ok(f64::from(count) / began.elapsed().as_secs_f64())
}

/// Returns the number of posts. It speaks HTTP by itself, because a costly client on the same cores would hide the node's share.
fn post_until(address: &str, client: u32, attributes: Attributes, end: Instant) -> u32 {
    let mut stream = BufReader::new(TcpStream::connect(address).expect("the node listens"));
    let mut count = 0;
    while Instant::now() < end {
        let number = count * CONNECTIONS + client;
        let body = attributes.transition(number % POSTED_ARTIFACTS, number);
        let request = format!(
            "POST /projections/transitions HTTP/1.1\r\nhost: localhost\r\nauthorization: Bearer {TOKEN}\r\n\
             content-type: application/json\r\ncontent-length: {}\r\n\r\n{body}",
            body.len()
        );
        stream.get_mut().write_all(request.as_bytes()).expect("the node reads");
        let mut head = String::new();
        while stream.read_line(&mut head).expect("the node answers") > "\r\n".len() {}
        assert!(head.starts_with("HTTP/1.1 201"), "{head}");
        let length = head.lines().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
        stream.read_exact(&mut vec![0; length.expect("the answer has a length")]).expect("the answer is whole");
        count += 1;
    }
    count
}
