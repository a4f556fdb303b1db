//! `plimsoll tokens`.

use anyhow::anyhow;
use clap::{Args, Subcommand};
use plimsoll_client::Client;
use plimsoll_client::wire::http::v1::{ApiToken, MemberName, NewToken, TokenState};
use plimsoll_domain::duration;
use plimsoll_domain::tokens::TokenId;

use crate::failure::Failure;
use crate::printer::pagination::all_items;
use crate::printer::table::{NOTHING, table, to_the_second};
use crate::printer::{Format, Lines, Printer};

/// A shorter text is never taken for the beginning of an id: a mistyped name, such as `db`, must not revoke another token.
const ID_PREFIX_MIN: usize = 4;

#[derive(Debug, Subcommand)]
pub(crate) enum TokensCommand {
    /// Create an API token, and print its secret
    ///
    /// The secret is printed once, alone on standard output. The cluster stores only its hash.
    #[command(after_help = "\
Examples:
  $ plimsoll tokens create smugglr --tenant acme --scope projections:write
  $ plimsoll tokens create web-ci --tenant acme --scope projections:read,projections:write,projections:repair --write-prefix web/
  $ umask 077
  $ plimsoll tokens create ci --tenant acme --scope read,write --expires 90d > ci.token")]
    Create(CreateArguments),
    /// List the API tokens, without their secrets
    ///
    /// The list includes the tokens in the node's settings. JSON output has one token per line.
    #[command(after_help = "\
Example:
  $ plimsoll tokens list")]
    List {
        /// Include revoked tokens.
        #[arg(long)]
        all: bool,
    },
    /// Revoke an API token permanently
    ///
    /// If some members do not confirm the revocation, the command lists them and exits with 3. They may accept the token until they
    /// reconnect or you repeat the command on one of them.
    #[command(after_help = "\
Examples:
  $ plimsoll tokens revoke smugglr
  $ plimsoll tokens revoke 5be1c07a")]
    Revoke {
        /// The name of the token, its id, or at least the first four digits of its id.
        #[arg(value_name = "NAME|ID")]
        name_or_id: String,
    },
}

#[derive(Debug, Args)]
pub(crate) struct CreateArguments {
    /// The name, which histories show as the author. A token that writes needs a name that no other writer has had.
    name: String,
    /// The tenant whose data the token can access. A new name creates a tenant.
    #[arg(long)]
    tenant: String,
    /// Create the tenant even if its name looks like a typing error for that of an existing one.
    #[arg(long)]
    new_tenant: bool,
    /// Give a new secret to the writer that has this name already. Its earlier tokens stay valid until you revoke them.
    #[arg(long)]
    rotate: bool,
    /// The token's permissions: read, write, admin, backup, metrics, projections:read, projections:write, projections:repair or tokens.
    /// Separate several by commas.
    #[arg(long, alias = "scopes", required = true, value_delimiter = ',')]
    scope: Vec<String>,
    /// Limit reading and writing to the artifacts whose ids begin with this text, such as web/. You can repeat this option. Only the scopes
    /// projections:read, projections:write and projections:repair can be limited.
    #[arg(long, value_name = "TEXT")]
    prefix: Vec<String>,
    /// Like --prefix, but limit only writing and repairing.
    #[arg(long, value_name = "TEXT")]
    write_prefix: Vec<String>,
    /// Accept prefixes that contain * or a comma, or do not end with a separator such as /. The prefix web also covers web-payroll/.
    #[arg(long)]
    literal_prefixes: bool,
    /// The token's lifetime, such as 90d, 12h, 30m or 45s. Without it, the token does not expire.
    #[arg(long, value_name = "TIME", value_parser = lifetime_in_seconds)]
    expires: Option<u64>,
}

pub(crate) async fn run(client: &Client, command: &TokensCommand, printer: &mut Printer) -> Result<(), Failure> {
    match command {
        TokensCommand::Create(arguments) => create(client, arguments, printer).await,
        TokensCommand::List { all } => {
            let mut tokens = all_tokens(client).await?;
            tokens.retain(|token| *all || token.state() != TokenState::Revoked);
            print_list(&tokens, printer)
        }
        TokensCommand::Revoke { name_or_id } => revoke(client, name_or_id, printer).await,
    }
}

