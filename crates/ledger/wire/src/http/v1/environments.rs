//! The JSON of environments. Times are RFC 3339.

use plimsoll_wire::typed_fields;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::states::DeploymentSource;

/// What was deployed to an environment. Give exactly one of `package_id`, `manifest_digest`, `commit` and `image`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(example = json!({"commit": "acme/web@4f1c2e9", "url": "https://eu.acme.example"}))]
#[non_exhaustive]
pub struct DeploymentReport {
    /// The id of a finalized package.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub package_id: Option<String>,
    /// The digest of a package's manifest.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub manifest_digest: Option<String>,
    /// A commit whose build is not a package: 7 or more digits of its id, best with its repository, as `acme/web@4f1c2e9`.
    /// Or a tag, as `acme/web@v1.4.2`: the commit that it has now is stored.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(max_length = 256)]
    pub commit: Option<String>,
    /// Where people find the environment. It begins with `https://` or `http://`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(max_length = 2048)]
    pub url: Option<String>,
    /// A container image whose tag is a tag of the repository, or has a commit in it, as `acme/web:main-4f1c2e9`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub image: Option<String>,
    /// When it was deployed, at most five minutes ahead. The newest deployment runs. Without a time, the report replaces what ran.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deployed_at: Option<String>,
    /// Whether it may replace what another repository runs there. Otherwise such a report is refused.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub replace_repository: bool,
}

/// The response to the report of a deployment.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct DeploymentReceipt {
    /// The environment afterwards. If it stays deleted, this has the deployment that was reported.
    #[serde(flatten)]
    pub environment: Environment,
    /// `false` if the report was late, and has only gone into the history.
    pub current: bool,
    /// Why the deployment cannot be linked to a followed repository.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
}

/// A place where software runs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Environment {
    /// Its name.
    #[schema(example = "eu-production")]
    pub name: String,
    /// What runs there.
    #[serde(flatten)]
    pub current: Deployment,
    /// The packages that it keeps from expiring: the one that runs, and the two before it.
    pub retained_package_ids: Vec<String>,
}

/// One report of what runs in an environment.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Deployment {
    /// The version of the environment, for `If-Match`. It grows, but not by one.
    pub version: u64,
    /// The package; `null` if only a commit was reported.
    #[schema(required = true)]
    pub package_id: Option<String>,
    /// The name of the package.
    #[schema(required = true)]
    pub package_name: Option<String>,
    /// The digest of its manifest.
    #[schema(required = true)]
    pub manifest_digest: Option<String>,
    /// The commit that was reported, or that the subject of the package ends in.
    #[schema(required = true, example = "acme/web@4f1c2e9")]
    pub commit: Option<String>,
    /// Where people find the environment.
    #[schema(required = true)]
    pub url: Option<String>,
    /// When it was deployed, or else when it was reported.
    pub deployed_at: String,
    /// The name of the API token that reported it, or of its source.
    pub deployed_by: String,
    /// `job`, `url`, `github` or `gitlab`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<DeploymentSource>)]
    pub source: Option<String>,
    /// The image that was reported, if it could not be linked to a commit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub image: Option<String>,
    /// Whether the report waits at this node for a quorum. Other nodes do not show it yet, and a new deployment has the version 0.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub pending: bool,
    /// Why something else may run there by now. Only the current deployment of an environment can have it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub doubt: Option<String>,
}

/// A page of environments, by name.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct EnvironmentPage {
    /// The environments of this page.
    pub items: Vec<Environment>,
    /// The start of the next page; `null` on the last page.
    #[schema(required = true)]
    pub next: Option<String>,
}

/// A page of an environment's deployments, newest first.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct DeploymentPage {
    /// The deployments of this page.
    pub items: Vec<Deployment>,
    /// The start of the next page; `null` on the last page.
    #[schema(required = true)]
    pub next: Option<String>,
}

typed_fields! {
    Deployment.source: Option<DeploymentSource>;
}
