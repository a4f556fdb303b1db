//! The format of a list of commands, for `#[serde(with)]`. It borrows their texts, which may be long.

use plimsoll_ledger_domain::Command;
use serde::de::Error as _;
use serde::{Deserialize as _, Deserializer, Serializer};

use super::command::CommandV6;

pub(super) fn serialize<S: Serializer>(commands: &[Command], serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_seq(commands.iter().map(CommandV6::from))
}

pub(super) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<Command>, D::Error> {
    let commands = Vec::<CommandV6<'_>>::deserialize(deserializer)?;
    commands.into_iter().map(|command| command.try_into().map_err(D::Error::custom)).collect()
}
