//! Restart of a migrated SCTP association by the new host, without losing or repeating messages of the client.

use std::collections::BTreeMap;
use std::time::Instant;

use rtc_sctp::{ClientConfig, PayloadProtocolIdentifier as Protocol};

use super::{ChannelStart, ChannelState, Sctp, transport_config};
use crate::transport::dtls_handshake::VIRTUAL_PEER;
use crate::transport::limits;
use crate::transport::sctp_filter::PacketFilter;
use crate::transport::sctp_previous_association::{self as previous_association, PreviousAssociation};

impl Sctp {
    /// Continues with the data channels of an exported association. A new INIT restarts the association; the client
    /// keeps its channels (RFC 9260 §5.2.4.1), but drops its unacknowledged messages. Therefore the INIT waits until
    /// they have arrived, or for [`PreviousAssociation::restart_delay`].
    pub(in super::super) fn import(
        channels: BTreeMap<u16, ChannelState>,
        previous: Option<PreviousAssociation>,
        now: Instant,
    ) -> Self {
        let mut sctp = Self {
            channels,
            previous,
            restarting: true,
            filter: PacketFilter::initiating(),
            ..Self::waiting_for_init(ChannelStart::Client)
        };

        let missing = sctp.previous.as_ref().map(PreviousAssociation::restart_delay).unwrap_or_default();
        if missing.is_zero() {
            sctp.connect(now);
        } else {
            sctp.restart_at = Some(now + missing);
        }

        sctp
    }

    pub(super) fn connect(&mut self, now: Instant) {
        self.restart_at = None;
        self.association = self.endpoint.connect(now, ClientConfig::new(transport_config()), VIRTUAL_PEER).ok();
    }

    /// Returns the receive state of the association, for an export.
    pub(in super::super) fn export_previous(&self, now: Instant) -> Option<PreviousAssociation> {
        let mut previous = if self.restarting { self.previous.clone() } else { self.filter.progress() }?;
        previous.last_data_age = self.last_data_at.map(|at| now.saturating_duration_since(at));
        Some(previous)
    }

    /// Handles a packet of the previous association, and delivers its messages. Returns false if the packet belongs to
    /// another association. These messages are not acknowledged: the client drops them with the association.
    pub(super) fn receive_from_previous(&mut self, now: Instant, packet: &[u8]) -> bool {
        let Some(previous) = self.previous.as_mut().filter(|previous| previous.owns(packet)) else { return false };
        let was_complete = previous.is_complete();
        let messages = previous.receive(packet);
        let is_complete = previous.is_complete();
        self.deliver_from_previous(messages);

        if previous_association::has_data(packet) {
            self.last_data_at = Some(now);
            match self.restart_at {
                Some(_) if is_complete => self.connect(now),
                Some(_) if was_complete => self.restart_at = Some(now + limits::GAP_WAIT),
                _ => {}
            }
        }

        true
    }

    pub(super) fn deliver_from_previous(&mut self, messages: Vec<previous_association::Message>) {
        for message in messages {
            if self.channels.contains_key(&message.stream) {
                self.receive_data(message.stream, message.payload.into(), Protocol::from(message.protocol));
            }
        }
    }
}
