//! Requests and responses (RFC 3261 §7).

use crate::address::{NameAddr, Transport, Uri, parameter, split_unquoted};
use serde::{Deserialize, Serialize};
use starling_address::is_public;
use std::fmt::Write as _;
use std::net::{IpAddr, SocketAddr};

/// Largest message with its body.
pub const MESSAGE_BYTES_MAX: usize = 16 * 1_024;
const HEADERS_MAX: usize = 128;
const VALUE_BYTES_MAX: usize = 1_024;
const COMPACT_NAMES: [(&str, &str); 11] = [
    ("v", "Via"),
    ("f", "From"),
    ("t", "To"),
    ("i", "Call-ID"),
    ("m", "Contact"),
    ("l", "Content-Length"),
    ("c", "Content-Type"),
    ("k", "Supported"),
    ("o", "Event"),
    ("r", "Refer-To"),
    ("x", "Session-Expires"),
];
/// Headers without a compact name that only the user agent may write.
const RESERVED_NAMES: [&str; 9] = [
    "CSeq",
    "Route",
    "Record-Route",
    "Max-Forwards",
    "Authorization",
    "Proxy-Authorization",
    "Require",
    "Allow",
    "Content-Encoding",
];

/// Names and values, in their order.
pub type Headers = Vec<(String, String)>;

/// Status code and reason phrase.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Status(pub u16, pub String);

impl Status {
    /// With the usual phrase.
    #[must_use]
    pub fn of(code: u16) -> Self {
        let phrase = match code {
            100 => "Trying",
            180 => "Ringing",
            200 => "OK",
            400 => "Bad Request",
            403 => "Forbidden",
            404 => "Not Found",
            405 => "Method Not Allowed",
            407 => "Proxy Authentication Required",
            408 => "Request Timeout",
            420 => "Bad Extension",
            422 => "Session Interval Too Small",
            480 => "Temporarily Unavailable",
            481 => "Call/Transaction Does Not Exist",
            486 => "Busy Here",
            487 => "Request Terminated",
            488 => "Not Acceptable Here",
            491 => "Request Pending",
            500 => "Server Internal Error",
            503 => "Service Unavailable",
            _ => "Declined",
        };
        Self(code, phrase.into())
    }

    pub(crate) fn parse(line: &str) -> Option<Self> {
        let rest = line.strip_prefix("SIP/2.0 ")?;
        let (code, phrase) = rest.split_once(' ').unwrap_or((rest, ""));
        let phrase = phrase.chars().filter(|it| !it.is_control()).take(100).collect();
        Some(Self(code.parse().ok().filter(|code| (100..700).contains(code))?, phrase))
    }
}

impl std::fmt::Display for Status {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "{} {}", self.0, self.1)
    }
}

/// Reason why bytes are not a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ParseError {
    /// More bytes may complete it.
    Incomplete,
    /// The message exceeds [`MESSAGE_BYTES_MAX`].
    TooLarge,
    /// The syntax is wrong, or a mandatory header is missing.
    Malformed,
}

/// A request or a response.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Message {
    /// `None` in a request.
    pub status: Option<Status>,
    /// The method; in a response, that of its request.
    pub method: String,
    /// The request URI.
    pub uri: String,
    /// The number in `CSeq`.
    pub sequence: u32,
    /// All headers except `CSeq` and `Content-Length`.
    pub headers: Headers,
    /// The body.
    pub body: String,
}

/// Messages carry keys and PINs.
impl std::fmt::Debug for Message {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "{} {} {}", self.method, self.sequence, self.code())
    }
}

