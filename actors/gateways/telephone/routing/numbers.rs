//! Phone numbers and source addresses.

use starling_runtime::address::contains;
use std::net::IpAddr;

/// A number without the signs that only make it readable. Other names stay as they are.
pub(crate) fn plain(number: &str) -> String {
    let plain = number.replace(|it: char| it.is_whitespace() || "-()./".contains(it), "");
    if is_number(&plain) { plain } else { number.into() }
}

pub(crate) fn is_number(text: &str) -> bool {
    let digits = text.strip_prefix('+').unwrap_or(text);
    (1..=20).contains(&digits.len()) && digits.bytes().all(|it| it.is_ascii_digit())
}

/// Providers differ in whether they send the `+`.
pub(crate) fn lists(numbers: &[String], number: &str) -> bool {
    numbers.iter().any(|own| plain(own).trim_start_matches('+') == plain(number).trim_start_matches('+'))
}

/// An empty list allows all.
pub(crate) fn allows(numbers: &[String], number: &str) -> bool {
    numbers.is_empty() || lists(numbers, number)
}

/// Whether neither list takes precedence for some number.
pub(crate) fn compete(one: &[String], other: &[String]) -> bool {
    one.is_empty() && other.is_empty() || one.iter().any(|number| lists(other, number))
}

/// The last four digits, or the last one of a short number.
pub(crate) fn last_digits(number: &str) -> String {
    let digits = number.replace(|it: char| !it.is_ascii_digit(), "");
    digits[digits.len().saturating_sub(if digits.len() > 4 { 4 } else { 1 })..].into()
}

pub(crate) fn masked(number: &str) -> String {
    format!("••• {}", last_digits(number)).trim_end().into()
}

pub(crate) fn covers(networks: &[String], ip: IpAddr) -> bool {
    networks.iter().any(|block| contains(block, ip.to_canonical()))
}
