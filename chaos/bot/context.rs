//! Context that all bots of a run share: the clock, the load balancer, the API key and the DTLS certificate.
#![expect(clippy::disallowed_methods, reason = "it provides the clock of a run")]

use super::load_balancer::LoadBalancer;
use super::options::BotOptions;
use starling_client::Certificate;
use starling_protocol::keys::Secret;
use starling_protocol::token::{Claims, VideoGrants, sign};
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

/// Lifetime of tokens, seconds: longer than a run and than any clock jump of a scenario.
const TOKEN_SECONDS: i64 = 6 * 3_600;
/// API key and secret of nodes in development mode.
const KEY: (&str, &str) = ("devkey", "secret");

/// Clock of a run: milliseconds since its start.
#[derive(Clone, Copy, Debug)]
pub struct Clock {
    start: Instant,
    epoch_ms: i64,
}

impl Clock {
    /// Starts the clock.
    #[must_use]
    pub fn start() -> Self {
        let epoch = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        Self { start: Instant::now(), epoch_ms: i64::try_from(epoch.as_millis()).unwrap_or(0) }
    }

    /// Milliseconds of the run at an instant.
    #[must_use]
    pub fn ms(&self, at: Instant) -> u64 {
        u64::try_from(at.saturating_duration_since(self.start).as_millis()).unwrap_or(u64::MAX)
    }

    /// Milliseconds of the run now.
    #[must_use]
    pub fn now_ms(&self) -> u64 {
        self.ms(Instant::now())
    }

    /// Converts milliseconds since the Unix epoch, as nodes report them, to milliseconds of the run.
    #[must_use]
    pub fn from_unix_ms(&self, epoch_ms: i64) -> i64 {
        epoch_ms - self.epoch_ms
    }
}

/// Context that all bots of a run share.
#[derive(Clone)]
pub(super) struct BotContext {
    pub(super) clock: Clock,
    pub(super) load_balancer: Arc<LoadBalancer>,
    pub(super) identity: Arc<Certificate>,
    pub(super) chat_interval: Duration,
    pub(super) update_bytes_max: usize,
    pub(super) subscribes: bool,
}

impl BotContext {
    /// Access token for a bot.
    pub(super) fn token(&self, options: &BotOptions) -> String {
        access_token(&options.identity, &options.room)
    }
}

/// Access token for a room on servers in development mode.
#[must_use]
pub fn access_token(identity: &str, room: &str) -> String {
    development_token(&join_claims(identity, room))
}

/// Claims of a participant with the default permissions.
#[must_use]
pub fn join_claims(identity: &str, room: &str) -> Claims {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    let exp = i64::try_from(now.as_secs()).unwrap_or(0) + TOKEN_SECONDS;
    let video = VideoGrants { room_join: true, room: room.into(), ..VideoGrants::default() };
    Claims { sub: identity.into(), exp, video, ..Claims::default() }
}

/// Signs claims for servers in development mode; empty if signing fails, so that the server refuses the token.
#[must_use]
pub fn development_token(claims: &Claims) -> String {
    sign(claims, KEY.0, &Secret::new(KEY.1)).unwrap_or_default()
}
