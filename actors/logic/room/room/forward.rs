//! Participants that are forwarded to other rooms: their tracks can be subscribed there as well.
//!
//! Both rooms have to be on one node, because media workers forward packets between all rooms of their node. If the other room is
//! elsewhere, it moves here. The room of the participant sends the other room a copy of the participant after each change.

use crate::calls::wire::CallRefusal;
use crate::effect::RoomEffect;
use crate::endpoint::Endpoint;
use crate::endpoint::message::{ForwardMessage, ForwardedParticipant};
use crate::permission::{HOST_ATTRIBUTE, KEY_CHECK_ATTRIBUTE, LOCKS_ATTRIBUTE, VIEWER_ATTRIBUTE};
use crate::room::RoomState;
use crate::state::member::Member;
use crate::track::TrackFacts;
use starling_media_types::id::RoomKey;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::DisconnectReason;
use starling_protocol::livekit::participant_info::KindDetail;
use starling_protocol::{ParticipantIdentity, RoomName};
use std::collections::BTreeSet;
use std::time::Instant;

/// Rooms to which one room can forward participants.
const FORWARDS_MAX: usize = 1_000;

impl RoomState {
    /// Starts to forward a participant to another room.
    pub(crate) fn forward_participant(
        &mut self,
        identity: &ParticipantIdentity,
        room: RoomName,
    ) -> Result<(), CallRefusal> {
        let sid = self.sid(identity)?;
        if self.room.forwards.values().map(BTreeSet::len).sum::<usize>() >= FORWARDS_MAX {
            return Err(CallRefusal::TooMany);
        }
        self.room.forwards.entry(identity.clone()).or_default().insert(room);
        self.update_forwards(&sid);
        Ok(())
    }

    /// Sends the current state of a participant to the rooms to which it is forwarded.
    pub(crate) fn update_forwards(&mut self, sid: &str) {
        let Some(member) = self.members.get(sid) else { return };
        let Some(rooms) = self.room.forwards.get(member.identity()) else { return };
        let info = forwarded_info(&member.info);
        let tracks: Vec<TrackFacts> = member.tracks().values().map(|track| track.facts.clone()).collect();
        let node = member.remote().and_then(|remote| remote.node.clone());
        let participant = ForwardedParticipant { source: self.key, node, info, tracks };
        let send =
            |room: &RoomName| RoomEffect::Forward { room: room.clone(), participant: Box::new(participant.clone()) };
        self.effects.extend(rooms.iter().map(send).collect::<Vec<_>>());
    }

    /// Removes a participant from the rooms to which it is forwarded.
    fn end_forwards(&mut self, info: &lk::ParticipantInfo, reason: DisconnectReason) {
        let Some(rooms) = self.room.forwards.get(ParticipantIdentity::from_ref(&info.identity)) else { return };
        let state = lk::participant_info::State::Disconnected as i32;
        let info = lk::ParticipantInfo { state, disconnect_reason: reason as i32, ..forwarded_info(info) };
        let participant = ForwardedParticipant { source: self.key, node: None, info, tracks: Vec::new() };
        let send =
            |room: &RoomName| RoomEffect::Forward { room: room.clone(), participant: Box::new(participant.clone()) };
        self.effects.extend(rooms.iter().map(send).collect::<Vec<_>>());
    }

    /// Stops the forwarding of a participant that has left, and that of one which this room has removed.
    pub(crate) fn forwarding_ended(&mut self, member: &Member, reason: DisconnectReason) {
        let identity = member.identity().clone();
        match member.endpoint {
            Endpoint::Forwarded { source, .. } if reason == DisconnectReason::ParticipantRemoved => {
                let message = ForwardMessage::Removed { room: self.room.name.clone(), identity };
                self.effects.push_back(RoomEffect::ToForwardingRoom { source, message });
            }
            // The same participant has joined again.
            Endpoint::Session(_) | Endpoint::Remote(_)
                if reason != DisconnectReason::DuplicateIdentity && self.room.forwards.contains_key(&identity) =>
            {
                self.end_forwards(&member.info, reason);
                self.room.forwards.remove(&identity);
            }
            _ => {}
        }
    }

    /// Ends the forwarding on this node, because the room continues on another one.
    pub(crate) fn retire_forwards(&mut self) {
        let forwarded: Vec<lk::ParticipantInfo> = self.members.everybody().map(|member| member.info.clone()).collect();
        forwarded.iter().for_each(|info| self.end_forwards(info, DisconnectReason::Migration));
        let sources: BTreeSet<RoomKey> = self
            .members
            .all()
            .filter_map(|member| match member.endpoint {
                Endpoint::Forwarded { source, .. } => Some(source),
                _ => None,
            })
            .collect();

        for source in sources {
            let message = ForwardMessage::Resend { room: self.room.name.clone() };
            self.effects.push_back(RoomEffect::ToForwardingRoom { source, message });
        }
    }

