//! State of one peer (a WebRTC connection).

use super::reliable_queue::ReliableQueue;
use crate::codec::{ExtensionIds, SendSection};
use crate::command::LinkSample;
use crate::command::{Preference, SenderWindow};
use crate::downtrack::PeerSenderState;
use crate::forward::quality::QualityMonitor;
use crate::id::{Path, PeerId, RoomKey, TrackKey};
use crate::packet::EncryptRtp;
use crate::transport::{RtpEncryptor, Transport};
use crate::uptrack::Uptracks;
use crate::worker::arena::Destination;
use starling_backoff::Backoff;
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

/// Shortest interval between two *visits* of a peer. A visit runs the peer's expired timers.
pub(super) const TICK: Duration = Duration::from_millis(5);
/// First pause before the lowest layers are sent again to a subscriber with tracks that congestion has paused. The
/// pause doubles after each failure.
const ATTEMPT_BACKOFF: Backoff = Backoff::from_secs(5, 60);
/// Length of an attempt. The estimate triples in this time if the path carries the lowest layer.
const ATTEMPT_TIME: Duration = Duration::from_secs(6);

/// The sending side of one peer, shared by its subscriptions.
pub(super) type PeerSender = crate::downtrack::PeerSender<RtpEncryption, Destination>;

/// Encryption of outgoing RTP.
#[derive(Debug)]
pub(super) enum RtpEncryption {
    /// Encrypts with the keys of a client.
    Client(RtpEncryptor),
    /// Leaves packets for a recorder unencrypted; they stay in this process.
    Recorder,
}

impl EncryptRtp for RtpEncryption {
    #[inline]
    fn overhead(&self) -> usize {
        match self {
            Self::Client(encryptor) => encryptor.overhead(),
            Self::Recorder => 0,
        }
    }

    #[inline]
    fn encrypt(&self, packet: &mut [u8], header_length: usize, index: u64) {
        if let Self::Client(encryptor) = self {
            encryptor.encrypt(packet, header_length, index);
        }
    }
}

/// Position of a peer's subscription: a track, and the SSRC within the track's subscribers.
#[derive(Clone, Copy, Debug)]
pub(super) struct SubscriptionRef {
    /// Index of the track.
    pub(super) track: usize,
    pub(super) ssrc: u32,
    pub(super) rtx_ssrc: u32,
}

/// One peer.
pub(super) struct Peer {
    pub(super) id: PeerId,
    pub(super) room: RoomKey,
    pub(super) transport: Transport,
    pub(super) uptracks: Uptracks,
    /// Flow control of the client's reliable messages.
    pub(super) window: SenderWindow,
    /// Reliable messages for the client, from the first one on.
    pub(super) reliable: Option<Box<ReliableQueue>>,
    /// Track index and source index, by uptrack stream.
    pub(super) sources: Vec<Option<(usize, usize)>>,
    /// Local ufrags by which ICE checks find this peer.
    pub(super) ufrags: Vec<Box<[u8]>>,
    /// Paths that are bound to this peer.
    pub(super) paths: Vec<Path>,
    pub(super) send_extensions: ExtensionIds,
    pub(super) senders: Vec<SendSection>,
    pub(super) subscriptions: Vec<SubscriptionRef>,
    /// Indices of the tracks that the peer publishes.
    pub(super) published: Vec<usize>,
    pub(super) preferences: BTreeMap<TrackKey, Preference>,
    pub(super) muted: Vec<TrackKey>,
    /// Whether the peer's packets go to a recorder. Such a peer has no client.
    pub(super) is_recorder: bool,
    /// Whether the peer was imported.
    pub(super) has_migrated: bool,
    /// Whether the client cannot switch to another address of the server.
    pub(super) has_fixed_address: bool,
    /// Whether congestion may pause its subscriptions, if the client has set this.
    pub(super) allow_pause: Option<bool>,
    /// SSRCs that were used for sending. Another subscription with one of them would repeat indices.
    pub(super) used_ssrcs: BTreeSet<u32>,
    /// Imported state of the sending side, until there is a path.
    pub(super) imported_peer_sender: Option<PeerSenderState>,
    /// The latest checkpoint that a standby may have.
    pub(super) checkpoint: Option<CheckpointMark>,
    pub(super) resume_attempt: ResumeAttempt,
    /// Handshake datagrams that wait for their turn.
    pub(super) handshakes_waiting: usize,
    /// Arrival of the last RTP or RTCP packet that no other node has relayed.
    pub(super) last_media: Option<Instant>,
    /// Arrival of the last ICE message; before the first one, the start of the peer.
    pub(super) last_check: Instant,
    /// Time of the next visit.
    pub(super) due: Instant,
    pub(super) next_report: Instant,
    pub(super) next_allocation: Instant,
    pub(super) next_quality: Instant,
    /// Time of the next attempt to redirect a migrated client that still uses its old address.
    pub(super) next_redirect: Instant,
    pub(super) quality: QualityMonitor,
    pub(super) link_sample: Option<LinkSample>,
}

