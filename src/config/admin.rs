//! The section `admin`: users who log in to the admin page with a password. An API key needs no user: it signs tokens
//! with the claim `admin`.

use super::error::ConfigError;
use super::users::check_users;
use serde::{Deserialize, Serialize};
use starling_access::AdminRole;
use starling_protocol::keys::Secret;

/// Longest `admin.url`, bytes: gossip carries it to every node.
const URL_BYTES_MAX: usize = 256;
/// Longest validity of a login, seconds: 30 days.
const SESSION_SECONDS_MAX: u32 = 30 * 24 * 3_600;

/// A user with a password.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct User {
    /// User name.
    pub name: String,
    /// Output of `starling password-hash`.
    pub password_hash: Secret,
    /// Role after the login.
    pub role: AdminRole,
}

/// The section `admin`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Admin {
    /// Users who may log in with a password.
    pub users: Vec<User>,
    /// Validity of a login, seconds.
    pub session: u32,
    /// URL that browsers use for this node, such as `https://n1.example.org`; empty = its address and port over HTTP.
    /// If a node dies, its open admin pages continue at the URLs of the other nodes.
    pub url: String,
}

impl Default for Admin {
    fn default() -> Self {
        Self { users: Vec::new(), session: 12 * 3_600, url: String::new() }
    }
}

impl Admin {
    /// Checks every setting of the section.
    ///
    /// # Errors
    /// [`ConfigError::Bounds`] for the first invalid one.
    pub(super) fn validate(&self) -> Result<(), ConfigError> {
        let wrong = |name, value: String, bounds| Err(ConfigError::Bounds { name, value, bounds });
        if self.session == 0 || self.session > SESSION_SECONDS_MAX {
            return wrong("admin.session", self.session.to_string(), "between 1 s and 30 days");
        }
        if !self.url.is_empty() && !is_origin(&self.url) {
            return wrong("admin.url", format!("{:?}", self.url), "http://HOST[:PORT] or https://HOST[:PORT]");
        }
        let settings = ["admin.users", "admin.users: name", "admin.users: password_hash"];
        check_users(settings, self.users.iter().map(|user| (user.name.as_str(), &user.password_hash)))
    }
}

fn is_origin(url: &str) -> bool {
    url.len() <= URL_BYTES_MAX
        && url.parse::<axum::http::Uri>().is_ok_and(|uri| {
            matches!(uri.scheme_str(), Some("http" | "https"))
                && uri.path() == "/"
                && uri.query().is_none()
                && !url.ends_with('/')
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn url_must_be_an_origin() {
        let is_valid = |url: &str| Admin { url: url.into(), ..Admin::default() }.validate().is_ok();
        assert!(is_valid("") && is_valid("https://n1.example.org") && is_valid("http://[2001:db8::1]:7880"));
        for url in ["n1.example.org", "https://n1.example.org/admin", "https://n1.example.org/", "ftp://n1"] {
            assert!(!is_valid(url), "{url}");
        }
    }

    #[test]
    fn user_needs_a_unique_name_and_a_password_hash() {
        let hash = "$argon2id$v=19$m=8,t=1,p=1$c29tZXNhbHQ$LwkpzbpfKdLsfmaDpCYFlGdYpXcHbGJV";
        let user =
            |name: &str, hash: &str| User { name: name.into(), password_hash: Secret::new(hash), ..User::default() };
        let validate = |users| Admin { users, ..Admin::default() }.validate().map_err(|error| error.to_string());
        assert_eq!(validate(vec![user("ada", hash), user("bob", hash)]), Ok(()));

        let expected =
            "admin.users: password_hash is invalid for \"ada\", but must be the output of `starling password-hash`";
        assert_eq!(validate(vec![user("ada", "secret")]), Err(expected.into()));
        assert!(validate(vec![user("ada", hash), user("ada", hash)]).is_err());
        assert!(validate(vec![user("", hash)]).is_err());
    }
}
