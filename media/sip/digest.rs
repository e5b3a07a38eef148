//! Digest authentication with MD5 or SHA-256 (RFC 3261 §22, RFC 8760).

use crate::address::{quoted, split_unquoted, unquoted, value_of};
use crate::message::Message;
use md5::Md5;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

/// A user name and its password.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Credentials {
    /// The user name; empty = none.
    pub username: String,
    /// The password.
    pub password: String,
}

impl std::fmt::Debug for Credentials {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str(&self.username)
    }
}

fn field(header: &str, name: &str) -> Option<String> {
    value_of(split_unquoted(header.split_once(' ')?.1, ','), name).map(unquoted)
}

impl Credentials {
    /// The value of `response` for the other fields of an authorization.
    pub(crate) fn response(&self, method: &str, header: &str) -> Option<String> {
        let hash: fn(String) -> String = match field(header, "algorithm").map(|it| it.to_uppercase()).as_deref() {
            None | Some("MD5") => |text| hex::encode(Md5::digest(text)),
            Some("SHA-256") => |text| hex::encode(Sha256::digest(text)),
            _ => return None,
        };

        let secret = hash(format!("{}:{}:{}", self.username, field(header, "realm")?, self.password));
        let nonce = field(header, "nonce")?;
        let request = hash(format!("{method}:{}", field(header, "uri")?));
        Some(hash(match field(header, "qop") {
            Some(qop) => {
                format!("{secret}:{nonce}:{}:{}:{qop}:{request}", field(header, "nc")?, field(header, "cnonce")?)
            }
            None => format!("{secret}:{nonce}:{request}"),
        }))
    }

    /// The name and value of the header that answers a 401 or 407. A refused password is not sent again: providers lock the account.
    pub(crate) fn answer(&self, request: &Message, refusal: &Message) -> Option<(&'static str, String)> {
        let (asking, answering) = match refusal.code() {
            _ if self.username.is_empty() => return None,
            401 => ("WWW-Authenticate", "Authorization"),
            407 => ("Proxy-Authenticate", "Proxy-Authorization"),
            _ => return None,
        };

        let is_new = |challenge: &&str| {
            field(challenge, "stale").is_some_and(|value| value.eq_ignore_ascii_case("true"))
                || request.all(answering).all(|sent| field(sent, "realm") != field(challenge, "realm"))
        };
        refusal.all(asking).filter(is_new).find_map(|challenge| {
            let mut value = format!("Digest username={}, uri={}", quoted(&self.username), quoted(&request.uri));
            for name in ["realm", "nonce", "opaque"] {
                value.extend(field(challenge, name).map(|text| format!(", {name}={}", quoted(&text))));
            }

            value.extend(field(challenge, "algorithm").map(|name| format!(", algorithm={name}")));
            value.extend(
                field(challenge, "qop")
                    .map(|_| format!(", qop=auth, nc=00000001, cnonce=\"{}\"", crate::random_token())),
            );
            Some((answering, format!("{value}, response=\"{}\"", self.response(&request.method, &value)?)))
        })
    }

    /// Whether a request proves the password; `None` if it answers none of these nonces.
    #[must_use]
    pub fn verify(&self, request: &Message, nonces: &[String]) -> Option<bool> {
        let mut headers = request.all("Proxy-Authorization").chain(request.all("Authorization"));
        let header = headers.find(|header| field(header, "nonce").is_some_and(|nonce| nonces.contains(&nonce)))?;
        // The time to compare hashes does not show how much of a response is right.
        let expected = Sha256::digest(self.response(&request.method, header)?);
        Some(expected == Sha256::digest(field(header, "response")?.to_lowercase()))
    }
}

/// The response that asks for a password.
#[must_use]
pub fn challenge(request: &Message, tag: &str, realm: &str, nonce: &str) -> Message {
    let value = format!("Digest realm={}, nonce=\"{nonce}\", algorithm=MD5, qop=\"auth\"", quoted(realm));
    request.response(407, tag).with("Proxy-Authenticate", value)
}
