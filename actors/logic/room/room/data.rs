//! Data messages between participants. The server sets the sender, the sender chooses the destinations. Participants
//! that join or resume meanwhile receive every reliable message exactly once.

use crate::continuity::document::{Listing, record_nonce};
use crate::continuity::reliable_message::{ReliableMessage, ReliableMessageBody, number_packet};
use crate::effect::RoomEffect;
use crate::legacy;
use crate::room::RoomState;
use crate::state::member::Member;
use crate::subjects::rules;
use bytes::Bytes;
use prost::Message as _;
use starling_actor_types::blob::Blob;
use starling_media_types::codec::Channel;
use starling_media_types::credit::Credit;
use starling_media_types::id::PeerId;
use starling_protocol::ParticipantIdentity;
use starling_protocol::complexity::check_protobuf;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::data_packet::Value;
use starling_protocol::livekit::data_stream::header::ContentHeader;
use starling_protocol::livekit::participant_info::Kind;
use std::collections::BTreeSet;
use std::time::Instant;

/// Destinations of one data message. A message with more is dropped.
pub(crate) const DATA_DESTINATIONS_MAX: usize = 1_024;

/// The sender of a message, and the values by which a repetition is recognised. The default is the server.
#[derive(Default)]
struct Origin<'a> {
    /// Sid of the participant, or empty for the server.
    sender: &'a str,
    sequence: u32,
    nonce: Blob,
}

/// Destinations of a message; both lists empty = all participants.
#[derive(Clone, Debug, Default)]
struct Destinations {
    identities: Vec<ParticipantIdentity>,
    sids: Vec<String>,
}

/// Reason for dropping a data message; label of the metric.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DropReason {
    Malformed,
    NotAllowed,
    /// The rules of the meeting forbid the message.
    Locked,
    Repeated,
    NotForParticipants,
    TooManyDestinations,
}

impl DropReason {
    fn label(self) -> &'static str {
        match self {
            Self::Malformed => "malformed",
            Self::NotAllowed => "not_allowed",
            Self::Locked => "locked",
            Self::Repeated => "repeated",
            Self::NotForParticipants => "not_for_participants",
            Self::TooManyDestinations => "too_many_destinations",
        }
    }

    pub(crate) fn count(result: Result<(), Self>) {
        if let Err(dropped) = result {
            metrics::counter!("starling_actors_data_dropped_total", "reason" => dropped.label()).increment(1);
        }
    }
}

impl RoomState {
    /// Handles a data message of a participant.
    pub(crate) fn data_from(&mut self, sid: &str, channel: Channel, payload: &Bytes, now: Instant) {
        DropReason::count(self.route(sid, channel, payload, now));
        self.forward_reordered(sid, now);
    }

    /// Has the deliveries that a message has caused hold its credit, so that slow receivers slow its sender.
    pub(crate) fn attach_credit(&mut self, credit: Option<Credit>) {
        let Some(credit) = credit else { return };
        self.share_credit(&credit);
        for effect in &mut self.effects {
            if let RoomEffect::SendData { payload, .. } = effect {
                *payload = credit.attach(std::mem::take(payload));
            }
        }
    }

    fn route(&mut self, sid: &str, channel: Channel, payload: &Bytes, now: Instant) -> Result<(), DropReason> {
        let member = self.members.get_mut(sid).ok_or(DropReason::NotAllowed)?;
        if !member.permission.can_publish_data {
            return Err(DropReason::NotAllowed);
        }
        if channel == Channel::DataTrack {
            return self.forward_data_track(sid, payload);
        }

        check_protobuf("livekit.DataPacket", payload).map_err(|_| DropReason::Malformed)?;
        let packet = lk::DataPacket::decode(payload.clone()).map_err(|_| DropReason::Malformed)?;
        if channel != Channel::Reliable || packet.sequence == 0 {
            return self.forward(sid, channel, packet, now);
        }

        match member.reorder_buffer.insert(member.reliable_sequence, packet, now) {
            Some(packet) => self.forward(sid, channel, packet, now),
            None => Ok(()),
        }
    }

