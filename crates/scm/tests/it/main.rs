//! Tests with real git, over a path, ssh and https.

#![cfg(test)]

mod checkout;
mod contract;
mod environment;
mod https;
mod mirror;
mod reverts;
mod source;
mod ssh;
mod upstream;
