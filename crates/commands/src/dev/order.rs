//! The commands that inject a fault, repair it or sign a user in, and what they print.

use clap::{Subcommand, ValueEnum};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::failure::Failure;
use crate::printer::{Lines, Printer};
use crate::tokens::lifetime_in_seconds;

#[derive(Debug, Clone, Subcommand, Serialize, Deserialize)]
pub(super) enum Order {
    /// Cut a region off from the others, in `dev run` or in the running demo
    ///
    /// The region's node keeps serving clients. Only one region is cut off at a time, so any other is reconnected. The demo rejects this command during its
    /// tour.
    #[command(after_help = "\
Example:
  $ plimsoll dev cut ap")]
    Cut {
        /// The region: eu, us or ap.
        region: String,
    },
    /// Reconnect all regions, in `dev run` or in the running demo
    ///
    /// To resume a stopped or hung node, use `dev start`.
    #[command(
        alias = "reconnect",
        after_help = "\
Example:
  $ plimsoll dev heal"
    )]
    Heal,
    /// Stop the node of a region, in `dev run`
    ///
    /// As in a crash, open connections break and new ones are refused. The node keeps its data and URL.
    #[command(after_help = "\
Example:
  $ plimsoll dev stop eu")]
    Stop {
        /// The region: eu, us or ap.
        region: String,
    },
    /// Make the node of a region hang, in `dev run`
    ///
    /// The node accepts connections, but does not respond to clients or other nodes.
    #[command(after_help = "\
Example:
  $ plimsoll dev hang eu")]
    Hang {
        /// The region: eu, us or ap.
        region: String,
    },
    /// Resume a stopped or hung node, in `dev run`
    ///
    /// To end a partition, use `dev heal`.
    #[command(after_help = "\
Example:
  $ plimsoll dev start eu")]
    Start {
        /// The region: eu, us or ap.
        region: String,
    },
    /// Put the node of a region at a distance from its clients, in `dev run`
    ///
    /// Each round trip between a client and that node takes this much longer, even on open connections. Replication is not delayed.
    #[command(after_help = "\
Examples:
  $ plimsoll dev delay ap 200
  $ plimsoll dev delay ap 0")]
    Delay {
        /// The region: eu, us or ap.
        region: String,
        /// The added round-trip time in milliseconds, up to 10000. 0 removes the delay.
        #[arg(value_name = "MS", allow_negative_numbers = true, value_parser = clap::value_parser!(u32).range(..=10_000))]
        milliseconds: u32,
    },
    /// Make the node of a region answer 429, 503 or 507, in `dev run`
    ///
    /// The responses are those of a real node, with their problem documents and Retry-After. The node keeps refusing until you give the
    /// status off, or until the time of --for has passed.
    #[command(after_help = "\
Examples:
  $ plimsoll dev refuse eu 429 --for 3s
  $ plimsoll dev refuse eu 507
  $ plimsoll dev refuse eu off")]
    Refuse {
        /// The region: eu, us or ap.
        region: String,
        /// The status of the responses.
        status: Refusal,
        /// End the refusals after this time, such as 3s.
        #[arg(long = "for", value_name = "TIME", value_parser = lifetime_in_seconds)]
        seconds: Option<u64>,
    },
    /// Delete all data and end all faults, in `dev run`
    ///
    /// Call it between tests. The three regions start again, empty and with the same URLs and tokens, including those that
    /// you have created. Open connections break.
    #[command(after_help = "\
Example:
  $ plimsoll dev reset")]
    Reset,
    /// Print a short-lived token for a signed-in user, in `dev run`
    ///
    /// The user can read all artifacts, and write below teams/GROUP/ for each value of the claim `groups`. To test your own rules, use
    /// `dev run --rules`.
    #[command(after_help = "\
