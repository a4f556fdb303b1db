//! Rules that several settings share.

use std::net::SocketAddr;
use std::path::PathBuf;

use super::BrokenRule;

pub fn number(text: &str, min: u64, max: u64) -> Result<u64, BrokenRule> {
    let number = text.parse().ok().filter(|number| (min..=max).contains(number));
    number.ok_or_else(|| format!("must be a whole number from {min} to {max}").into())
}

/// A number without an upper bound.
pub fn number_from(text: &str, min: u64) -> Result<u64, BrokenRule> {
    let number = text.parse().ok().filter(|number| *number >= min);
    number.ok_or_else(|| format!("must be a whole number of at least {min}").into())
}

pub fn number_u32(text: &str, min: u32, max: u32) -> Result<u32, BrokenRule> {
    Ok(u32::try_from(number(text, min.into(), max.into())?).expect("no more than the bound"))
}

/// A host, by name or address, and a port.
pub fn host_and_port(text: &str) -> Result<String, BrokenRule> {
    let is_host = |host: &str| {
        let bare = host.strip_prefix('[').and_then(|host| host.strip_suffix(']'));
        let is_name = |byte: u8| byte.is_ascii_alphanumeric() || b"-._".contains(&byte);
        match bare {
            Some(address) => address.parse::<std::net::Ipv6Addr>().is_ok(),
            None => (1..=253).contains(&host.len()) && host.bytes().all(is_name),
        }
    };
    match text.rsplit_once(':') {
        Some((host, port)) if is_host(host) && port.parse::<u16>().is_ok() => Ok(text.to_owned()),
        _ => Err(format!("{text:?} must be <host>:<port>, an IPv6 address in brackets").into()),
    }
}

pub fn path(text: &str) -> Result<PathBuf, BrokenRule> {
    if text.is_empty() { Err("must not be empty".into()) } else { Ok(PathBuf::from(text)) }
}

pub fn socket_address(text: &str) -> Result<SocketAddr, BrokenRule> {
    text.parse().map_err(|_| "must be <IP address>:<port>".into())
}

/// The entries of a comma-separated list.
pub fn entries(text: &str) -> impl Iterator<Item = &str> {
    text.split(',').map(str::trim).filter(|entry| !entry.is_empty())
}
