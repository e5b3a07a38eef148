//! The section `meetings`: access to the meeting page without a token from an application.

use super::brand;
use super::cluster::list;
use super::error::ConfigError;
use super::users::check_users;
use serde::{Deserialize, Serialize};
use starling_access::AccessMode;
use starling_protocol::keys::Secret;

/// Longest validity of a login, seconds: 30 days.
const SESSION_SECONDS_MAX: u32 = 30 * 24 * 3_600;

/// Access to meetings without a token from an application.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
#[cfg_attr(test, derive(ts_rs::TS))]
pub enum MeetingAccess {
    /// No access: joining needs a token. Helm and other tools for YAML 1.1 turn `off` into `false`.
    #[default]
    #[serde(alias = "false")]
    Off,
    /// Everybody joins meetings by their names.
    Open,
    /// Guests need a link, and users log in.
    Link,
    /// Everybody logs in.
    Login,
}

impl From<MeetingAccess> for AccessMode {
    fn from(access: MeetingAccess) -> Self {
        match access {
            MeetingAccess::Off => Self::Off,
            MeetingAccess::Open => Self::Open,
            MeetingAccess::Link => Self::Link,
            MeetingAccess::Login => Self::Login,
        }
    }
}

/// A user of the meeting page with a password.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct MeetingUser {
    /// User name.
    pub name: String,
    /// Output of `starling password-hash`.
    pub password_hash: Secret,
}

/// Login at an OpenID Connect provider.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct OpenId {
    /// URL of the provider, without `/.well-known/openid-configuration`; empty = no such login.
    pub issuer: String,
    /// Id of this cluster at the provider.
    pub client_id: String,
    /// Secret of this cluster at the provider; empty for public clients.
    pub client_secret: Secret,
    /// File with the secret.
    pub client_secret_file: String,
    /// Scopes that the login requests.
    #[serde(deserialize_with = "list")]
    pub scopes: Vec<String>,
    /// Domains of the users' email addresses; `*` = every account at the provider, empty = `groups` decides.
    #[serde(deserialize_with = "list")]
    pub domains: Vec<String>,
    /// Whether `domains` also accepts addresses that the provider has not verified, and personal accounts at Google and Microsoft.
    pub trust_email: bool,
    /// Groups, one of which users need in the claim `groups`; empty = all users of the provider.
    #[serde(deserialize_with = "list")]
    pub groups: Vec<String>,
}

impl Default for OpenId {
    fn default() -> Self {
        Self {
            issuer: String::new(),
            client_id: String::new(),
            client_secret: Secret::default(),
            client_secret_file: String::new(),
            scopes: starling_openid::DEFAULT_SCOPES.map(str::to_owned).into(),
            domains: Vec::new(),
            trust_email: false,
            groups: Vec::new(),
        }
    }
}

impl OpenId {
    /// These settings for the client of the provider, once the secret has been read from its file.
    pub(crate) fn settings(&self) -> starling_openid::Settings {
        let Self { issuer, client_id, client_secret, client_secret_file: _, scopes, domains, trust_email, groups } =
            self.clone();
        starling_openid::Settings { issuer, client_id, client_secret, scopes, domains, trust_email, groups }
    }
}

/// The section `meetings`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Meetings {
    /// Access without a token from an application.
    pub access: MeetingAccess,
    /// Whether only the owner and the co-owners of a meeting are its hosts by their login.
    pub private: bool,
    /// Whether applications' tokens also enter rooms that a user or a Jitsi application has opened by name.
    pub admit_applications: bool,
    /// Users who may log in with a password.
    pub users: Vec<MeetingUser>,
    /// Validity of a login, seconds.
    pub session: u32,
    /// Login at an OpenID Connect provider.
    pub openid: OpenId,
    /// Origins of the sites that may embed the meeting page in a frame and control it, such as `https://app.example.org` or
    /// `https://*.example.org`; `*` = all sites. Empty = any site may show the page, and
    /// none may control it, except pages on this machine in development mode.
    #[serde(deserialize_with = "list")]
    pub embed_origins: Vec<String>,
    /// Name of the service, which the pages show.
    pub name: String,
    /// PNG, JPEG, WebP or SVG file that the pages show; empty = none.
    pub logo: String,
    /// Accent colour of the pages, `#rrggbb`; empty = the built-in one.
    pub color: String,
    /// Address of the operator's privacy notice, to which the pages link; empty = none.
    pub privacy_url: String,
    /// Address of the operator's imprint; empty = none.
    pub imprint_url: String,
    /// Address of the operator's help; empty = none.
    pub help_url: String,
    /// Folder with files such as `sv.json`, which add languages to the pages or correct their texts; empty = none.
    pub languages: String,
    /// Whether the page `/meet/check` may send test media, for which its visitors need no link or login.
    pub connection_check: bool,
    /// Whether anybody can be the user `demo` without a password, as long as there is no other login.
    pub demo: bool,
}

