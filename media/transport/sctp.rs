//! Data channels over one SCTP association. rtc-sctp implements SCTP; [`PacketFilter`] and `catch_unwind` protect the
//! node from its faults, and all buffers are limited.

mod channels;
mod continuation;
mod inherited_chunks;
pub(super) mod packet;
mod pending_init;
mod receive_window;
mod renumbering;
mod restart;
mod send_state;
mod sending;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::Instant;

use bytes::Bytes;
use rtc_sctp::{
    Association, AssociationHandle, DatagramEvent, Endpoint, EndpointConfig, Event, Payload,
    PayloadProtocolIdentifier as Protocol, ServerConfig, StreamEvent, TransportConfig,
};
use rtc_shared::TransportProtocol;

use super::dcep::{Message, Reliability};
use super::dtls_handshake::VIRTUAL_PEER;
use super::limits;
use super::sctp_filter::{PacketFilter, Verdict};
use super::sctp_previous_association::PreviousAssociation;
use crate::codec::{Channel, Channels};
use inherited_chunks::InheritedChunks;
use pending_init::PendingInit;
use renumbering::Renumbering;
pub(super) use send_state::SendState;
use send_state::SendTracker;

/// Events of the association.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum SctpEvent {
    Open(Channel),
    Closed(Channel),
    Data(Channel, Bytes),
    /// rtc-sctp panicked.
    Fault,
}

/// How the channels of a new association are opened.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ChannelStart {
    Client,
    Server,
    Negotiated,
}

impl ChannelStart {
    fn of(channels: &Channels) -> Self {
        match channels {
            Channels::OpenedByServer => Self::Server,
            Channels::Negotiated => Self::Negotiated,
            Channels::OpenedByClient | Channels::Existing(_) => Self::Client,
        }
    }
}

/// State of one data channel; its key is the SCTP stream.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub(super) struct ChannelState {
    /// `None` for a label that LiveKit does not define, and for a second channel with the same label.
    pub(super) channel: Option<Channel>,
    /// The label is not one of LiveKit's. Older nodes could not read [`Channel::Custom`] in `channel`.
    #[serde(default)]
    pub(super) is_custom: bool,
    pub(super) reliability: Reliability,
    pub(super) open: bool,
}

impl ChannelState {
    /// One of LiveKit's channels.
    fn of(channel: Channel, open: bool) -> Self {
        Self { channel: Some(channel), is_custom: false, reliability: Reliability::of(channel), open }
    }
}

/// The SCTP part of a transport.
pub(super) struct Sctp {
    endpoint: Endpoint,
    association: Option<(AssociationHandle, Association)>,
    filter: PacketFilter,
    sent: SendTracker,
    /// Present if the association continues that of a former host.
    renumbering: Option<Box<Renumbering>>,
    /// Present until the client has acknowledged what the former host sent.
    inherited: Option<Box<InheritedChunks>>,
    /// The association is established.
    up: bool,
    /// The server restarts the client's association, and ignores the client's INITs until that is done.
    restarting: bool,
    /// The client kept an association from an earlier connection: restart it after the DTLS handshake.
    restart_after_dtls: bool,
    /// The server opens LiveKit's channels once the association is up.
    channel_start: ChannelStart,
    channels: BTreeMap<u16, ChannelState>,
    /// The client's INIT, until the association is up.
    pending_init: Option<PendingInit>,
    /// Streams that may have unread messages; rtc-sctp reports readability only once.
    readable: BTreeSet<u16>,
    /// The associations before a restart, whose messages may still arrive. After moves in quick succession there are several.
    previous: Vec<PreviousAssociation>,
    /// Time of the client's latest DATA chunk.
    last_data_at: Option<Instant>,
    /// Time at which a migrated association restarts, unless all missing messages arrive earlier.
    restart_at: Option<Instant>,
    /// Present if the association is restarted from a checkpoint.
    takeover: Option<restart::TakeoverWait>,
    /// The association has restarted since the last checkpoint, which lacks its tags.
    pub(super) outdates_checkpoint: bool,
    /// Until this time, the client may lose messages after the ones that arrive.
    outage_until: Option<Instant>,
    /// The SACK for a previous association that is about to be sent.
    previous_sack: Option<Bytes>,
    /// Messages that wait for a restart or for `inherited`, with their streams.
    queued: VecDeque<(u16, Bytes)>,
    queued_bytes: usize,
    /// Limit of the receive window in bytes; `None` while the client's DATA chunks are refused.
    pub(super) receive_window: Option<usize>,
    /// Usable bytes of the window in the client's latest SACK, if it is small.
    small_window: Option<u32>,
    /// Whether the client's latest SACK reports lost chunks before acknowledged ones.
    pub(super) has_gaps: bool,
    events: VecDeque<SctpEvent>,
    /// Number of ignored packets and messages.
    pub(super) dropped: u64,
}

