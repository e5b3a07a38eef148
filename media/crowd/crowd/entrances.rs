//! The URLs by which people enter a cluster.

use parking_lot::Mutex;
use starling_client::{Dialer, Rosters, SignalConnection, SignalError};
use starling_protocol::livekit::JoinRequest;
use starling_protocol::livekit::signal_response::Message as Response;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tokio::time::timeout;
use tokio_rustls::rustls::ClientConfig;

/// Time limit for a WebSocket and its first message at one URL, as in livekit-client; and a shorter one for a resume.
const JOIN_TIMEOUT: Duration = Duration::from_secs(15);
const RESUME_TIMEOUT: Duration = Duration::from_secs(5);
/// Named URLs that one attempt tries.
const NAMED_TRIES: usize = 3;

/// The URLs that the operator has given, and behind them those that the cluster names for its nodes.
#[derive(Debug)]
pub struct Entrances {
    given: Vec<String>,
    named: Mutex<Vec<String>>,
    dialer: Dialer,
    next: AtomicUsize,
}

impl Entrances {
    /// WebSockets go to the given URLs in turn.
    #[must_use]
    pub fn new(given: Vec<String>, tls: Option<Arc<ClientConfig>>) -> Self {
        Self {
            given,
            named: Mutex::default(),
            dialer: Dialer { tls, rosters: Rosters::None },
            next: AtomicUsize::new(0),
        }
    }

    /// The given URLs.
    #[must_use]
    pub fn given(&self) -> &[String] {
        &self.given
    }

    /// The named URLs.
    #[must_use]
    pub fn named(&self) -> Vec<String> {
        self.named.lock().clone()
    }

    /// Replaces the named URLs. If all given ones have TLS, those without it are left out: they would expose the tokens.
    pub fn set_named(&self, mut urls: Vec<String>) {
        let is_secure = |url: &String| url.starts_with("https:") || url.starts_with("wss:");
        urls.retain(|url| is_secure(url) || !self.given.iter().all(is_secure));
        *self.named.lock() = urls;
    }

    /// The URLs in the order in which attempt number `turn` tries them.
    #[must_use]
    pub fn in_turn(&self, turn: usize) -> Vec<String> {
        let rotated = |mut urls: Vec<String>| {
            let first = turn.checked_rem(urls.len()).unwrap_or(0);
            urls.rotate_left(first);
            urls.into_iter()
        };
        let named = rotated(self.named()).filter(|url| !self.given.contains(url)).take(NAMED_TRIES);
        rotated(self.given.clone()).chain(named).collect()
    }

    /// Tries the URLs, as a load balancer would pass over nodes that drain or have gone. Returns the first message too.
    pub(super) async fn open(
        &self,
        token: &str,
        request: &JoinRequest,
    ) -> Result<(SignalConnection, Box<Response>), SignalError> {
        let mut failure = SignalError::Closed;
        for url in self.in_turn(self.next.fetch_add(1, Ordering::Relaxed)) {
            let attempt = async {
                let mut connection = self.dialer.open(&url, token, request).await?;
                let message = Box::new(connection.receive().await?);
                Ok((connection, message))
            };

            let limit = if request.reconnect { RESUME_TIMEOUT } else { JOIN_TIMEOUT };
            match timeout(limit, attempt).await.unwrap_or(Err(SignalError::Timeout)) {
                Ok(opened) => return Ok(opened),
                // A refusal explains more than a closed port.
                Err(_) if matches!(failure, SignalError::Refused { .. }) => {}
                Err(error) => failure = error,
            }
        }

        Err(failure)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn named_urls_come_last_and_never_drop_tls() {
        let entrances = Entrances::new(vec!["https://a".into(), "https://b".into()], None);
        entrances.set_named(["https://a", "http://c", "https://d"].map(String::from).into());
        assert_eq!(entrances.in_turn(1), ["https://b", "https://a", "https://d"]);
    }
}
