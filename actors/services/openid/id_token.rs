//! Verification of ID tokens (OpenID Connect Core 1.0 §3.1.3.7) and of UserInfo responses (§5.3.2). Pure.

use crate::claims::UserClaims;
use crate::settings::Settings;
use jsonwebtoken::jwk::Jwk;
use jsonwebtoken::{Algorithm, DecodingKey, Header, Validation, decode, decode_header};
use serde_json::Value;
use starling_protocol::limits::TOKEN_LEEWAY_SECONDS;

/// Reason why an ID token or a UserInfo response is not accepted.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "the messages describe the variants")]
pub enum TokenError {
    #[error("it is encrypted; remove the encryption key of this client at the provider")]
    Encrypted,
    #[error("it is no JWT with a supported signature")]
    Header(#[source] jsonwebtoken::errors::Error),
    #[error("the provider has no key with the id {0:?}")]
    NoKey(String),
    #[error("it is signed with the client's secret, but meetings.openid.client_secret is empty")]
    NoSecret,
    #[error("its signature cannot be verified")]
    Signature(#[source] jsonwebtoken::errors::Error),
    #[error("it is not the expected JSON")]
    Json(#[from] serde_json::Error),
    #[error("its claim {name} is {found}, not {expected:?}")]
    Claim { name: &'static str, found: Value, expected: String },
    #[error("it expired {0} s ago by this machine's clock")]
    Expired(i64),
    #[error("its claim exp is no date")]
    NoExpiry,
    #[error("its nonce belongs to another login")]
    Nonce,
    #[error("its claim sub is empty or longer than 255 bytes")]
    Subject,
}

/// Verifies what one provider sends to this client.
pub(crate) struct Verifier<'a> {
    pub(crate) settings: &'a Settings,
    /// The issuer as the provider's metadata spell it.
    pub(crate) issuer: &'a str,
    pub(crate) keys: &'a [Jwk],
}

impl Verifier<'_> {
    /// The claims of the ID token for the login with this nonce.
    ///
    /// # Errors
    /// [`TokenError`].
    pub(crate) fn id_token(&self, token: &str, nonce: &str, now_s: i64) -> Result<UserClaims, TokenError> {
        let claims = self.signed_claims(token)?;
        self.check_issuer(&claims)?;
        self.check_audience(&claims)?;
        if !claims["azp"].is_null() {
            check_claim(&claims, "azp", &self.settings.client_id)?;
        }

        #[expect(
            clippy::cast_possible_truncation,
            reason = "the cast saturates, and fractions of a second do not matter"
        )]
        let age_s = now_s.saturating_sub(claims["exp"].as_f64().ok_or(TokenError::NoExpiry)? as i64);
        if age_s > TOKEN_LEEWAY_SECONDS {
            return Err(TokenError::Expired(age_s));
        }
        if claims["nonce"] != nonce || nonce.is_empty() {
            return Err(TokenError::Nonce);
        }

        let user: UserClaims = serde_json::from_value(claims)?;
        if user.sub.is_empty() || user.sub.len() > 255 {
            return Err(TokenError::Subject);
        }
        Ok(user)
    }

    /// The claims of a UserInfo response, which is JSON or a signed JWT, about the user `sub` of the ID token.
    ///
    /// # Errors
    /// [`TokenError`].
    pub(crate) fn user_info(&self, body: &str, sub: &str) -> Result<UserClaims, TokenError> {
        let body = body.trim();
        let claims = if body.starts_with('{') {
            serde_json::from_str(body)?
        } else {
            let claims = self.signed_claims(body)?;
            // Before its second errata, the standard only recommended these two claims.
            if !claims["iss"].is_null() {
                self.check_issuer(&claims)?;
            }
            if !claims["aud"].is_null() {
                self.check_audience(&claims)?;
            }
            claims
        };
        check_claim(&claims, "sub", sub)?;

        Ok(serde_json::from_value(claims)?)
    }

    fn check_issuer(&self, claims: &Value) -> Result<(), TokenError> {
        // Google documents both spellings.
        if self.settings.is_google() && claims["iss"] == "accounts.google.com" {
            return Ok(());
        }
        check_claim(claims, "iss", self.issuer)
    }

