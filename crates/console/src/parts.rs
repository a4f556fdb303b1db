//! The components that several pages share. The templates escape every text, and a name is in `bdi`, so that it cannot turn the words
//! around it.

use maud::{Markup, html};
use plimsoll_domain::id::ArtifactId;
use plimsoll_ledger_domain::directives::PullRequestUrl;
use plimsoll_ledger_domain::whereabouts::{CommitRef, PullRequestName};
use plimsoll_ledger_wire::http::v1::Package;

use crate::links::{self, Url};
use crate::words;

/// The commands that empty pages suggest.
pub(crate) const FIRST_POST: &str = "plimsoll set spec-login draft --title 'Log in with a passkey'";
pub(crate) const FIRST_TRACK: &str = "plimsoll track 'docs/adr/*.md'";
pub(crate) const FIRST_DIRECTIVE: &str = "echo 'People log in without a password.' | plimsoll directives put login -";
pub(crate) const FIRST_PUSH: &str = "plimsoll packages push site --producer ci --subject acme/web@4f1c2e9";

/// A sentence names this many prefixes. A user may have hundreds.
const PREFIXES_MAX: usize = 10;

pub(crate) fn icon(name: &str) -> Markup {
    html! { svg.icon aria-hidden="true" { use href={ "#" (name) } {} } }
}

/// An icon in the colour `good` or `odd`, beside words that keep theirs.
pub(crate) fn tinted_icon(name: &str, colour: &str) -> Markup {
    html! { svg class={ "icon " (colour) } aria-hidden="true" { use href={ "#" (name) } {} } }
}

/// A bar that is as long as a part is of a whole.
pub(crate) fn share(part: u64, whole: u64) -> Markup {
    let per_mille = (part.saturating_mul(1_000) / whole.max(1)).min(1_000);
    html! { svg.share aria-hidden="true" { rect width={ (per_mille / 10) "." (per_mille % 10) "%" } height="100%" rx="2" {} } }
}

/// The state of a commit, as pages show it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Badge {
    Green,
    Red,
    Flaky,
    Building,
    Waiting,
    GivenUp,
    Cancelled,
    NeverChecked,
    /// The CI system of an external queue has sent no verdict.
    NotReported,
}

/// The icon and the word for the state of a commit.
pub(crate) fn verdict(state: Badge) -> Markup {
    let (class, symbol, word) = match state {
        Badge::Green => ("good", "green", "Green"),
        Badge::Red => ("bad", "red", "Red"),
        Badge::Flaky => ("odd", "flaky", "Flaky"),
        Badge::Building => ("busy", "building", "Building"),
        Badge::Waiting => ("soft", "waiting", "Waiting"),
        Badge::GivenUp => ("odd", "odd", "Given up"),
        Badge::Cancelled => ("soft", "none", "Cancelled"),
        Badge::NeverChecked => ("soft", "none", "Never checked"),
        Badge::NotReported => ("soft", "waiting", "Not reported"),
    };
    html! { span.verdict.(class) { (icon(symbol)) " " (word) } }
}

/// The state of a pull request.
pub(crate) fn pill(state: &str) -> Markup {
    html! { span.pill.(state) { (state) } }
}

pub(crate) fn copy(text: &str, what: &str) -> Markup {
    html! { button.copy type="button" data-copy=(text) aria-label={ "Copy " (what) } { (icon("copy")) } }
}

/// The content of a box with a text to copy.
pub(crate) fn command(text: &str, what: &str) -> Markup {
    html! { code { (text) } " " (copy(text, what)) }
}

/// The first digits of a digest, and a button for all of it.
pub(crate) fn digest(digest: &str, of: &str) -> Markup {
    let digits = digest.split_once(':').map_or(digest, |(_, digits)| digits);
    html! { code { (format!("{digits:.12}")) } " " (copy(digest, &format!("the digest of {of}"))) }
}

/// The first digits of a commit, as a link to where it is.
pub(crate) fn commit(commit: &str) -> Markup {
    html! { a href=(links::whereabouts(commit)) { code { (format!("{commit:.7}")) } } }
}

pub(crate) fn link(url: &Url, name: &str) -> Markup {
    html! { a href=(url) { bdi { (name) } } }
}

/// A link to an artifact: its title with its id beside it, or else only its id.
pub(crate) fn named_artifact(id: &str, title: Option<&str>) -> Markup {
    html! { (link(&links::artifact(id), title.unwrap_or(id))) @if title.is_some() { " " bdi.soft { (id) } } }
}

