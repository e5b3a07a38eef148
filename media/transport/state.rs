//! Export and import of a transport: the state with which another worker, process or node continues the connection. It
//! contains keys.

use std::collections::BTreeMap;
use std::time::Instant;

use super::dtls::{Dtls, Session};
use super::dtls_record::{RecordLayer, SEQUENCE_LIMIT, Secrets};
use super::error::ImportError;
use super::ice::{Ice, IceState};
use super::replay_window::ReplayWindow;
use super::sctp::{ChannelState, Sctp, SendState};
use super::sctp_previous_association::PreviousAssociation;
use super::srtp::{INDEX_LIMIT, Sources, Srtp, SrtpProfile};
use super::{Transport, limits, srtp_keys};
use crate::codec::Channels;
use crate::reservation::Reservation;

/// Version of [`TransportState`] that this code writes and reads.
pub const STATE_VERSION: u16 = 1;

/// State of one transport. The indices of outgoing RTP are not part of it; `SubscriptionState` has them.
#[derive(Clone, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct TransportState {
    pub(super) version: u16,
    pub(super) ice: IceState,
    pub(super) fingerprint: String,
    pub(super) secrets: Secrets,
    pub(super) profile: SrtpProfile,
    pub(super) next_record: u64,
    pub(super) record_window: ReplayWindow,
    pub(super) rtp_sources: Sources,
    pub(super) rtcp_sources: Sources,
    pub(super) next_rtcp_index: u32,
    /// Open data channels by SCTP stream; `None` while the association is not up.
    pub(super) channels: Option<BTreeMap<u16, ChannelState>>,
    /// Progress of the client's SCTP association, whose messages may still arrive after the import.
    #[serde(rename = "inherited")]
    pub(super) previous_association: Option<PreviousAssociation>,
    /// The same for other associations of recent hosts.
    #[serde(default)]
    pub(super) other_associations: Vec<PreviousAssociation>,
    pub(super) opens_channels: bool,
    /// SRTCP indices that are left while a standby has a checkpoint, and DTLS record numbers.
    #[serde(default)]
    pub(super) reserved: Reservation,
    #[serde(default)]
    pub(super) reserved_records: Reservation,
    /// The sending half of `previous_association`. Without it the association restarts.
    #[serde(default)]
    pub(super) sent: Option<SendState>,
}

impl std::fmt::Debug for TransportState {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("TransportState")
            .field("version", &self.version)
            .field("next_record", &self.next_record)
            .field("next_rtcp_index", &self.next_rtcp_index)
            .finish_non_exhaustive()
    }
}

impl TransportState {
    /// Checks all conditions that the importing code relies on.
    pub(super) fn check(&self) -> Result<(), ImportError> {
        if self.version != STATE_VERSION {
            return Err(ImportError::Version { found: self.version, expected: STATE_VERSION });
        }

        let credentials = [Some(&self.ice.local), self.ice.previous.as_ref(), self.ice.remote.as_ref()];
        let short = |text: &str| !text.is_empty() && text.len() <= limits::MAX_ICE_CREDENTIAL;
        let checks = [
            ("master secret", self.secrets.master.len() == 48),
            ("record number", self.next_record <= SEQUENCE_LIMIT),
            ("record window", self.record_window.highest().is_none_or(|number| number < SEQUENCE_LIMIT)),
            ("rtp source table", self.rtp_sources.is_valid(INDEX_LIMIT)),
            ("rtcp source table", self.rtcp_sources.is_valid(1 << 31)),
            ("ice credential", credentials.into_iter().flatten().all(|one| short(&one.ufrag) && short(&one.pwd))),
            ("number of remote addresses", self.ice.remotes.len() <= limits::MAX_PATHS),
            ("number of associations", self.other_associations.len() < limits::MAX_PREVIOUS_ASSOCIATIONS),
            ("number of channels", self.channels.as_ref().is_none_or(|all| all.len() <= limits::MAX_CHANNELS)),
        ];

        match checks.into_iter().find(|(_, holds)| !holds) {
            Some((part, _)) => Err(ImportError::Invalid(part)),
            None => Ok(()),
        }
    }
}

impl Transport {
    /// Exports the state; `None` before the connection is established. After an export this transport must encrypt
    /// nothing more, unless [`Self::reserve_for_checkpoint`] turns the state into a checkpoint.
    #[must_use]
    pub fn export(&self, now: Instant) -> Option<TransportState> {
        let session = self.dtls.session()?;
        let srtp = self.srtp.as_ref()?;
        let mut associations = self.sctp.export_previous(now).into_iter();
        Some(TransportState {
            version: STATE_VERSION,
            ice: self.ice.export(),
            fingerprint: session.fingerprint.clone(),
            secrets: session.secrets.clone(),
            profile: session.profile,
            next_record: session.record.next_sequence,
            record_window: session.record.window.clone(),
            rtp_sources: srtp.rtp_sources.clone(),
            rtcp_sources: srtp.rtcp_sources.clone(),
            next_rtcp_index: srtp.next_rtcp_index,
            channels: self.sctp.export(),
            previous_association: associations.next(),
            other_associations: associations.collect(),
            opens_channels: self.channels == Channels::OpenedByServer,
            reserved: srtp.reserved,
            reserved_records: session.record.reserved,
            sent: self.sctp.export_sent(),
        })
    }