    fn check_audience(&self, claims: &Value) -> Result<(), TokenError> {
        let client_id = self.settings.client_id.as_str();
        if claims["aud"].as_array().is_some_and(|audiences| audiences.iter().any(|audience| audience == client_id)) {
            return Ok(());
        }
        check_claim(claims, "aud", client_id)
    }

    /// The payload of a JWT with a valid signature. Callers check its claims, so that errors can name the values.
    fn signed_claims(&self, token: &str) -> Result<Value, TokenError> {
        if token.split('.').count() == 5 {
            return Err(TokenError::Encrypted);
        }

        let header = decode_header(token).map_err(TokenError::Header)?;
        let mut validation = Validation::new(header.alg);
        validation.required_spec_claims.clear();
        validation.validate_exp = false;
        validation.validate_aud = false;

        let mut error = TokenError::NoKey(header.kid.clone().unwrap_or_default());
        for key in self.decoding_keys(&header)? {
            match decode(token, &key, &validation) {
                Ok(decoded) => return Ok(decoded.claims),
                Err(cause) => error = TokenError::Signature(cause),
            }
        }

        Err(error)
    }

    /// The keys that may have signed a JWT. The key of an HMAC is the client's secret (§10.1), never a published key.
    fn decoding_keys(&self, header: &Header) -> Result<Vec<DecodingKey>, TokenError> {
        if matches!(header.alg, Algorithm::HS256 | Algorithm::HS384 | Algorithm::HS512) {
            let secret = self.settings.client_secret.reveal().as_bytes();
            return Ok(vec![DecodingKey::from_secret(secret).map_err(|_| TokenError::NoSecret)?]);
        }
        let named = self.keys.iter().filter(|key| header.kid.is_none() || key.common.key_id == header.kid);
        Ok(named.filter_map(|key| DecodingKey::from_jwk(key).ok()).collect())
    }
}

fn check_claim(claims: &Value, name: &'static str, expected: &str) -> Result<(), TokenError> {
    if claims[name] == expected {
        return Ok(());
    }
    Err(TokenError::Claim { name, found: claims[name].clone(), expected: expected.to_owned() })
}

#[cfg(test)]
mod tests {
    use super::*;
    use jsonwebtoken::{EncodingKey, encode};
    use serde_json::json;
    use starling_protocol::keys::Secret;

    fn sign(claims: &Value, key: &str) -> String {
        encode(&Header::default(), claims, &EncodingKey::from_secret(key.as_bytes()).unwrap()).unwrap()
    }

    /// Verifies a token that is signed with the HMAC key `key`, while the provider publishes the key `public`.
    fn verify(issuer: &str, iss: &str, client_secret: &str, key: &str) -> Result<UserClaims, TokenError> {
        let client_secret = Secret::new(client_secret);
        let settings =
            Settings { issuer: issuer.into(), client_id: "starling".into(), client_secret, ..Settings::default() };
        let claims = json!({ "iss": iss, "aud": ["api", "starling"], "exp": 100, "nonce": "n", "sub": "ada" });
        let token = sign(&claims, key);
        let keys = [serde_json::from_value(json!({ "kty": "oct", "k": "cHVibGlj" }))?];
        Verifier { settings: &settings, issuer, keys: &keys }.id_token(&token, "n", 100)
    }

    #[test]
    fn hmac_is_verified_with_the_client_secret_only() {
        let issuer = "https://login.example.org";
        assert_eq!(verify(issuer, issuer, "secret", "secret").unwrap().sub, "ada");
        assert!(matches!(verify(issuer, issuer, "secret", "public"), Err(TokenError::Signature(_))));
        assert!(matches!(verify(issuer, issuer, "", "public"), Err(TokenError::NoSecret)));
    }

    #[test]
    fn only_google_may_leave_out_the_scheme_of_its_issuer() {
        assert!(verify("https://accounts.google.com", "accounts.google.com", "s", "s").is_ok());
        for iss in ["accounts.google.com", "login.example.org"] {
            let result = verify("https://login.example.org", iss, "s", "s");
            assert!(matches!(result, Err(TokenError::Claim { name: "iss", .. })), "{iss}");
        }
    }
}
