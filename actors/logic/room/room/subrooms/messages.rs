//! Data messages between the parts of a room. All of them pass through the root, which also keeps the chat's history.

use super::ROOT;
use crate::continuity::reliable_message::{ReliableMessage, ReliableMessageBody};
use crate::continuity::wire::{CHANNELS, channel_number};
use crate::room::RoomState;
use crate::room::data::DropReason;
use crate::state::member::Member;
use crate::subrooms::wire::{Item, SharedMessage};
use bytes::Bytes;
use starling_actor_types::blob::Blob;
use starling_media_types::codec::Channel;
use starling_media_types::credit::Credit;
use std::collections::BTreeSet;
use std::time::Instant;

/// Age up to which reliable messages are repeated at an attachment, milliseconds. The receiver's log, by which it drops those that it
/// has, reaches further back.
const REPEATED_AGE_MS: i64 = 20_000;
/// Size of the repeated messages; the oldest are left out first.
const REPEATED_BYTES_MAX: usize = 2 << 20;

impl RoomState {
    /// Sends a message of this part's participants or of the server to the other parts.
    pub(crate) fn share_message(&mut self, message: &ReliableMessage, channel: Channel, is_metrics: bool) {
        let Some(channel) = channel_number(channel) else { return };
        if !self.is_large() {
            return;
        }
        // The message may have listed its sender.
        self.share_member(&message.sender);
        self.pass_on(None, SharedMessage { message: message.clone(), channel, age_ms: None, is_metrics });
    }

    /// Sends the other parts messages of a merged document, which they may have.
    pub(crate) fn share_merged(&mut self, messages: &[ReliableMessage], now: Instant) {
        let now_ms = self.calendar.unix_ms(now);
        for message in messages.iter().filter(|message| message.has_name()) {
            self.pass_on(None, repeated(message, now_ms));
        }
    }

    fn pass_on(&mut self, from: Option<&str>, shared: SharedMessage) {
        let homes = self.homes_of_destinations(&shared.message);
        let is_reliable = shared.channel == 0;
        let item = Item::Message(shared).encoded();
        for (id, link) in self.links() {
            match Some(id) != from && (id == ROOT || homes.as_ref().is_none_or(|homes| homes.contains(id))) {
                true if is_reliable => link.push_reliable(item.clone()),
                true => link.push(item.clone()),
                false => {}
            }
        }
    }

    /// The subrooms with the destinations of a message; `None` if it is for everybody.
    fn homes_of_destinations(&self, message: &ReliableMessage) -> Option<BTreeSet<String>> {
        let named = message.identities.iter().filter_map(|identity| self.members.by_identity(identity));
        let members = named.chain(message.sids.iter().filter_map(|sid| self.members.get(sid)));
        let homes = members.filter_map(Member::remote).map(|remote| remote.home.clone());
        (!message.identities.is_empty() || !message.sids.is_empty()).then(|| homes.collect())
    }

    /// Has the links that have just got a message hold its credit, so that slow receivers at other nodes slow its sender too.
    pub(crate) fn share_credit(&mut self, credit: &Credit) {
        self.links().for_each(|(_, link)| link.hold(credit));
    }

    /// The recent reliable messages for the subroom with this id, or for the [`ROOT`].
    pub(super) fn recent_messages(&self, id: &str, now: Instant) -> Vec<Blob> {
        let now_ms = self.calendar.unix_ms(now);
        let mut bytes = 0;
        let is_needed = |message: &&ReliableMessage| {
            // A subroom can lack messages of its own participants, which they sent to another host or in a rebuilt session.
            let is_for_subroom = || self.homes_of_destinations(message).is_none_or(|homes| homes.contains(id));
            message.has_name() && now_ms - message.at_ms <= REPEATED_AGE_MS && (id == ROOT || is_for_subroom())
        };

        let newest = self.log.messages().iter().rev().filter(is_needed).take_while(|message| {
            bytes += message.payload.len();
            bytes <= REPEATED_BYTES_MAX
        });
        let mut items: Vec<Blob> = newest.map(|message| Item::Message(repeated(message, now_ms)).encoded()).collect();
        items.reverse();

        items
    }

    pub(super) fn message_arrived(&mut self, from: &str, shared: SharedMessage, now: Instant) {
        let Some(channel) = CHANNELS.get(usize::from(shared.channel)).copied() else { return };
        let at_ms = self.calendar.unix_ms(now).saturating_sub(shared.age_ms.unwrap_or(0).max(0));

        let message = ReliableMessage::from(ReliableMessageBody { at_ms, ..(*shared.message).clone() });
        let is_repeated = shared.age_ms.is_some();

        if shared.is_metrics {
            self.deliver(&message, channel, |member| member.permission.can_subscribe_metrics);
            return self.pass_on(Some(from), shared);
        }
        if channel == Channel::Reliable && !self.is_new_message(&message, is_repeated) {
            return;
        }

        if channel == Channel::Reliable
            && let Some(packet) = self.part.role.root().and_then(|_| message.payload.read().ok())
        {
            self.observe_message(&message.sender, &packet, now);
        }

        if is_repeated {
            self.skip_late_message(&message);
        }

        self.deliver_in_turn(&message, channel, now);
        if self.has_subrooms() {
            self.share_member(&message.sender);
            self.pass_on(Some(from), SharedMessage { message: message.clone(), ..shared });
        }

        if channel == Channel::Reliable {
            self.log.keep(message);
        }
    }

    /// A part that has a new host accepts some messages again, and a call of the server API may be repeated at the root's next host.
    fn is_new_message(&mut self, message: &ReliableMessage, is_repeated: bool) -> bool {
        if self.log.has_passed(message)
            || (is_repeated && self.log.has_seen(message))
            || (message.sender.is_empty() && self.log.contains(message))
        {
            return false;
        }

        let Some(sender) = self.members.get_mut(&message.sender) else { return true };
        if message.sequence == 0 {
            return true;
        }

        let is_new = message.sequence > sender.reliable_sequence;
        sender.reliable_sequence = sender.reliable_sequence.max(message.sequence);
        is_new
    }

    /// Sends a packet of a data track to the other parts, each of which has its own handle for the track.
    pub(crate) fn share_frame(&mut self, sid: &str, packet: &Bytes) {
        let Some(member) = self.members.get(sid) else { return };
        if !self.is_large() {
            return;
        }
        let from = member.remote().map(|remote| if self.has_subrooms() { remote.home.clone() } else { ROOT.into() });
        self.share_item(from.as_deref(), &Item::Frame { sid: sid.into(), packet: packet.clone().into() });
    }

    pub(super) fn frame_arrived(&mut self, sid: &str, packet: &Blob) {
        if self.members.get(sid).is_some_and(|member| member.remote().is_some()) {
            DropReason::count(self.forward_data_track(sid, &packet.bytes()));
        }
    }
}

fn repeated(message: &ReliableMessage, now_ms: i64) -> SharedMessage {
    SharedMessage { message: message.clone(), channel: 0, age_ms: Some(now_ms - message.at_ms), is_metrics: false }
}