impl Peer {
    pub(super) fn new(id: PeerId, room: RoomKey, transport: Transport, ufrags: Vec<Box<[u8]>>, now: Instant) -> Self {
        Self {
            id,
            room,
            transport,
            uptracks: Uptracks::new(now),
            window: SenderWindow::default(),
            reliable: None,
            sources: Vec::new(),
            ufrags,
            paths: Vec::new(),
            send_extensions: ExtensionIds::default(),
            senders: Vec::new(),
            subscriptions: Vec::new(),
            published: Vec::new(),
            preferences: BTreeMap::new(),
            muted: Vec::new(),
            is_recorder: false,
            has_migrated: false,
            has_fixed_address: false,
            allow_pause: None,
            used_ssrcs: BTreeSet::new(),
            imported_peer_sender: None,
            checkpoint: None,
            resume_attempt: ResumeAttempt::default(),
            handshakes_waiting: 0,
            last_media: None,
            last_check: now,
            due: now,
            next_report: now,
            next_allocation: now,
            next_quality: now,
            next_redirect: now,
            quality: QualityMonitor::new(now),
            link_sample: None,
        }
    }

    /// Whether media can flow.
    pub(super) fn is_connected(&self) -> bool {
        self.is_recorder || self.transport.is_connected()
    }

    /// Schedules a visit within one [`TICK`]. Returns its time.
    pub(super) fn wake_now(&mut self, now: Instant) -> Instant {
        self.due = self.due.min(now + TICK);
        self.due
    }

    /// Schedules a visit for the transport's next timer, at least one [`TICK`] from now. Returns its time.
    pub(super) fn wake_for_transport(&mut self, now: Instant) -> Instant {
        let due = self.transport.poll_timeout();
        self.wake_for(due, now)
    }

    /// Schedules a visit for the next feedback to the publisher, at least one [`TICK`] from now. Returns its time.
    pub(super) fn wake_for_uptracks(&mut self, now: Instant) -> Instant {
        self.wake_for(self.uptracks.poll_timeout(), now)
    }

    fn wake_for(&mut self, timer: Option<Instant>, now: Instant) -> Instant {
        if let Some(due) = timer {
            self.due = self.due.min(due.max(now + TICK));
        }
        self.due
    }
}

/// Schedule of attempts to resume a subscriber whose tracks congestion has paused. Without media there is no feedback,
/// so the estimate would never rise.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct ResumeAttempt {
    next: Option<Instant>,
    until: Option<Instant>,
    failures: u32,
}

impl ResumeAttempt {
    pub(super) fn is_running(&mut self, now: Instant) -> bool {
        if self.next.is_some_and(|next| next <= now) {
            *self = Self { next: None, until: Some(now + ATTEMPT_TIME), failures: self.failures.saturating_add(1) };
        }
        self.until.is_some_and(|until| now < until)
    }

    /// Updates the schedule with the result of an allocation outside an attempt.
    pub(super) fn update(&mut self, now: Instant, paused: bool) {
        if paused {
            let wait = ATTEMPT_BACKOFF.pause(self.failures.saturating_add(1));
            self.next.get_or_insert(now + wait);
        } else {
            *self = Self::default();
        }
    }
}

/// Packet counts of a peer at its latest checkpoint.
#[derive(Clone, Copy, Debug)]
pub(super) struct CheckpointMark {
    pub(super) received: u64,
    pub(super) transport_sequence: u16,
    /// Whether a new checkpoint was requested already.
    pub(super) is_due: bool,
}
