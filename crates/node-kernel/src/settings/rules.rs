//! Rules that several settings share.

use std::net::SocketAddr;
use std::path::PathBuf;

pub fn number(text: &str, min: u64, max: u64) -> Result<u64, String> {
    let rule = || match max {
        u64::MAX => format!("must be a whole number of at least {min}"),
        _ => format!("must be a whole number from {min} to {max}"),
    };
    let number = text.parse().map_err(|_| rule())?;
    if (min..=max).contains(&number) { Ok(number) } else { Err(rule()) }
}

pub fn number_u32(text: &str, min: u32, max: u32) -> Result<u32, String> {
    Ok(u32::try_from(number(text, min.into(), max.into())?).expect("no more than the bound"))
}

/// A host, by name or address, and a port.
pub fn host_and_port(text: &str) -> Result<String, String> {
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
        _ => Err(format!("{text:?} must be <host>:<port>, an IPv6 address in brackets")),
    }
}

pub fn path(text: &str) -> Result<PathBuf, String> {
    if text.is_empty() { Err("must not be empty".to_owned()) } else { Ok(PathBuf::from(text)) }
}

pub fn socket_address(text: &str) -> Result<SocketAddr, String> {
    text.parse().map_err(|_| "must be <IP address>:<port>".to_owned())
}

/// The entries of a comma-separated list.
pub fn entries(text: &str) -> impl Iterator<Item = &str> {
    text.split(',').map(str::trim).filter(|entry| !entry.is_empty())
}