impl Default for Meetings {
    fn default() -> Self {
        Self {
            access: MeetingAccess::default(),
            private: true,
            admit_applications: false,
            users: Vec::new(),
            session: 7 * 24 * 3_600,
            openid: OpenId::default(),
            embed_origins: Vec::new(),
            name: "Starling".into(),
            logo: String::new(),
            color: String::new(),
            privacy_url: String::new(),
            imprint_url: String::new(),
            help_url: String::new(),
            languages: String::new(),
            connection_check: false,
            demo: false,
        }
    }
}

impl Meetings {
    /// Whether the user `demo` exists.
    pub(crate) fn has_demo_user(&self) -> bool {
        self.demo && self.users.is_empty() && self.openid.issuer.is_empty()
    }

    /// Settings of the provider with which nobody can log in, each with the consequence.
    pub(crate) fn openid_problems(&self) -> Vec<(&'static str, String)> {
        let OpenId { issuer, domains, .. } = &self.openid;
        let is_for_all_tenants = ["common", "organizations"]
            .iter()
            .any(|tenant| issuer.starts_with(&format!("https://login.microsoftonline.com/{tenant}/")));
        let issuer_problems = [
            (
                !issuer.is_empty() && self.access == MeetingAccess::Off,
                "nobody can log in, because meetings.access is off",
            ),
            (issuer.contains("/.well-known/"), "logins fail; leave out /.well-known/openid-configuration"),
            (is_for_all_tenants, "logins are refused, because it admits every Microsoft tenant; use the id of yours"),
        ];

        let issuer_problems = issuer_problems.into_iter().filter(|(is_so, _)| *is_so);
        let named = domains.iter().filter(|domain| *domain != starling_openid::EVERY_DOMAIN);
        let wrong_domains = named.filter(|domain| domain.starts_with('.') || domain.contains(['@', '*', '/', ' ']));
        let domain_problems = wrong_domains.map(|domain| {
            let text = format!("{domain:?} matches no address; write example.org, and list each subdomain");
            ("meetings.openid.domains", text)
        });

        issuer_problems.map(|(_, text)| ("meetings.openid.issuer", text.to_owned())).chain(domain_problems).collect()
    }

    /// Adds an error for each invalid setting of the section.
    pub(super) fn add_errors(&self, errors: &mut Vec<ConfigError>) {
        let quoted = |text: &String| format!("{text:?}");
        let OpenId { issuer, client_id, client_secret, client_secret_file, scopes, .. } = &self.openid;
        let has_login = !self.users.is_empty() || !issuer.is_empty();
        let wrong = [
            (self.session == 0 || self.session > SESSION_SECONDS_MAX)
                .then(|| ("meetings.session", self.session.to_string(), "between 1 s and 30 days")),
            (self.access == MeetingAccess::Login && !has_login).then(|| {
                (
                    "meetings.access",
                    "login".into(),
                    "open or link, unless meetings.users or meetings.openid.issuer is set",
                )
            }),
            (!issuer.is_empty() && !is_issuer(issuer))
                .then(|| ("meetings.openid.issuer", quoted(issuer), "the https:// URL of an OpenID Connect provider")),
            (!issuer.is_empty() && client_id.is_empty())
                .then(|| ("meetings.openid.client_id", quoted(client_id), "the id of this cluster at the provider")),
            (!issuer.is_empty() && !scopes.iter().any(|scope| scope == "openid"))
                .then(|| ("meetings.openid.scopes", format!("{scopes:?}"), "a list with openid")),
            (!client_secret.is_empty() && !client_secret_file.is_empty()).then(|| {
                ("meetings.openid.client_secret_file", quoted(client_secret_file), "empty if client_secret is set")
            }),
        ];

        let bounds = |(name, value, bounds)| ConfigError::Bounds { name, value, bounds };
        errors.extend(wrong.into_iter().flatten().map(bounds));
        let settings = ["meetings.users", "meetings.users: name", "meetings.users: password_hash"];
        let users = self.users.iter().map(|user| (user.name.as_str(), &user.password_hash));
        errors.extend(check_users(settings, users).err());
        errors.extend(brand::errors(&self.name, &self.color));
        errors.extend(brand::link_error("meetings.privacy_url", &self.privacy_url));
        errors.extend(brand::link_error("meetings.imprint_url", &self.imprint_url));
        errors.extend(brand::link_error("meetings.help_url", &self.help_url));

        let wrong_origins = self.embed_origins.iter().filter(|origin| !is_embed_origin(origin));
        errors.extend(wrong_origins.map(|origin| {
            let bounds = "a list of origins such as https://app.example.org or https://*.example.org, without a path, or [\"*\"]";
            ConfigError::Bounds { name: "meetings.embed_origins", value: quoted(origin), bounds }
        }));
    }
}

