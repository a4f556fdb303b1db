//! The mechanism of settings. A [`Setting`] is one row of their table: it gives the key, the variable, the flag and the text of the manual.
//!
//! Each product brings its own rows.

use super::BrokenRule;

/// The prefix of the environment variables of settings.
pub const VARIABLE_PREFIX: &str = "PLIMSOLL_";

pub const MIB: u64 = 1 << 20;

/// The key of the tokens, which a file may also give as tables.
pub const TOKENS: &str = "tokens";

/// The key of the seeds, which may be given one by one.
pub const SEED: &str = "seed";

/// The key of the setting that forbids a new cluster.
pub const BOOTSTRAP: &str = "bootstrap";

pub const CLUSTER_KEY_FILE: &str = "cluster_key_file";

/// The key of the repositories in their short form, which may be given one by one.
pub const REPOSITORY: &str = "repository";

/// The most peers that `seed` can name.
pub const SEEDS_MAX: usize = 64;

/// A configuration that contains the options of a product. The product's rows write through this, so they need not know the rest.
pub trait Has<Options>: 'static {
    fn options(&mut self) -> &mut Options;
}

/// A setting of a node.
#[derive(Debug)]
pub struct Setting<Config> {
    /// Its key in the file. Variable and flag follow from it.
    pub key: &'static str,
    /// The name of its value in `--help`.
    pub value: &'static str,
    /// Its default; empty for none.
    pub default: &'static str,
    /// What it means, with unit and bounds, and when to change it. The first sentence stands alone in the short help.
    pub meaning: &'static str,
    /// Whether it may stand on a command line, which every user of the machine can read.
    pub has_flag: bool,
    pub set: fn(&mut Config, &str) -> Result<(), BrokenRule>,
}

impl<Config> Clone for Setting<Config> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<Config> Copy for Setting<Config> {}

impl<Config> Setting<Config> {
    /// The variable of the process's environment that makes it.
    #[must_use]
    pub fn variable(&self) -> String {
        variable_of(self.key)
    }

    /// The flag that makes it, without the dashes.
    #[must_use]
    pub fn flag(&self) -> String {
        flag_of(self.key)
    }

    /// The first sentence of its meaning, for lists.
    #[must_use]
    pub fn summary(&self) -> &'static str {
        self.meaning.find(". ").map_or(self.meaning, |end| &self.meaning[..=end])
    }

    /// Whether it may be given several times, each for one more.
    #[must_use]
    pub fn is_list(&self) -> bool {
        [SEED, REPOSITORY].contains(&self.key)
    }
}

pub fn variable_of(key: &str) -> String {
    format!("{VARIABLE_PREFIX}{}", key.to_ascii_uppercase())
}

pub fn flag_of(key: &str) -> String {
    key.replace('_', "-")
}