    /// Handles a message of a room that forwards a participant here, or that receives one from here.
    pub(crate) fn handle_forward(&mut self, message: ForwardMessage, now: Instant) {
        match message {
            ForwardMessage::Participant(participant) => self.receive_forwarded(*participant, now),
            ForwardMessage::Quality { room, update } => self.request_forwarded_quality(&room, &update, now),
            ForwardMessage::Removed { room, identity } => {
                if let Some(rooms) = self.room.forwards.get_mut(&identity) {
                    rooms.remove(&room);
                    self.room.forwards.retain(|_, rooms| !rooms.is_empty());
                }
            }
            ForwardMessage::Resend { room } => {
                let forwarded = self.room.forwards.iter().filter(|(_, rooms)| rooms.contains(&room));
                let sids: Vec<String> =
                    forwarded.filter_map(|(identity, _)| self.members.sid_of(identity).cloned()).collect();
                sids.iter().for_each(|sid| self.update_forwards(sid));
            }
        }
    }

    /// Adds, changes or removes a participant of another room.
    fn receive_forwarded(&mut self, participant: ForwardedParticipant, now: Instant) {
        let ForwardedParticipant { source, node, info, tracks } = participant;
        let sid = info.sid.clone();
        let known = self.members.by_identity(ParticipantIdentity::from_ref(&info.identity));
        let is_ended = info.state == lk::participant_info::State::Disconnected as i32;
        match known {
            // The participant has joined this room itself.
            Some(member) if member.session().is_some() || member.remote().is_some() => return,
            Some(_) if is_ended => return self.remove(&sid, info.disconnect_reason(), now),
            Some(member) if member.info.sid != sid => {
                let former = member.info.sid.clone();
                self.remove(&former, DisconnectReason::DuplicateIdentity, now);
            }
            Some(_) => {}
            None if is_ended || self.closed || self.retired || self.members.contains(&sid) => return,
            None => {}
        }

        let is_new = !self.members.contains(&sid);
        let is_active = |info: &lk::ParticipantInfo| info.state() == lk::participant_info::State::Active;
        let was_active = self.members.get(&sid).is_some_and(|member| is_active(&member.info));

        if is_new {
            self.end_reservation(ParticipantIdentity::from_ref(&info.identity));
            let mut member = Member::new(info, Endpoint::Forwarded { source, node });
            member.dependent = true;
            member.auto_subscribe = false;
            self.members.insert(member);
        } else if let Some(member) = self.members.get_mut(&sid) {
            member.endpoint = Endpoint::Forwarded { source, node };
            self.part.publisher_moved();
            member.info = lk::ParticipantInfo { version: member.info.version, ..info };
        }

        let ended: Vec<String> = self.members.get(&sid).map_or(Vec::new(), |member| {
            let is_there = |track: &String| tracks.iter().any(|facts| facts.info.sid == *track);
            member.tracks().keys().filter(|track| !is_there(track)).cloned().collect()
        });
        self.announce(&sid, is_new, now);

        if !was_active && self.members.get(&sid).is_some_and(|member| is_active(&member.info)) {
            self.report_connected(&sid, now);
        }

        ended.iter().for_each(|track| self.track_unpublished(&sid, track, now));
        tracks.into_iter().for_each(|facts| self.track_changed(&sid, facts, now));
        self.check();
    }

    /// Changes the qualities that subscribers of another room need.
    pub(super) fn request_forwarded_quality(&mut self, room: &str, update: &lk::SubscribedQualityUpdate, now: Instant) {
        for codec in &update.subscribed_codecs {
            let enabled = codec.qualities.iter().filter(|quality| quality.enabled);
            let highest = enabled.filter_map(|quality| u8::try_from(quality.quality).ok()).max();
            // Subscribers of the other room count as one subscriber for each codec.
            let subscriber = format!("{room}/{}", codec.codec);
            self.request_quality(&subscriber, &update.track_sid, codec.codec.clone(), highest, now);
        }
    }
}

fn forwarded_info(info: &lk::ParticipantInfo) -> lk::ParticipantInfo {
    let mut info = info.clone();
    // Roles and locks belong to the participant's own room.
    let of_other_meeting = [HOST_ATTRIBUTE, KEY_CHECK_ATTRIBUTE, LOCKS_ATTRIBUTE, VIEWER_ATTRIBUTE];
    info.attributes.retain(|name, _| !of_other_meeting.contains(&name.as_str()));
    if !info.kind_details.contains(&(KindDetail::Forwarded as i32)) {
        info.kind_details.push(KindDetail::Forwarded as i32);
    }
    info
}
