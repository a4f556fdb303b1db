//! One call of git: it never prompts, ignores the repository that this process was started in, and fails with one readable line.

use std::ffi::{OsStr, OsString};
use std::io;
use std::path::Path;
use std::process::ExitStatus;
use std::time::Duration;

use tokio::process::Command;
use tokio::sync::mpsc;

use crate::process::{self, RUN_TIME_MAX, Stdout};
use crate::repository::ScmError;
use crate::token::Token;

/// Variables that point to another repository, as in a hook, or that write the token into a trace.
pub const REMOVED_VARIABLES: [&str; 16] = [
    "GIT_ALTERNATE_OBJECT_DIRECTORIES",
    "GIT_COMMON_DIR",
    "GIT_CONFIG",
    "GIT_CONFIG_PARAMETERS",
    "GIT_DEFAULT_HASH",
    "GIT_GRAFT_FILE",
    "GIT_IMPLICIT_WORK_TREE",
    "GIT_INDEX_FILE",
    "GIT_NAMESPACE",
    "GIT_OBJECT_DIRECTORY",
    "GIT_PREFIX",
    "GIT_QUARANTINE_PATH",
    "GIT_SHALLOW_FILE",
    "GIT_TEMPLATE_DIR",
    "GIT_TRACE_REDACT",
    "GIT_WORK_TREE",
];

const VARIABLES: [(&str, &str); 11] = [
    // Git does not search for a repository around the current directory.
    ("GIT_DIR", "/dev/null"),
    ("GIT_DEFAULT_REF_FORMAT", "files"),
    ("GIT_NO_LAZY_FETCH", "1"),
    // Replace refs and grafts rewrite the history of one clone, and a fetch does not bring them.
    ("GIT_NO_REPLACE_OBJECTS", "1"),
    ("GIT_GRAFT_FILE", ""),
    ("LC_ALL", "C"),
    ("GIT_TERMINAL_PROMPT", "0"),
    ("GIT_ASKPASS", ""),
    ("GCM_INTERACTIVE", "never"),
    // Unlike the option BatchMode, these two do not replace the user's own ssh command.
    ("SSH_ASKPASS", "false"),
    ("SSH_ASKPASS_REQUIRE", "force"),
];

/// Settings that override those of the user: no hooks, no background processes, and a protocol that lists only the wanted refs.
const SETTINGS: [&str; 6] = [
    "core.hooksPath=/dev/null",
    "core.fsmonitor=false",
    "gc.auto=0",
    "maintenance.auto=false",
    "color.remote=never",
    "protocol.version=2",
];

/// The beginnings of lines that do not help to explain a failure.
const NOISE: [&str; 9] = [
    "hint:",
    "warning:",
    "From ",
    "* [new ",
    "- [deleted]",
    "Total ",
    "remote: Total ",
    "Please make sure you have",
    "and the repository exists",
];

/// About as much as the ledger keeps of an error.
const ERROR_LINES_MAX: usize = 8;

fn is_bare(folder: &Path) -> bool {
    !folder.ends_with(".git")
        && folder.join("HEAD").is_file()
        && folder.join("objects").is_dir()
        && folder.join("refs").is_dir()
}

pub(crate) struct GitCommand {
    /// The program with the options that precede the subcommand.
    command: Command,
    subcommand: &'static str,
    arguments: Vec<OsString>,
    input: String,
    silence_max: Duration,
    stdout: Stdout,
    token: Option<Token>,
}

/// The result of a call that has run to its end.
pub(crate) struct GitOutput {
    pub(crate) stdout: String,
    pub(crate) error: Option<ScmError>,
}

impl GitCommand {
    pub(crate) fn new(subcommand: &'static str) -> Self {
        let mut command = Command::new("git");
        for name in REMOVED_VARIABLES {
            command.env_remove(name);
        }
        command.envs(VARIABLES).args(SETTINGS.into_iter().flat_map(|setting| ["-c", setting]));
        Self {
            command,
            subcommand,
            arguments: Vec::new(),
            input: String::new(),
            silence_max: RUN_TIME_MAX,
            stdout: Stdout::Kept { field_bytes_max: usize::MAX },
            token: None,
        }
    }

    pub(crate) fn args(mut self, arguments: impl IntoIterator<Item = impl AsRef<OsStr>>) -> Self {
        self.arguments.extend(arguments.into_iter().map(|argument| argument.as_ref().to_owned()));
        self
    }

    /// Adds a `key=value` to the configuration.
    pub(crate) fn setting(mut self, setting: &str) -> Self {
        self.command.args(["-c", setting]);
        self
    }

    /// Adds keys and their values to the configuration. Both may hold secrets, so they go into variables, after those of the user.
    pub(crate) fn secret_settings(mut self, settings: &[(&str, &str)]) -> Self {
        let inherited = std::env::var("GIT_CONFIG_COUNT").ok().and_then(|count| count.parse().ok()).unwrap_or(0_usize);
        for (index, (key, value)) in (inherited..).zip(settings) {
            self.command.env(format!("GIT_CONFIG_KEY_{index}"), key).env(format!("GIT_CONFIG_VALUE_{index}"), value);
        }
        self.command.env("GIT_CONFIG_COUNT", (inherited + settings.len()).to_string());
        self
    }

    /// Reads this file in place of the user's settings.
    pub(crate) fn global_config(mut self, file: &Path) -> Self {
        self.command.env("GIT_CONFIG_GLOBAL", file);
        self
    }

    pub(crate) fn git_dir(mut self, path: &Path) -> Self {
        self.command.env("GIT_DIR", path);
        self
    }

