//! The room's webhook events, with LiveKit's names and contents.

use crate::effect::RoomEffect;
use crate::room::RoomState;
use crate::webhook::{PendingWebhook, mark_delivered};
use starling_actor_types::blob::Blob;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::participant_info::State;
use std::sync::Arc;
use std::time::Instant;

/// Undelivered events of one room, and their size. Beyond either limit, only the sender of this node has the oldest.
const WEBHOOKS_MAX: usize = 1_000;
const WEBHOOK_BYTES_MAX: usize = 1 << 20;

impl RoomState {
    /// Sends `room_started` for a new room, once. A room starts before the request that configures it arrives, and the event
    /// has to contain those settings.
    pub(crate) fn report_start(&mut self, now: Instant) {
        if self.room.start_is_unreported {
            self.room.start_is_unreported = false;
            self.add_webhook("room_started", None, None, now);
        }
    }

    pub(crate) fn report_finish(&mut self, now: Instant) {
        self.add_webhook("room_finished", None, None, now);
    }

    pub(crate) fn report_connected(&mut self, sid: &str, now: Instant) {
        if let Some(info) = self.members.get(sid).map(|member| member.info.clone()) {
            self.add_webhook("participant_joined", Some(info), None, now);
        }
    }

    /// A participant has left, or its connection was never established. `before` is its last state in the room.
    pub(crate) fn report_departure(
        &mut self,
        before: &lk::ParticipantInfo,
        departed: lk::ParticipantInfo,
        now: Instant,
    ) {
        for track in &before.tracks {
            self.report_track("track_unpublished", before, track.clone(), now);
        }
        let was_connected = before.state == State::Active as i32;
        let event = if was_connected { "participant_left" } else { "participant_connection_aborted" };
        self.add_webhook(event, Some(departed), None, now);
    }

    /// A track was published or unpublished.
    pub(crate) fn report_track(
        &mut self,
        event: &'static str,
        publisher: &lk::ParticipantInfo,
        track: lk::TrackInfo,
        now: Instant,
    ) {
        let lk::ParticipantInfo { sid, identity, .. } = publisher.clone();
        let publisher = lk::ParticipantInfo { sid, identity, ..Default::default() };
        self.add_webhook(event, Some(publisher), Some(track), now);
    }

    fn add_webhook(
        &mut self,
        event: &'static str,
        participant: Option<lk::ParticipantInfo>,
        track: Option<lk::TrackInfo>,
        now: Instant,
    ) {
        self.report_start(now);
        let follows_other_parts = self.follows_other_parts(event, participant.as_ref());
        if self.config.webhook_urls.get().is_empty() || self.retired {
            return;
        }

        let sid = self.room.sid.clone();
        let name = self.room.public_name().to_owned();

        // As in LiveKit, events of tracks only name their room.
        let is_short = track.is_some() && !self.config.room.full_room_in_webhooks;
        let room = if is_short { lk::Room { sid, name, ..Default::default() } } else { self.info() };
        let id = self.ids.sid("EV_");
        let event = lk::WebhookEvent {
            event: event.into(),
            room: Some(room),
            participant,
            track,
            id: id.clone(),
            created_at: self.calendar.unix_ms(now) / 1_000,
            ..Default::default()
        };

        self.push_webhook(PendingWebhook {
            id,
            event: Blob::of(&event),
            follows_other_parts,
            at_ms: (self.is_large() || self.room.parts.has_grown).then(|| self.calendar.unix_ms(now)),
            ..PendingWebhook::default()
        });
    }

    /// Sends an event after the earlier ones, and keeps it until it is delivered.
    pub(crate) fn push_webhook(&mut self, pending: PendingWebhook) {
        let pending = PendingWebhook { room_created_ms: self.room.creation_time_ms, ..pending };
        self.effects.push_back(RoomEffect::Webhook(Arc::new(pending.clone())));
        self.room.webhooks.push(pending);
        let size = |events: &[PendingWebhook]| events.iter().map(|event| event.event.len()).sum::<usize>();
        while self.room.webhooks.len() > WEBHOOKS_MAX
            || self.room.webhooks.len() > 1 && size(&self.room.webhooks) > WEBHOOK_BYTES_MAX
        {
            self.room.webhooks.remove(0);
        }
    }

    pub(crate) fn webhook_delivered(&mut self, id: &str, url: &str) {
        mark_delivered(&mut self.room.webhooks, id, url, &self.config.webhook_urls.get());
    }

    /// Adds the undelivered events of another host of this room.
    pub(crate) fn merge_webhooks(&mut self, theirs: Vec<PendingWebhook>) {
        for event in theirs {
            if self.room.webhooks.iter().all(|known| known.id != event.id) {
                self.effects.push_back(RoomEffect::Webhook(Arc::new(event.clone())));
                self.room.webhooks.push(event);
            }
        }
    }

    /// Has the sender stop with the events that the room takes to another node.
    pub(crate) fn stop_webhooks(&mut self) {
        let ids = self.room.webhooks.iter().map(|event| event.id.clone()).collect();
        self.effects.push_back(RoomEffect::StopWebhooks { ids });
    }

    /// Passes all undelivered events to the sender, after the room has come here or was about to leave.
    pub(crate) fn resend_webhooks(&mut self) {
        let inherit = |event: &PendingWebhook| PendingWebhook { is_inherited: true, ..event.clone() };
        let pending = self.room.webhooks.iter().map(|event| RoomEffect::Webhook(Arc::new(inherit(event))));
        self.effects.extend(pending);
    }
}