/// Whether the text is an origin, whose first label may be `*`. It becomes part of a header, so that other characters than those of
/// names and ports are errors.
fn is_embed_origin(origin: &str) -> bool {
    let Some(address) = origin.strip_prefix("https://").or_else(|| origin.strip_prefix("http://")) else {
        return origin == "*";
    };

    let (host, port) = address.split_once(':').map_or((address, None), |(host, port)| (host, Some(port)));
    let is_label = |label: &str| {
        !label.is_empty()
            && label.bytes().all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-')
    };
    host.strip_prefix("*.").unwrap_or(host).split('.').all(is_label)
        && port.is_none_or(|port| port.parse::<u16>().is_ok())
}

/// Whether the URL may be that of a provider. Without TLS, only one on this machine.
fn is_issuer(url: &str) -> bool {
    let Ok(uri) = url.parse::<axum::http::Uri>() else { return false };
    let is_local = uri.host().is_some_and(|host| matches!(host, "localhost" | "127.0.0.1" | "[::1]"));
    uri.query().is_none() && (uri.scheme_str() == Some("https") || uri.scheme_str() == Some("http") && is_local)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn errors(change: impl FnOnce(&mut Meetings)) -> Vec<String> {
        let mut meetings = Meetings::default();
        let mut errors = Vec::new();
        change(&mut meetings);
        meetings.add_errors(&mut errors);
        errors.iter().map(ToString::to_string).collect()
    }

    #[test]
    fn login_needs_users_or_a_provider() {
        let expected = "meetings.access is login, but must be open or link, unless meetings.users or \
            meetings.openid.issuer is set";
        assert_eq!(errors(|meetings| meetings.access = MeetingAccess::Login), [expected]);

        let provider = |issuer: &str| {
            let issuer = issuer.to_owned();
            errors(|meetings| {
                meetings.access = MeetingAccess::Login;
                meetings.openid.issuer = issuer;
                meetings.openid.client_id = "starling".into();
            })
        };

        assert!(
            provider("https://login.example.org/realms/a").is_empty() && provider("http://localhost:81").is_empty()
        );
        for wrong in ["http://login.example.org", "login.example.org", "https://a?b"] {
            assert_eq!(provider(wrong).len(), 1, "{wrong}");
        }
    }

    #[test]
    fn provider_settings_that_admit_nobody_are_named() {
        let count = |access, issuer: &str, domain: &str| {
            let openid = OpenId { issuer: issuer.into(), domains: vec![domain.into()], ..OpenId::default() };
            Meetings { access, openid, ..Meetings::default() }.openid_problems().len()
        };
        let login = MeetingAccess::Login;
        let issuer = "https://login.example.org";
        assert_eq!((count(login, issuer, "example.org"), count(MeetingAccess::Off, issuer, "example.org")), (0, 1));

        for domain in ["@example.org", "*.example.org", ".example.org", "https://example.org"] {
            assert_eq!(count(login, issuer, domain), 1, "{domain}");
        }

        for issuer in
            ["https://a.org/.well-known/openid-configuration", "https://login.microsoftonline.com/common/v2.0"]
        {
            assert_eq!(count(login, issuer, "example.org"), 1, "{issuer}");
        }
    }

    #[test]
    fn embed_origins_have_no_path_and_no_other_characters() {
        let count = |origin: &str| errors(|meetings| meetings.embed_origins = vec![origin.into()]).len();
        for right in ["*", "https://app.example.org", "http://localhost:3000", "https://*.example.org:8443"] {
            assert_eq!(count(right), 0, "{right}");
        }

        for wrong in [
            "",
            "example.org",
            "https://",
            "https://a.org/",
            "https://a.org/b",
            "https://a;b",
            "https://A.org",
            "https://a.*",
            "http://a:b",
        ] {
            assert_eq!(count(wrong), 1, "{wrong}");
        }
    }

    #[test]
    fn secret_is_in_one_place() {
        let both = errors(|meetings| {
            meetings.openid.client_secret = Secret::new("a");
            meetings.openid.client_secret_file = "b".into();
        });
        assert_eq!(both, ["meetings.openid.client_secret_file is \"b\", but must be empty if client_secret is set"]);
    }
}
