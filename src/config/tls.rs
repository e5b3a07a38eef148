//! The section `tls`: HTTPS with a certificate in files, or with one that the node orders by ACME (RFC 8555).

use super::cluster::list;
use super::error::ConfigError;
use serde::{Deserialize, Serialize};
use starling_certificates::{CertificateFiles, ExternalAccount};
use starling_protocol::keys::Secret;

/// Most domains of a certificate, as at Let's Encrypt.
const DOMAINS_MAX: usize = 100;

/// The section `tls`. Without a domain and without a certificate file, the node has no HTTPS port.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Tls {
    /// DNS names of the cluster, for which the nodes order a certificate.
    #[serde(deserialize_with = "list")]
    pub domain: Vec<String>,
    /// HTTPS port; 0 = chosen by the system.
    pub port: u16,
    /// HTTP port whose requests are redirected to HTTPS, and which answers HTTP challenges; 0 = off.
    pub redirect_port: u16,
    /// File with the certificate of this server, followed by those of its issuers.
    pub cert_file: String,
    /// File with the private key; other users must have no access to it.
    pub key_file: String,
    /// Address to which the certificate authority may write about the certificate.
    pub email: String,
    /// Directory of the ACME server.
    pub acme_url: String,
    /// Id of the key for external account binding; empty = none.
    pub eab_key_id: String,
    /// That key, in base64url.
    pub eab_hmac_key: Secret,
    /// File with the key; other users must have no access to it.
    pub eab_hmac_key_file: String,
}

impl Default for Tls {
    fn default() -> Self {
        Self {
            domain: Vec::new(),
            port: 443,
            redirect_port: 80,
            cert_file: String::new(),
            key_file: String::new(),
            email: String::new(),
            acme_url: "https://acme-v02.api.letsencrypt.org/directory".to_owned(),
            eab_key_id: String::new(),
            eab_hmac_key: Secret::default(),
            eab_hmac_key_file: String::new(),
        }
    }
}

impl Tls {
    /// Whether the node has an HTTPS port.
    #[must_use]
    pub fn is_on(&self) -> bool {
        !self.domain.is_empty() || !self.cert_file.is_empty()
    }

    /// Files with the certificate, unless the nodes order it.
    #[must_use]
    pub fn files(&self) -> Option<CertificateFiles> {
        let certificate = self.cert_file.clone().into();
        let key = self.key_file.clone().into();
        (!self.cert_file.is_empty()).then_some(CertificateFiles { section: "tls", certificate, key })
    }

    /// Key for external account binding, if the section has a valid one.
    #[must_use]
    pub fn external_account(&self) -> Option<ExternalAccount> {
        ExternalAccount::new(&self.eab_key_id, self.eab_hmac_key.reveal())
    }

    /// The invalid setting of external account binding, with its value and its rule.
    fn wrong_external_account(&self) -> Option<(&'static str, String, &'static str)> {
        let has_key = !self.eab_hmac_key.is_empty();
        let has_file = !self.eab_hmac_key_file.is_empty();
        match (!self.eab_key_id.trim().is_empty(), has_key, has_file) {
            (_, true, true) => {
                Some(("tls.eab_hmac_key_file", format!("{:?}", self.eab_hmac_key_file), "empty if eab_hmac_key is set"))
            }
            (false, true, _) | (false, _, true) => {
                Some(("tls.eab_key_id", "empty".to_owned(), "the id of tls.eab_hmac_key"))
            }
            (true, false, false) => Some(("tls.eab_hmac_key", "empty".to_owned(), "the key of tls.eab_key_id")),
            (true, true, false) if self.external_account().is_none() => {
                Some(("tls.eab_hmac_key", "malformed".to_owned(), "base64url, as the certificate authority shows it"))
            }
            _ => None,
        }
    }