impl Message {
    /// Parses the first message, and returns it with its length. In a datagram, `Content-Length` is optional.
    ///
    /// # Errors
    /// [`ParseError`].
    pub fn parse(bytes: &[u8], is_datagram: bool) -> Result<(Self, usize), ParseError> {
        let Some(end) = bytes.windows(4).take(MESSAGE_BYTES_MAX).position(|it| it == b"\r\n\r\n") else {
            return Err(if bytes.len() < MESSAGE_BYTES_MAX { ParseError::Incomplete } else { ParseError::TooLarge });
        };

        let mut message = Self::parse_head(&text(&bytes[..end])).ok_or(ParseError::Malformed)?;
        let start = end + 4;
        let end = match message.header("Content-Length") {
            Some(length) => start.saturating_add(length.parse().map_err(|_| ParseError::Malformed)?),
            None if is_datagram => bytes.len(),
            None => start,
        };
        if end > MESSAGE_BYTES_MAX {
            return Err(ParseError::TooLarge);
        }

        message.body = text(bytes.get(start..end).ok_or(ParseError::Incomplete)?);
        message.remove("Content-Length");
        Ok((message, end))
    }

    fn parse_head(head: &str) -> Option<Self> {
        let mut lines = head.trim_start().split("\r\n");
        let mut message = Self::default();
        let first = lines.next()?;

        for line in lines {
            if line.starts_with([' ', '\t']) {
                let value = &mut message.headers.last_mut()?.1;
                value.extend([if value.is_empty() { "" } else { " " }, line.trim()]);
                continue;
            }
            let (name, value) = line.split_once(':').filter(|(name, _)| is_token(name.trim_end()))?;
            let long = COMPACT_NAMES.iter().find(|(short, _)| name.trim_end().eq_ignore_ascii_case(short));
            message = message.with(long.map_or(name.trim_end(), |(_, long)| long), value.trim());
        }

        let (sequence, method) = message.header("CSeq")?.split_once([' ', '\t'])?;
        let sequence = sequence.parse().ok()?;
        message.method = method.trim().to_owned();
        message.sequence = sequence;
        message.remove("CSeq");
        message.status = Status::parse(first);

        if message.status.is_none() {
            message.uri = first.strip_prefix(&message.method)?.strip_prefix(' ')?.strip_suffix(" SIP/2.0")?.into();
        }
        let is_whole = ["Via", "From", "To", "Call-ID"].iter().all(|name| message.header(name).is_some());
        (is_whole && is_token(&message.method) && message.headers.len() <= HEADERS_MAX).then_some(message)
    }