async fn create(client: &Client, arguments: &CreateArguments, printer: &mut Printer) -> Result<(), Failure> {
    let mut request = NewToken::new(&arguments.name, &arguments.tenant, arguments.scope.clone());
    request.expires_in_s = arguments.expires;
    request.prefixes = Some(arguments.prefix.clone()).filter(|prefixes| !prefixes.is_empty());
    request.write_prefixes = Some(arguments.write_prefix.clone()).filter(|prefixes| !prefixes.is_empty());
    request.literal_prefixes = arguments.literal_prefixes;
    request.new_tenant = arguments.new_tenant;
    request.rotate = arguments.rotate;
    let created = client.create_token(&request).await.map_err(Failure::request("create the token"))?;
    if let Err(failure) = printer.answer(&created, || created.secret.clone()).and_then(|()| printer.flush()) {
        let cause =
            if matches!(failure, Failure::ClosedPipe) { "the pipe is closed".to_owned() } else { failure.summary() };
        let id = created.token.id.as_deref().unwrap_or_default();
        let token = describe(&created.token);
        return Err(anyhow!(
            "the token {token} was created, but its secret is lost ({cause}): run `plimsoll tokens revoke {id}`"
        )
        .into());
    }
    printer.remark(format!("Created the token {}. Its secret cannot be shown again.", describe(&created.token)));
    if !created.unconfirmed.is_empty() {
        let members = list_of(&created.unconfirmed);
        printer.remark(format!(
            "These members have not confirmed it, and accept it once they are in contact again: {members}."
        ));
    }
    Ok(())
}

/// The scopes of a token, each with its prefixes: `projections:read,projections:write(web/ api/)`.
fn scopes_text(token: &ApiToken) -> String {
    let with_prefixes = |scope: &String| {
        let prefixes = if scope.ends_with("read") { &token.read_prefixes } else { &token.write_prefixes };
        prefixes.as_ref().map_or_else(|| scope.clone(), |prefixes| format!("{scope}({})", prefixes.join(" ")))
    };
    Vec::from_iter(token.scopes.iter().map(with_prefixes)).join(",")
}

fn print_list(tokens: &[ApiToken], printer: &mut Printer) -> Result<(), Failure> {
    if printer.format() == Format::Json {
        return tokens.iter().try_for_each(|token| printer.answer(token, String::new));
    }
    let time = |time: Option<&str>| time.map_or_else(|| NOTHING.to_owned(), to_the_second);
    let row = |token: &ApiToken| {
        [
            token.id.as_deref().unwrap_or(NOTHING).to_owned(),
            token.name.clone(),
            token.tenant.clone(),
            scopes_text(token),
            token.source.clone(),
            token.state.clone(),
            time(token.created_at.as_deref()),
            time(token.expires_at.as_deref()),
        ]
    };
    let header = ["id", "name", "tenant", "scopes", "source", "state", "created", "expires"].map(str::to_owned);
    printer.answer(&(), || Lines::of(&table([header].into_iter().chain(tokens.iter().map(row)))))
}

async fn revoke(client: &Client, name_or_id: &str, printer: &mut Printer) -> Result<(), Failure> {
    let id = match id_in_secret(name_or_id) {
        Some(id) => id.to_string(),
        None => {
            let tokens = all_tokens(client).await?;
            let mut named = tokens.iter().filter(|token| token.name == name_or_id).peekable();
            if named.peek().is_some() && named.all(|token| token.state() != TokenState::Valid) {
                printer.remark(
                    "This node knows no valid token with that name. A member that is cut off may have a newer one.",
                );
            }
            choose(&tokens, name_or_id)?
        }
    };
    let revoked = client.revoke_token(&id).await.map_err(Failure::request(format!("revoke the token {id}")))?;
    printer.answer(&revoked, || match &revoked.token {
        Some(token) => format!("Revoked the token {}.", describe(token)),
        None => format!("Revoked the id {id} in advance: no member that answers has a token with this id."),
    })?;
    if revoked.unconfirmed.is_empty() {
        return Ok(());
    }
    printer.flush()?;
    Err(Failure::Passing {
        detail: format!(
            "these members have not confirmed the revocation, and may still accept the token: {}. They get it once they are in \
             contact again. If they are cut off, run `plimsoll tokens revoke {id}` there",
            list_of(&revoked.unconfirmed)
        ),
    })
}

/// A leaked secret can be revoked as it is.
fn id_in_secret(text: &str) -> Option<TokenId> {
    text.strip_prefix("plimsoll_")?.split_once('_')?.0.parse().ok()
}