/// ` by ci`, after a fact whose author is known.
pub(crate) fn author(name: Option<&str>) -> Markup {
    html! { @if let Some(name) = name { span.soft { " by " bdi { (name) } } } }
}

/// `shared/ or web/`.
pub(crate) fn prefixes(prefixes: &[ArtifactId]) -> Markup {
    html! {
        @for (place, prefix) in prefixes.iter().take(PREFIXES_MAX).enumerate() {
            @if place > 0 { " or " }
            code { bdi { (prefix.as_str()) } }
        }
        @if prefixes.len() > PREFIXES_MAX { " or one of " (prefixes.len() - PREFIXES_MAX) " more prefixes" }
    }
}

/// A link to an address that a user gave; only its text, unless that is on the web.
pub(crate) fn external(url: &str, text: &str) -> Markup {
    html! { @if links::is_web(url) { a href=(url) { bdi { (text) } } } @else { bdi { (text) } } }
}

/// `acme/web#7`, if the address is that of a pull request.
pub(crate) fn pull_request_name(url: &str) -> Option<String> {
    PullRequestName::of(&PullRequestUrl::parse(url).ok()?).map(|name| name.to_string())
}

/// A link to a pull request at its forge.
pub(crate) fn at_forge(url: &str) -> Markup {
    external(url, pull_request_name(url).as_deref().unwrap_or(url))
}

/// A link to where a pull request is. Other things, such as issues, lead to their forge.
pub(crate) fn pull_request(url: &str) -> Markup {
    pull_request_name(url).map_or_else(|| external(url, url), |name| link(&links::whereabouts(url), &name))
}

/// The subject of a package or a deployment. One that ends in a commit is shortened, and leads to where that is.
pub(crate) fn subject(subject: &str) -> Markup {
    match CommitRef::at_end_of(subject) {
        Some(commit) => {
            let hidden = commit.digits().len() - commit.short().len();
            let shown = subject.len().checked_sub(hidden).and_then(|end| subject.get(..end)).unwrap_or(subject);
            link(&links::whereabouts(&commit.to_string()), shown)
        }
        None => html! { bdi { (subject) } },
    }
}

/// A user's word for a narrow column, where it wraps after `_` and `/`.
pub(crate) fn wrapping(word: &str) -> Markup {
    html! { bdi { @for part in word.split_inclusive(['_', '/']) { (part) wbr; } } }
}

/// A package in a list of class `items`.
pub(crate) fn package_item(package: &Package) -> Markup {
    html! {
        li {
            (link(&links::package(&package.id), &package.name)) " "
            span.soft.number { (words::size(package.byte_count)) } " "
            span.nowrap {
                @match &package.manifest_digest {
                    Some(manifest) => (digest(manifest, &package.name)),
                    None => span.soft { "not finalized" },
                }
            }
        }
    }
}

/// The link to the next page of a list, if there is one.
pub(crate) fn more(list: Url, next: Option<&str>, text: &str) -> Markup {
    html! { @if let Some(next) = next { p.more { a href=(list.with("page", next)) rel="next" { (text) } } } }
}

/// The filter of a list: a choice among names, and a search field.
pub(crate) struct Filter<'a> {
    pub(crate) action: &'a str,
    /// The name of the choice's field, its label, and the text of its first option.
    pub(crate) choice: [&'a str; 3],
    pub(crate) names: &'a [String],
    pub(crate) chosen: Option<&'a str>,
    pub(crate) search_label: &'a str,
    pub(crate) search: Option<&'a str>,
}

impl maud::Render for Filter<'_> {
    fn render(&self) -> Markup {
        let [field, label, all] = self.choice;
        let unlisted = self.chosen.filter(|chosen| !self.names.iter().any(|name| name == chosen));
        html! {
            form.filter aria-label="Filter" action=(self.action) {
                select name=(field) aria-label=(label) {
                    option value="" { (all) }
                    @for name in self.names.iter().map(String::as_str).chain(unlisted) {
                        option value=(name) selected[self.chosen == Some(name)] { (name) }
                    }
                }
                input type="search" name="search" value=[self.search] aria-label=(self.search_label) placeholder=(self.search_label)
                    autocomplete="off" spellcheck="false";
                button.button.quiet { "Filter" }
            }
        }
    }
}

/// The detail of a problem, with its commands as code.
pub(crate) fn detail(detail: &str) -> Markup {
    let text = words::sentence(detail);
    html! { @for (place, part) in text.split('`').enumerate() { @if place % 2 == 0 { (part) } @else { code { (part) } } } }
}
