//! Claims about a user, from the ID token and from UserInfo (OpenID Connect Core 1.0 §5). Pure.

use serde::Deserialize;
use serde_json::Value;

/// Letters of a display name, which is part of a cookie.
const NAME_LETTERS_MAX: usize = 60;

/// The claims that a login uses. Those whose type differs between providers are [`Value`]s, which are null if they are missing.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct UserClaims {
    pub(crate) sub: String,
    name: Value,
    preferred_username: Value,
    email: Value,
    email_verified: Value,
    /// A list, or a single name.
    groups: Value,
    /// Google: domain of the organisation that manages the account.
    hd: Value,
    /// Entra ID: the tenant.
    tid: Value,
    /// Entra ID: whether the owner of the address's domain is verified. Only sent if the app registration requests it.
    xms_edov: Value,
    /// Claims that have to be fetched elsewhere (§5.6.2).
    #[serde(rename = "_claim_names")]
    claim_names: Value,
}

impl UserClaims {
    pub(crate) fn name(&self) -> Option<&str> {
        text(&self.name)
    }

    pub(crate) fn email(&self) -> Option<&str> {
        text(&self.email)
    }

    pub(crate) fn email_verified(&self) -> Option<bool> {
        flag(&self.email_verified)
    }

    pub(crate) fn hosted_domain(&self) -> Option<&str> {
        text(&self.hd)
    }

    pub(crate) fn tenant(&self) -> Option<&str> {
        text(&self.tid)
    }

    pub(crate) fn domain_owner_verified(&self) -> Option<bool> {
        flag(&self.xms_edov)
    }

    /// The user's groups; `None` without the claim.
    pub(crate) fn groups(&self) -> Option<Vec<&str>> {
        match &self.groups {
            Value::Array(groups) => Some(groups.iter().filter_map(Value::as_str).collect()),
            other => other.as_str().map(|group| vec![group]),
        }
    }

    /// Whether the provider sent a reference instead of the groups, as Entra ID does for more than 200.
    pub(crate) fn has_distributed_groups(&self) -> bool {
        self.claim_names.get("groups").is_some()
    }

    /// Takes the claims that the ID token lacks from UserInfo. `email_verified` only counts for the address that it came with.
    pub(crate) fn complete(&mut self, user_info: Self) {
        // Entra ID leaves unverified addresses out of ID tokens, and its UserInfo has no `xms_edov` that would mark them.
        if self.email().is_none() && self.tenant().is_none() {
            self.email = user_info.email;
            self.email_verified = user_info.email_verified;
        } else if self.email_verified().is_none() && self.email() == user_info.email() {
            self.email_verified = user_info.email_verified;
        }

        if self.name().is_none() {
            self.name = user_info.name;
        }
        if text(&self.preferred_username).is_none() {
            self.preferred_username = user_info.preferred_username;
        }
        if self.groups().is_none() {
            self.groups = user_info.groups;
        }
    }

    pub(crate) fn display_name(&self) -> String {
        let name = self.name().or_else(|| text(&self.preferred_username)).or_else(|| self.email());
        name.unwrap_or(&self.sub).chars().take(NAME_LETTERS_MAX).collect()
    }
}

fn text(claim: &Value) -> Option<&str> {
    claim.as_str().filter(|text| !text.trim().is_empty())
}

/// A boolean claim, which some providers send as a text or a number. Values that do not mean true are false.
fn flag(claim: &Value) -> Option<bool> {
    match claim {
        Value::Null => None,
        Value::Bool(flag) => Some(*flag),
        Value::String(text) => Some(text.eq_ignore_ascii_case("true") || text == "1"),
        other => Some(other.as_u64() == Some(1)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn completed(id_token: Value, user_info: Value) -> UserClaims {
        let mut claims: UserClaims = serde_json::from_value(id_token).unwrap();
        claims.complete(serde_json::from_value(user_info).unwrap());
        claims
    }

    #[test]
    fn verification_belongs_to_the_address_that_it_came_with() {
        let unverified = json!({ "email": "a@example.org", "email_verified": false });
        assert_eq!(completed(json!({ "email_verified": true }), unverified.clone()).email_verified(), Some(false));
        assert_eq!(completed(json!({ "email": "a@example.org" }), unverified.clone()).email_verified(), Some(false));
        let other = completed(json!({ "email": "b@example.org" }), unverified);
        assert_eq!((other.email(), other.email_verified()), (Some("b@example.org"), None));
    }

    #[test]
    fn entra_address_comes_only_from_the_id_token() {
        assert_eq!(completed(json!({ "tid": "a-tenant" }), json!({ "email": "a@example.org" })).email(), None);
    }

    #[test]
    fn user_info_only_adds_what_the_id_token_lacks() {
        let user_info = json!({ "name": "Ada", "groups": ["staff"], "hd": "example.org" });
        let added = completed(json!({ "name": " ", "preferred_username": "ada" }), user_info.clone());
        assert_eq!((added.display_name().as_str(), added.groups()), ("Ada", Some(vec!["staff"])));
        assert_eq!(added.hosted_domain(), None);
        let kept = completed(json!({ "name": "Eve", "groups": "guests" }), user_info);
        assert_eq!((kept.display_name().as_str(), kept.groups()), ("Eve", Some(vec!["guests"])));
    }
}