Examples:
  $ plimsoll dev token ann --claim groups=web
  $ plimsoll dev token bob --claim 'groups=[\"web\",\"api\"]' --expires 10s")]
    Token {
        /// The claim `sub`, which histories show as the author.
        user: String,
        /// Another claim. Its value is JSON, or else a text. You can repeat this option, and a repeated name gives a list.
        #[arg(long, value_name = "NAME=VALUE", value_parser = claim)]
        claim: Vec<(String, Value)>,
        /// The token's lifetime, such as 10s or 1h.
        #[arg(long, value_name = "TIME", default_value = "1h", value_parser = lifetime_in_seconds)]
        expires: u64,
    },
}

fn claim(text: &str) -> Result<(String, Value), &'static str> {
    let (name, value) = text.split_once('=').filter(|(name, _)| !name.is_empty()).ok_or("must be NAME=VALUE")?;
    Ok((name.to_owned(), serde_json::from_str(value).unwrap_or_else(|_| value.into())))
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Condition {
    Running,
    Hung,
    Stopped,
}

impl Condition {
    const fn description(self) -> &'static str {
        match self {
            Self::Running => "answers",
            Self::Hung => "hangs",
            Self::Stopped => "refuses connections",
        }
    }
}

/// How a node refuses requests.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, ValueEnum, Serialize, Deserialize)]
pub(super) enum Refusal {
    /// The rate limit is used up, for reads and writes
    #[value(name = "429")]
    RateLimited,
    /// The node is not ready, for reads and writes
    #[value(name = "503")]
    NotReady,
    /// The disk is full, so the node serves only reads
    #[value(name = "507")]
    DiskFull,
    /// The node answers normally
    #[default]
    Off,
}

impl Refusal {
    const fn status(self) -> Option<u16> {
        match self {
            Self::RateLimited => Some(429),
            Self::NotReady => Some(503),
            Self::DiskFull => Some(507),
            Self::Off => None,
        }
    }
}

/// The result of an order.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Done {
    Cut { region: String, url: String, condition: Condition },
    Healed { is_equal: bool },
    Changed { region: String, url: String, condition: Condition },
    Delayed { region: String, url: String, milliseconds: u32 },
    Refusing { region: String, url: String, refusal: Refusal },
    Reset,
    Token(String),
}

impl Done {
    pub(super) fn print(&self, printer: &mut Printer) -> Result<(), Failure> {
        match self {
            Self::Cut { region, url, condition } => {
                let node = format!("Its node still {} at {url}", condition.description());
                let text = format!("{region} is cut off. {node}\nTo reconnect it, run: plimsoll dev heal");
                printer.answer(&json!({"region": region, "url": url, "cut": true}), || Lines::of(&text))
            }
            Self::Healed { is_equal } => printer.answer(&json!({"cut": false, "equal": is_equal}), || match is_equal {
                true => "All regions are connected, and have the same data.",
                false => "No region is cut off. To check replication, run: plimsoll status",
            }),
            Self::Changed { region, url, condition } => {
                let text = format!("The node of {region} now {} at {url}", condition.description());
                printer.answer(&json!({"region": region, "url": url, "state": condition}), || text)
            }
            Self::Delayed { region, url, milliseconds } => {
                let text = match milliseconds {
                    0 => format!("The node of {region} now answers without a delay at {url}"),
                    _ => format!("Each round trip to the node of {region} at {url} now takes {milliseconds} ms longer"),
                };
                printer.answer(&json!({"region": region, "url": url, "delay_ms": milliseconds}), || text)
            }
            Self::Refusing { region, url, refusal } => {
                let text = match refusal.status() {
                    Some(status) => format!("The node of {region} now answers {status} at {url}"),
                    None => format!("The node of {region} no longer refuses requests at {url}"),
                };
                printer.answer(&json!({"region": region, "url": url, "status": refusal.status()}), || text)
            }
            Self::Token(token) => printer.answer(&json!({"token": token}), || token.clone()),
            Self::Reset => printer.answer(&json!({"reset": true}), || "All regions are empty and connected."),
        }
    }
}
