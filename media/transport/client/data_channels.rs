//! Data channels of a client, on the `rtc-sctp` crate. The SCTP association outlives its DTLS session. When another
//! server takes the room over, it restarts the association, and the channels stay open, as in browsers.

use crate::transport::dcep::{Message, Reliability};
use crate::transport::dtls_handshake::VIRTUAL_PEER;
use bytes::Bytes;
use rtc_sctp::{
    Association, AssociationHandle, ClientConfig, DatagramEvent, Endpoint, EndpointConfig, Event, Payload,
    PayloadProtocolIdentifier as Protocol, ServerConfig, StreamEvent,
};
use rtc_shared::TransportProtocol;
use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Instant;

/// Longest received message, bytes.
const MESSAGE_BYTES_MAX: usize = 256 << 10;
/// Messages that are queued until the association is up; beyond this the oldest is dropped.
const QUEUE_MAX: usize = 1_000;

/// Streams and labels of the channels that every LiveKit client opens, the reliable one first. A DTLS client takes even streams (RFC 8832 §6).
pub const CHANNELS: [(u16, &str); 2] = [(0, "_reliable"), (2, "_lossy")];

/// All data channels of one client.
pub(super) struct DataChannels {
    endpoint: Endpoint,
    association: Option<(AssociationHandle, Association)>,
    is_up: bool,
    was_opened: bool,
    readable: BTreeSet<u16>,
    queue: VecDeque<Vec<u8>>,
    /// The association has come up since this flag was last reset.
    pub(super) has_opened: bool,
    pub(super) out: Vec<Bytes>,
}

impl DataChannels {
    pub(super) fn new() -> Self {
        let server = Some(Arc::new(ServerConfig::default()));
        Self {
            endpoint: Endpoint::new(VIRTUAL_PEER, TransportProtocol::UDP, Arc::new(EndpointConfig::default()), server),
            association: None,
            is_up: false,
            was_opened: false,
            readable: BTreeSet::new(),
            queue: VecDeque::new(),
            has_opened: false,
            out: Vec::new(),
        }
    }

    /// Opens the association; DTLS has to be connected.
    pub(super) fn start(&mut self, now: Instant) {
        if self.association.is_none() {
            self.association = self.endpoint.connect(now, ClientConfig::default(), VIRTUAL_PEER).ok();
        }
        self.collect_packets(now);
    }

    /// Handles one SCTP packet; returns the messages received on the channels.
    pub(super) fn handle(&mut self, now: Instant, packet: Bytes) -> Vec<Bytes> {
        match self.endpoint.handle(now, VIRTUAL_PEER, None, packet) {
            Some((handle, DatagramEvent::NewAssociation(association))) => {
                self.association = Some((handle, association));
                self.is_up = false;
                self.readable.clear();
            }
            Some((handle, DatagramEvent::AssociationEvent(event))) => {
                if let Some((own, association)) = &mut self.association
                    && *own == handle
                {
                    association.handle_event(event);
                }
            }
            _ => {}
        }

        let messages = self.take_events(now);
        self.collect_packets(now);
        messages
    }

    /// Sends a message on the reliable channel, or queues it until the association is up.
    pub(super) fn send(&mut self, now: Instant, message: Vec<u8>) {
        if self.queue.len() >= QUEUE_MAX {
            self.queue.pop_front();
        }
        self.queue.push_back(message);
        self.send_queued(now);
        self.collect_packets(now);
    }

    pub(super) fn handle_timeout(&mut self, now: Instant) -> Vec<Bytes> {
        let Some((_, association)) = &mut self.association else { return Vec::new() };
        if association.poll_timeout().is_none_or(|at| at > now) {
            return Vec::new();
        }
        association.handle_timeout(now);
        let messages = self.take_events(now);
        self.collect_packets(now);
        messages
    }

    /// Processes the events of the association, and returns the messages received on the channels.
    fn take_events(&mut self, now: Instant) -> Vec<Bytes> {
        let mut is_connected = false;
        while let Some(event) = self.association.as_mut().and_then(|(_, association)| association.poll()) {
            match event {
                Event::Connected => is_connected = true,
                Event::Stream(StreamEvent::Readable { id } | StreamEvent::Opened { id }) => {
                    self.readable.insert(id);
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

        if is_connected {
            self.open_channels(now);
        }
        self.read()
    }

    /// Handles a new association. Only the first one announces the channels to the server; after a restart by another
    /// server they are still open.
    fn open_channels(&mut self, now: Instant) {
        self.is_up = true;
        self.has_opened = true;
        let is_first = !std::mem::replace(&mut self.was_opened, true);
        let Some((_, association)) = &mut self.association else { return };

        for ((id, label), reliability) in CHANNELS.into_iter().zip([Reliability::RELIABLE, Reliability::LOSSY]) {
            if association.stream(id).is_err() {
                // Fails only for a stream that exists already.
                let _ = association.open_stream(id, Protocol::Binary);
            }

            let Ok(mut stream) = association.stream(id) else { continue };
            if is_first {
                let _ = stream.write_with_ppi(
                    now,
                    &Message::Open { reliability, label: label.as_bytes() }.write(),
                    Protocol::Dcep,
                );
            }

            let (unordered, kind, value) = reliability.parameters();
            let _ = stream.set_reliability_params(unordered, kind, value);
        }

        self.send_queued(now);
    }

    fn send_queued(&mut self, now: Instant) {
        let Some((_, association)) = self.association.as_mut() else { return };
        if !self.is_up {
            return;
        }
        let Ok(mut stream) = association.stream(CHANNELS[0].0) else { return };

        while let Some(message) = self.queue.pop_front() {
            if stream.write_with_ppi(now, &message, Protocol::Binary).is_err() {
                self.queue.push_front(message);
                return;
            }
        }
    }

    fn read(&mut self) -> Vec<Bytes> {
        let mut messages = Vec::new();
        let Some((_, association)) = &mut self.association else { return messages };
        for id in std::mem::take(&mut self.readable) {
            let Ok(mut stream) = association.stream(id) else { continue };
            while let Ok(Some(message)) = stream.read_sctp() {
                let is_data = message.ppi == Protocol::Binary;
                if let Some(payload) = message.to_payload(MESSAGE_BYTES_MAX).ok()
                    && is_data
                {
                    messages.push(payload.freeze());
                }
            }
        }

        messages
    }

    fn collect_packets(&mut self, now: Instant) {
        let Some((_, association)) = &mut self.association else { return };
        while let Some(transmit) = association.poll_transmit(now) {
            if let Payload::RawEncode(packets) = transmit.message {
                self.out.extend(packets);
            }
        }
    }
}
