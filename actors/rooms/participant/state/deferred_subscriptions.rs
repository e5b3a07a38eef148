//! Tracks whose subscriptions are delayed because their client rejoins.

use starling_protocol::livekit::client_info::Sdk;
use starling_room_logic::TrackFacts;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// Delay of subscriptions after such a join: the client's engine counts as reconnecting for at least 2 s, and then checks every
/// 50 ms.
pub(crate) const REJOIN_SUBSCRIPTION_WAIT: Duration = Duration::from_millis(2_500);

/// Tracks whose subscriptions are delayed, by sid.
#[derive(Debug)]
pub(crate) struct DeferredSubscriptions {
    pub until: Instant,
    pub tracks: BTreeMap<String, TrackFacts>,
}

impl DeferredSubscriptions {
    /// The delay for a client that joins at `now`; `None` if it needs none.
    pub(crate) fn new(rejoins: bool, sdk: i32, now: Instant) -> Option<Self> {
        // React Native uses the same engine.
        let is_livekit_client = sdk == Sdk::Js as i32 || sdk == Sdk::ReactNative as i32;
        (rejoins && is_livekit_client).then(|| Self { until: now + REJOIN_SUBSCRIPTION_WAIT, tracks: BTreeMap::new() })
    }
}
