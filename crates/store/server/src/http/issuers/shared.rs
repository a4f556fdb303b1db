//! Public issuers that all customers of a service share. Anyone can get a token from them for any audience, so only some claims tell the
//! operator's tokens from those of strangers.
//!
//! The lists leave out the claims that a stranger can obtain: the names of branches, environments and workflows, a reusable workflow,
//! which any repository can call, and the user who started a job, who may have done so in a stranger's repository.

pub(super) struct SharedIssuer {
    host: &'static str,
    /// The claims that name an owner, or something that has one.
    pub(super) owner_claims: &'static [&'static str],
    /// Whether customers can choose the parts of `sub`, which then need not name an owner.
    has_custom_subjects: bool,
}

const SHARED_ISSUERS: [SharedIssuer; 5] = [
    SharedIssuer {
        host: "token.actions.githubusercontent.com",
        owner_claims: &[
            "repository_id",
            "repository",
            "repository_owner_id",
            "repository_owner",
            "enterprise_id",
            "enterprise",
            "workflow_ref",
        ],
        has_custom_subjects: true,
    },
    SharedIssuer {
        host: "gitlab.com",
        owner_claims: &[
            "project_id",
            "project_path",
            "namespace_id",
            "namespace_path",
            "job_project_id",
            "job_project_path",
            "job_namespace_id",
            "job_namespace_path",
            // For people who sign in with GitLab.
            "groups_direct",
            "email",
        ],
        has_custom_subjects: false,
    },
    SharedIssuer {
        host: "accounts.google.com",
        owner_claims: &["hd", "email", "google.compute_engine.project_id", "google.compute_engine.project_number"],
        has_custom_subjects: false,
    },
    SharedIssuer {
        host: "agent.buildkite.com",
        owner_claims: &["organization_id", "organization_slug", "pipeline_id", "cluster_id"],
        has_custom_subjects: false,
    },
    SharedIssuer {
        host: "app.terraform.io",
        owner_claims: &[
            "terraform_organization_id",
            "terraform_organization_name",
            "terraform_project_id",
            "terraform_workspace_id",
            "terraform_full_workspace",
        ],
        has_custom_subjects: false,
    },
];

impl SharedIssuer {
    /// The shared issuer with this URL, in any spelling. A URL with a path belongs to one customer, such as an enterprise at GitHub.
    pub(super) fn at(url: &str) -> Option<&'static Self> {
        let address = url.split_once("://").map_or(url, |(_, address)| address).trim_end_matches('/');
        let host = address.trim_end_matches(":443").trim_end_matches('.');
        SHARED_ISSUERS.iter().find(|issuer| issuer.host.eq_ignore_ascii_case(host))
    }

    /// Whether a condition on this claim keeps strangers out. A value with `*` was meant as a pattern, and names no owner.
    pub(super) fn names_an_owner(&self, claim: &str, value: &str) -> bool {
        let is_owner_claim = |claim: &str| self.owner_claims.contains(&claim);
        match claim {
            _ if value.is_empty() || value.contains('*') => false,
            "sub" if self.has_custom_subjects => {
                value.split(':').step_by(2).any(|part| part == "repo" || is_owner_claim(part))
            }
            "sub" => true,
            _ => is_owner_claim(claim),
        }
    }
}
