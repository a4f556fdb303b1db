//! Keeps a command that is about one particular node from acting on the node that a load balancer happens to pick.

use plimsoll_client::Client;

use crate::failure::Failure;

/// Fails if several nodes answer at the URL that the client uses.
pub(crate) async fn refuse_balancer(client: &Client, command: &str) -> Result<(), Failure> {
    let node_ids = Vec::from_iter(client.node_ids().await.map_err(Failure::request("ask the node for its name"))?);
    if node_ids.len() == 1 {
        return Ok(());
    }
    let detail = format!(
        "`plimsoll {command}` is about one node, but the URL is a load balancer: the nodes {} answer there\n  \
         Nothing was done. Give the URL of that node itself; `plimsoll cluster members` lists them.",
        node_ids.join(", ")
    );
    Err(Failure::Config { detail })
}
