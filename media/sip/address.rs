//! URIs, named addresses, and the two ends of a hop.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use serde::{Deserialize, Serialize};
use starling_address::is_public;
use std::fmt;
use std::net::{IpAddr, SocketAddr};

const ESCAPED_IN_USER: &AsciiSet = &NON_ALPHANUMERIC.remove(b'+').remove(b'-').remove(b'_').remove(b'.').remove(b'*');

/// Transport of SIP messages.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Transport {
    /// UDP.
    #[default]
    Udp,
    /// TCP.
    Tcp,
    /// TLS over TCP.
    Tls,
}

impl Transport {
    /// Its name in URIs.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Udp => "udp",
            Self::Tcp => "tcp",
            Self::Tls => "tls",
        }
    }

    /// The port of a URI that names none.
    #[must_use]
    pub const fn default_port(self) -> u16 {
        if matches!(self, Self::Tls) { 5061 } else { 5060 }
    }
}

/// The other end of a hop.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Peer {
    /// The transport.
    pub transport: Transport,
    /// The address with which messages were exchanged. A connection to it is used while it is open.
    pub source: SocketAddr,
    /// The address for datagrams and new connections.
    pub address: SocketAddr,
    /// The name in its certificate; empty = its IP address.
    pub name: String,
}

impl Peer {
    /// A peer with one address.
    #[must_use]
    pub const fn new(transport: Transport, address: SocketAddr) -> Self {
        Self { transport, source: address, address, name: String::new() }
    }

    /// Whether the peer may direct packets to this address. One on the internet must not reach the node's own network.
    #[must_use]
    pub fn may_name(&self, ip: IpAddr) -> bool {
        let scope = |ip: IpAddr| match ip.to_canonical() {
            ip if ip.is_unspecified() || ip.is_multicast() => 0,
            ip if ip.is_loopback() => 1,
            ip if !is_public(ip) => 2,
            _ => 3,
        };
        ip.is_ipv4() == self.source.is_ipv4() && scope(ip) >= scope(self.source.ip())
    }

    /// Follows the first route or the contact. A name is taken to be that of the source, and a private address to be behind its NAT.
    pub(crate) fn aim_at(&mut self, uri: &Uri) {
        let port = uri.port.unwrap_or(self.transport.default_port());
        self.address = match uri.bare_host().parse() {
            Ok(ip) if self.may_name(ip) => SocketAddr::new(ip, port),
            Err(_) if self.transport != Transport::Udp => {
                self.name.clone_from(&uri.host);
                SocketAddr::new(self.source.ip(), port)
            }
            _ => self.source,
        };
    }
}

/// The end of a hop at this node.
#[derive(Clone, Copy, Debug)]
pub struct Local {
    /// The transport.
    pub transport: Transport,
    /// The address at which peers reach the node.
    pub address: SocketAddr,
}

impl Local {
    pub(crate) fn via(self) -> String {
        format!(
            "SIP/2.0/{} {};rport;branch=z9hG4bK{}",
            self.transport.name().to_uppercase(),
            self.address,
            crate::random_token()
        )
    }

    pub(crate) fn contact(self, user: &str) -> String {
        format!(
            "<sip:{}@{};transport={}>",
            utf8_percent_encode(user, ESCAPED_IN_USER),
            self.address,
            self.transport.name()
        )
    }
}

/// The parts of a `sip:`, `sips:` or `tel:` URI that routing needs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Uri {
    /// The user or number, without escapes and parameters.
    pub user: String,
    /// The host, with brackets for IPv6; empty in a `tel:` URI.
    pub host: String,
    /// The port, if named.
    pub port: Option<u16>,
}

impl Uri {
    /// `None` for other schemes and wrong syntax.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let (scheme, rest) = text.split_once(':')?;
        if text.contains(|it: char| it <= ' ' || "<>\"".contains(it)) {
            return None;
        }

        let (user, uri) = match scheme.to_ascii_lowercase().as_str() {
            "tel" => (rest, Self::default()),
            "sip" | "sips" => {
                let (user, host) = rest.split_once('@').unwrap_or(("", rest));
                (user, Self::of_server(host.split([';', '?']).next()?)?)
            }
            _ => return None,
        };
        let user = percent_decode_str(user.split([';', ':']).next()?).decode_utf8_lossy().replace(char::is_control, "");

