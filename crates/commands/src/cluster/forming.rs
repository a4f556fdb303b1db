//! `plimsoll cluster key` and `plimsoll cluster init`.

use std::collections::BTreeSet;
use std::path::Path;

use anyhow::anyhow;
use plimsoll_client::Client;
use plimsoll_client::wire::http::v1::ClusterFormed;
use plimsoll_node::cluster_key::ClusterKey;
use serde_json::json;

use super::tls::new_files::create_secret;
use crate::failure::Failure;
use crate::printer::{Printer, counted};

pub(crate) fn key(out: Option<&Path>, printer: &mut Printer) -> Result<(), Failure> {
    let mut random = [0; 32];
    getrandom::fill(&mut random).map_err(|error| anyhow!("the operating system gives no random numbers: {error}"))?;
    let key = ClusterKey::new(random).reveal();
    let Some(path) = out else { return printer.answer(&json!({"key": key}), || key.clone()) };
    create_secret(path, &format!("{key}\n"))?;
    let path = path.display().to_string();
    printer.answer(&json!({"file": path}), || {
        format!("Wrote a new cluster key to {path}. Copy it to each node, and keep it secret.")
    })
}

pub(crate) async fn init(client: &Client, printer: &mut Printer) -> Result<(), Failure> {
    let formed = client.init_cluster().await.map_err(Failure::request("start the cluster"))?;
    printer.answer(&formed, || describe(&formed))
}

fn describe(formed: &ClusterFormed) -> String {
    let regions = BTreeSet::from_iter(formed.members.iter().map(|member| member.region.as_str()));
    let size =
        format!("{} in {}", counted(formed.members.len() as u64, "node"), counted(regions.len() as u64, "region"));
    let regions = Vec::from_iter(regions).join(", ");
    if formed.was_formed {
        format!("The cluster was already started. It has {size}: {regions}.")
    } else {
        format!("Started a cluster of {size}: {regions}.")
    }
}
