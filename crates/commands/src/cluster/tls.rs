//! `plimsoll cluster tls`: makes the CA of a cluster and the certificates of its nodes, and tells what is in a TLS directory.

pub(super) mod new_files;
#[cfg(test)]
mod tests;

use std::fs;
use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use plimsoll_node::platform::system_time;
use plimsoll_node::tls::issue::{self, DAYS_MAX, IssueError};
use plimsoll_node::tls::{
    CA_FILE, CA_KEY_FILE, Described, Description, NODE_FILE, NODE_KEY_FILE, Severity, TlsError, describe,
};
use serde_json::{Value, json};

use self::new_files::{NewFile, write_new};
use crate::failure::Failure;
use crate::printer::table::to_the_second;
use crate::printer::{Lines, Printer};

/// What `tls` does.
#[derive(Debug, Subcommand)]
pub(crate) enum TlsCommand {
    /// Create the certificate authority (CA) of a cluster
    ///
    /// Writes ca.pem and ca.key. Anyone who has ca.key can add nodes to the cluster, so keep it safe and do not store it on the nodes.
    #[command(after_help = "\
Example:
  $ plimsoll cluster tls ca --out ca")]
    Ca(CaArguments),
    /// Create the certificate of a node
    ///
    /// Writes node.pem, node.key and a copy of ca.pem into a folder, which you move to the machine of the node. The certificate never
    /// outlives that of the CA.
    ///
    /// To renew a certificate, create one in a new folder, and replace node.pem and node.key on the node. No restart is needed.
    ///
    /// To replace the CA, complete each step on all nodes before the next. First, create a new CA and append its ca.pem to each node's
    /// ca.pem. Next, replace only node.pem and node.key with files from the new CA. Finally, remove the old certificate from ca.pem.
    #[command(after_help = "\
Example:
  $ plimsoll cluster tls node --ca ca --out tokyo --host tokyo.example --host 10.0.0.1")]
    Node(NodeArguments),
    /// Show the certificates in a folder, and check whether a node can use them
    ///
    /// Give a node's or a CA's folder. The exit code is 2 if a node could not use the files.
    #[command(after_help = "\
Example:
  $ plimsoll --output json cluster tls show tokyo | jq '.certificates[].days_left'")]
    Show {
        /// The folder.
        #[arg(value_name = "DIR")]
        directory: PathBuf,
    },
}

/// What `tls ca` takes.
#[derive(Debug, Args)]
pub(crate) struct CaArguments {
    /// The folder for ca.pem and ca.key. It is created if it is missing. Existing files are never overwritten.
    #[arg(long, value_name = "DIR")]
    out: PathBuf,
    /// The name of the CA in its certificate.
    #[arg(long, value_name = "NAME", default_value = "plimsoll CA")]
    name: String,
    /// The number of days for which the CA is valid, at most 36500.
    #[arg(long, value_name = "DAYS", default_value = "3650", value_parser = days())]
    days: u32,
}

/// What `tls node` takes.
#[derive(Debug, Args)]
pub(crate) struct NodeArguments {
    /// The folder with ca.pem and ca.key of the CA.
    #[arg(long, value_name = "DIR")]
    ca: PathBuf,
    /// The folder for node.pem, node.key and ca.pem. It is created if it is missing. Existing files are never overwritten.
    #[arg(long, value_name = "DIR")]
    out: PathBuf,
    /// A host name or IP address at which other nodes reach this one. Give all of them.
    #[arg(long = "host", value_name = "NAME_OR_IP", required = true, num_args = 1..)]
    hosts: Vec<String>,
    /// The number of days for which the certificate is valid, at most 36500.
    #[arg(long, value_name = "DAYS", default_value = "365", value_parser = days())]
    days: u32,
}

fn days() -> clap::builder::RangedI64ValueParser<u32> {
    clap::value_parser!(u32).range(1..=i64::from(DAYS_MAX))
}

/// Makes a CA or a certificate, or shows what there is.
pub(crate) fn tls(command: &TlsCommand, printer: &mut Printer) -> Result<(), Failure> {
    match command {
        TlsCommand::Ca(arguments) => ca(arguments, printer),
        TlsCommand::Node(arguments) => node(arguments, printer),
        TlsCommand::Show { directory } => show(directory, printer),
    }
}

