//! LiveKit access tokens: JWTs with grants, signed with HS256.

use crate::complexity::{ComplexityError, check_json};
use crate::limits::{TOKEN_BYTES_MAX, TOKEN_LEEWAY_SECONDS};
use crate::{ParticipantIdentity, RoomName};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use jsonwebtoken::{Algorithm, DecodingKey, EncodingKey, Header};
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;
use std::collections::BTreeMap;

pub use crate::keys::{KeyRing, KeyRingError, Secret};

/// Name of the ingress that *Stream from OBS* creates, the only one that a host may manage.
pub const PAGE_INGRESS_NAME: &str = "OBS";
/// Identity of that ingress's participant.
pub const PAGE_INGRESS_IDENTITY: &str = "obs";

/// The claims of an access token.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Claims {
    /// API key.
    pub iss: String,
    /// Participant identity.
    pub sub: ParticipantIdentity,
    /// Expiry, seconds since the epoch; 0 = missing.
    #[serde(deserialize_with = "numeric_date")]
    pub exp: i64,
    /// Not before, seconds since the epoch.
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "optional_numeric_date")]
    pub nbf: Option<i64>,
    /// Issued at, seconds since the epoch.
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "optional_numeric_date")]
    pub iat: Option<i64>,
    /// The participant's identity in older tokens.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub jti: Option<ParticipantIdentity>,
    /// Expiry of the application's original token, in a refresh token that is valid for longer.
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "optional_numeric_date")]
    pub original_exp: Option<i64>,
    /// Extension: Unix time in milliseconds at which a node issued the token for a meeting; 0 = unknown.
    #[serde(skip_serializing_if = "is_zero")]
    pub issued_ms: i64,
    /// Extension: the login or the application's user behind a token for a meeting, such as `password:ada`, `openid:ID`,
    /// `bbb:APPLICATION:USER_ID` or `jitsi:ID`. Empty for a guest.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub account: String,
    /// Extension: the holder got this token for a token of Jitsi, which need not name a user.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub from_jitsi: bool,
    /// Extension: the token enters only rooms of this realm; `None` = all rooms of its name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub meeting_realm: Option<crate::Realm>,
    /// Extension: hash of the account that has made the host link behind the token.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub link_author: Option<u64>,
    /// Display name.
    pub name: String,
    /// `standard`, `ingress`, `egress`, `sip`, `agent`, `connector`, `bridge`; empty = standard.
    pub kind: String,
    /// Details of the kind.
    pub kind_details: Vec<String>,
    /// Participant metadata.
    pub metadata: String,
    /// Participant attributes.
    pub attributes: BTreeMap<String, String>,
    /// Whether this refresh token lacks metadata or attributes that were too large for a URL. The room has them.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub omits_values: bool,
    /// Named room preset.
    pub room_preset: String,
    /// Settings for a room that this join creates (`RoomConfiguration` as protojson).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub room_config: Option<serde_json::Value>,
    /// Role in the admin API: `operator`, `viewer`; empty = none.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub admin: String,
    /// Grants of the SIP API: `admin` and `call`. Another shape grants nothing, and leaves the token valid.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sip: Option<serde_json::Value>,
    /// Room grants.
    pub video: VideoGrants,
}

/// The `video` claim.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct VideoGrants {
    /// May create rooms by API, or by joining where automatic creation is off.
    pub room_create: bool,
    /// May list rooms.
    pub room_list: bool,
    /// May record.
    pub room_record: bool,
    /// May administer `room`.
    pub room_admin: bool,
    /// May join `room`.
    pub room_join: bool,
    /// The room.
    pub room: RoomName,
    /// Absent = true.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub can_publish: Option<bool>,
    /// Absent = true.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub can_subscribe: Option<bool>,
    /// Absent = `can_publish`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub can_publish_data: Option<bool>,
    /// `camera`, `microphone`, `screen_share`, `screen_share_audio`; empty = all.
    pub can_publish_sources: Vec<String>,
    /// Absent = false.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub can_update_own_metadata: Option<bool>,
    /// May administer ingresses.
    pub ingress_admin: bool,
    /// The participant is not announced to others.
    pub hidden: bool,
    /// The participant is a recorder.
    pub recorder: bool,
    /// The participant is an agent.
    pub agent: bool,
    /// Absent = false.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub can_subscribe_metrics: Option<bool>,
    /// Absent = false.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub can_manage_agent_session: Option<bool>,
    /// Room into which a participant may be moved.
    pub destination_room: RoomName,
    /// Limits `room_create` and `room_record` to `room`. Without it they apply to all rooms, as with LiveKit, which is too
    /// much for the host of one meeting.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub only_room: bool,
    /// Extension: a node has issued the token for a link or a login, so the room's stored meeting applies.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub meeting_page: bool,
    /// Extension: the participant skips the waiting room.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub invited: bool,
    /// Extension: another host has granted `room_admin` and `room_record`. They apply only while the meeting confirms that.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub cohost: bool,
}

