//! STUN and TURN servers in join responses.

use aws_lc_rs::hmac;
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use starling_protocol::keys::Secret;
use starling_protocol::livekit as lk;
use starling_room_logic::IceServer;

/// A TURN server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct TurnServer {
    /// URL, such as `turns:turn.example.org:443?transport=tcp`.
    pub(crate) url: String,
    /// Credentials of the clients.
    pub(crate) credentials: TurnCredentials,
}

/// Credentials for a TURN server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum TurnCredentials {
    /// The same for all clients.
    Static {
        /// User name.
        username: String,
        /// Password.
        credential: Secret,
    },
    /// Each client gets a user name that expires, and a password computed from it, as coturn's `use-auth-secret` expects.
    Shared {
        /// Secret of the TURN server.
        secret: Secret,
        /// Validity in seconds.
        ttl_s: u32,
    },
    /// As [`TurnCredentials::Shared`], but the user name also has the participant's id, as the nodes' own servers expect:
    /// they limit the relays of each user.
    PerParticipant {
        /// Secret that all nodes share.
        secret: Secret,
        /// Validity in seconds.
        ttl_s: u32,
    },
}

impl IceServer for TurnServer {
    fn for_participant(&self, participant_sid: &str, unix_s: i64) -> lk::IceServer {
        let expiry = |ttl_s: &u32| unix_s.saturating_add((*ttl_s).into()).to_string();
        let (username, credential) = match &self.credentials {
            TurnCredentials::Static { username, credential } => (username.clone(), credential.reveal().to_owned()),
            TurnCredentials::Shared { secret, ttl_s } => with_password(expiry(ttl_s), secret),
            TurnCredentials::PerParticipant { secret, ttl_s } => {
                with_password(format!("{}:{participant_sid}", expiry(ttl_s)), secret)
            }
        };
        lk::IceServer { urls: vec![self.url.clone()], username, credential }
    }
}

/// The user name with its password.
fn with_password(username: String, secret: &Secret) -> (String, String) {
    let key = hmac::Key::new(hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY, secret.reveal().as_bytes());
    let password = BASE64_STANDARD.encode(hmac::sign(&key, username.as_bytes()));
    (username, password)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shared_secret_gives_credentials_that_expire() {
        let credentials = TurnCredentials::Shared { secret: Secret::new("north"), ttl_s: 86_400 };
        let server =
            TurnServer { url: "turn:t:3478?transport=udp".into(), credentials }.for_participant("PA_ada", 1_000_000);
        // printf 1086400 | openssl dgst -sha1 -hmac north -binary | base64
        assert_eq!((server.username.as_str(), server.credential.as_str()), ("1086400", "DWTUUlGJzG6t7J3GTemRjiqFp1w="));
    }

    #[test]
    fn own_servers_get_the_participant_in_the_user_name() {
        let credentials = TurnCredentials::PerParticipant { secret: Secret::new("north"), ttl_s: 86_400 };
        let server = TurnServer { url: "turns:t:443?transport=tcp".into(), credentials };
        let ada = server.for_participant("PA_ada", 1_000_000);
        let bob = server.for_participant("PA_bob", 1_000_000);
        assert_eq!(ada.username, "1086400:PA_ada");
        assert_ne!(ada.credential, bob.credential);
    }
}
