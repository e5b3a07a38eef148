//! The checksum and the parameters of a call.

use super::failure::Failure;
use crate::{ADDRESS_BYTES_MAX, web_address};
use aws_lc_rs::constant_time::verify_slices_are_equal;
use aws_lc_rs::digest::{self, Algorithm, SHA1_FOR_LEGACY_USE_ONLY, SHA256, SHA384, SHA512};
use starling_protocol::keys::KeyRing;
use std::collections::BTreeMap;

/// Size of a query or a form.
pub const PARAMETERS_BYTES_MAX: usize = 60_000;

/// A call with a valid checksum.
#[derive(Debug)]
pub struct Request {
    pub(super) call: String,
    /// Name of the secret that has signed the call.
    pub(super) application: String,
    /// URL of the node's pages, by the name that the application uses.
    pub(super) base_url: String,
    pub(super) parameters: BTreeMap<String, String>,
}

impl Request {
    /// Finds the application whose secret has signed a query.
    ///
    /// # Errors
    /// `checksumError`.
    pub fn verify(call: &str, query: &str, secrets: &KeyRing, base_url: String) -> Result<Self, Failure> {
        if query.len() > PARAMETERS_BYTES_MAX {
            return Err(Failure::invalid(format!("the parameters exceed the limit of {PARAMETERS_BYTES_MAX} bytes")));
        }

        let wrong = || Failure::new("checksumError", "the checksum does not match any shared secret of this server");
        let (checksums, signed): (Vec<_>, Vec<_>) = query.split('&').partition(|pair| pair.starts_with("checksum="));
        let [checksum] = checksums[..] else { return Err(wrong()) };

        let checksum = checksum["checksum=".len()..].to_ascii_lowercase();
        let signed = signed.join("&");
        let algorithms = [&SHA1_FOR_LEGACY_USE_ONLY, &SHA256, &SHA384, &SHA512];
        let algorithm = algorithms.into_iter().find(|it| it.output_len() * 2 == checksum.len()).ok_or_else(wrong)?;

        // Browsers and Node.js encode an apostrophe after the client has signed it.
        let forms = [signed.replace("%27", "'"), signed.clone()];
        let is_signed_by = |secret: &str| {
            forms.iter().any(|form| is_same(&hash(algorithm, &[call, form, secret].concat()), &checksum))
        };
        let (application, _) = secrets.iter().find(|(_, secret)| is_signed_by(secret.reveal())).ok_or_else(wrong)?;

        let mut parameters = BTreeMap::new();
        for (name, value) in url::form_urlencoded::parse(signed.as_bytes()).into_owned() {
            if parameters.insert(name.clone(), value.clone()).is_some_and(|other| other != value) {
                return Err(Failure::invalid(format!("{name} has two different values")));
            }
        }

        Ok(Self { call: call.into(), application: application.into(), base_url, parameters })
    }

    /// A parameter that is not empty.
    pub(super) fn get(&self, name: &str) -> Option<&str> {
        self.parameters.get(name).map(|value| value.trim()).filter(|value| !value.is_empty())
    }

    pub(super) fn required(&self, name: &str) -> Result<&str, Failure> {
        let key = || format!("missingParam{}{}", name[..1].to_uppercase(), &name[1..]);
        self.get(name).ok_or_else(|| Failure::new(key(), format!("{name} is missing")))
    }

    pub(super) fn flag(&self, name: &str) -> Result<Option<bool>, Failure> {
        self.parsed(name, "true or false", |text| match &*text.to_ascii_lowercase() {
            "true" | "1" => Some(true),
            "false" | "0" => Some(false),
            _ => None,
        })
    }

    pub(super) fn is_on(&self, name: &str) -> Result<bool, Failure> {
        Ok(self.flag(name)? == Some(true))
    }

    /// Some clients send -1 for no limit.
    pub(super) fn number(&self, name: &str) -> Result<Option<u32>, Failure> {
        self.parsed(
            name,
            "a whole number from 0 to 4294967295",
            |text| if text == "-1" { Some(0) } else { text.parse().ok() },
        )
    }

    pub(super) fn address(&self, name: &str) -> Result<Option<String>, Failure> {
        let rule = format!("a URL with http or https, of up to {ADDRESS_BYTES_MAX} bytes");
        self.parsed(name, &rule, |text| web_address(text).map(String::from))
    }

    /// The items of a list with commas.
    pub(super) fn list(&self, name: &str) -> Vec<&str> {
        self.get(name).unwrap_or_default().split(',').map(str::trim).filter(|item| !item.is_empty()).collect()
    }

    /// The values of `meta_*`, by names in lower case, which become names of XML elements.
    pub(super) fn metadata(&self) -> Result<BTreeMap<String, String>, Failure> {
        let named = self.parameters.iter().filter_map(|(name, value)| Some((name.strip_prefix("meta_")?, value)));
        named.map(|(name, value)| Ok((metadata_name(name)?, value.clone()))).collect()
    }

    fn parsed<T>(&self, name: &str, rule: &str, parse: impl Fn(&str) -> Option<T>) -> Result<Option<T>, Failure> {
        self.get(name)
            .map(|text| parse(text).ok_or_else(|| Failure::invalid(format!("{name} must be {rule}"))))
            .transpose()
    }
}

/// The name of a value of the metadata in lower case, if it can be that of an XML element.
pub(super) fn metadata_name(name: &str) -> Result<String, Failure> {
    let is_element = name.starts_with(|first: char| first.is_ascii_alphabetic())
        && name.chars().all(|letter| letter.is_ascii_alphanumeric() || "-_.".contains(letter));
    let rule = "a name starts with a letter, and has letters, digits, - _ and .";
    is_element.then(|| name.to_ascii_lowercase()).ok_or_else(|| Failure::invalid(format!("meta_{name}: {rule}")))
}

/// A hash in hexadecimal digits.
pub(super) fn hash(algorithm: &'static Algorithm, text: &str) -> String {
    let digest = digest::digest(algorithm, text.as_bytes());
    digest
        .as_ref()
        .iter()
        .flat_map(|byte| [byte >> 4, byte & 15])
        .filter_map(|it| char::from_digit(it.into(), 16))
        .collect()
}

/// Compares secrets in constant time.
pub(super) fn is_same(one: &str, other: &str) -> bool {
    verify_slices_are_equal(one.as_bytes(), other.as_bytes()).is_ok()
}