    /// Delivers a message in its turn to its destinations.
    pub(crate) fn forward(
        &mut self,
        sid: &str,
        channel: Channel,
        mut packet: lk::DataPacket,
        now: Instant,
    ) -> Result<(), DropReason> {
        let member = self.members.get_mut(sid).ok_or(DropReason::NotAllowed)?;
        let is_agent = member.info.kind == Kind::Agent as i32;
        let sequence = if channel == Channel::Reliable { packet.sequence } else { 0 };
        if sequence > 0 {
            if sequence <= member.reliable_sequence {
                return Err(DropReason::Repeated);
            }
            member.reliable_sequence = sequence;
            // The client of a rebuilt session repeats messages that another part has brought.
            if self.log.has_reached(sid, sequence) {
                return Err(DropReason::Repeated);
            }
        }

        if self.server_calls.answered(&mut self.log, sid, &packet, now) {
            self.log.sequence_used(sid, sequence, Blob::default());
            return Ok(());
        }

        let member = self.members.get_mut(sid).ok_or(DropReason::NotAllowed)?;
        let nonce = match &packet.value {
            Some(Value::User(user)) => Blob::from(user.nonce.clone()),
            _ => Blob::default(),
        };
        let is_new = refusal(&packet, is_agent).map_or_else(|| Ok(record_nonce(&mut member.nonces, &nonce)), Err);
        let kind = member.other_streams.classify(&packet);

        // As in LiveKit, messages of a hidden participant do not reveal who it is.
        let identity = if member.visible() { member.identity() } else { &ParticipantIdentity::default() };
        set_sender(&mut packet, sid, identity, is_agent);
        legacy::complete_packet(&mut packet, channel);

        if is_new.is_ok() && matches!(packet.value, Some(Value::Metrics(_))) {
            self.log.sequence_used(sid, sequence, nonce);
            self.forward_metrics(sid, channel, &packet);
            return Ok(());
        }

        let destinations = is_new.and_then(|is_new| match is_new {
            true => destinations(&packet),
            false => Err(DropReason::Repeated),
        });
        let destinations = destinations.and_then(|to| {
            let author = &packet.participant_identity;
            let is_allowed = rules::allows_message(
                &self.members,
                &self.meeting,
                sid,
                &kind,
                ParticipantIdentity::from_ref(author),
                &to.identities,
                &to.sids,
            );
            if is_allowed { Ok(to) } else { Err(DropReason::Locked) }
        });

        match destinations {
            Ok(destinations) => {
                self.list_active(sid, Listing::Message, now);
                if channel == Channel::Reliable {
                    self.observe_message(sid, &packet, now);
                }
                self.send_to(Origin { sender: sid, sequence, nonce }, channel, destinations, packet, now);
                Ok(())
            }
            Err(dropped) => {
                // A dropped message has used its sequence number all the same.
                let nonce = if is_new == Ok(true) { nonce } else { Blob::default() };
                self.log.sequence_used(sid, sequence, nonce);
                Err(dropped)
            }
        }
    }

    /// Delivers metrics of a client to the participants that may receive them.
    fn forward_metrics(&mut self, sid: &str, channel: Channel, packet: &lk::DataPacket) {
        let sender = sid.to_owned();
        let payload = Blob::from(packet.encode_to_vec());
        let message = ReliableMessage::from(ReliableMessageBody { sender, payload, ..ReliableMessageBody::default() });
        self.deliver(&message, channel, |member| member.permission.can_subscribe_metrics);
        self.share_message(&message, channel, true);
    }

    /// Delivers a message of the server.
    pub(crate) fn send_data(&mut self, packet: &lk::DataPacket, channel: Channel, now: Instant) {
        self.send_data_once("", packet, channel, now);
    }

