//! The views of the console: each has an address, a place in the navigation, and a template.

use http::StatusCode;
use maud::html;
use plimsoll_server::http::access::Scope;

use crate::api::Read;
use crate::context::Context;
use crate::links::{self, Url};
use crate::page::Page;
use crate::pages::{
    activity, artifact, artifacts, build, cluster, comparison, conflicts, directive, environment, environments, home,
    package, packages, replicas, tree, trunk, whereabouts,
};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum View {
    Home,
    Where,
    Environments,
    Environment,
    Compare,
    Artifacts,
    Artifact,
    Activity,
    Conflicts,
    Replicas,
    Directives,
    Directive,
    Folder,
    Revisions,
    Revision,
    Packages,
    Package,
    Trunk,
    Build,
    Cluster,
    SignIn,
    Unknown,
}

impl View {
    pub(crate) const ALL: [(&str, Self); 22] = [
        (links::HOME, Self::Home),
        (links::WHERE, Self::Where),
        (links::ENVIRONMENTS, Self::Environments),
        (links::ENVIRONMENT, Self::Environment),
        (links::COMPARE, Self::Compare),
        (links::ARTIFACTS, Self::Artifacts),
        (links::ARTIFACT, Self::Artifact),
        (links::ACTIVITY, Self::Activity),
        (links::CONFLICTS, Self::Conflicts),
        (links::REPLICAS, Self::Replicas),
        (links::DIRECTIVES, Self::Directives),
        (links::DIRECTIVE, Self::Directive),
        (links::FOLDER, Self::Folder),
        (links::REVISIONS, Self::Revisions),
        (links::REVISION, Self::Revision),
        (links::PACKAGES, Self::Packages),
        (links::PACKAGE, Self::Package),
        (links::TRUNK, Self::Trunk),
        (links::BUILD, Self::Build),
        (links::CLUSTER, Self::Cluster),
        (links::SIGN_IN, Self::SignIn),
        ("/console/{*unknown}", Self::Unknown),
    ];

    /// The name of its section, which is also its title until its data is read.
    pub(crate) const fn section(self) -> &'static str {
        match self {
            Self::Home | Self::Where => "Where is my change?",
            Self::Artifacts | Self::Artifact | Self::Conflicts | Self::Replicas => "Artifacts",
            Self::Activity => "Activity",
            Self::Directives | Self::Directive | Self::Folder | Self::Revisions | Self::Revision => "Directives",
            Self::Packages | Self::Package => "Packages",
            Self::Environments | Self::Environment | Self::Compare => "Environments",
            Self::Trunk | Self::Build => "Trunk",
            Self::Cluster => "Cluster",
            Self::SignIn => "Sign in",
            Self::Unknown => "Nothing found",
        }
    }

    pub(crate) const fn shows_artifacts(self) -> bool {
        matches!(self, Self::Home | Self::Where | Self::Artifacts | Self::Artifact | Self::Activity | Self::Conflicts)
    }

    pub(crate) const fn shows_ledger(self) -> bool {
        !matches!(
            self,
            Self::Artifacts
                | Self::Artifact
                | Self::Activity
                | Self::Conflicts
                | Self::Replicas
                | Self::Cluster
                | Self::SignIn
                | Self::Unknown
        )
    }

    /// Whether it lists or counts artifacts, which other tasks may do for it.
    pub(crate) const fn lists_artifacts(self) -> bool {
        matches!(self, Self::Home | Self::Where | Self::Artifacts | Self::Conflicts)
    }

    /// Whether it compares commits, which other threads do in a large history.
    pub(crate) const fn compares(self) -> bool {
        matches!(self, Self::Home | Self::Environments | Self::Environment | Self::Compare | Self::Trunk)
    }

    pub(crate) const fn shows_history(self) -> bool {
        self.compares() || matches!(self, Self::Where)
    }

    /// Another address for the same page, if the meaning of this one changes with time.
    pub(crate) fn lasting_address(self, context: &Context) -> Option<Url> {
        if self == Self::Activity { activity::lasting_address(context) } else { None }
    }

    pub(crate) async fn page(self, context: &Context) -> Read<Page> {
        // Some pages would show a part that is refused as an empty one.
        if context.rights.is_only_for_projections && self.shows_ledger() && !self.shows_artifacts() {
            let api = &context.api;
            api.console.sessions.authorize(&api.headers, Scope::Read).map_err(|error| error.problem)?;
        }
        match self {
            Self::Where if context.query.trimmed("q").is_some() => whereabouts::page(context).await,
            Self::Home | Self::Where => home::page(context).await,
            Self::Environments => environments::page(context).await,
            Self::Environment => environment::page(context).await,
            Self::Compare => comparison::page(context).await,
            Self::Artifacts => artifacts::page(context).await,
            Self::Artifact => artifact::page(context, context.query.get("id").unwrap_or_default()).await,
            Self::Activity => activity::page(context).await,
            Self::Conflicts => conflicts::page(context).await,
            Self::Replicas => replicas::page(context).await,
            Self::Directives => directive::first(context).await,
            Self::Directive => directive::current(context).await,
            Self::Revision => directive::revision(context).await,
            Self::Folder => tree::folder_page(context).await,
            Self::Revisions => tree::revisions_page(context).await,
            Self::Packages => packages::page(context).await,
            Self::Package => package::page(context).await,
            Self::Trunk => trunk::page(context).await,
            Self::Build => build::page(context).await,
            Self::Cluster => cluster::page(context).await,
            Self::SignIn => Ok(Page::sign_in(StatusCode::OK, context.query.get("next").unwrap_or(links::HOME), None)),
            Self::Unknown => {
                let help = html! { a href=(links::HOME) { "Go to the first page" } };
                Ok(Page::not_found(self.section(), "The console has no page at this address.", &help))
            }
        }
    }
}
