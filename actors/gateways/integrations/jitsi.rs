//! Jitsi's tokens: HS256, with the application's id as the issuer.

use crate::{AVATAR_ATTRIBUTE, web_address};
use aws_lc_rs::digest::{SHA256, digest};
use percent_encoding::percent_decode_str;
use serde_json::Value;
use starling_protocol::token::{Claims, KeyRing, TokenError, check_dates, verify_signature};
use starling_protocol::{Realm, RoomName};

/// Longest id of a user. It becomes part of the keys of a meeting's records.
const ID_BYTES_MAX: usize = 256;

/// The person that an application sends into a room.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Visitor {
    /// The realm of the application's rooms.
    pub realm: Realm,
    /// Application, id and name. People who share a browser differ in it.
    pub user: String,
    /// `jitsi:APPLICATION:ID`; `None` if the token has no id.
    pub account: Option<String>,
    /// Display name, unless the person chooses one.
    pub name: Option<String>,
    /// Address of a picture.
    pub avatar: Option<String>,
    /// `None` if the application assigns no roles.
    pub is_host: Option<bool>,
    /// Whether the person skips the waiting room.
    pub is_invited: bool,
    /// Whether the person, as a host, may record and go live.
    pub may_record: bool,
    /// Whether the person may share a screen.
    pub may_share: bool,
}

impl Visitor {
    /// Adds the application's choices to the person's access token.
    pub fn complete(self, claims: &mut Claims) {
        claims.name = self.name.unwrap_or_else(|| claims.name.clone());
        claims.account = self.account.unwrap_or_default();
        claims.from_jitsi = true;
        claims.attributes.extend(self.avatar.map(|url| (AVATAR_ATTRIBUTE.into(), url)));
        claims.video.invited = self.is_invited;
        claims.video.room_record &= self.may_record;
        if !self.may_share {
            claims.video.can_publish_sources = vec!["camera".into(), "microphone".into()];
        }
    }
}

/// The realm of the rooms of the application with this id.
#[must_use]
pub fn realm_of(application: &str) -> Realm {
    let hash = digest(&SHA256, application.as_bytes());
    Realm::Jitsi(u64::from_be_bytes(hash.as_ref().first_chunk().copied().unwrap_or_default()))
}

/// Verifies a token for a room.
///
/// # Errors
/// [`TokenError`], also for a token of another room.
pub fn verify(token: &str, room: &RoomName, applications: &KeyRing, now_s: i64) -> Result<Visitor, TokenError> {
    let claims = verify_signature(token, applications)?;
    let date = |name: &str| claims[name].as_f64().map(|seconds| seconds as i64);
    check_dates(date("exp").unwrap_or(0), date("nbf"), now_s)?;

    let named = claims["room"].as_str().unwrap_or_default();
    let spellings = [named.into(), percent_decode_str(named).decode_utf8_lossy()];
    if named != "*" && !spellings.iter().any(|name| name.trim().to_lowercase() == *room) {
        return Err(TokenError::Claims("the claim room names another room".into()));
    }

    let user = &claims["context"]["user"];
    let features = &claims["context"]["features"];
    let text = |name: &str| user[name].as_str().map(str::trim).filter(|text| !text.is_empty());
    let allows = |feature: &str| flag(&features[feature]) != Some(false);

    // Moodle's plugin takes `affiliation` from a parameter of the browser, so `moderator` goes first.
    let is_owner = text("affiliation").map(|role| ["owner", "moderator", "teacher"].contains(&role));
    Ok(Visitor {
        realm: realm_of(claims["iss"].as_str().unwrap_or_default()),
        user: format!("jitsi:{}{}{}", claims["iss"], user["id"], user["name"]),
        account: account(&claims["iss"], &user["id"])?,
        name: text("name").map(str::to_owned),
        avatar: text("avatar").and_then(web_address).map(String::from),
        is_host: flag(&claims["moderator"]).or(flag(&user["moderator"])).or(is_owner),
        is_invited: flag(&user["lobby_bypass"]) == Some(true),
        may_record: allows("recording") && allows("livestreaming"),
        may_share: allows("screen-sharing"),
    })
}

/// Each application has its own ids, as texts or numbers, and one token can be valid for all rooms.
fn account(application: &Value, id: &Value) -> Result<Option<String>, TokenError> {
    let id = match id {
        Value::String(text) if !text.trim().is_empty() => text.trim().to_owned(),
        Value::Number(number) => number.to_string(),
        _ => return Ok(None),
    };

    if id.len() > ID_BYTES_MAX {
        return Err(TokenError::Claims(format!(
            "context.user.id has {} bytes, at most {ID_BYTES_MAX} are allowed",
            id.len()
        )));
    }

    let application = application.as_str().unwrap_or_default().replace('%', "%25").replace(':', "%3A");
    Ok(Some(format!("jitsi:{application}:{id}")))
}

/// Applications write flags as booleans, texts or numbers.
fn flag(value: &Value) -> Option<bool> {
    (!value.is_null()).then(|| *value == true || *value == "true" || *value == 1 || *value == "1")
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;
    use starling_protocol::token::{Secret, sign_claims};

    #[expect(clippy::unwrap_in_result, reason = "the result is that of the verification alone")]
    fn visit(changes: &Value) -> Result<Visitor, TokenError> {
        let mut claims = json!({ "iss": "app", "sub": "*", "aud": ["jitsi"], "exp": 2_000, "room": "Caf%C3%A9" });
        claims.as_object_mut().unwrap().extend(changes.as_object().unwrap().clone());
        let token = sign_claims(&claims, "app", &Secret::new("secret")).unwrap();
        verify(&token, &"café".into(), &KeyRing::single("app", "secret"), 1_000)
    }

    #[test]
    fn explicit_moderator_claim_decides_the_role() {
        let owner = json!({ "user": { "affiliation": "owner" } });
        for (claims, is_host) in [
            (json!({ "context": "" }), None),
            (json!({ "room": "*", "moderator": true }), Some(true)),
            (json!({ "context": { "user": { "moderator": "true" } } }), Some(true)),
            (json!({ "context": owner }), Some(true)),
            (json!({ "context": owner, "moderator": false }), Some(false)),
        ] {
            assert_eq!(visit(&claims).unwrap().is_host, is_host, "{claims}");
        }
    }

    #[test]
    fn account_has_the_application_and_the_id() {
        let account = |id: Value| visit(&json!({ "context": { "user": { "id": id } } })).map(|it| it.account);
        assert_eq!(account(json!("ada")), Ok(Some("jitsi:app:ada".into())));
        assert_eq!(account(json!(7)), Ok(Some("jitsi:app:7".into())));
        assert_eq!(account(json!(" ")), Ok(None));
        assert!(account(json!("x".repeat(ID_BYTES_MAX + 1))).is_err());
    }

    #[test]
    fn token_needs_its_room_its_issuer_and_its_time() {
        for claims in [
            json!({ "room": "other" }),
            json!({ "room": null }),
            json!({ "iss": "other" }),
            json!({ "exp": 1 }),
            json!({ "exp": null }),
            json!({ "nbf": 1_900 }),
        ] {
            assert!(visit(&claims).is_err(), "{claims}");
        }

        assert_eq!(visit(&json!({ "context": { "user": { "avatar": "javascript:1" } } })).unwrap().avatar, None);
    }
}