impl std::fmt::Debug for Sctp {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Sctp").field("up", &self.up).field("channels", &self.channels).finish_non_exhaustive()
    }
}

fn transport_config() -> TransportConfig {
    TransportConfig::default().with_max_message_size(limits::MAX_MESSAGE as u32)
}

fn endpoint() -> Endpoint {
    let server = ServerConfig::new(transport_config());
    let config = Arc::new(EndpointConfig::default());
    Endpoint::new(VIRTUAL_PEER, TransportProtocol::UDP, config, Some(Arc::new(server)))
}

impl Sctp {
    pub(super) fn new(channels: &Channels) -> Self {
        let mut sctp = Self::waiting_for_init(ChannelStart::of(channels));
        if let Channels::Existing(channels) = channels {
            sctp.restore_channels(channels);
        }
        sctp
    }

    /// Creates an association that waits for the client's INIT.
    fn waiting_for_init(channel_start: ChannelStart) -> Self {
        Self {
            endpoint: endpoint(),
            association: None,
            filter: PacketFilter::default(),
            sent: SendTracker::default(),
            renumbering: None,
            inherited: None,
            up: false,
            restarting: false,
            restart_after_dtls: false,
            previous: Vec::new(),
            last_data_at: None,
            restart_at: None,
            takeover: None,
            outdates_checkpoint: false,
            outage_until: None,
            previous_sack: None,
            channel_start,
            channels: BTreeMap::new(),
            pending_init: None,
            readable: BTreeSet::new(),
            queued: VecDeque::new(),
            queued_bytes: 0,
            receive_window: Some(usize::MAX),
            small_window: None,
            has_gaps: false,
            events: VecDeque::new(),
            dropped: 0,
        }
    }

    /// Restarts an association that the client kept from an earlier connection, and reports its channels as open.
    /// Messages sent on them wait for the restart. Call it only after the DTLS handshake; further calls do nothing.
    pub(super) fn restart_kept_association(&mut self, now: Instant) {
        if std::mem::take(&mut self.restart_after_dtls) {
            self.connect(now);
            let known = self.channels.values().filter_map(|state| state.channel);
            self.events.extend(known.map(SctpEvent::Open));
        }
    }

    /// Data channels for an export; `None` if the association is not up.
    pub(super) fn export(&self) -> Option<BTreeMap<u16, ChannelState>> {
        (self.up || self.restarting).then(|| self.channels.clone())
    }

    /// Handles one SCTP packet.
    pub(super) fn handle(&mut self, now: Instant, mut packet: Vec<u8>) {
        if self.receive_from_previous(now, &packet) {
            return;
        }
        if self.receive_window.is_none() && packet::has_data(&packet) {
            // Without an acknowledgement, the client retransmits it.
            return;
        }

        if self.up && !self.filter.owns(&packet) && !packet::is_abort(&packet) {
            // A late packet of an earlier association must not count as progress of this one.
            self.dropped += 1;
            return;
        }

        let verdict = self.filter.check(&packet);
        if verdict == Verdict::Pass && packet::has_data(&packet) {
            self.last_data_at = Some(now);
        }

        match verdict {
            Verdict::Drop => {
                self.dropped += 1;
                return;
            }
            Verdict::Aborted => return self.reset(self.channel_start),
            Verdict::PassInit(_) if self.up || self.restarting => {
                self.dropped += 1;
                return;
            }
            // rtc-sctp creates a new association for every INIT, also for a retransmission. The client would continue
            // with the first INIT ACK, whose association no longer exists.
            Verdict::PassInit(tag)
                if self.pending_init.as_mut().is_some_and(|pending_init| pending_init.record_init(tag)) =>
            {
                return;
            }
            Verdict::PassInit(tag) => {
                self.pending_init = Some(PendingInit::new(tag));
                self.endpoint = endpoint();
                self.association = None;
                self.readable.clear();
            }
            Verdict::Pass => {
                self.has_gaps = super::sctp_filter::reports_gaps(&packet).unwrap_or(self.has_gaps);
                receive_window::halve_if_small(&mut packet, &mut self.small_window);
                self.sent.record_received(&packet);
                if let Some(renumbering) = &mut self.renumbering {
                    renumbering.incoming(&mut packet);
                }
            }
        }

        self.catch_panics(|sctp| {
            sctp.pass_to_association(now, packet);
            if sctp.inherited.take_if(|inherited| inherited.is_acknowledged(&sctp.sent.state)).is_some() {
                sctp.write_queued(now);
            }
            sctp.handle_events(now);
        });
    }

