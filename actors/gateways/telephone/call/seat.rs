//! The caller as a participant: a client that publishes one microphone whenever it may, and follows the room's orders.

use super::record::{SeatRecord, Situation};
use super::roster::Roster;
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use starling_client::sdp::{AUDIO_LEVEL, MID};
use starling_client::{Certificate, ClientOptions, Codec, Event, Feedback, MediaPacket, Outbox, Publication, Session};
use starling_protocol::livekit as lk;
use starling_protocol::livekit::signal_request::Message as Request;
use starling_protocol::livekit::signal_response::Message as Response;
use starling_protocol::token::Claims;
use starling_room_logic::permission::{MUTED_ATTRIBUTE, may_publish};
use starling_sip::KEYS;
use starling_voice::{Encoder, Frame, Mixer, Prompt, level};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

const HAND: &str = "starling.hand";
const WAITING: &str = "starling.entry";
/// Tracks that a successor receives with its first answer. Further ones take another 0.2 s.
const EXPECTED_TRACKS: u32 = 8;
/// Time without a connection to the room after which the call ends.
const UNCONNECTED_MAX: Duration = Duration::from_secs(60);

#[derive(Debug)]
pub(super) enum SeatEvent {
    Keys(String),
    Ended(String),
}

#[derive(Debug)]
pub(super) struct Seat {
    pub(super) record: SeatRecord,
    pub(super) session: Session,
    pub(super) outbox: Outbox,
    /// `None` until the room has described the participant to this node.
    pub(super) own: Option<lk::ParticipantInfo>,
    certificate: Arc<Certificate>,
    roster: Roster,
    was_moved: bool,
    /// Attributes that the room has not confirmed.
    unconfirmed: BTreeMap<String, String>,
    encoder: Encoder,
    sequence: u16,
    began: Instant,
    connected_at: Instant,
}

impl Seat {
    /// Joins, or continues the session of a record that has one.
    pub(super) fn new(record: SeatRecord, certificate: Arc<Certificate>, now: Instant) -> Self {
        Self {
            session: session(&record, &certificate, now),
            record,
            outbox: Outbox::default(),
            own: None,
            certificate,
            roster: Roster::default(),
            was_moved: false,
            unconfirmed: BTreeMap::new(),
            encoder: Encoder::new(starling_sip::Codec::Opus),
            sequence: 0,
            began: now,
            connected_at: now,
        }
    }

    pub(super) fn handle_signal(&mut self, message: &Response, now: Instant) {
        self.session.handle_signal(message, now);
        match message {
            Response::Join(join) => {
                self.record.sid = self.session.client.sid().into();
                self.record.is_recorded = join.room.as_ref().is_some_and(|room| room.active_recording);
                self.roster = Roster::default();
                self.handle_participants(join.participant.as_slice(), now);
                self.handle_participants(&join.other_participants, now);
                self.set_attributes([]);
            }
            Response::Reconnect(_) => {
                // Requests may have been lost, and the whole list of participants follows.
                self.roster = Roster::default();
                self.set_attributes([]);
            }
            Response::Update(update) => self.handle_participants(&update.participants, now),
            Response::RoomUpdate(lk::RoomUpdate { room: Some(room) }) => {
                self.record.is_recorded = room.active_recording
            }
            Response::RoomMoved(_) => self.was_moved = true,
            Response::Mute(mute) => self.record.is_muted = mute.muted,
            // A caller who may speak again must not be heard before choosing to.
            Response::TrackUnpublished(_) => {
                self.record.cid = None;
                self.record.is_muted = self.record.announced.has_entered;
            }
            Response::RefreshToken(token) => {
                self.record.claims = claims_in(token).unwrap_or_else(|| self.record.claims.clone())
            }
            _ => {}
        }
    }

    fn handle_participants(&mut self, all: &[lk::ParticipantInfo], now: Instant) {
        for request in self.roster.update(all.iter().filter(|it| it.sid != self.record.sid)) {
            self.session.client.send_request(Request::Subscription(request));
        }

        let Some(own) = all.iter().find(|it| it.sid == self.record.sid) else { return };
        self.unconfirmed.retain(|key, value| own.attributes.get(key).map_or("", String::as_str) != value);
        self.own = Some(own.clone());
        self.record.track = own.tracks.first().cloned();

        if !self.may_publish() {
            self.record.is_muted |= self.record.announced.has_entered;
        } else if self.record.cid.is_none() {
            self.record.cid =
                self.session.client.publish(microphone(self.record.is_muted)).map(|track| track.request.cid);
            if self.record.cid.is_none() {
                // The client has used up its sections.
                self.session = session(&self.record, &self.certificate, now);
            }
        } else if self.record.is_muted && self.track().is_some_and(|track| !track.muted) {
            self.send_mute();
        }
    }