impl VideoGrants {
    /// The grants of a host or a guest of one meeting.
    #[must_use]
    pub fn of_meeting_page(room: RoomName, is_host: bool) -> Self {
        Self {
            room_join: true,
            room,
            can_update_own_metadata: Some(true),
            room_admin: is_host,
            room_create: is_host,
            room_record: is_host,
            only_room: true,
            meeting_page: true,
            ..Self::default()
        }
    }

    /// Whether `room_create` and `room_record` apply to this room.
    #[must_use]
    pub fn applies_to(&self, room: &str) -> bool {
        !self.only_room || (!room.is_empty() && self.room == room)
    }
}

/// Reasons why a token is refused. None of these texts contains the token.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TokenError {
    /// Longer than the limit.
    #[error("invalid authorization token: {length} bytes, at most {TOKEN_BYTES_MAX} are read")]
    TooLong {
        /// Length found, bytes.
        length: usize,
    },
    /// The header or the claims have too many values.
    #[error("invalid authorization token: {0}")]
    Complexity(#[from] ComplexityError),
    /// Not three base64url parts, of which the first two are JSON objects.
    #[error("invalid authorization token")]
    Malformed,
    /// Signed with another algorithm than HS256, or not signed.
    #[error("invalid authorization token: algorithm {algorithm:?} is not HS256")]
    Algorithm {
        /// The algorithm in the header.
        algorithm: String,
    },
    /// Unknown API key.
    #[error("invalid API key: {key}")]
    UnknownKey {
        /// The `iss` claim.
        key: String,
    },
    /// The signature does not match.
    #[error("invalid token: error in cryptographic primitive")]
    Signature,
    /// A claim has the wrong type.
    #[error("invalid token: {0}")]
    Claims(String),
    /// The `exp` claim is missing.
    #[error("invalid token: expiration claim (exp) is missing")]
    NoExpiry,
    /// The token has expired.
    #[error("invalid token: token is expired (exp)")]
    Expired,
    /// The token is not valid yet.
    #[error("invalid token: token not valid yet (nbf)")]
    NotYetValid,
}

/// A token could not be signed.
#[derive(Debug, thiserror::Error)]
#[error("cannot sign the token for API key {key:?}")]
pub struct SignError {
    /// The key.
    key: String,
    /// The error.
    #[source]
    source: jsonwebtoken::errors::Error,
}

impl Claims {
    /// The participant's identity: `sub`, in older tokens `jti`.
    #[must_use]
    pub fn identity(&self) -> &ParticipantIdentity {
        match &self.jti {
            Some(identity) if self.sub.is_empty() => identity,
            _ => &self.sub,
        }
    }

    /// Time at which the application issued the token. `None` if unknown (livekit-server-sdk for JavaScript used to
    /// write `nbf: 0`).
    #[must_use]
    pub fn issued_at(&self) -> Option<i64> {
        [self.iat, self.nbf].into_iter().flatten().find(|at| *at > 0)
    }

    /// The person who holds the token, the same for all of their devices. Each identity of an application's own tokens is a person.
    #[must_use]
    pub fn person(&self) -> &str {
        if self.video.meeting_page && !self.account.is_empty() { &self.account } else { self.identity() }
    }

    /// The realm of a room that the holder opens. Callers and the encoder of *Stream from OBS* often come before the host, whose realm
    /// is not known yet.
    #[must_use]
    pub fn opens_as(&self) -> Option<crate::Realm> {
        let is_page_encoder = self.sub == PAGE_INGRESS_IDENTITY && self.name == PAGE_INGRESS_NAME;
        match self.kind.as_str() {
            _ if self.meeting_realm.is_some() => self.meeting_realm,
            "sip" if self.video.meeting_page => None,
            "ingress" if is_page_encoder => None,
            _ if self.video.meeting_page => Some(crate::Realm::Shared),
            _ => Some(crate::Realm::Application),
        }
    }