    fn pass_to_association(&mut self, now: Instant, packet: Vec<u8>) {
        match self.endpoint.handle(now, VIRTUAL_PEER, None, Bytes::from(packet)) {
            Some((handle, DatagramEvent::NewAssociation(association))) => {
                self.association = Some((handle, association));
            }
            Some((handle, DatagramEvent::AssociationEvent(event))) => {
                if let Some((own, association)) = &mut self.association
                    && *own == handle
                {
                    association.handle_event(event);
                }
            }
            _ => self.dropped += 1,
        }
    }

    /// Runs rtc-sctp code. A panic in it closes the association and is reported as [`SctpEvent::Fault`].
    fn catch_panics(&mut self, work: impl FnOnce(&mut Self)) {
        let result = catch_unwind(AssertUnwindSafe(|| work(self)));
        if result.is_err() {
            self.reset(ChannelStart::Client);
            self.events.push_back(SctpEvent::Fault);
        } else if self.association.as_ref().is_some_and(|(_, association)| association.is_closed()) && self.up {
            self.reset(self.channel_start);
        }
    }

    /// Drops the association and closes its channels. The client may start a new one.
    fn reset(&mut self, channel_start: ChannelStart) {
        let channels = std::mem::take(&mut self.channels);
        let events = std::mem::take(&mut self.events);
        *self = Self { events, dropped: self.dropped, ..Self::waiting_for_init(channel_start) };
        for state in channels.into_values().filter(|state| state.open) {
            self.events.extend(state.channel.map(SctpEvent::Closed));
        }
    }

    fn handle_events(&mut self, now: Instant) {
        while let Some(event) = self.association.as_mut().and_then(|(_, association)| association.poll()) {
            match event {
                Event::Connected => self.connected(now),
                Event::Stream(StreamEvent::Readable { id } | StreamEvent::Opened { id }) => {
                    self.readable.insert(id);
                }
                Event::AssociationLost { id, .. } => self.close_stream(id),
                Event::HandshakeFailed { .. } => {
                    self.dropped += 1;
                    if self.restarting {
                        // The client has no association to restart, but may start one itself.
                        return self.reset(self.channel_start);
                    }
                }
                _ => {}
            }
        }

        while let Some((handle, event)) = self
            .association
            .as_mut()
            .and_then(|(handle, association)| association.poll_endpoint_event().map(|event| (*handle, event)))
        {
            self.endpoint.handle_event(handle, event);
        }

        // Messages can overtake the COOKIE ACK that ends a restart. An export counts them as delivered.
        if self.up || self.restarting {
            self.read_streams(now);
        }
    }

    fn connected(&mut self, now: Instant) {
        self.up = true;
        self.pending_init = None;
        let restarted = std::mem::take(&mut self.restarting);
        if restarted {
            self.outdates_checkpoint = true;
            self.finish_previous();
            for (id, state) in self.channels.clone() {
                self.open_stream(id, state.reliability);
            }
            self.write_queued(now);
        } else {
            self.start_channels(now);
        }
    }

    /// Opens the channels that the client does not open.
    fn start_channels(&mut self, now: Instant) {
        let is_negotiated = self.channel_start == ChannelStart::Negotiated;
        let streams = match self.channel_start {
            ChannelStart::Client => return,
            ChannelStart::Server => Channels::SERVER_STREAMS,
            ChannelStart::Negotiated => [100, 101, 102],
        };

        for (channel, id) in Channel::ALL.into_iter().zip(streams) {
            let reliability = Reliability::of(channel);
            self.open_stream(id, reliability);
            if is_negotiated {
                self.events.push_back(SctpEvent::Open(channel));
            } else {
                let open = Message::Open { reliability, label: channel.label().as_bytes() };
                self.write(now, id, &Bytes::from(open.write()), Protocol::Dcep);
            }
            self.channels.insert(id, ChannelState::of(channel, is_negotiated));
        }
    }

