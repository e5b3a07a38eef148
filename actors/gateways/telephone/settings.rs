//! Settings of the service.

use serde::{Deserialize, Serialize};
use starling_certificates::CertificateFiles;
use starling_protocol::keys::Secret;
use starling_protocol::limits::Limits;
use starling_runtime::address::AllowedAddresses;
use starling_runtime::address::parse_block;
use starling_runtime::live_setting::LiveSetting;
use starling_sip::digest::Credentials;
use starling_sip::{Encryption, Transport, Uri, check_header};
use std::collections::BTreeMap;

/// Settings of the service.
#[derive(Debug)]
pub struct Settings {
    /// The operator's accounts.
    pub providers: Vec<Provider>,
    /// Calls of this node at a time.
    pub calls_max: usize,
    /// Limits of names and attributes.
    pub limits: LiveSetting<Limits>,
    /// The addresses that trunks and transfers of the API may have.
    pub allowed: AllowedAddresses,
    /// A token that all nodes of this cluster share, by which they know each other's bindings at a registrar.
    pub cluster_mark: String,
}

impl Settings {
    /// The registered account that a call to this server with this user name uses, also through a trunk of the API.
    pub(crate) fn registered_account(&self, next_hop: &Uri, credentials: &Credentials) -> Option<&Provider> {
        self.providers.iter().find(|provider| {
            provider.register
                && provider.next_hop().is_some_and(|own| own.host.eq_ignore_ascii_case(&next_hop.host))
                && provider.credentials().username == credentials.username
        })
    }
}

/// An account at a provider or an exchange.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Provider {
    /// Its id as a trunk.
    pub name: String,
    /// The number that invitations show, and that callees see.
    pub number: String,
    /// Its SIP domain, with an optional port.
    pub server: String,
    /// The outbound proxy; empty = `server`.
    pub proxy: String,
    /// Transport to the server.
    pub transport: Transport,
    /// Whether one node registers the account.
    pub register: bool,
    /// The account.
    pub username: String,
    /// The name for authentication; empty = `username`.
    pub auth_username: String,
    /// The account's password.
    pub password: Secret,
    /// The certificate with which the node identifies itself over TLS, followed by those of its issuers.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub cert_file: String,
    /// Its private key.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub key_file: String,
    /// Addresses and networks from which its calls and their media come, besides those of the server.
    pub addresses: Vec<String>,
    /// Use of SRTP.
    pub encryption: Encryption,
    /// Further headers of outgoing calls.
    pub headers: BTreeMap<String, String>,
    /// Beginnings of the numbers that hosts may call from the meeting page.
    pub dial_prefixes: Vec<String>,
    /// Such calls at a time, in the whole cluster.
    pub dial_calls_max: u16,
}

impl Default for Provider {
    fn default() -> Self {
        let (name, number, server, proxy, username, auth_username, password, addresses, headers, dial_prefixes) =
            Default::default();
        Self {
            name,
            number,
            server,
            proxy,
            transport: Transport::Udp,
            register: false,
            username,
            auth_username,
            password,
            cert_file: String::new(),
            key_file: String::new(),
            addresses,
            encryption: Encryption::Disable,
            headers,
            dial_prefixes,
            dial_calls_max: 5,
        }
    }
}

impl Provider {
    /// The first wrong setting, with its rule.
    #[must_use]
    pub fn problem(&self) -> Option<String> {
        let is_server = |text: &str| text.is_empty() || Uri::of_server(text).is_some();
        let is_prefix =
            |text: &String| !text.is_empty() && text.trim_start_matches('+').bytes().all(|it| it.is_ascii_digit());
        let has_server = !self.server.is_empty();
        let checks = [
            (!self.name.is_empty(), "name is missing"),
            (
                self.number.len() <= 32 && self.number.chars().all(|it| "0123456789+-()./* ".contains(it)),
                "number must be a phone number",
            ),
            (
                is_server(&self.server) && is_server(&self.proxy),
                "server and proxy must be a host or host:port, without \"sip:\"",
            ),
            (has_server || !self.addresses.is_empty(), "server or addresses must name the source of its calls"),
            (!self.register || has_server && !self.username.is_empty(), "register needs server and username"),
            (self.cert_file.is_empty() == self.key_file.is_empty(), "cert_file and key_file belong together"),
            (self.cert_file.is_empty() || self.transport == Transport::Tls, "cert_file needs transport: tls"),
            (
                self.addresses.iter().all(|it| parse_block(it).is_some()),
                "addresses must be IP addresses or networks such as 192.0.2.0/24",
            ),
            (
                self.dial_prefixes.iter().all(is_prefix),
                "dial_prefixes must be beginnings of numbers, such as \"+4930\"",
            ),
            (
                self.dial_prefixes.is_empty() || has_server && !self.number.is_empty(),
                "dial_prefixes needs server and number",
            ),
        ];
        let wrong = checks.into_iter().find(|(is_valid, _)| !is_valid).map(|(_, rule)| rule.to_owned());

        wrong.or_else(|| self.headers.iter().find_map(|(name, value)| check_header(name, value).err()))
    }

    /// The files of its client certificate, if it has one.
    #[must_use]
    pub fn certificate_files(&self) -> Option<CertificateFiles> {
        (!self.cert_file.is_empty()).then(|| CertificateFiles {
            section: "telephone.providers",
            certificate: self.cert_file.clone().into(),
            key: self.key_file.clone().into(),
        })
    }

    pub(crate) fn credentials(&self) -> Credentials {
        let username = if self.auth_username.is_empty() { &self.username } else { &self.auth_username };
        Credentials { username: username.clone(), password: self.password.reveal().into() }
    }

    pub(crate) fn next_hop(&self) -> Option<Uri> {
        Uri::of_server(&self.proxy).or_else(|| Uri::of_server(&self.server))
    }
}
