//! Everything around the content of a page: head, navigation, the bar for a node that does not answer, and footer.

use maud::{DOCTYPE, Markup, PreEscaped, html};
use plimsoll_wire::http::v1::{MemberState, NodeList};

use crate::context::Context;
use crate::links::{self, Url};
use crate::view::View;
use crate::{assets, parts, regions};

const SECTIONS: [(&str, View); 7] = [
    (links::ARTIFACTS, View::Artifacts),
    (links::ACTIVITY, View::Activity),
    (links::ENVIRONMENTS, View::Environments),
    (links::TRUNK, View::Trunk),
    (links::DIRECTIVES, View::Directives),
    (links::PACKAGES, View::Packages),
    (links::CLUSTER, View::Cluster),
];

/// Regions with longer names need a wider column.
const SHORT_REGION_BYTES_MAX: usize = 3;

/// The sender of a request to the console.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Visitor {
    /// There is no session. The node may allow reads without one.
    Anonymous,
    /// The node shows its data without a session.
    Guest,
    /// With the name of the token.
    SignedIn(String),
    /// The token of the session is no longer accepted.
    Refused,
}

pub(crate) struct Frame<'a> {
    pub(crate) view: View,
    pub(crate) visitor: &'a Visitor,
    /// The path and the query of the page.
    pub(crate) address: &'a str,
    /// `None` if the visitor may read nothing.
    pub(crate) context: Option<&'a Context>,
    /// Whether the script is to follow the address.
    pub(crate) is_live: bool,
}

