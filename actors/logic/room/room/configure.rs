//! Changes of a room's settings: by the token of its first participant, and by the server API.

use crate::room::RoomState;
use crate::settings::RoomSettings;
use starling_meeting::TagSource;
use starling_protocol::Realm;
use starling_protocol::livekit as lk;
use starling_protocol::token::Claims;
use std::time::{Duration, Instant};

impl RoomState {
    /// Applies the room settings of the first token. Later tokens change nothing, except that the first one of the meeting page
    /// brings the settings of its meeting: an encoder, a telephone or an application may have opened the room without them.
    pub(super) fn configure(&mut self, claims: &Claims, now: Instant) {
        self.open_for(claims.opens_as());
        let opens_meeting = claims.video.meeting_page && !self.meeting.has_page();
        if self.room.is_configured && !opens_meeting {
            return;
        }

        self.room.is_configured = true;
        let rules = &self.config.room;
        let settings =
            RoomSettings::of_token(claims, &rules.presets).except_chosen(&self.room.settings, &rules.defaults);
        let is_set = settings != RoomSettings::default();
        let agents = self.apply_settings(settings, TagSource::Token);
        self.with_agents(now, |it, cx| it.dispatch_configured(agents, cx));

        if is_set {
            self.restart_empty_timeout(self.calendar.at);
        }
    }

    /// Changes the room's settings for the server API, where the request has any.
    pub(super) fn create(&mut self, request: &lk::CreateRoomRequest, now: Instant) -> lk::Room {
        self.open_for(Some(Realm::Application));
        let before = self.info();
        let agents = self.apply_settings(RoomSettings::of_request(request), TagSource::Api(self.calendar.unix_ms(now)));
        self.report_start(now);
        if !self.room.is_configured || !agents.is_empty() {
            self.with_agents(now, |it, cx| it.dispatch_configured(agents, cx));
        }
        if request.empty_timeout > 0 {
            self.restart_empty_timeout(now);
        }

        self.apply_meeting_effects(now);
        if self.info() != before {
            self.broadcast_room();
        }
        self.info()
    }

    /// Changes the room's metadata for the server API and informs all participants at once.
    pub(super) fn update_room_metadata(&mut self, metadata: String) -> lk::Room {
        self.room.settings.metadata = metadata;
        self.metadata_changed = true;
        self.broadcast_room();
        self.info()
    }

    /// Replaces the settings for which there is a new value. Returns the agents to dispatch.
    fn apply_settings(&mut self, mut settings: RoomSettings, source: TagSource) -> Vec<lk::RoomAgentDispatch> {
        let agents = std::mem::take(&mut settings.agents);
        let tags = std::mem::take(&mut settings.tags);
        if let Some(delay) = &mut settings.media.playout_delay {
            delay.max_ms = delay.max_ms.max(delay.min_ms);
        }
        self.metadata_changed |= !settings.metadata.is_empty() && matches!(source, TagSource::Api(_));
        self.room.settings = settings.or(self.room.settings.clone());
        self.configure_meeting(&tags, source);
        agents
    }

    fn restart_empty_timeout(&mut self, since: Instant) {
        self.closes_at = self.closes_at.map(|_| since + Duration::from_secs(self.room.settings.empty_timeout_s.into()));
    }
}