    fn may_publish(&self) -> bool {
        let permission = self.own.as_ref().and_then(|own| own.permission.as_ref());
        permission.is_some_and(|permission| may_publish(permission, lk::TrackSource::Microphone.into()))
    }

    fn track(&self) -> Option<&lk::TrackInfo> {
        self.own.as_ref()?.tracks.first()
    }

    pub(super) fn attribute(&self, key: &str) -> Option<&String> {
        self.own.as_ref().map_or_else(|| self.record.claims.attributes.get(key), |own| own.attributes.get(key))
    }

    pub(super) fn set_attributes(&mut self, attributes: impl IntoIterator<Item = (String, String)>) {
        self.unconfirmed.extend(attributes);
        if !self.unconfirmed.is_empty() {
            self.record.claims.attributes.extend(self.unconfirmed.clone());
            let attributes = self.unconfirmed.clone().into_iter().collect();
            self.session.client.send_request(Request::UpdateMetadata(lk::UpdateParticipantMetadata {
                attributes,
                ..Default::default()
            }));
        }
    }

    fn is_muted(&self) -> bool {
        self.record.is_muted || self.track().is_some_and(|track| track.muted)
    }

    /// Whether the host keeps the caller muted. One who waits may choose how to enter.
    fn is_silenced(&self) -> bool {
        self.attribute(MUTED_ATTRIBUTE).is_some() || !self.may_publish() && self.attribute(WAITING).is_none()
    }

    /// Returns whether the host allows it.
    pub(super) fn toggle_mute(&mut self) -> bool {
        let is_allowed = !self.is_silenced();
        self.record.is_muted = !is_allowed || !self.is_muted();
        self.send_mute();
        is_allowed
    }

    fn send_mute(&mut self) {
        if let Some(sid) = self.track().map(|track| track.sid.clone()) {
            self.session.client.send_request(Request::Mute(lk::MuteTrackRequest { sid, muted: self.record.is_muted }));
        }
    }

    pub(super) fn toggle_hand(&mut self, now_ms: i64) {
        self.set_attributes([(
            HAND.into(),
            if self.record.announced.has_hand { String::new() } else { now_ms.to_string() },
        )]);
    }

    pub(super) fn send_key(&mut self, key: char, now: Instant) {
        let key = lk::SipDtmf { code: KEYS.find(key).unwrap_or(0) as u32, digit: key.into() };
        self.session.client.send_packet(lk::data_packet::Value::SipDtmf(key), now);
    }

    pub(super) fn leave(&mut self, reason: lk::DisconnectReason) {
        self.session
            .client
            .send_request(Request::Leave(lk::LeaveRequest { reason: reason.into(), ..Default::default() }));
    }

    /// The prompts for the changes since the last call.
    pub(super) fn announcements(&mut self) -> Vec<Prompt> {
        if self.own.is_none() {
            return Vec::new();
        }

        let waits = self.attribute(WAITING).is_some();
        self.record.is_muted |= !waits && !self.may_publish();
        let now = Situation {
            waits,
            has_entered: !waits,
            is_silenced: self.is_silenced(),
            is_muted: self.is_muted(),
            is_recorded: self.record.is_recorded,
            has_hand: self.attribute(HAND).is_some_and(|time| time.parse::<i64>().is_ok_and(|time| time > 0)),
        };

        let before = std::mem::replace(&mut self.record.announced, now);
        let changes = [
            (false, std::mem::take(&mut self.was_moved), Prompt::Moved, None),
            (before.is_recorded, now.is_recorded, Prompt::Recording, Some(Prompt::RecordingStopped)),
            (before.waits, now.waits, Prompt::Waiting, None),
            (before.has_entered, now.has_entered, Prompt::Joined, None),
            (before.is_muted, now.is_muted, Prompt::Muted, Some(Prompt::Unmuted)),
            (!before.is_silenced || !now.is_muted, !now.is_silenced || !now.is_muted, Prompt::MayUnmute, None),
            (before.has_hand, now.has_hand, Prompt::HandRaised, Some(Prompt::HandLowered)),
        ];

        changes
            .into_iter()
            .filter(|(was, is, ..)| was != is)
            .filter_map(|(_, is, on, off)| if is { Some(on) } else { off })
            .collect()
    }

