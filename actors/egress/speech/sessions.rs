//! The rooms whose captions this node makes. A feed has all that a session needs, so any node can take over with the next one.

use super::endpoint::Endpoint;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use starling_runtime::clock::{self, millis};
use starling_speech::{Captioner, Failure, Packet};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::task::JoinSet;

/// Rooms at a time. The host of a further one tries another node.
const SESSIONS_MAX: usize = 500;
/// Time without a feed after which a session ends.
const UNFED_MAX: Duration = Duration::from_secs(5);
/// Longest wait for a caption.
const REQUEST_LIMIT: Duration = Duration::from_secs(15);

/// The sound of a room since the last feed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct CaptionFeed {
    /// Random for each run of a tap.
    pub(crate) session: u64,
    pub(crate) language: String,
    pub(crate) packets: Vec<Packet>,
}

/// The results since the last feed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct CaptionResults {
    /// Each with the sid of its track.
    pub(crate) texts: Vec<(String, String)>,
    /// Whether the latest speech got no text because of a failure.
    pub(crate) is_failing: bool,
}

#[derive(Debug)]
struct Session {
    started: Instant,
    captioner: Captioner,
    requests: JoinSet<(String, Result<String, Failure>)>,
    is_failing: bool,
}

#[derive(Debug)]
pub(crate) struct CaptionSessions {
    endpoint: Arc<Endpoint>,
    /// Each with the time of its last feed.
    sessions: Mutex<BTreeMap<u64, (Instant, Session)>>,
}

impl CaptionSessions {
    pub(crate) fn new(endpoint: Arc<Endpoint>) -> Self {
        Self { endpoint, sessions: Mutex::default() }
    }

    pub(crate) fn expire(&self) {
        let mut sessions = self.sessions.lock();
        sessions.retain(|_, (fed_at, _)| clock::now() < *fed_at + UNFED_MAX);
        metrics::gauge!("starling_captions_rooms").set(sessions.len() as f64);
    }

    /// `None` if this node has too many rooms.
    pub(crate) fn feed(&self, CaptionFeed { session: id, language, packets }: CaptionFeed) -> Option<CaptionResults> {
        let now = clock::now();
        // The session leaves the table while it decodes, so that rooms do not wait for each other.
        let known = self.sessions.lock().remove(&id);
        let mut session = match known {
            Some((_, session)) => session,
            None if self.sessions.lock().len() >= SESSIONS_MAX => return None,
            None => {
                Session { started: now, captioner: Captioner::default(), requests: JoinSet::new(), is_failing: false }
            }
        };

        let mut texts = Vec::new();
        let mut lost = session.captioner.feed(packets, millis(now - session.started));
        session.is_failing |= lost > 0;

        while let Some(joined) = session.requests.try_join_next() {
            // After a panic, the next feed starts a new session.
            let (track, result) = joined.ok()?;
            session.captioner.answered(&track);
            session.is_failing = result.is_err();
            lost += usize::from(result.is_err());
            texts.extend(result.ok().filter(|text| !text.is_empty()).map(|text| (track, text)));
        }

        while let Some((track, samples)) = session.captioner.poll_request() {
            let endpoint = Arc::clone(&self.endpoint);
            let language = language.clone();
            session
                .requests
                .spawn(async move { (track, endpoint.transcribe(&samples, &language, REQUEST_LIMIT).await) });
        }

        for (result, count) in [("done", texts.len()), ("lost", lost)].into_iter().filter(|it| it.1 > 0) {
            metrics::counter!("starling_captions_total", "result" => result).increment(count as u64);
        }

        let results = CaptionResults { texts, is_failing: session.is_failing };
        self.sessions.lock().insert(id, (now, session));
        Some(results)
    }
}