fn ca(arguments: &CaArguments, printer: &mut Printer) -> Result<(), Failure> {
    let CaArguments { out, name, days } = arguments;
    let issued = issue::ca(name, *days, system_time()).map_err(|error| refused(&error))?;
    write_new(out, &[NewFile::secret(CA_KEY_FILE, &issued.key_pem), NewFile::open(CA_FILE, &issued.certificate_pem)])?;
    let answer = json!({"directory": out, "files": [CA_FILE, CA_KEY_FILE], "name": name, "not_after": issued.not_after.to_text()});
    printer.answer(&answer, || {
        let until = to_the_second(&issued.not_after.to_text());
        format!("created {CA_FILE} and {CA_KEY_FILE} in {}, valid until {until}", out.display())
    })?;
    printer.remark(format!("Anyone who has {CA_KEY_FILE} can add nodes to the cluster: do not store it on the nodes."));
    Ok(())
}

fn node(arguments: &NodeArguments, printer: &mut Printer) -> Result<(), Failure> {
    let NodeArguments { ca, out, hosts, days } = arguments;
    let authorities = read(&ca.join(CA_FILE))?;
    let ca_key = read(&ca.join(CA_KEY_FILE))?;
    let issued = issue::node(&authorities, &ca_key, hosts, *days, system_time()).map_err(|error| refused(&error))?;
    let mut files = vec![
        NewFile::secret(NODE_KEY_FILE, &issued.key_pem),
        NewFile::open(NODE_FILE, &issued.certificate_pem),
        NewFile::open(CA_FILE, &authorities),
    ];
    // Where CA and node share a directory, it is there already.
    if fs::read_to_string(out.join(CA_FILE)).is_ok_and(|there| there == authorities) {
        files.pop();
    }
    write_new(out, &files)?;
    let files = [CA_FILE, NODE_FILE, NODE_KEY_FILE];
    let answer = json!({"directory": out, "files": files, "hosts": hosts, "not_after": issued.not_after.to_text()});
    printer.answer(&answer, || {
        let (hosts, until) = (hosts.join(", "), to_the_second(&issued.not_after.to_text()));
        format!("created {NODE_FILE} and {NODE_KEY_FILE} in {} for {hosts}, valid until {until}", out.display())
    })
}

fn show(directory: &Path, printer: &mut Printer) -> Result<(), Failure> {
    let config = |error: &TlsError| Failure::Config { detail: error.to_string() };
    let Description { certificates, problem } = describe(directory, system_time()).map_err(|error| config(&error))?;
    let shown: Vec<Value> = certificates.iter().map(value).collect();
    let answer =
        json!({"directory": directory, "certificates": shown, "problem": problem.as_ref().map(ToString::to_string)});
    printer.answer(&answer, || certificates.iter().flat_map(text).collect::<Lines>())?;
    problem.map_or(Ok(()), |problem| Err(config(&problem)))
}

fn value(described: &Described) -> Value {
    let Described { file, certificate, days_left, warning } = described;
    json!({
        "file": file,
        "subject": certificate.subject,
        "names": certificate.names,
        "is_ca": certificate.is_ca,
        "not_before": certificate.not_before.to_text(),
        "not_after": certificate.not_after.to_text(),
        "days_left": days_left,
        "warning": warning.map(Severity::name),
        "fingerprint_sha256": certificate.fingerprint,
    })
}

fn text(described: &Described) -> Vec<String> {
    let Described { file, certificate, days_left, warning } = described;
    let mut text = vec![format!("{file:<8}  {}", certificate.subject)];
    if !certificate.names.is_empty() {
        text.push(format!("  hosts    {}", certificate.names.join(", ")));
    }
    let [from, until] = [certificate.not_before, certificate.not_after].map(|at| to_the_second(&at.to_text()));
    text.push(format!("  valid    {from} to {until}: {}", left(*days_left, *warning)));
    text.push(format!("  sha-256  {}", certificate.fingerprint));
    text
}

fn left(days: i64, warning: Option<Severity>) -> String {
    let days = match days {
        0 => "less than a day left".to_owned(),
        1 => "1 day left".to_owned(),
        days => format!("{days} days left"),
    };
    match warning {
        None => days,
        Some(Severity::Notice) => format!("{days}, renew it soon"),
        Some(Severity::Warning) => format!("{days}, RENEW IT"),
        Some(Severity::Critical) => format!("{days}, RENEW IT NOW"),
        Some(Severity::Expired) => "EXPIRED".to_owned(),
    }
}

fn read(path: &Path) -> Result<String, Failure> {
    fs::read_to_string(path).map_err(|error| Failure::Config {
        detail: format!("cannot read {}: {error}. To create a CA, run `plimsoll cluster tls ca`", path.display()),
    })
}

fn refused(error: &IssueError) -> Failure {
    match error {
        IssueError::Failed(_) => Failure::Other(anyhow::Error::msg(error.to_string())),
        _ => Failure::Config { detail: error.to_string() },
    }
}