        Some(Self { user, ..uri })
    }

    /// From `host` or `host:port`.
    #[must_use]
    pub fn of_server(text: &str) -> Option<Self> {
        let (host, port) = match text.rsplit_once(':') {
            Some((host, port)) if !text.ends_with(']') => (host, Some(port.parse().ok()?)),
            _ => (text, None),
        };
        let is_name = (1..=253).contains(&host.len())
            && host.bytes().all(|it| it.is_ascii_alphanumeric() || b"-._".contains(&it));

        (is_name || format!("{host}:1").parse::<SocketAddr>().is_ok()).then(|| Self {
            user: String::new(),
            host: host.into(),
            port,
        })
    }

    /// The host without brackets.
    #[must_use]
    pub fn bare_host(&self) -> &str {
        self.host.trim_matches(['[', ']'])
    }

    /// The same host with another user.
    #[must_use]
    pub fn with_user(&self, user: &str) -> Self {
        Self { user: user.into(), ..self.clone() }
    }
}

impl fmt::Display for Uri {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let at = if self.user.is_empty() { "" } else { "@" };
        write!(formatter, "sip:{}{at}{}", utf8_percent_encode(&self.user, ESCAPED_IN_USER), self.host)?;
        self.port.map_or(Ok(()), |port| write!(formatter, ":{port}"))
    }
}

/// A URI with a display name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NameAddr {
    /// The display name, if any.
    pub name: String,
    /// The URI as it was written.
    pub uri: String,
}

impl NameAddr {
    /// Parses the value of a header, without its parameters.
    #[must_use]
    pub fn parse(value: &str) -> Option<Self> {
        let address = split_unquoted(value, ';').next()?;
        let (name, uri) = address.strip_suffix('>').map_or(Some(("", address)), |inner| inner.rsplit_once('<'))?;
        Uri::parse(uri).map(|_| Self { name: unquoted(name.trim()), uri: uri.into() })
    }

    /// The parts of the URI.
    #[must_use]
    pub fn parts(&self) -> Uri {
        Uri::parse(&self.uri).unwrap_or_default()
    }
}

impl fmt::Display for NameAddr {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.name.is_empty() {
            write!(formatter, "{} ", quoted(&self.name))?;
        }
        write!(formatter, "<{}>", self.uri)
    }
}

pub(crate) fn quoted(text: &str) -> String {
    format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\""))
}

pub(crate) fn unquoted(text: &str) -> String {
    let mut chars = text.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')).unwrap_or(text).chars();
    std::iter::from_fn(|| chars.next().and_then(|it| if it == '\\' { chars.next() } else { Some(it) })).collect()
}

/// Splits at separators outside quotes and angle brackets.
pub(crate) fn split_unquoted(text: &str, separator: char) -> impl Iterator<Item = &str> {
    let mut is_quoted = false;
    let mut is_escaped = false;
    let mut is_in_uri = false;
    let is_separator = move |it: char| {
        match it {
            _ if is_escaped => is_escaped = false,
            '\\' => is_escaped = is_quoted,
            '"' => is_quoted = !is_quoted,
            '<' | '>' if !is_quoted => is_in_uri = it == '<',
            _ => {}
        }
        it == separator && !is_quoted && !is_in_uri
    };
    text.split(is_separator).map(str::trim)
}

/// The value of `name=value` among these elements; empty for a bare name.
pub(crate) fn value_of<'a>(elements: impl Iterator<Item = &'a str>, name: &str) -> Option<&'a str> {
    let mut pairs = elements.map(|element| element.split_once('=').unwrap_or((element, "")));
    pairs.find(|(own, _)| own.trim().eq_ignore_ascii_case(name)).map(|(_, value)| value.trim())
}

pub(crate) fn parameter<'a>(header: &'a str, name: &str) -> Option<&'a str> {
    value_of(split_unquoted(header, ';').skip(1), name)
}