    /// The bytes to send. No value can begin another line.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        let mut text = match &self.status {
            Some(status) => format!("SIP/2.0 {status}\r\n"),
            None => format!("{} {} SIP/2.0\r\n", self.method, self.uri.replace(|it: char| it <= ' ', "")),
        };
        for (name, value) in &self.headers {
            text.extend([name, ": ", &value.replace(char::is_control, " "), "\r\n"]);
        }
        let _ = write!(text, "CSeq: {} {}\r\nContent-Length: {}\r\n\r\n", self.sequence, self.method, self.body.len());
        (text + &self.body).into_bytes()
    }

    /// The status code; 0 in a request.
    #[must_use]
    pub fn code(&self) -> u16 {
        self.status.as_ref().map_or(0, |status| status.0)
    }

    /// The first value of a header.
    #[must_use]
    pub fn header(&self, name: &str) -> Option<&str> {
        self.all(name).next()
    }

    pub(crate) fn all<'a>(&'a self, name: &str) -> impl Iterator<Item = &'a str> {
        self.headers.iter().filter(move |(own, _)| own.eq_ignore_ascii_case(name)).map(|(_, value)| value.as_str())
    }

    /// The elements of a header that is a list.
    pub(crate) fn list<'a>(&'a self, name: &str) -> impl Iterator<Item = &'a str> {
        self.all(name).flat_map(|value| split_unquoted(value, ',')).filter(|element| !element.is_empty())
    }

    /// The address in a header such as `From`.
    #[must_use]
    pub fn address(&self, name: &str) -> Option<NameAddr> {
        NameAddr::parse(self.header(name)?)
    }

    /// The tag of `From` or `To`.
    #[must_use]
    pub fn tag(&self, name: &str) -> Option<&str> {
        parameter(self.header(name)?, "tag")
    }

    /// The value of `Call-ID`.
    #[must_use]
    pub fn call_id(&self) -> &str {
        self.header("Call-ID").unwrap_or_default()
    }

    pub(crate) fn branch(&self) -> Option<&str> {
        parameter(self.list("Via").next()?, "branch")
    }

    /// The session description, which may be one part of the body.
    pub(crate) fn sdp(&self) -> Option<&str> {
        self.body[self.body.find("v=0")?..].split("\n--").next()
    }

    /// Adds a header.
    #[must_use]
    pub fn with(mut self, name: &str, value: impl ToString) -> Self {
        self.headers.push((name.into(), value.to_string()));
        self
    }

    pub(crate) fn with_all(mut self, headers: Headers) -> Self {
        self.headers.extend(headers);
        self
    }

    pub(crate) fn with_sdp(self, body: String) -> Self {
        Self { body, ..self }.with("Content-Type", "application/sdp")
    }

    pub(crate) fn remove(&mut self, name: &str) {
        self.headers.retain(|(own, _)| !own.eq_ignore_ascii_case(name));
    }

    pub(crate) fn without_authorization(mut self) -> Self {
        self.remove("Authorization");
        self.remove("Proxy-Authorization");
        self
    }

    /// The address at which the sender of a datagram listens: the port is that in `Via`, unless it has `rport` (RFC 3261 §18.2.2).
    /// A private address there that differs from the source shows a NAT, which has opened only the source port.
    #[must_use]
    pub fn reply_address(&self, source: SocketAddr) -> SocketAddr {
        let via = self.list("Via").next().filter(|via| self.status.is_none() && parameter(via, "rport").is_none());
        let sent_by = via.and_then(|via| Uri::of_server(via.split(';').next()?.split_whitespace().last()?));
        let is_behind_nat =
            |uri: &Uri| uri.bare_host().parse().is_ok_and(|ip: IpAddr| ip != source.ip() && !is_public(ip));
        match sent_by {
            Some(uri) if !is_behind_nat(&uri) => {
                SocketAddr::new(source.ip(), uri.port.unwrap_or(Transport::Udp.default_port()))
            }
            _ => source,
        }
    }

    /// Notes a request's source in its first `Via`, from which a phone behind a NAT learns its address (RFC 3581).
    pub fn mark_source(&mut self, source: SocketAddr) {
        let via = self.headers.iter_mut().find(|(name, _)| name.eq_ignore_ascii_case("Via"));
        if let Some((_, via)) = via.filter(|(_, via)| self.status.is_none() && parameter(via, "rport") == Some("")) {
            *via = via.replacen(";rport", &format!(";received={};rport={}", source.ip(), source.port()), 1);
        }
    }

    /// The response to this request. `tag` is added to a `To` that has none.
    #[must_use]
    pub fn response(&self, code: u16, tag: &str) -> Self {
        let is_copied =
            |name: &str| ["Via", "From", "Call-ID", "Record-Route"].iter().any(|it| name.eq_ignore_ascii_case(it));
        let headers = self.headers.iter().filter(|(name, _)| is_copied(name)).cloned().collect();
        let to = self.header("To").unwrap_or_default();
        Self {
            status: Some(Status::of(code)),
            method: self.method.clone(),
            sequence: self.sequence,
            headers,
            ..Self::default()
        }
        .with("To", if self.tag("To").is_some() { to.into() } else { format!("{to};tag={tag}") })
    }
}

/// Checks a header that an application wants to send.
///
/// # Errors
/// A text that names the header and the rule.
pub fn check_header(name: &str, value: &str) -> Result<(), String> {
    let mut reserved = COMPACT_NAMES.into_iter().flat_map(<[&str; 2]>::from).chain(RESERVED_NAMES);
    if !is_token(name) || reserved.any(|reserved| name.eq_ignore_ascii_case(reserved)) {
        return Err(format!("the header name {name:?} is invalid or reserved"));
    }
    if value.len() > VALUE_BYTES_MAX || value.contains(char::is_control) {
        return Err(format!("the header {name} must have at most {VALUE_BYTES_MAX} bytes, and no control characters"));
    }
    Ok(())
}

fn is_token(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-.!%*_+`'~".contains(&byte))
}

/// Older exchanges send names in Latin-1.
fn text(bytes: &[u8]) -> String {
    str::from_utf8(bytes).map_or_else(|_| bytes.iter().copied().map(char::from).collect(), str::to_owned)
}