impl Frame<'_> {
    pub(crate) fn around(&self, title: &str, main: &Markup) -> String {
        let nodes = self.context.map(|context| &context.nodes);
        let has_long_regions = nodes.is_some_and(|nodes| {
            let mut regions = nodes.members.iter().flat_map(|member| [&member.region, &nodes.region]);
            regions.any(|region| region.len() > SHORT_REGION_BYTES_MAX)
        });
        let document = html! {
            (DOCTYPE)
            html lang="en" {
                head {
                    meta charset="utf-8";
                    meta name="viewport" content="width=device-width, initial-scale=1";
                    meta name="color-scheme" content="light dark";
                    title { (title) " · Plimsoll" }
                    link rel="icon" href=(assets::ICON.url());
                    link rel="stylesheet" href=(assets::STYLE.url());
                    script type="module" src=(assets::SCRIPT.url()) {}
                }
                body data-now=[nodes.map(|nodes| format!("{:.23}Z", nodes.time))] data-live[self.is_live] {
                    a.skip href="#main" { "Skip to the content" }
                    (self.header())
                    section.bar #node-gone aria-label="Connection" hidden { (self.bar(nodes)) }
                    p.said role="status" {}
                    main #main .long-regions[has_long_regions] tabindex="-1" { (self.staleness()) (self.notices()) (main) }
                    footer { (self.footer()) }
                    (PreEscaped(assets::SPRITE))
                }
            }
        };
        document.into_string()
    }

    /// The sections that this node serves to the visitor.
    fn sections(&self) -> impl Iterator<Item = (&'static str, View)> {
        let has_only_projections = self.context.is_some_and(Context::has_only_projections);
        SECTIONS.into_iter().filter(move |(_, view)| !has_only_projections || !view.shows_ledger())
    }

    /// A section without data is in the footer, unless the visitor is in it.
    fn has_tab(&self, (path, view): (&str, View)) -> bool {
        view.section() == self.view.section() || self.context.is_none_or(|context| !context.unused.contains(&path))
    }

    fn header(&self) -> Markup {
        let asked = self.context.filter(|_| self.view == View::Where).map(|context| context.query.trimmed("q"));
        let is_home = self.view == View::Home || asked == Some(None);
        let sections = self.sections().filter(|section| self.has_tab(*section));
        html! {
            header.top {
                a.brand href=(links::HOME) aria-current=[is_home.then_some("page")] { (parts::icon("mark")) "Plimsoll" }
                @if let Some(context) = self.context {
                    nav aria-label="Main" {
                        @for (path, view) in sections {
                            @let current = if view == self.view { "page" } else { "true" };
                            a href=(path) aria-current=[(view.section() == self.view.section()).then_some(current)] { (view.section()) }
                        }
                    }
                    @if !is_home {
                        form role="search" action=(links::WHERE) {
                            input type="search" name="q" value=[asked.flatten()] aria-label=(context.search_title())
                                placeholder=(context.search_title()) aria-keyshortcuts="Control+K Meta+K" autocomplete="off"
                                spellcheck="false" required;
                        }
                    }
                }
            }
        }
    }

    /// The links keep the scheme of this page: a node knows only host and port of the others.
    fn bar(&self, nodes: Option<&NodeList>) -> Markup {
        let members =
            nodes.iter().flat_map(|nodes| &nodes.members).filter(|member| member.state() != MemberState::Gone);
        let mut others: Vec<_> = members.filter_map(|member| Some((&member.region, member.http.as_ref()?))).collect();
        others.sort();
        let is_ambiguous = |region: &String| {
            nodes.is_some_and(|nodes| nodes.region == *region)
                || others.iter().filter(|(other, _)| *other == region).count() > 1
        };
        let name = nodes.filter(|nodes| !nodes.members.is_empty()).map(|nodes| format!("the node in {}", nodes.region));
        html! {
            p {
                span role="status" { b { "Reconnecting:" } " " (name.as_deref().unwrap_or("the node"))
                    span.silent { " does not answer." } span.refusing { " is too busy to update this page." } }
                " You see data from " time title="When the node last answered" {} "."
            }
            @if !others.is_empty() {
                p {
                    "Continue at "
                    @for (place, (region, http)) in others.iter().enumerate() {
                        @if place > 0 { " or " }
                        a href={ "//" (http) (self.address) } { (region) @if is_ambiguous(region) { " (" (http) ")" } }
                    }
                }
            }
        }
    }

    /// The page of the cluster begins with the same headline.
    fn staleness(&self) -> Markup {
        let headline = self.context.filter(|_| self.view != View::Cluster).and_then(regions::headline);
        html! {
            @if let Some(headline) = headline {
                p #staleness {
                    span.odd { (parts::icon("odd")) } " " b { a href=(links::CLUSTER) { (headline) } "." } " This page may be out of date."
                }
            }
        }
    }

    /// The first page and that of the cluster have rows for these.
    fn notices(&self) -> Markup {
        let Some(context) = self.context.filter(|_| !matches!(self.view, View::Home | View::Cluster)) else {
            return html! {};
        };
        let notice = |trouble: &str, consequence: Markup| {
            html! { p.notice { span.odd { (parts::icon("odd")) } " " b { (trouble) "." } " " (consequence) } }
        };
        let shows_ledger = self.view.shows_ledger() && !context.has_only_projections();
        html! {
            @if let Some((trouble, consequence)) = regions::node_trouble(&context.nodes) { (notice(trouble, html! { (consequence) })) }
            @if let Some(trouble) = regions::ledger_trouble(&context.nodes).filter(|_| shows_ledger) {
                (notice(trouble, regions::ledger_consequence(context)))
            }
        }
    }

    fn footer(&self) -> Markup {
        let unused: Vec<_> = self.sections().filter(|section| !self.has_tab(*section)).collect();
        html! {
            @if let Some(context @ Context { nodes, .. }) = self.context {
                p {
                    "Node " code { (format!("{:.8}", nodes.node_id)) }
                    @if !nodes.members.is_empty() { " in " (nodes.region) ". " (regions::freshness(context)) }
                }
            }
            @if !unused.is_empty() {
                p #unused {
                    "Not in use: "
                    @for (place, (path, view)) in unused.iter().enumerate() { @if place > 0 { ", " } a href=(path) { (view.section()) } }
                }
            }
            @if let Some(readable) = self.context.and_then(|context| context.rights.readable.listed()) {
                p #prefixes { "You see only the artifacts whose ids begin with " (parts::prefixes(readable)) "." }
            }
            @match self.visitor {
                Visitor::SignedIn(name) => form method="post" action=(links::SIGN_OUT) {
                    "Signed in as " bdi { (name) } " " button.link { "Sign out" }
                },
                Visitor::Refused => form method="post" action=(links::SIGN_OUT) { button.link { "Sign out" } },
                Visitor::Anonymous if self.context.is_some() && self.view != View::SignIn => {
                    a href=(Url::new(links::SIGN_IN).with("next", self.address)) { "Sign in" }
                },
                Visitor::Anonymous | Visitor::Guest => {},
            }
        }
    }
}