    /// Lets git search for the repository from `folder` upwards.
    pub(crate) fn around(mut self, folder: &Path) -> Self {
        self.command.current_dir(folder);
        // With `safe.bareRepository=explicit`, git does not find a bare repository by itself.
        if is_bare(folder) {
            self.command.env("GIT_DIR", ".");
        } else {
            self.command.env_remove("GIT_DIR");
        }
        self
    }

    pub(crate) fn work_tree(mut self, path: &Path) -> Self {
        self.command.env("GIT_WORK_TREE", path).current_dir(path);
        self
    }

    /// Adds lines to the standard input.
    pub(crate) fn input(mut self, lines: impl IntoIterator<Item = impl ToString>) -> Self {
        self.input.extend(lines.into_iter().map(|line| line.to_string() + "\n"));
        self
    }

    /// Gives up if git reports no progress for so long.
    pub(crate) fn silence_max(self, silence_max: Duration) -> Self {
        Self { silence_max, ..self }
    }

    /// Keeps only the start of each field of the output. NUL bytes separate the fields.
    pub(crate) fn field_bytes_max(self, field_bytes_max: usize) -> Self {
        Self { stdout: Stdout::Kept { field_bytes_max }, ..self }
    }

    /// Sends the output to `chunks`, and returns none of it.
    pub(crate) fn stream(mut self, chunks: mpsc::Sender<Vec<u8>>) -> Self {
        // Into a pipe, git would write each commit by itself.
        self.command.env("GIT_FLUSH", "0");
        Self { stdout: Stdout::Streamed(chunks), ..self }
    }

    /// Sends a token to `url` only. Git would send the header to the target of a redirect too, so it follows none.
    pub(crate) fn token(mut self, url: &str, token: Token) -> Self {
        // An empty value drops the user's credential helpers, which would hide that the token is refused.
        self.secret_setting(&format!("credential.{url}.helper"), "PLIMSOLL_GIT_NO_HELPER", "");
        self.secret_setting(&format!("http.{url}.followRedirects"), "PLIMSOLL_GIT_REDIRECTS", "false");
        let header = format!("Authorization: {}", token.authorization());
        self.secret_setting(&format!("http.{url}.extraHeader"), "PLIMSOLL_GIT_HEADER", &header);
        Self { token: Some(token), ..self }
    }

    /// Gives Git LFS a token when the server of `url` asks for one. It would add a header of ours to the `Authorization` that the
    /// server gives it for each download, and servers refuse two.
    pub(crate) fn token_for_lfs(mut self, url: &str, token: Token) -> Self {
        let server = url.splitn(4, '/').take(3).collect::<Vec<_>>().join("/");
        let key = format!("credential.{server}.helper");
        self.secret_setting(&key, "PLIMSOLL_GIT_NO_HELPER", "");
        self.secret_setting(
            &key,
            "PLIMSOLL_GIT_HELPER",
            r#"!f() { [ "$1" != get ] || printf %s "$PLIMSOLL_GIT_CREDENTIAL"; }; f"#,
        );
        self.command.env("PLIMSOLL_GIT_CREDENTIAL", token.credential());
        Self { token: Some(token), ..self }
    }

    /// Unlike arguments, variables are hidden from other users.
    fn secret_setting(&mut self, key: &str, variable: &str, value: &str) {
        self.command.arg(format!("--config-env={key}={variable}")).env(variable, value);
    }

    /// Returns the standard output if git succeeds.
    pub(crate) async fn run(self) -> Result<String, ScmError> {
        let output = self.output().await?;
        output.error.map_or(Ok(output.stdout), Err)
    }

    /// Fails only if git cannot start or does not end.
    pub(crate) async fn output(mut self) -> Result<GitOutput, ScmError> {
        self.command.arg(self.subcommand).args(&self.arguments);
        let output =
            Box::pin(process::run(&mut self.command, self.input.as_bytes(), self.silence_max, &self.stdout)).await;
        let output = output.map_err(|error| match error.kind() {
            io::ErrorKind::NotFound => ScmError::failed("git is not installed, or not in the PATH"),
            _ => self.error(&error.to_string()),
        })?;
        let error = || self.error(&self.cause(&String::from_utf8_lossy(&output.stderr), output.status));
        let error = (!output.status.success()).then(error);
        Ok(GitOutput { stdout: String::from_utf8_lossy(&output.stdout).into_owned(), error })
    }

    fn error(&self, cause: &str) -> ScmError {
        let message = format!("git {}: {cause}", self.subcommand);
        ScmError::failed(match &self.token {
            Some(token) => token.redact(&message),
            None => message,
        })
    }

    fn cause(&self, stderr: &str, status: ExitStatus) -> String {
        // Git complains about the prompt when the server answers 401.
        if stderr.contains("terminal prompts disabled") && self.subcommand != "submodule" {
            let cause = if self.token.is_some() { "the server refuses the token" } else { "the server needs a token" };
            return format!("authentication failed: {cause}");
        }
        if self.token.is_some()
            && ["error: 301", "error: 302", "error: 308"].iter().any(|status| stderr.contains(status))
        {
            let status = stderr.trim_end().rsplit(' ').next().unwrap_or_default();
            return format!(
                "a token follows no redirect, so give the new URL, or end it in .git; the server has answered with error: {status}"
            );
        }
        let lines: Vec<&str> = stderr
            .lines()
            .filter_map(|line| line.rsplit('\r').next())
            .map(|line| line.trim().trim_start_matches("fatal: ").trim_start_matches("error: "))
            .filter(|line| !matches!(*line, "" | "remote:") && !line.ends_with(", done."))
            .filter(|line| !NOISE.iter().any(|noise| line.starts_with(noise)))
            .take(ERROR_LINES_MAX)
            .collect();
        if lines.is_empty() { status.to_string() } else { lines.join("; ").replace(char::is_control, " ") }
    }
}