    pub(super) fn is_connected(&self) -> bool {
        self.session.client.transport().is_connected()
    }

    pub(super) fn handle_datagram(&mut self, from: SocketAddr, datagram: &mut [u8], mixer: &mut Mixer, now: Instant) {
        if let Some(MediaPacket::Rtp(header, packet)) = self.session.client.handle_datagram(from, datagram, now)
            && let Ok(payload) = header.payload(packet)
        {
            let level = header.extension(packet, AUDIO_LEVEL).and_then(<[u8]>::first).map(|level| level & 0x7f);
            let codec = match header.payload_type {
                0 => starling_sip::Codec::Pcmu,
                8 => starling_sip::Codec::Pcma,
                _ => starling_sip::Codec::Opus,
            };
            mixer.push(header.ssrc, codec, header.timestamp, level, &packet[payload]);
        }
    }

    /// Publishes the frame that is due at this time.
    pub(super) fn send(&mut self, frame: &Frame, due: Instant, packet: &mut Vec<u8>) {
        let is_live = self.record.cid.is_some() && !self.record.is_muted && self.is_connected();
        let Some(track) = self.session.client.local_tracks().last() else { return };
        if !is_live {
            return;
        }

        let timestamp = (due.saturating_duration_since(self.began).as_millis() * 48) as u32;
        self.sequence = self.sequence.wrapping_add(1);
        packet.clear();
        packet.extend([0x90, Codec::Opus as u8]);

        packet.extend(
            self.sequence
                .to_be_bytes()
                .into_iter()
                .chain(timestamp.to_be_bytes())
                .chain(track.ssrcs[0].0.to_be_bytes()),
        );

        packet.extend([0xbe, 0xde, 0, 1, MID << 4, b'0' + track.mid, AUDIO_LEVEL << 4, level(frame)]);
        self.encoder.encode(frame, packet);
        self.session.client.send_media(packet, &mut self.outbox);
    }

    pub(super) fn poll_event(&mut self, now: Instant) -> Option<SeatEvent> {
        if self.is_connected() && self.session.client.has_signal() {
            self.connected_at = now;
        } else if now > self.connected_at + UNCONNECTED_MAX {
            self.connected_at = now;
            return Some(SeatEvent::Ended("the node has not reached the room for a minute".into()));
        }

        loop {
            let event = self.session.poll_event(now)?;
            if matches!(event, Event::Dtmf(_)) {
                self.record.last_received.clone_from(self.session.client.last_received());
            }

            match event {
                Event::Dtmf(key) if key.digit.is_empty() => {
                    return Some(SeatEvent::Keys(KEYS.chars().skip(key.code as usize).take(1).collect()));
                }
                Event::Dtmf(key) => return Some(SeatEvent::Keys(key.digit)),
                Event::Disconnected(reason) => {
                    return Some(SeatEvent::Ended(format!("the room has ended the call: {reason}")));
                }
                Event::Reconnecting(_) => {
                    self.record.is_muted = self.is_muted();
                    self.record.sid = String::new();
                    self.record.cid = None;
                    self.own = None;
                    self.session = session(&self.record, &self.certificate, now);
                }
                _ => {}
            }
        }
    }
}

fn microphone(muted: bool) -> Publication {
    let source = lk::TrackSource::Microphone.into();
    Publication {
        codec: Codec::Opus,
        request: lk::AddTrackRequest { name: "phone".into(), source, muted, disable_red: true, ..Default::default() },
    }
}

fn session(record: &SeatRecord, certificate: &Arc<Certificate>, now: Instant) -> Session {
    let identity = record.claims.sub.clone();
    let tracks = record.cid.iter().map(|_| microphone(record.is_muted)).collect();
    let options = ClientOptions {
        identity: identity.into(),
        tracks,
        subscribes: false,
        feedback: Feedback::Nack,
        is_migratable: true,
    };

    let mut session = Session::new(options, Arc::clone(certificate), now);
    if !record.sid.is_empty() {
        let published = record.cid.clone().map(|cid| lk::TrackPublishedResponse { cid, track: record.track.clone() });
        session.client.take_over(record.sid.clone(), published);
        session.client.last_received().clone_from(&record.last_received);
        session.client.expect_audio(EXPECTED_TRACKS);
    }

    session
}

/// The token comes from the room's host, so its signature needs no check. It names another room after a move.
fn claims_in(token: &str) -> Option<Claims> {
    serde_json::from_slice(&URL_SAFE_NO_PAD.decode(token.split('.').nth(1)?).ok()?).ok()
}