/// The id of the one token that the operator can mean. The tokens of one name are ordered from the oldest to the newest.
fn choose(tokens: &[ApiToken], wanted: &str) -> Result<String, Failure> {
    let prefix = wanted.to_ascii_lowercase();
    let has_id =
        |token: &ApiToken| prefix.len() >= ID_PREFIX_MIN && token.id.as_ref().is_some_and(|id| id.starts_with(&prefix));
    let named = Vec::from_iter(tokens.iter().filter(|token| token.name == wanted));
    let mut matching = Vec::from_iter(named.iter().copied().filter(|token| token.state() == TokenState::Valid));
    if matching.is_empty() {
        // The command is being repeated, or the token has expired.
        matching.extend(named.last());
    }
    matching.extend(tokens.iter().filter(|token| token.name != wanted && has_id(token)));
    match matching[..] {
        [ApiToken { id: Some(id), .. }] => Ok(id.clone()),
        // A member that is cut off may have created it.
        [] if prefix.parse::<TokenId>().is_ok() => Ok(prefix),
        [] => Err(Failure::Missing {
            detail: "this node has no token with that name or id: see `plimsoll tokens list`".to_owned(),
        }),
        _ if matching.iter().all(|token| token.id.is_none()) => Err(Failure::Refused {
            detail: format!(
                "the token {wanted:?} is in the settings: remove it from `tokens` on each node, and reload the nodes"
            ),
        }),
        _ => {
            let candidates = Vec::from_iter(matching.into_iter().map(describe)).join(", ");
            Err(Failure::Ambiguous {
                detail: format!("several tokens match, so give the id of one. Oldest first: {candidates}"),
            })
        }
    }
}

/// All tokens, by name and then by age.
async fn all_tokens(client: &Client) -> Result<Vec<ApiToken>, Failure> {
    let pages = all_items(Some(1_000), async |query| client.tokens(query).await.map(|page| (page.items, page.next)));
    let mut tokens = pages.await.map_err(Failure::request("list the tokens"))?;
    tokens.sort_by_cached_key(|token| (token.name.clone(), token.created_at.clone()));
    Ok(tokens)
}

fn describe(token: &ApiToken) -> String {
    format!("{} ({})", token.name, token.id.as_deref().unwrap_or("in the settings"))
}

fn list_of(members: &[MemberName]) -> String {
    Vec::from_iter(members.iter().map(ToString::to_string)).join(", ")
}

pub(crate) fn lifetime_in_seconds(text: &str) -> Result<u64, &'static str> {
    duration::parse_whole_seconds(text)
        .filter(|seconds| *seconds > 0)
        .ok_or("must be a time with a unit, above 0 and in whole seconds, such as 90d, 12h, 30m or 45s")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn chosen(wanted: &str) -> Result<String, String> {
        let tokens = [
            (Some("db00000000000001"), "ci", "revoked"),
            (Some("db00000000000002"), "ci", "valid"),
            (Some("1111000000000000"), "gone", "revoked"),
            (None, "old", "valid"),
            (Some("2222000000000000"), "twice", "valid"),
            (Some("3333000000000000"), "twice", "valid"),
        ];
        let tokens = tokens.map(|(id, name, state)| {
            let token =
                json!({"id": id, "name": name, "state": state, "tenant": "acme", "scopes": [], "source": "managed"});
            serde_json::from_value(token).unwrap()
        });
        choose(&tokens, wanted).map_err(|failure| failure.summary())
    }

    #[test]
    fn a_token_is_found_by_its_name_or_the_beginning_of_its_id() {
        assert_eq!(chosen("ci").unwrap(), "db00000000000002");
        assert_eq!(chosen("gone").unwrap(), "1111000000000000");
        assert_eq!(chosen("2222").unwrap(), "2222000000000000");
        assert_eq!(chosen("DB00000000000001").unwrap(), "db00000000000001");
        assert_eq!(chosen("9999000000000000").unwrap(), "9999000000000000");
    }

    #[test]
    fn nothing_is_revoked_on_a_guess() {
        assert!(chosen("twice").unwrap_err().ends_with("twice (2222000000000000), twice (3333000000000000)"));
        assert!(chosen("db00").unwrap_err().starts_with("several tokens match"));
        assert!(chosen("22").unwrap_err().contains("no token"));
        assert!(chosen("").unwrap_err().contains("no token"));
        assert!(chosen("old").unwrap_err().contains("is in the settings"));
    }

    #[test]
    fn a_lifetime_needs_a_unit() {
        assert_eq!(lifetime_in_seconds("90d"), Ok(7_776_000));
        assert_eq!(lifetime_in_seconds("1.5h"), Ok(5_400));
        for wrong in ["90", "0d", "1.5s", "-1d", "d", "999999999999999999d"] {
            assert!(lifetime_in_seconds(wrong).is_err(), "{wrong}");
        }
    }
}