    /// Turns an exported state into a checkpoint, while this transport continues. The checkpoint's SRTCP indices and
    /// DTLS record numbers start behind ranges that stay reserved for this transport. Clients would drop records with
    /// numbers that they have received already.
    pub fn reserve_for_checkpoint(&mut self, checkpoint: &mut TransportState) {
        checkpoint.sent = None;
        self.sctp.outdates_checkpoint = false;
        if let (Some(srtp), Some(record)) = (&mut self.srtp, self.dtls.record_mut()) {
            checkpoint.next_rtcp_index = checkpoint.next_rtcp_index.saturating_add(limits::RESERVED_PACKETS);
            checkpoint.next_record = checkpoint.next_record.saturating_add(limits::RESERVED_PACKETS.into());
            (checkpoint.reserved, checkpoint.reserved_records) = Default::default();
            for previous in checkpoint.previous_association.iter_mut().chain(&mut checkpoint.other_associations) {
                previous.drop_out_of_order();
            }
            srtp.reserved.reserve_until(checkpoint.next_rtcp_index.into());
            record.reserved.reserve_until(checkpoint.next_record);
        }
    }

    /// Extends the reserved ranges up to the latest checkpoint, once the standby has replaced all earlier ones.
    pub fn extend_reservation(&mut self) {
        if let (Some(srtp), Some(record)) = (&mut self.srtp, self.dtls.record_mut()) {
            srtp.reserved.extend();
            record.reserved.extend();
        }
    }

    /// Ends the reservations, once no node has a checkpoint of this transport.
    pub fn clear_reservation(&mut self) {
        if let (Some(srtp), Some(record)) = (&mut self.srtp, self.dtls.record_mut()) {
            srtp.reserved.clear();
            record.reserved.clear();
        }
    }

    /// Whether half of a reserved range is used, or SCTP has restarted since the last checkpoint.
    #[must_use]
    pub fn needs_checkpoint(&self) -> bool {
        let half = u64::from(limits::RESERVED_PACKETS / 2);
        let srtcp = self.srtp.as_ref().is_some_and(|srtp| srtp.reserved.is_low(srtp.next_rtcp_index.into(), half));
        let record = self.dtls.session().map(|session| &session.record);
        let records = record.is_some_and(|record| record.reserved.is_low(record.next_sequence, half));
        srtcp || records || self.sctp.outdates_checkpoint
    }

    /// Number of decrypted SRTP packets. The rollover counters in a checkpoint are valid for the next 2¹⁵ packets of
    /// each source.
    #[must_use]
    pub fn packets_decrypted(&self) -> u64 {
        self.srtp.as_ref().map_or(0, |srtp| srtp.rtp_sources.decrypted())
    }

    /// Continues an exported connection. It has no path until the client sends a check, or [`Self::redirect_peer`]
    /// succeeds.
    pub fn import(state: TransportState, now: Instant) -> Result<Self, ImportError> {
        state.check()?;
        let mut record = RecordLayer::new(&state.secrets, state.next_record, state.record_window);
        record.reserved = state.reserved_records;

        let keys = srtp_keys(&state.secrets, state.profile).ok_or(ImportError::Invalid("keying material"))?;
        let mut srtp = Srtp::new(keys);
        srtp.rtp_sources = state.rtp_sources;
        srtp.rtcp_sources = state.rtcp_sources;
        srtp.next_rtcp_index = state.next_rtcp_index;
        srtp.reserved = state.reserved;

        let session = Session::new(state.secrets, state.profile, state.fingerprint, record);
        let channels = if state.opens_channels { Channels::OpenedByServer } else { Channels::OpenedByClient };
        let associations: Vec<_> = state.previous_association.into_iter().chain(state.other_associations).collect();
        let sctp = match state.channels {
            Some(channels) => {
                let continued = state.sent.and_then(|sent| Sctp::continued(&channels, &associations, sent, now));
                continued.unwrap_or_else(|| Sctp::restarted(channels, associations, now))
            }
            None => Sctp::new(&channels),
        };
        let ice = Ice::import(state.ice, Some(now));
        let mut transport = Self::assemble(ice, Dtls::established(session), sctp, channels, None);
        transport.srtp = Some(srtp);

        Ok(transport)
    }
}
