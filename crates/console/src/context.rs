//! What a page is rendered from: the API, the fields of its address, the visitor's rights, the nodes, and the time.

use std::time::Duration;

use maud::{Markup, html};
use plimsoll_domain::timestamp::{Timestamp, UnixNanos};
use plimsoll_ledger_wire::http::v1::EventOrigin;
use plimsoll_server::http::freshness;
use plimsoll_wire::http::v1::{FreshnessState, HistoryEntry, NodeList};

use crate::api::{Api, Read};
use crate::form::Form;
use crate::links::Url;
use crate::rights::Rights;
use crate::{parts, tabs, words};

pub(crate) struct Context {
    pub(crate) api: Api,
    pub(crate) query: Form,
    pub(crate) rights: Rights,
    pub(crate) nodes: NodeList,
    pub(crate) now: UnixNanos,
    /// The addresses of the sections that have no data.
    pub(crate) unused: Vec<&'static str>,
}

impl Context {
    /// `probe` is the parameter of `GET /nodes`.
    pub(crate) async fn read(api: Api, query: Form, probe: &str) -> Read<Self> {
        let nodes: NodeList = api.get(Url::new("/nodes").with("probe", probe)).await?;
        let rights = Rights::of(&api)?;
        let unused = if rights.is_only_for_projections { Vec::new() } else { tabs::unused(&api).await };
        Ok(Self { api, query, rights, now: parse(&nodes.time), nodes, unused })
    }

    /// Whether the node was started with `--only projections`, or the visitor's token can read nothing else. There is then only the first
    /// page, and those of artifacts and of the cluster.
    pub(crate) fn has_only_projections(&self) -> bool {
        self.api.console.app.runs_only_projections || self.rights.is_only_for_projections
    }

    /// A link to the pull request of an artifact. Without the ledger, only its forge knows more about it.
    pub(crate) fn pull_request(&self, url: &str) -> Markup {
        if self.has_only_projections() { parts::at_forge(url) } else { parts::pull_request(url) }
    }

    /// What the main search is called. Without a ledger in use, there are no changes to follow.
    pub(crate) fn search_title(&self) -> &'static str {
        let has_only_statuses = self.has_only_projections() || tabs::are_all_unused(&self.unused);
        if has_only_statuses { "Find an artifact" } else { "Where is my change?" }
    }

    /// The verdict that reads of statuses have in their headers.
    pub(crate) fn is_current(&self) -> bool {
        freshness::of_node(&self.api.console.app).state == FreshnessState::Current
    }

    /// How long ago a time of the API was.
    pub(crate) fn since(&self, time: &str) -> Duration {
        self.now.since(parse(time))
    }

    /// `4 min ago`, or a date.
    pub(crate) fn ago(&self, time: &str) -> Markup {
        let age = self.since(time);
        let text = if age < words::WEEK {
            format!("{} ago", words::age(age))
        } else {
            words::short_date(parse(time), self.now)
        };
        html! { time datetime=(machine(time)) title=(words::exact(parse(time))) { (text) } }
    }

    /// `4 min`, as in "red for 4 min".
    pub(crate) fn lasting(&self, time: &str) -> Markup {
        html! { time.for datetime=(machine(time)) title=(words::exact(parse(time))) { (words::age(self.since(time))) } }
    }

    /// The two columns of a row that say when, and in which region. A single node shows no regions.
    pub(crate) fn when(&self, time: Option<&str>, region: Option<&str>) -> Markup {
        html! {
            @if let Some(time) = time {
                span.when { (self.ago(time)) } " " (self.region_column(region))
            }
        }
    }

    pub(crate) fn region_column(&self, region: Option<&str>) -> Markup {
        html! {
            @if let Some(region) = region.filter(|_| !self.nodes.members.is_empty()) { span.where title="The region that accepted it" { (region) } " " }
        }
    }

    /// The same for a change of the ledger.
    pub(crate) async fn recorded(&self, subject: &str, time: Option<&str>) -> Markup {
        self.when(time, self.region_at(subject, time).await.as_deref())
    }

    /// The region that accepted a change of the ledger, if that is known.
    pub(crate) async fn region_at(&self, subject: &str, time: Option<&str>) -> Option<String> {
        let time = time.filter(|_| !self.nodes.members.is_empty())?;
        let url = Url::new("/events/origin").with("subject_id", subject).with("at", time);
        self.api.get::<EventOrigin>(url).await.ok()?.region
    }

    /// Those two columns for a stamp, or a version that begins with one.
    pub(crate) fn stamped(&self, stamp: &str) -> Markup {
        self.when(time_of(stamp).as_deref(), self.region_of(stamp))
    }

    /// The region of the node that gave a stamp, if that node is known.
    pub(crate) fn region_of(&self, stamp: &str) -> Option<&str> {
        let node = timestamp(stamp)?.node.to_string();
        let member = self.nodes.members.iter().find(|member| member.node_id == node).map(|member| &*member.region);
        member.or((node == self.nodes.node_id).then_some(&self.nodes.region))
    }

    /// The time `millis` milliseconds ago, as the API writes times.
    pub(crate) fn before(&self, millis: u64) -> String {
        UnixNanos::new(self.now.get().saturating_sub(millis.saturating_mul(1_000_000))).to_text()
    }
}

/// The time of a stamp, as the API writes times.
pub(crate) fn time_of(stamp: &str) -> Option<String> {
    timestamp(stamp).map(|stamp| stamp.time.to_text())
}

/// The time by which a history is sorted.
pub(crate) fn happened_at(entry: &HistoryEntry) -> Option<String> {
    entry.occurred_at.clone().or_else(|| time_of(&entry.stamp))
}

/// How long after a time of the API another one is.
pub(crate) fn between(earlier: &str, later: &str) -> Duration {
    parse(later).since(parse(earlier))
}

/// The date of a time of the API.
pub(crate) fn date(time: &str) -> Markup {
    html! { time.date datetime=(machine(time)) title=(words::exact(parse(time))) { (words::date(parse(time))) } }
}

/// A time of the API to the second.
pub(crate) fn exact(time: &str) -> Markup {
    html! { time.date datetime=(machine(time)) { (words::exact(parse(time))) } }
}

fn timestamp(stamp: &str) -> Option<Timestamp> {
    Timestamp::parse(stamp.get(..Timestamp::TEXT_BYTES)?).ok()
}

/// A time before 1970, which a user may give a ref, is shown as 1970.
fn parse(time: &str) -> UnixNanos {
    UnixNanos::from_rfc3339(time).unwrap_or(UnixNanos::new(0))
}

fn machine(time: &str) -> String {
    format!("{:.19}Z", parse(time).to_text())
}