    fn read_streams(&mut self, now: Instant) {
        for _ in 0..limits::MAX_MESSAGES_PER_TURN {
            let Some(id) = self.readable.first().copied() else { return };
            let Some((_, association)) = &mut self.association else { return };
            let message = association.stream(id).and_then(|mut stream| stream.read_sctp());
            let Ok(Some(message)) = message else {
                self.readable.remove(&id);
                continue;
            };

            let protocol = message.ppi;
            match message.to_payload(limits::MAX_MESSAGE) {
                Ok(payload) if protocol == Protocol::Dcep => self.receive_dcep(now, id, &payload),
                Ok(payload) => self.receive_data(id, payload.freeze(), protocol),
                Err(_) => self.dropped += 1,
            }
        }
    }

    pub(super) fn poll_event(&mut self) -> Option<SctpEvent> {
        self.events.pop_front()
    }

    /// Returns the packets to send over DTLS.
    pub(super) fn poll_transmit(&mut self, now: Instant, out: &mut Vec<Bytes>) {
        let sack = self.previous_sack.take().zip(self.receive_window);
        out.extend(sack.map(|(packet, window)| receive_window::limit(packet, window)));

        if let Some(inherited) = &mut self.inherited {
            inherited.poll_transmit(now, &self.sent.state, out);
        }

        self.catch_panics(|sctp| {
            let Some((_, association)) = &mut sctp.association else { return };
            while let Some(transmit) = association.poll_transmit(now) {
                let Payload::RawEncode(packets) = transmit.message else { continue };
                for mut packet in packets {
                    if let Some(renumbering) = &mut sctp.renumbering {
                        let mut translated = Vec::from(packet);
                        renumbering.outgoing(&mut translated);
                        packet = translated.into();
                    }
                    sctp.sent.record_sent(&packet);
                    out.push(receive_window::limit(packet, sctp.receive_window.unwrap_or(0)));
                }
            }

            if sctp.restarting {
                out.iter().for_each(|packet| sctp.filter.record_sent(packet));
            }
            if let Some((packet, window)) = out.last_mut().zip(sctp.small_window) {
                receive_window::request_sack(packet, window);
            }
            if let Some(pending_init) = &mut sctp.pending_init {
                pending_init.resend_init_ack(out);
            }
        });
    }

    pub(super) fn poll_timeout(&self) -> Option<Instant> {
        let association = self.association.as_ref().and_then(|(_, association)| association.poll_timeout());
        let inherited = self.inherited.as_ref().and_then(|inherited| inherited.poll_timeout());
        [association, inherited, self.restart_at].into_iter().flatten().min()
    }

    pub(super) fn handle_timeout(&mut self, now: Instant) {
        if self.restart_at.is_some_and(|at| at <= now) {
            self.connect(now);
        }
        if let Some(inherited) = &mut self.inherited {
            inherited.handle_timeout(now);
        }

        if self.poll_timeout().is_some_and(|at| at <= now) {
            self.catch_panics(|sctp| {
                if let Some((_, association)) = &mut sctp.association {
                    association.handle_timeout(now);
                }
                sctp.handle_events(now);
            });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn few_lossy_messages_wait_for_a_client_with_a_small_window() {
        let mut sctp = Sctp::new(&Channels::Existing(vec![(3, Channel::Lossy)]));
        sctp.small_window = Some(750);
        let now = crate::transport::test_client::start();
        assert_eq!((0..99).map(|_| sctp.send(now, Channel::Lossy, &[0; 1_024])).filter(Result::is_ok).count(), 16);
    }

    #[test]
    fn panic_in_rtc_sctp_is_reported_as_a_fault() {
        let mut sctp = Sctp::new(&Channels::OpenedByClient);
        sctp.channels.insert(0, ChannelState::of(Channel::Reliable, true));
        sctp.catch_panics(|_| panic!("a panic like one in rtc-sctp"));
        assert_eq!(sctp.poll_event(), Some(SctpEvent::Closed(Channel::Reliable)));
        assert_eq!(sctp.poll_event(), Some(SctpEvent::Fault));
        assert!(sctp.export().is_none() && sctp.poll_timeout().is_none());
    }
}