    /// Unix time at which the token was issued, in milliseconds; 0 = unknown.
    #[must_use]
    pub fn issue_time_ms(&self) -> i64 {
        if self.issued_ms > 0 { self.issued_ms } else { self.issued_at().unwrap_or_default().saturating_mul(1_000) }
    }

    /// Expiry of the application's original token, even if refresh tokens are valid for longer.
    #[must_use]
    pub fn original_exp(&self) -> i64 {
        self.original_exp.unwrap_or(self.exp)
    }

    /// Extends the validity to `exp` at least. The token keeps the dates of the application's original.
    pub fn prolong(&mut self, exp: i64) {
        if exp > self.exp {
            self.original_exp = Some(self.original_exp());
            self.exp = exp;
        }
    }

    /// Takes over the dates of the participant's latest token, if they are later.
    pub fn renew(&mut self, latest: &Self) {
        if latest.issued_at() > self.issued_at() {
            self.iat = latest.iat;
            self.nbf = latest.nbf;
        }
        self.issued_ms = self.issued_ms.max(latest.issued_ms);
        let original_exp = self.original_exp().max(latest.original_exp());
        self.exp = self.exp.max(latest.exp);
        self.original_exp = (original_exp < self.exp).then_some(original_exp);
    }
}

/// Verifies a token at `now_s` (seconds since the epoch) and returns its claims.
///
/// # Errors
/// [`TokenError`] for the first defect that is found.
pub fn verify(token: &str, keys: &KeyRing, now_s: i64) -> Result<Claims, TokenError> {
    let claims: Claims = serde_json::from_value(without_nulls(verify_signature(token, keys)?))
        .map_err(|error| TokenError::Claims(error.to_string()))?;
    check_dates(claims.exp, claims.nbf, now_s)?;
    Ok(claims)
}

/// The claims of any token that its issuer has signed with HS256.
///
/// # Errors
/// [`TokenError`] for the first defect that is found.
pub fn verify_signature(token: &str, keys: &KeyRing) -> Result<Value, TokenError> {
    if token.len() > TOKEN_BYTES_MAX {
        return Err(TokenError::TooLong { length: token.len() });
    }

    let (message, signature) = token.rsplit_once('.').ok_or(TokenError::Malformed)?;
    let (header, payload) = message.split_once('.').ok_or(TokenError::Malformed)?;
    let header = json_object(header)?;
    let payload = json_object(payload)?;

    let algorithm = header.get("alg").and_then(Value::as_str).unwrap_or_default();
    if algorithm != "HS256" {
        return Err(TokenError::Algorithm { algorithm: algorithm.chars().take(16).collect() });
    }

    let issuer = payload.get("iss").and_then(Value::as_str).unwrap_or_default();
    let unknown_key = || TokenError::UnknownKey { key: issuer.chars().take(64).collect() };
    let secret = keys.secret(issuer).ok_or_else(unknown_key)?;
    let key = DecodingKey::from_secret(secret.reveal().as_bytes()).map_err(|_| TokenError::Signature)?;
    let valid = jsonwebtoken::crypto::verify(signature, message.as_bytes(), &key, Algorithm::HS256);
    if !valid.unwrap_or(false) {
        return Err(TokenError::Signature);
    }

    Ok(payload)
}

/// Checks the claims `exp` (0 = missing) and `nbf`.
///
/// # Errors
/// [`TokenError`] if the token is not valid at `now_s`.
pub fn check_dates(exp: i64, nbf: Option<i64>, now_s: i64) -> Result<(), TokenError> {
    if exp == 0 {
        return Err(TokenError::NoExpiry);
    }
    if now_s.saturating_sub(TOKEN_LEEWAY_SECONDS) > exp {
        return Err(TokenError::Expired);
    }
    if nbf.is_some_and(|nbf| now_s.saturating_add(TOKEN_LEEWAY_SECONDS) < nbf) {
        return Err(TokenError::NotYetValid);
    }

    Ok(())
}

/// Signs claims for an API key; the `iss` claim becomes the key.
///
/// # Errors
/// [`SignError`] when the secret is empty or the claims cannot be written as JSON.
pub fn sign(claims: &Claims, key: &str, secret: &Secret) -> Result<String, SignError> {
    sign_claims(&Claims { iss: key.to_owned(), ..claims.clone() }, key, secret)
}

