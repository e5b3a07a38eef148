//! The limits that a session can reach. Each refuses one request and leaves the session alive.

use std::collections::BTreeSet;
use std::fmt::Display;

/// A limit of one session.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SessionLimit {
    /// Bytes of a session description, or entries of one of its lists.
    Description,
    /// Media sections for subscriptions.
    Sections,
    /// Tracks that wait for their media section.
    PendingTracks,
    /// Tracks that are published at the same time.
    PublishedTracks,
    /// Bytes of a track's name or id.
    TrackName,
    /// Tracks with settings of the receiver.
    TrackSettings,
    /// Tracks to which the client has explicitly subscribed, or from which it has unsubscribed.
    SubscriptionChoices,
    /// Tracks that are received at the same time.
    Subscriptions,
    /// Size of the list of permitted subscribers.
    SubscriberList,
    /// Published data tracks.
    DataTracks,
    /// Bytes of data blobs.
    DataBlobs,
    /// Bytes of the participant's name, metadata or attributes.
    Metadata,
}

impl SessionLimit {
    /// The name in logs and metrics.
    const fn name(self) -> &'static str {
        match self {
            Self::Description => "description",
            Self::Sections => "sections",
            Self::PendingTracks => "pending_tracks",
            Self::PublishedTracks => "published_tracks",
            Self::TrackName => "track_name",
            Self::TrackSettings => "track_settings",
            Self::SubscriptionChoices => "subscription_choices",
            Self::Subscriptions => "subscriptions",
            Self::SubscriberList => "subscriber_list",
            Self::DataTracks => "data_tracks",
            Self::DataBlobs => "data_blobs",
            Self::Metadata => "metadata",
        }
    }
}

/// The limits that a session has reached at this host.
#[derive(Debug, Default)]
pub struct ReachedLimits(BTreeSet<SessionLimit>);

impl ReachedLimits {
    /// Counts a refusal. Only the first one of each limit is logged, so that a client cannot flood the log.
    pub fn report(&mut self, sid: &str, limit: SessionLimit, reason: &dyn Display) {
        metrics::counter!("starling_session_limits_reached_total", "limit" => limit.name()).increment(1);
        if self.0.insert(limit) {
            tracing::warn!(%sid, limit = limit.name(), "a session has reached a limit: {reason}");
        }
    }

    /// Whether the session has reached this limit.
    #[must_use]
    pub fn contains(&self, limit: SessionLimit) -> bool {
        self.0.contains(&limit)
    }
}
