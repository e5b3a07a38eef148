//! Messages to the client: their limits, and their queue while the association cannot take them.

use std::time::Instant;

use bytes::Bytes;
use rtc_sctp::PayloadProtocolIdentifier as Protocol;

use super::Sctp;
use crate::codec::Channel;
use crate::transport::dcep::Reliability;
use crate::transport::error::SendDataError;
use crate::transport::limits;

impl Sctp {
    /// Bytes of a channel that the client has not acknowledged; `None` if the channel is not open.
    pub(in crate::transport) fn buffered_amount(&mut self, channel: Channel) -> Option<usize> {
        let (id, _) = self.stream_of(channel).filter(|(_, state)| state.open)?;
        let is_writable = self.up && !self.holds_messages();
        match &mut self.association {
            Some((_, association)) if is_writable => {
                association.stream(id).and_then(|stream| stream.buffered_amount()).ok()
            }
            _ => Some(self.queued_bytes),
        }
    }

    /// Sends one binary message.
    pub(in crate::transport) fn send(
        &mut self,
        now: Instant,
        channel: Channel,
        payload: &[u8],
    ) -> Result<(), SendDataError> {
        if payload.len() > limits::MAX_MESSAGE {
            return Err(SendDataError::TooLarge { size: payload.len() });
        }

        let (id, state) =
            self.stream_of(channel).filter(|(_, state)| state.open).ok_or(SendDataError::NotOpen(channel))?;
        let reliable = state.reliability == Reliability::RELIABLE;
        let limit = match (reliable, self.small_window) {
            (true, _) => limits::RELIABLE_BUFFER,
            (false, None) => limits::LOSSY_BUFFER,
            (false, Some(_)) => limits::SLOW_LOSSY_BUFFER.max(payload.len()),
        };

        let waiting = self.buffered_amount(channel).ok_or(SendDataError::NotOpen(channel))?;
        if waiting + payload.len() > limit {
            return Err(SendDataError::Full { channel, limit });
        }

        if !self.up || self.holds_messages() {
            self.queued_bytes += payload.len();
            self.queued.push_back((id, Bytes::copy_from_slice(payload)));
            return Ok(());
        }

        let message = Bytes::copy_from_slice(payload);
        let mut sent = false;
        self.catch_panics(|sctp| sent = sctp.write_message(now, id, &message));
        if sent { Ok(()) } else { Err(SendDataError::Refused) }
    }

    /// Whether new messages wait for a restart, or for the acknowledgement of inherited chunks. rtc-sctp does not know those
    /// chunks, and would skip them with a FORWARD-TSN for a lossy message.
    pub(in crate::transport) const fn holds_messages(&self) -> bool {
        self.restarting || self.inherited.is_some()
    }

    pub(super) fn write_queued(&mut self, now: Instant) {
        for (id, message) in std::mem::take(&mut self.queued) {
            self.write_message(now, id, &message);
        }
        self.queued_bytes = 0;
    }

    pub(super) fn write(&mut self, now: Instant, id: u16, message: &Bytes, protocol: Protocol) -> bool {
        let Some((_, association)) = &mut self.association else { return false };
        association.stream(id).is_ok_and(|mut stream| stream.write_chunk_with_ppi(now, message, protocol).is_ok())
    }

    /// Writes a message. SCTP has no empty messages: they are one byte with another protocol identifier (RFC 8831
    /// §6.6).
    pub(super) fn write_message(&mut self, now: Instant, id: u16, message: &Bytes) -> bool {
        if message.is_empty() {
            return self.write(now, id, &Bytes::from_static(&[0]), Protocol::BinaryEmpty);
        }
        self.write(now, id, message, Protocol::Binary)
    }
}