/// Signs any claims with the secret of an API key.
///
/// # Errors
/// [`SignError`] when the secret is empty or the claims cannot be written as JSON.
pub fn sign_claims(claims: &impl Serialize, key: &str, secret: &Secret) -> Result<String, SignError> {
    EncodingKey::from_secret(secret.reveal().as_bytes())
        .and_then(|encoding_key| jsonwebtoken::encode(&Header::new(Algorithm::HS256), claims, &encoding_key))
        .map_err(|source| SignError { key: key.to_owned(), source })
}

fn is_zero(number: &i64) -> bool {
    *number == 0
}

fn json_object(part: &str) -> Result<Value, TokenError> {
    let bytes = URL_SAFE_NO_PAD.decode(part).map_err(|_| TokenError::Malformed)?;
    check_json(&bytes)?;
    let value: Value = serde_json::from_slice(&bytes).map_err(|_| TokenError::Malformed)?;
    if value.is_object() { Ok(value) } else { Err(TokenError::Malformed) }
}

/// Removes JSON nulls, which LiveKit's Go server treats as missing values. serde_json's depth limit bounds the
/// recursion.
fn without_nulls(value: Value) -> Value {
    match value {
        Value::Object(map) => Value::Object(
            map.into_iter()
                .filter(|(_, value)| !value.is_null())
                .map(|(key, value)| (key, without_nulls(value)))
                .collect(),
        ),
        other => other,
    }
}

/// RFC 7519 §2: a NumericDate may have a fraction.
fn numeric_date<'de, D: Deserializer<'de>>(deserializer: D) -> Result<i64, D::Error> {
    let number = serde_json::Number::deserialize(deserializer)?;
    #[expect(clippy::cast_possible_truncation, reason = "float to integer casts saturate")]
    let from_fraction = || number.as_f64().map(|seconds| seconds as i64);
    number.as_i64().or_else(from_fraction).ok_or_else(|| serde::de::Error::custom("a date is out of range"))
}

