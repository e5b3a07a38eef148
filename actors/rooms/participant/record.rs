//! The session's record in the room document.

use crate::participant::description::codecs_of;
use crate::participant::state::{OwnTrack, ParticipantState};
use starling_room_logic::{ParticipantRecord, TrackRecord};
use starling_runtime::blob::Blob;

impl ParticipantState {
    /// Everything that another node needs to continue this session without its connections.
    pub(crate) fn record(&self) -> ParticipantRecord {
        let publisher = &self.publisher.local;
        let subscriber = self.subscriber.as_ref().map_or(0, |one| one.transport.local.local_preference);
        ParticipantRecord {
            claims: self.claims.clone(),
            is_dual: self.subscriber.is_some(),
            subscriber_primary: self.primary_is_subscriber,
            adaptive_stream: self.adaptive_stream,
            sdk: self.sdk,
            supports_migration: self.supports_migration,
            keeps_dtls_session: self.keeps_dtls_session,
            has_fixed_address: self.has_fixed_address,
            is_safari: self.is_safari,
            disabled_codecs: self.disabled_codecs.clone(),
            negotiates_channels: self.negotiates_channels,
            media: self.media_settings,
            ice_lite: publisher.ice_lite,
            allow_pause: self.allow_pause,
            local_preference: publisher.local_preference.max(subscriber),
            was_connected: self.was_connected,
            negotiations: self.negotiations,
            handled_requests: 0,
            offered_sections: self.offered_sections.clone(),
            tracks: self.tracks.values().map(track_record).collect(),
            unconfirmed_mutes: self.unconfirmed_mutes.clone(),
            settings: self.settings.iter().map(|(sid, settings)| (sid.clone(), Blob::of(settings))).collect(),
        }
    }
}

fn track_record(track: &OwnTrack) -> TrackRecord {
    TrackRecord {
        info: Blob::of(&track.info),
        request: Blob::of(&track.request),
        kind: track.published.kind,
        is_announced: track.announced,
        codecs: codecs_of(track),
    }
}