    /// Delivers a reliable message of the server to these sessions, without naming them in it.
    pub(super) fn send_data_to(&mut self, sids: &[String], packet: &lk::DataPacket, now: Instant) {
        for sids in sids.chunks(DATA_DESTINATIONS_MAX) {
            let destinations = Destinations { identities: Vec::new(), sids: sids.to_vec() };
            self.send_to(Origin::default(), Channel::Reliable, destinations, packet.clone(), now);
        }
    }

    /// Delivers the message of a call. If a host that was replaced meanwhile has applied the call too, the merge of its
    /// document recognises the message by the call's id.
    pub(crate) fn send_data_once(&mut self, call_id: &str, packet: &lk::DataPacket, channel: Channel, now: Instant) {
        // A subroom may have brought the message from another host of the root.
        let is_same = |known: &ReliableMessage| known.sender.is_empty() && known.nonce.as_ref() == call_id.as_bytes();
        if self.is_large() && !call_id.is_empty() && self.log.messages().iter().any(is_same) {
            return;
        }
        if let Ok(destinations) = destinations(packet) {
            let origin = Origin { nonce: Blob::from(call_id.as_bytes().to_vec()), ..Origin::default() };
            self.send_to(origin, channel, destinations, packet.clone(), now);
        }
    }

    fn send_to(
        &mut self,
        origin: Origin<'_>,
        channel: Channel,
        destinations: Destinations,
        mut packet: lk::DataPacket,
        now: Instant,
    ) {
        let Origin { sender, sequence, nonce } = origin;
        let Destinations { identities, sids } = destinations;
        let at_ms = self.calendar.unix_ms(now);
        let position = (channel == Channel::Reliable).then(|| self.log.next_position());

        // With a number, the next host can repeat a message that may have been lost in a move.
        if let Some(position) = position
            && sender.is_empty()
        {
            number_packet(&mut packet, position);
        }

        let sender = sender.to_owned();
        let payload = Blob::of(&packet);

        // The parts of a large room recognize a repeated message by its sequence number or its nonce.
        let needs_nonce = self.is_large() && channel == Channel::Reliable && sequence == 0 && nonce.is_empty();
        let nonce = if needs_nonce { self.ids.bytes(16).into() } else { nonce };
        let message = ReliableMessage::from(ReliableMessageBody {
            at_ms,
            sender,
            sequence,
            nonce,
            identities,
            sids,
            payload,
            position,
        });
        self.deliver_in_turn(&message, channel, now);
        self.share_message(&message, channel, false);

        if channel == Channel::Reliable {
            self.log.keep(message);
        } else {
            self.log.sequence_used(&message.sender, 0, message.nonce.clone());
        }
    }

    /// Like [`RoomState::deliver`], once the receivers have the update that lists the sender.
    pub(super) fn deliver_in_turn(&mut self, message: &ReliableMessage, channel: Channel, now: Instant) {
        let peers = self.receivers(message, channel, |_| true);
        self.send_in_turn(message, channel, peers, now);
    }

    /// Sends a message to these peers once they have the update that lists its sender.
    pub(super) fn send_in_turn(
        &mut self,
        message: &ReliableMessage,
        channel: Channel,
        peers: Vec<PeerId>,
        now: Instant,
    ) {
        // The sender's earlier messages may be due.
        self.send_due_data(now);
        if peers.is_empty() {
            return;
        }

        let known_at = self.members.get(&message.sender).and_then(|sender| sender.known_at).filter(|at| *at > now);
        // Messages of a sender that has left may still be waiting.
        if let Some(due) = known_at.max(self.delayed_data.last_due(&message.sender)) {
            self.delayed_data.push(due, message.clone(), channel, peers);
            self.send_due_data(now);
        } else {
            self.effects.push_back(RoomEffect::SendData { peers, channel, payload: message.payload.bytes() });
        }
    }

    /// Sends a message to its destinations, if their channel is open and `wants` selects them.
    pub(crate) fn deliver(&mut self, message: &ReliableMessage, channel: Channel, wants: impl Fn(&Member) -> bool) {
        let peers = self.receivers(message, channel, wants);
        if !peers.is_empty() {
            self.effects.push_back(RoomEffect::SendData { peers, channel, payload: message.payload.bytes() });
        }
    }

