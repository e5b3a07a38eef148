//! Opening, restoring and closing data channels on their SCTP streams (RFC 8832).

use std::time::Instant;

use bytes::Bytes;
use rtc_sctp::PayloadProtocolIdentifier as Protocol;

use super::{ChannelStart, ChannelState, Sctp, SctpEvent};
use crate::codec::Channel;
use crate::transport::dcep::{Message, Reliability};
use crate::transport::limits;
use crate::transport::sctp_filter::PacketFilter;

impl Sctp {
    /// Restores channels that the client opened on an earlier connection. If no association is up,
    /// [`Self::restart_kept_association`] restarts the client's. Channels beyond [`limits::MAX_CHANNELS`] and second
    /// streams of a channel are ignored and counted.
    pub(in super::super) fn restore_channels(&mut self, channels: &[(u16, Channel)]) {
        if !self.up && !self.restarting && !channels.is_empty() {
            let events = std::mem::take(&mut self.events);
            let filter = PacketFilter::initiating();
            let restarting = true;
            let dropped = self.dropped;
            *self = Self {
                events,
                dropped,
                filter,
                restarting,
                restart_after_dtls: true,
                ..Self::waiting_for_init(ChannelStart::Client)
            };
        }

        for (id, channel) in channels {
            let known = self.channels.contains_key(id) || self.stream_of(*channel).is_some();
            if known || self.channels.len() >= limits::MAX_CHANNELS {
                self.dropped += 1;
                continue;
            }

            let reliability = Reliability::of(*channel);
            self.channels.insert(*id, ChannelState::of(*channel, true));
            if self.up {
                self.open_stream(*id, reliability);
            }
            if !self.restart_after_dtls {
                self.events.push_back(SctpEvent::Open(*channel));
            }
        }
    }

    pub(super) fn open_stream(&mut self, id: u16, reliability: Reliability) {
        let Some((_, association)) = &mut self.association else { return };
        if association.stream(id).is_err() && association.open_stream(id, Protocol::Binary).is_err() {
            self.dropped += 1;
        }
        if let Ok(mut stream) = association.stream(id) {
            let (unordered, kind, value) = reliability.parameters();
            // This fails only for a closed stream, whose channel is about to be reported as closed.
            let _ = stream.set_reliability_params(unordered, kind, value);
        }
    }

    pub(super) fn close_stream(&mut self, id: u16) {
        self.readable.remove(&id);
        self.filter.reset_stream(id);
        if let Some(state) = self.channels.remove(&id)
            && state.open
        {
            self.events.extend(state.channel.map(SctpEvent::Closed));
        }
    }

    pub(super) fn receive_dcep(&mut self, now: Instant, id: u16, payload: &[u8]) {
        match Message::parse(payload) {
            Some(Message::Ack) => self.mark_open(id),
            Some(Message::Open { reliability, label }) if self.channels.len() < limits::MAX_CHANNELS => {
                let channel = std::str::from_utf8(label).ok().and_then(Channel::from_label);
                if let Some(known) = self.channels.get(&id) {
                    self.dropped += 1;
                    // The channel was restored before the client's OPEN arrived: just acknowledge it.
                    if channel.is_some() && known.channel == channel {
                        self.write(now, id, &Bytes::from(Message::Ack.write()), Protocol::Dcep);
                    }
                    return;
                }

                let is_custom = channel.is_none();
                // Ignore data on a second channel with the same label; the first one stays in use.
                let channel = channel.filter(|channel| self.stream_of(*channel).is_none());
                self.open_stream(id, reliability);
                self.write(now, id, &Bytes::from(Message::Ack.write()), Protocol::Dcep);
                self.channels.insert(id, ChannelState { channel, is_custom, reliability, open: false });
                self.mark_open(id);
            }
            _ => self.dropped += 1,
        }
    }

    fn mark_open(&mut self, id: u16) {
        if let Some(state) = self.channels.get_mut(&id)
            && !std::mem::replace(&mut state.open, true)
        {
            self.events.extend(state.channel.map(SctpEvent::Open));
        }
    }

    pub(super) fn receive_data(&mut self, id: u16, payload: Bytes, protocol: Protocol) {
        let channel_of = |state: &ChannelState| state.channel.or(state.is_custom.then_some(Channel::Custom));
        let Some(channel) = self.channels.get(&id).and_then(channel_of) else {
            self.dropped += 1;
            return;
        };
        // Data proves that the channel is open, even if it overtook the ACK.
        self.mark_open(id);
        let empty = matches!(protocol, Protocol::StringEmpty | Protocol::BinaryEmpty);
        self.events.push_back(SctpEvent::Data(channel, if empty { Bytes::new() } else { payload }));
    }

    pub(super) fn stream_of(&self, channel: Channel) -> Option<(u16, &ChannelState)> {
        self.channels.iter().find(|(_, state)| state.channel == Some(channel)).map(|(id, state)| (*id, state))
    }
}