    /// Adds an error for each invalid setting of the section.
    pub(super) fn add_errors(&self, errors: &mut Vec<ConfigError>) {
        if !self.domain.is_empty() && !self.cert_file.is_empty() {
            errors.push(ConfigError::TwoCertificates);
        }

        let quoted = |text: &String| format!("{text:?}");
        let has_files = (!self.cert_file.is_empty(), !self.key_file.is_empty());
        let wrong = [
            (has_files == (true, false))
                .then(|| ("tls.key_file", quoted(&self.key_file), "the file with the private key of tls.cert_file")),
            (has_files == (false, true))
                .then(|| ("tls.cert_file", quoted(&self.cert_file), "the file with the certificate of tls.key_file")),
            (self.domain.len() > DOMAINS_MAX)
                .then(|| ("tls.domain", format!("a list of {}", self.domain.len()), "a list of at most 100")),
            (!self.email.is_empty() && !is_email(&self.email))
                .then(|| ("tls.email", quoted(&self.email), "an address such as admin@example.org")),
            (!self.acme_url.starts_with("https://"))
                .then(|| ("tls.acme_url", quoted(&self.acme_url), "the https:// URL of an ACME server's directory")),
            self.wrong_external_account(),
        ];

        let domains = self.domain.iter().filter(|domain| !is_domain(domain));
        let rule = "a DNS name such as meet.example.org, without https://, port or wildcard";
        let domains = domains.map(|domain| ("tls.domain", quoted(domain), rule));
        let bounds = |(name, value, bounds)| ConfigError::Bounds { name, value, bounds };
        errors.extend(wrong.into_iter().flatten().chain(domains).map(bounds));
    }
}

/// Whether a certificate authority can verify the name over HTTP: a DNS name of two labels or more, no IP address.
fn is_domain(text: &str) -> bool {
    let is_label = |label: &str| {
        (1..=63).contains(&label.len())
            && label.chars().all(|letter| letter.is_ascii_alphanumeric() || letter == '-')
            && !label.starts_with('-')
            && !label.ends_with('-')
    };

    let has_letter = |label: &str| label.contains(|letter: char| letter.is_ascii_alphabetic());
    text.len() <= 253
        && text.split('.').all(is_label)
        && text.rsplit_once('.').is_some_and(|(_, last)| has_letter(last))
}

fn is_email(text: &str) -> bool {
    let is_plain = !text.contains(|letter: char| letter.is_whitespace() || letter.is_control() || letter == ',');
    is_plain && text.split_once('@').is_some_and(|(name, host)| !name.is_empty() && is_domain(host))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn certificate_comes_from_files_or_by_acme() {
        let errors = |change: &dyn Fn(&mut Tls)| {
            let mut tls = Tls::default();
            let mut errors = Vec::new();
            change(&mut tls);
            tls.add_errors(&mut errors);
            errors.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n")
        };
        assert_eq!(errors(&|_| ()), "");
        assert_eq!(errors(&|tls| tls.domain = vec!["Meet.Example.org".into(), "a-1.example.org".into()]), "");

        let expected = "tls.key_file is \"\", but must be the file with the private key of tls.cert_file";
        assert_eq!(errors(&|tls| tls.cert_file = "cert.pem".into()), expected);
        let expected = "tls.domain and tls.cert_file are both set; give one of them";

        let both = |tls: &mut Tls| {
            tls.domain = vec!["a.example".into()];
            tls.cert_file = "c".into();
            tls.key_file = "k".into();
        };
        assert_eq!(errors(&both), expected);

        for name in
            ["https://a.example.org", "a.example.org:443", "*.example.org", "192.0.2.7", "localhost", "a..b", ""]
        {
            let found = errors(&|tls| tls.domain = vec![name.into()]);
            assert!(found.starts_with(&format!("tls.domain is {name:?}, but must be a DNS name")), "{found}");
        }

        assert!(errors(&|tls| tls.email = "admin".into()).starts_with("tls.email is"));
        assert!(errors(&|tls| tls.acme_url = "http://a.example".into()).starts_with("tls.acme_url is"));
    }

    #[test]
    fn external_account_needs_an_id_and_one_valid_key() {
        for (id, key, file, expected) in [
            ("kid", "AQAB", "", ""),
            ("kid", "", "", "tls.eab_hmac_key is empty, but must be the key of tls.eab_key_id"),
            ("", "AQAB", "", "tls.eab_key_id is empty, but must be the id of tls.eab_hmac_key"),
            ("kid", "AQAB", "f", "tls.eab_hmac_key_file is \"f\", but must be empty if eab_hmac_key is set"),
            (
                "kid",
                "top secret",
                "",
                "tls.eab_hmac_key is malformed, but must be base64url, as the certificate authority shows it",
            ),
        ] {
            let eab_key_id = id.to_owned();
            let eab_hmac_key = Secret::new(key);
            let eab_hmac_key_file = file.to_owned();
            let mut errors = Vec::new();
            Tls { eab_key_id, eab_hmac_key, eab_hmac_key_file, ..Tls::default() }.add_errors(&mut errors);
            assert_eq!(errors.iter().map(ToString::to_string).collect::<String>(), expected);
        }
    }
}
