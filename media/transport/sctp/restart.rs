//! Restart of an SCTP association that the new host cannot continue, such as that of a checkpoint. The client's last messages are
//! received once.

use std::collections::BTreeMap;
use std::time::Instant;

use rtc_sctp::{ClientConfig, PayloadProtocolIdentifier as Protocol};

use super::{ChannelStart, ChannelState, Sctp, packet, receive_window, transport_config};
use crate::transport::dtls_handshake::VIRTUAL_PEER;
use crate::transport::limits;
use crate::transport::sctp_filter::PacketFilter;
use crate::transport::sctp_previous_association::{self as previous_association, PreviousAssociation};

/// The wait for the messages that a client has sent to a silent host. It retransmits only one packet at first, and the others
/// once that is acknowledged.
#[derive(Debug, Default)]
pub(super) struct TakeoverWait {
    /// Latest time of the restart, from the client's first message on.
    until: Option<Instant>,
}

impl TakeoverWait {
    /// Returns the time of the restart. `is_complete`: no chunk is missing before the one that has arrived.
    fn data_received(&mut self, is_complete: bool, now: Instant) -> Instant {
        let until = self.until.get_or_insert(now + limits::TAKEOVER_WAIT);
        if !is_complete {
            return *until;
        }

        *until = (*until).min(now + limits::BACKLOG_WAIT);
        (*until).min(now + limits::BACKLOG_QUIET)
    }
}

impl Sctp {
    /// Continues with the data channels of an exported association. A new INIT restarts the association; the client
    /// keeps its channels (RFC 9260 §5.2.4.1), but drops its unacknowledged messages. Therefore the INIT waits until
    /// they have arrived, or for [`PreviousAssociation::restart_delay`].
    pub(in super::super) fn restarted(
        channels: BTreeMap<u16, ChannelState>,
        previous: Vec<PreviousAssociation>,
        now: Instant,
    ) -> Self {
        let last_data_age = previous.iter().filter_map(|previous| previous.last_data_age).min();
        let is_takeover = previous.iter().any(|previous| previous.is_outdated);
        let mut sctp = Self {
            channels,
            takeover: is_takeover.then(TakeoverWait::default),
            last_data_at: last_data_age.and_then(|age| now.checked_sub(age)),
            previous,
            restarting: true,
            filter: PacketFilter::initiating(),
            ..Self::waiting_for_init(ChannelStart::Client)
        };

        let missing = sctp.previous.iter().map(PreviousAssociation::restart_delay).max().unwrap_or_default();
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

    /// Delays a restart, here or at the next host, for a client that has sent messages and may lose its next ones.
    pub(in super::super) fn expect_outage(&mut self, now: Instant) {
        self.outage_until = Some(now + limits::OUTAGE);
        self.last_data_at = self.last_data_at.and(Some(now));
        self.restart_at = self.restart_at.map(|at| at.max(now + limits::GAP_WAIT));
    }

    /// Delivers the messages that wait for missing ones of previous associations, on which the client sends nothing more.
    pub(super) fn finish_previous(&mut self) {
        let waiting = self.previous.iter_mut().flat_map(PreviousAssociation::finish).collect();
        self.deliver_from_previous(waiting);
    }

    /// Returns the receive state of every association on which the client's messages may be on their way, for an export. The first
    /// is the one that the client is known to use. During a restart it may have accepted the new one already.
    pub(in super::super) fn export_previous(&self, now: Instant) -> Vec<PreviousAssociation> {
        let mut all = self.previous.clone();
        if let Some(own) = self.filter.progress() {
            all.insert(usize::from(self.restarting).min(all.len()), own);
        }

        all.truncate(limits::MAX_PREVIOUS_ASSOCIATIONS);
        for previous in &mut all {
            previous.last_data_age = self.last_data_at.map(|at| now.saturating_duration_since(at));
        }
        all
    }

    /// Handles a packet of the previous association, and delivers its messages. Returns false if the packet belongs to
    /// another association.
    pub(super) fn receive_from_previous(&mut self, now: Instant, packet: &[u8]) -> bool {
        let known = self.previous.iter().position(|previous| previous.owns(packet));
        let Some(index) = known.or_else(|| self.discover_previous(packet)) else { return false };
        let was_complete = self.previous.iter().all(PreviousAssociation::is_complete);
        let messages = self.previous[index].receive(packet);
        let is_complete = self.previous.iter().all(PreviousAssociation::is_complete);
        self.deliver_from_previous(messages);

        if packet::has_data(packet) {
            self.last_data_at = Some(now);
            // Without acknowledgements the client's timeout doubles, and after a few quick moves it outlasts the wait.
            if self.restart_at.is_some() {
                let previous = &self.previous[index];
                let sack = |tag| receive_window::sack(packet, tag, previous.highest_tsn);
                self.previous_sack = previous.client_tag.and_then(sack);
            }

            match self.restart_at {
                Some(_) if let Some(takeover) = &mut self.takeover => {
                    self.restart_at = Some(takeover.data_received(is_complete, now)).max(self.outage_until);
                }
                Some(_) if is_complete && self.outage_until.is_some_and(|until| now < until) => {}
                Some(_) if is_complete => self.connect(now),
                Some(_) if was_complete => self.restart_at = Some(now + limits::GAP_WAIT),
                _ => {}
            }
        }

        true
    }

    /// Adds an association that the former host has opened after its checkpoint. Returns its index.
    fn discover_previous(&mut self, packet: &[u8]) -> Option<usize> {
        if self.takeover.is_none() || self.restart_at.is_none() {
            return None;
        }

        self.previous.insert(0, PreviousAssociation::discovered(packet)?);
        self.previous.truncate(limits::MAX_PREVIOUS_ASSOCIATIONS);
        Some(0)
    }

    fn deliver_from_previous(&mut self, messages: Vec<previous_association::Message>) {
        for message in messages {
            if self.channels.contains_key(&message.stream) {
                self.receive_data(message.stream, message.payload.into(), Protocol::from(message.protocol));
            }
        }
    }
}
