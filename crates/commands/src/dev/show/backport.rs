//! More history for the console's page of environments: a change is reverted, and a fix is deployed as a backport.

use plimsoll_client::Recording;
use plimsoll_client::wire::http::v1::DeploymentReport;

use super::validation::validate_head;
use crate::dev::nodes::Site;
use crate::dev::repository::Repository;

const REVERTED: &str = "Ignore accents in the search";
const FIX: &str = "Stop charging twice after a timeout";

/// Pull request 5, which the tutorial links to a design decision.
const TUTORIAL_CHANGE: &str = "Make fjall the default engine";

/// The value with which the repository's test passes.
const CODE_DIGITS: u8 = 6;

pub(super) async fn deploy(site: &Site, repository: &Repository) -> anyhow::Result<()> {
    let reverted = repository.merge(REVERTED, CODE_DIGITS).await?;
    let released = repository.merge(TUTORIAL_CHANGE, CODE_DIGITS).await?;
    repository.revert(REVERTED, &reverted).await?;
    repository.merge("Add Portuguese", CODE_DIGITS).await?;
    let fix = repository.merge(FIX, CODE_DIGITS).await?;
    let backport = repository.backport(FIX, &fix, &released).await?;
    repository.merge("Show prices with tax in the cart", CODE_DIGITS).await?;
    // The nodes do not poll. The new head makes each fetch, which also brings the branch of the backport.
    validate_head(site, repository).await?;
    let mut report = DeploymentReport::default();
    report.commit = Some(format!("acme/web@{backport}"));
    site.client.report_deployment("eu-production", &report, Recording::Now).await?;
    Ok(())
}
