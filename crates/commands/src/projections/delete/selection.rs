//! Finds the artifacts that filters select for deletion, and the filters that look like typing errors.

use std::ops::ControlFlow;

use plimsoll_client::wire::http::v1::{ArtifactVersion, ProjectionSummary};
use plimsoll_client::{Client, Error, ListCondition, ListQuery, PageQuery, UnixNanos};
use plimsoll_domain::prefixes::Prefixes;
use plimsoll_domain::projection::status_group;
use plimsoll_node::platform::system_time;
use serde_json::Value;

use crate::printer::shell_option;
use crate::projections::filters::warning_text;
use crate::projections::read::value_text;
use crate::projections::retired::PAGE_ITEMS;

const EXAMPLES_MAX: usize = 5;

/// The artifacts that match a query, and that the token can delete.
pub(super) struct Selection<'a> {
    pub(super) client: &'a Client,
    pub(super) query: ListQuery,
    pub(super) within: Prefixes,
}

#[derive(Default)]
pub(super) struct Listed {
    pub(super) artifacts: Vec<ArtifactVersion>,
    /// The first few of them.
    pub(super) examples: Vec<ProjectionSummary>,
    /// A sentence for each exclusion that misses one of them only because of upper and lower case.
    pub(super) near_misses: Vec<String>,
}

impl Selection<'_> {
    pub(super) async fn list(&self) -> Result<Listed, Error> {
        let mut listed = Listed::default();
        let mut exclusions = self.exclusions();
        self.visit(self.query.clone(), |item| {
            let missed = exclusions.extract_if(.., |exclusion| exclusion.leaves_out(&item, is_same_ignoring_case));
            listed.near_misses.extend(missed.map(|exclusion| {
                format!(
                    "{} does not exclude {:?}, where it is spelled differently.",
                    exclusion.to_option(),
                    item.artifact_id
                )
            }));
            if listed.examples.len() < EXAMPLES_MAX {
                listed.examples.push(item.clone());
            }
            let ProjectionSummary { artifact_id, committed_version, .. } = item;
            listed.artifacts.push(ArtifactVersion { artifact_id, committed_version });
            ControlFlow::Continue(())
        })
        .await?;
        Ok(listed)
    }

    /// The warnings about the filters, as sentences.
    pub(super) async fn warnings(&self) -> Result<Vec<String>, Error> {
        let mut query = self.query.clone();
        // With several prefixes, a name that is in use below only one of them is no mistake.
        if let [prefix] = self.prefixes()[..] {
            query.prefix = Some(prefix.to_owned());
        }
        let page = self.client.list(&query, &PageQuery { limit: Some(1), page: None }).await?;
        let before = query.since_before.as_deref().and_then(UnixNanos::from_rfc3339);
        let of_age = (before > Some(system_time())).then(|| "The time of --older-than is in the future.".to_owned());
        Ok(page.warnings.iter().map(warning_text).chain(of_age).collect())
    }

    /// A sentence for each exclusion that leaves out none of the artifacts which the filters select without any exclusion.
    pub(super) async fn idle_exclusions(&self) -> Result<Vec<String>, Error> {
        let mut idle = self.exclusions();
        if !idle.is_empty() {
            let mut wider = self.query.clone();
            wider.conditions.retain(|condition| Exclusion::of(condition).is_none());
            self.visit(wider, |item| {
                idle.retain(|exclusion| !exclusion.leaves_out(&item, |found, given| found == given));
                if idle.is_empty() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
            })
            .await?;
        }
        Ok(idle.iter().map(|exclusion| format!("{} excludes nothing.", exclusion.to_option())).collect())
    }

    fn exclusions(&self) -> Vec<Exclusion<'_>> {
        self.query.conditions.iter().filter_map(Exclusion::of).collect()
    }

    fn prefixes(&self) -> Vec<&str> {
        self.within.below(self.query.prefix.as_deref().unwrap_or_default())
    }

    async fn visit(
        &self,
        mut query: ListQuery,
        mut take: impl FnMut(ProjectionSummary) -> ControlFlow<()>,
    ) -> Result<(), Error> {
        for prefix in self.prefixes() {
            query.prefix = Some(prefix.to_owned());
            let mut paging = PageQuery { limit: Some(PAGE_ITEMS), page: None };
            loop {
                let page = self.client.list(&query, &paging).await?;
                if page.items.into_iter().try_for_each(&mut take).is_break() {
                    return Ok(());
                }
                paging.page = page.next;
                if paging.page.is_none() {
                    break;
                }
            }
        }
        Ok(())
    }
}

fn is_same_ignoring_case(found: &str, given: &str) -> bool {
    found.to_lowercase() == given.to_lowercase()
}

/// A filter that selects more if it is mistyped.
enum Exclusion<'a> {
    Status(&'a str),
    Group(&'a str),
    Value { name: &'a str, value: &'a str },
    Attribute(&'a str),
}

impl<'a> Exclusion<'a> {
    fn of(condition: &'a ListCondition) -> Option<Self> {
        match condition {
            ListCondition::ExceptStatus(status) => Some(Self::Status(status)),
            ListCondition::ExceptGroup(group) => Some(Self::Group(group)),
            ListCondition::ExceptAttribute(name, value) => Some(Self::Value { name, value }),
            ListCondition::WithoutAttribute(name) => Some(Self::Attribute(name)),
            _ => None,
        }
    }

    fn leaves_out(&self, item: &ProjectionSummary, is_same: fn(&str, &str) -> bool) -> bool {
        let values_of = |name: &str| match item.attributes.get(name) {
            Some(Value::Array(items)) => items.as_slice(),
            single => single.map(std::slice::from_ref).unwrap_or_default(),
        };
        match *self {
            Self::Status(status) => is_same(&item.status, status),
            Self::Group(group) => item.group == status_group(group),
            Self::Value { name, value } => values_of(name).iter().any(|found| is_same(&value_text(found), value)),
            Self::Attribute(name) => !values_of(name).is_empty(),
        }
    }

    fn to_option(&self) -> String {
        match *self {
            Self::Status(status) => shell_option("except-status", status),
            Self::Group(group) => shell_option("except-group", group),
            Self::Value { name, value } => shell_option("except-attribute", &format!("{name}={value}")),
            Self::Attribute(name) => shell_option("without-attribute", name),
        }
    }
}