fn optional_numeric_date<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<i64>, D::Error> {
    numeric_date(deserializer).map(Some)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use serde_json::json;

    const NOW: i64 = 1_800_000_000;

    fn keys() -> KeyRing {
        KeyRing::parse("one: secret-one\ntwo: secret-two").expect("keys")
    }

    fn token_of(header: &Value, payload: &Value, secret: &str) -> String {
        let encode = |value: &Value| URL_SAFE_NO_PAD.encode(value.to_string());
        let message = format!("{}.{}", encode(header), encode(payload));
        let key = EncodingKey::from_secret(secret.as_bytes()).expect("key");
        let signature = jsonwebtoken::crypto::sign(message.as_bytes(), &key, Algorithm::HS256).expect("signature");
        format!("{message}.{signature}")
    }

    fn claims() -> Claims {
        Claims {
            sub: "alice".into(),
            exp: NOW + 600,
            video: VideoGrants { room_join: true, room: "r".into(), ..VideoGrants::default() },
            ..Claims::default()
        }
    }

    #[test]
    fn a_token_verifies_with_the_key_that_signed_it() {
        for key in ["one", "two"] {
            let secret = keys().secret(key).expect("key").clone();
            let token = sign(&claims(), key, &secret).expect("token");
            assert_eq!(verify(&token, &keys(), NOW), Ok(Claims { iss: key.into(), ..claims() }));
        }
    }

    #[test]
    fn errors_name_the_defect_of_a_token() {
        let header = json!({"alg": "HS256", "typ": "JWT"});
        let good = json!({"iss": "one", "sub": "a", "exp": NOW + 60});
        let signed = |payload: Value| token_of(&header, &payload, "secret-one");
        let algorithm = |name: &str| TokenError::Algorithm { algorithm: name.into() };
        let good_token = signed(good.clone());
        let unsigned = good_token.rsplit_once('.').expect("parts").0.to_owned();

        let cases = [
            (String::new(), TokenError::Malformed),
            ("a.b".into(), TokenError::Malformed),
            ("a.b.c".into(), TokenError::Malformed),
            ("W10.W10.W10".into(), TokenError::Malformed),
            (unsigned.clone() + ".", TokenError::Signature),
            (unsigned + ".%%%", TokenError::Signature),
            ("x".repeat(TOKEN_BYTES_MAX + 1), TokenError::TooLong { length: TOKEN_BYTES_MAX + 1 }),
            (token_of(&json!({"alg": "none"}), &good, "secret-one"), algorithm("none")),
            (token_of(&json!({"alg": "HS512"}), &good, "secret-one"), algorithm("HS512")),
            (token_of(&json!({"alg": "RS256"}), &good, "secret-one"), algorithm("RS256")),
            (token_of(&json!({}), &good, "secret-one"), algorithm("")),
            (token_of(&header, &good, "secret-two"), TokenError::Signature),
            (signed(json!({"iss": "three", "exp": NOW + 60})), TokenError::UnknownKey { key: "three".into() }),
            (signed(json!({"exp": NOW + 60})), TokenError::UnknownKey { key: String::new() }),
            (signed(json!({"iss": "one"})), TokenError::NoExpiry),
            (signed(json!({"iss": "one", "exp": null})), TokenError::NoExpiry),
            (signed(json!({"iss": "one", "exp": NOW - 61})), TokenError::Expired),
            (signed(json!({"iss": "one", "exp": NOW + 60, "nbf": NOW + 61})), TokenError::NotYetValid),
        ];

        for (token, error) in cases {
            let shown: String = token.chars().take(80).collect();
            assert_eq!(verify(&token, &keys(), NOW), Err(error), "{shown}");
        }
        assert!(matches!(
            verify(&signed(json!({"iss": "one", "exp": "soon"})), &keys(), NOW),
            Err(TokenError::Claims(_))
        ));
        assert!(verify(&good_token, &keys(), NOW).is_ok());
    }

    #[test]
    fn tokens_may_be_off_by_the_leeway() {
        let header = json!({"alg": "HS256"});
        for payload in [json!({"iss": "one", "exp": NOW - 60}), json!({"iss": "one", "exp": NOW + 60, "nbf": NOW + 60})]
        {
            assert!(verify(&token_of(&header, &payload, "secret-one"), &keys(), NOW).is_ok());
        }
    }

    #[test]
    fn nulls_fractions_and_unknown_claims_are_accepted() {
        let payload = json!({
            "iss": "one", "jti": "old", "exp": 1_800_000_000.5, "name": null, "later": {"x": 1},
            "video": {"roomJoin": true, "room": "r", "canPublish": null, "canPublishSources": null},
        });
        let claims = verify(&token_of(&json!({"alg": "HS256"}), &payload, "secret-one"), &keys(), NOW).expect("claims");
        assert_eq!(claims.identity(), "old");
        assert_eq!(claims.exp, NOW);
        assert_eq!(claims.video.can_publish, None);
    }

    #[test]
    fn a_refresh_token_keeps_the_original_dates() {
        let mut refreshed = Claims { nbf: Some(NOW), ..claims() };
        refreshed.prolong(NOW + 60);
        assert_eq!((refreshed.exp, refreshed.original_exp), (NOW + 600, None), "it is valid for longer already");
        refreshed.prolong(NOW + 700);
        refreshed.prolong(NOW + 800);
        let token = sign(&refreshed, "one", keys().secret("one").expect("key")).expect("token");
        let read = verify(&token, &keys(), NOW).expect("claims");
        assert_eq!((read.exp, read.original_exp(), read.issued_at()), (NOW + 800, NOW + 600, Some(NOW)));
    }

    #[test]
    fn the_issue_date_may_be_missing() {
        let issued_at = |iat, nbf| Claims { iat, nbf, ..Claims::default() }.issued_at();
        assert_eq!([issued_at(None, None), issued_at(None, Some(0)), issued_at(Some(0), None)], [None; 3]);
        assert_eq!(
            [issued_at(None, Some(2)), issued_at(Some(1), Some(2))],
            [Some(2), Some(1)],
            "nbf may be a later one"
        );
    }

    #[test]
    fn updated_dates_are_the_later_ones() {
        let mut first = Claims { nbf: Some(NOW), ..claims() };
        let second = Claims { nbf: Some(NOW + 50), exp: NOW + 650, ..claims() };
        let mut refreshed = second.clone();
        refreshed.prolong(NOW + 900);
        first.renew(&refreshed);
        assert_eq!(first, refreshed);
        first.renew(&second);
        assert_eq!(first, refreshed, "an earlier one changes nothing");
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(64))]

        #[test]
        fn random_text_does_not_panic_the_verification(token in ".{0,200}") {
            prop_assert!(verify(&token, &keys(), NOW).is_err());
        }

        #[test]
        fn a_token_with_a_changed_character_is_refused(position in 0_usize..120, replacement in "[A-Za-z0-9_-]") {
            let secret = keys().secret("one").expect("key").clone();
            let token = sign(&claims(), "one", &secret).expect("token");
            let mut changed = token.clone();
            changed.replace_range(position..=position, &replacement);
            prop_assume!(changed != token);
            prop_assert!(verify(&changed, &keys(), NOW).is_err());
        }
    }
}