    fn receivers(&self, message: &ReliableMessage, channel: Channel, wants: impl Fn(&Member) -> bool) -> Vec<PeerId> {
        let receivers: Vec<&Member> = if message.identities.is_empty() && message.sids.is_empty() {
            self.members.participants().collect()
        } else {
            let named = message.identities.iter().filter_map(|identity| self.members.sid_of(identity));
            let sids: BTreeSet<&String> = named.chain(&message.sids).collect();
            sids.into_iter().filter_map(|sid| self.members.get(sid)).collect()
        };

        let is_held = |member: &Member| {
            channel == Channel::Reliable && member.session().is_some_and(|it| it.inbox.held.is_some())
        };
        let receivers = receivers.into_iter().filter(|it| it.is_owed(message) && !is_held(it) && wants(it));
        receivers.filter_map(|member| member.data_peer(channel)).collect()
    }

    /// Sends the messages that have waited long enough for the listing of their senders.
    pub(crate) fn send_due_data(&mut self, now: Instant) {
        if self.delayed_data.poll_timeout().is_some_and(|at| at <= now) {
            // The timeout of the batch with that listing may be late.
            self.send_due_batch(now);
        }
        self.effects.extend(std::iter::from_fn(|| self.delayed_data.pop_due(now)));
    }

    /// Sends all messages that wait for the listing of their senders.
    pub(super) fn send_delayed_data(&mut self) {
        self.effects.extend(std::iter::from_fn(|| self.delayed_data.pop()));
    }
}

/// Reason to drop a message because of its kind.
fn refusal(packet: &lk::DataPacket, is_agent: bool) -> Option<DropReason> {
    match &packet.value {
        None => Some(DropReason::NotForParticipants),
        Some(Value::Transcription(_)) if !is_agent => Some(DropReason::NotAllowed),
        #[expect(deprecated, reason = "only the server reports speakers, by SpeakersChanged")]
        Some(Value::Speaker(_)) => Some(DropReason::NotAllowed),
        Some(_) => None,
    }
}

/// Sets the true sender. An agent may name another participant in chat, text streams and transcriptions.
fn set_sender(packet: &mut lk::DataPacket, sid: &str, identity: &ParticipantIdentity, is_agent: bool) {
    let may_speak_for_others = is_agent
        && matches!(
            packet.value,
            Some(
                Value::ChatMessage(_)
                    | Value::Transcription(_)
                    | Value::StreamHeader(_)
                    | Value::StreamChunk(_)
                    | Value::StreamTrailer(_)
            )
        );

    if !may_speak_for_others || packet.participant_identity.is_empty() {
        packet.participant_identity = identity.to_string();
    }

    packet.participant_sid = sid.into();
    let speaks_for_other = packet.participant_identity != *identity;
    match &mut packet.value {
        // SDKs look the sender of a user packet up by this sid.
        Some(Value::User(user)) => legacy::stamp(user, if identity.is_empty() { "" } else { sid }, identity),
        Some(Value::ChatMessage(message)) => message.generated |= speaks_for_other,
        Some(Value::StreamHeader(header)) => {
            if let Some(ContentHeader::TextHeader(text)) = &mut header.content_header {
                text.generated |= speaks_for_other;
            }
        }
        _ => {}
    }
}

fn destinations(packet: &lk::DataPacket) -> Result<Destinations, DropReason> {
    let identities: Vec<_> = packet.destination_identities.iter().map(ParticipantIdentity::from).collect();
    let sids = match &packet.value {
        Some(Value::User(user)) => legacy::destination_sids(user).to_vec(),
        _ => Vec::new(),
    };
    if identities.len() + sids.len() > DATA_DESTINATIONS_MAX {
        return Err(DropReason::TooManyDestinations);
    }
    Ok(Destinations { identities, sids })
}
