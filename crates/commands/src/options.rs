//! The options that several commands share.

mod operator;
mod token;

use std::ffi::OsString;
use std::fmt;
use std::future::ready;
use std::time::Duration;

use clap::{Args, ValueEnum};
use plimsoll_client::{Ack, Client, Consistency, EndpointOrder, RetryPolicy};
use plimsoll_node::cluster_key::ClusterKey;

use crate::failure::Failure;
use crate::printer::{Format, Notices};

pub(crate) use token::{Token, TokenFileError};

/// The options of every command.
#[derive(Clone, Args)]
pub(crate) struct Global {
    /// The URL of a node, or of up to 16 nodes of one cluster, separated by commas or each with its own --url.
    #[arg(long, global = true, env = "PLIMSOLL_URL", default_value = "http://127.0.0.1:7171", value_name = "URL")]
    #[arg(value_delimiter = ',', help_heading = GLOBAL)]
    pub(crate) url: Vec<String>,
    /// Which of several URLs to prefer: the nearest, or the first in the given order that works.
    #[arg(long, global = true, env = "PLIMSOLL_URL_ORDER", default_value = "nearest", value_name = "ORDER", help_heading = GLOBAL)]
    pub(crate) url_order: UrlOrder,
    /// Your API token or JWT. Prefer the variable: other users of the machine can read command lines.
    #[arg(long, global = true, env = "PLIMSOLL_TOKEN", hide_env_values = true, value_name = "SECRET", help_heading = GLOBAL)]
    pub(crate) token: Option<String>,
    /// A file with your token, which is reread for each request. The order of precedence is --token-file, --token, PLIMSOLL_TOKEN_FILE,
    /// PLIMSOLL_TOKEN.
    #[arg(long, global = true, env = "PLIMSOLL_TOKEN_FILE", value_name = "FILE", help_heading = GLOBAL)]
    pub(crate) token_file: Option<OsString>,
    /// The file with the cluster key. Commands that manage members, the ledger, tokens or backups use it if no token is set.
    #[arg(long, global = true, env = "PLIMSOLL_CLUSTER_KEY_FILE", hide_env_values = true, value_name = "FILE", help_heading = GLOBAL)]
    pub(crate) cluster_key_file: Option<String>,
    /// The format of results and errors: text for people, json for programs.
    #[arg(long, global = true, value_enum, default_value_t = Format::Text, help_heading = GLOBAL)]
    pub(crate) output: Format,
    /// The timeout of one attempt, up to 3600 seconds. After a temporary failure, a command retries for up to a minute, or for a few
    /// seconds if no server has accepted a connection. `tokens` and `cluster init` try for 10 seconds, `backup` for two
    /// minutes, and `import` for five.
    #[arg(long, global = true, default_value = "10", value_name = "SECONDS", value_parser = seconds, help_heading = GLOBAL)]
    pub(crate) timeout: Duration,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
pub(crate) enum UrlOrder {
    Nearest,
    Given,
}

pub(crate) const GLOBAL: &str = "Global options";

impl fmt::Debug for Global {
    /// Without the secret.
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { url, url_order, token, token_file, cluster_key_file, output, timeout } = self;
        formatter
            .debug_struct("Global")
            .field("url", url)
            .field("url_order", url_order)
            .field("token", &token.as_ref().map(|_| "redacted"))
            .field("token_file", token_file)
            .field("cluster_key_file", cluster_key_file)
            .field("output", output)
            .field("timeout", timeout)
            .finish()
    }
}

impl Global {
    /// An empty value counts as none.
    pub(crate) fn token(&self) -> Token {
        match (&self.token_file, &self.token) {
            (Some(path), _) if !path.is_empty() => Token::File(path.into()),
            (_, Some(secret)) if !secret.is_empty() => Token::Fixed(secret.clone()),
            _ => Token::None,
        }
    }

    /// The same options with the operator token, if there is a cluster key and no other token.
    pub(crate) fn as_operator(&self) -> Result<Self, Failure> {
        match (self.token(), &self.cluster_key_file) {
            (Token::None, Some(path)) if !path.is_empty() => {
                let client = Client::builder_of(&self.url).build()?;
                Ok(Self { token: Some(operator::token(path.as_ref(), client.urls())?), ..self.clone() })
            }
            _ => Ok(self.clone()),
        }
    }

    /// The client these options describe. It prints a notice when it switches to another node.
    pub(crate) fn client(&self, retry: RetryPolicy, notices: Notices) -> Result<Client, Failure> {
        let mut builder = Client::builder_of(&self.url).timeout(self.timeout).retry(retry).retry_for_whole_budget();
        builder = builder.endpoint_order(match self.url_order {
            UrlOrder::Nearest => EndpointOrder::Nearest,
            UrlOrder::Given => EndpointOrder::Given,
        });
        let waits = notices.clone();
        builder = builder.on_switch(move |switch| notices.switched(switch)).on_retry(move |retry| waits.retries(retry));
        // A connection is given less, so that "cannot connect" is told from "does not answer".
        builder = builder.connect_timeout(self.timeout.div_f64(2.0).min(Duration::from_secs(3)));
        if self.token().current()?.is_some_and(|secret| ClusterKey::may_be_in(&secret)) {
            let detail = "the cluster key is not an API token, and is never sent. Give its file with --cluster-key-file, or create a \
                          token with `plimsoll tokens create`";
            return Err(Failure::Config { detail: detail.to_owned() });
        }
        match self.token() {
            Token::None => {}
            Token::Fixed(secret) => builder = builder.token(secret),
            Token::File(path) => {
                // A defect at the start has failed above. A later one is retried, as the file may be half written.
                builder = builder.token_source(move || ready(token::read_file(&path)));
            }
        }
        Ok(builder.build()?)
    }
}

fn seconds(text: &str) -> Result<Duration, String> {
    match text.parse::<f64>() {
        Ok(seconds) if seconds > 0.0 && seconds <= 3600.0 => Ok(Duration::from_secs_f64(seconds)),
        _ => Err("must be a number of seconds above 0, up to 3600".to_owned()),
    }
}

/// Which part of a list.
#[derive(Debug, Args)]
pub(crate) struct PageArguments {
    /// Show at most this many items. The default is 100 on a terminal, and all in a pipe or a file. With --all, it is the size of a page.
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u32).range(1..))]
    pub(crate) limit: Option<u32>,
    /// Begin at this page, as printed at the end of the previous one.
    #[arg(long, value_name = "PAGE")]
    pub(crate) page: Option<String>,
    /// Show all remaining items, also on a terminal. JSON output has one item per line.
    #[arg(long)]
    pub(crate) all: bool,
}

/// How far a write is replicated before the command succeeds.
#[derive(Debug, Clone, Copy, Args)]
pub(crate) struct AckArguments {
    /// Wait until the write is on disk on N members, or in N regions with regions=N. The count includes this node and its region.
    ///
    /// On a timeout, or if the cluster is too small, the exit code is 3 but the node keeps the write. By default, the node waits briefly for a
    /// second member of its region, and never fails for that. With 1, it does not wait.
    #[arg(long, value_name = "N|regions=N")]
    pub(crate) ack: Option<Ack>,
}

/// How new an answer is.
#[derive(Debug, Clone, Copy, Args)]
pub(crate) struct ConsistencyArguments {
    /// Include the latest changes from all nodes. By default, the result may be stale.
    #[arg(long)]
    latest: bool,
}

impl From<ConsistencyArguments> for Consistency {
    fn from(arguments: ConsistencyArguments) -> Self {
        if arguments.latest { Self::Latest } else { Self::Local }
    }
}
