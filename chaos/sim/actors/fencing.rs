//! The fencing of a room's connections at one node, which may be their host, standby or witness. It drives the cores of
//! `checkpoint` without actors, for a model of the use of SRTP indices.

use starling_cluster_types::member::MemberId;
use starling_media_types::reservation::Reservation;
use starling_room_logic::{
    CheckpointStore, Fencing, FencingEffect, FencingTerm, NewCheckpoint, RevokeOutcome, Side, Witness,
};
use std::ops::Range;
use std::time::Instant;

/// Indices that a host reserves ahead of each checkpoint, as `media` does.
const RESERVED: u64 = 8_192;

/// A deliberate bug.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FencingBug {
    /// A checkpoint starts with the host's next index, without a reserve.
    NoReserve,
    /// A host that cannot reach its standby uses the reserved indices again.
    ReusesReserve,
    /// A standby takes over without the witness's decision.
    SkipsWitness,
    /// A standby stores checkpoints in the order of their arrival.
    IgnoresSerial,
}

/// A message between nodes about a room's connections.
#[derive(Clone, Debug)]
pub(crate) struct FencingMessage(Content);

#[derive(Clone, Debug)]
enum Content {
    Store {
        term: FencingTerm,
        serial: u64,
        first_index: u64,
    },
    Stored {
        term: u64,
        serial: u64,
    },
    Discard {
        term: u64,
    },
    Discarded {
        term: u64,
        is_discarded: bool,
    },
    Decide {
        host: MemberId,
        term: u64,
        side: Side,
    },
    Decided {
        host: MemberId,
        term: u64,
        side: Option<Side>,
        requester: Side,
    },
    /// The connections themselves, with the next index.
    Transfer {
        next: u64,
    },
}

/// One node.
#[derive(Debug)]
pub(crate) struct Connections {
    me: MemberId,
    bug: Option<FencingBug>,
    numbers: u64,
    store: CheckpointStore<u64>,
    witness: Witness,
    hosting: Option<Hosting>,
    /// The host, the fencing term and the first index of a takeover that waits for the witness.
    takeover: Option<(MemberId, u64, u64)>,
    messages: Vec<(MemberId, FencingMessage)>,
}

#[derive(Debug, Default)]
struct Hosting {
    next: u64,
    reserved: Reservation,
    fencing: Fencing,
    serial: u64,
    /// The latest checkpoint is not acknowledged yet.
    awaits_ack: bool,
    target: Option<MemberId>,
}

impl Connections {
    /// A node without connections.
    #[must_use]
    pub(crate) fn new(me: MemberId, bug: Option<FencingBug>) -> Self {
        let store = CheckpointStore::default();
        let witness = Witness::default();
        Self { me, bug, numbers: 0, store, witness, hosting: None, takeover: None, messages: Vec::new() }
    }

    /// The node hosts the connections and continues with this index.
    pub(crate) fn host(&mut self, next: u64) {
        self.hosting = Some(Hosting { next, ..Hosting::default() });
    }

    /// Whether the node acts as the host, even if another one has taken over.
    #[must_use]
    pub(crate) fn hosts(&self) -> bool {
        self.hosting.is_some()
    }

    /// Whether the node acts as the host or may take over.
    #[must_use]
    pub(crate) fn is_involved(&self) -> bool {
        self.hosting.is_some() || self.takeover.is_some() || self.store.sessions() > 0
    }

    /// Takes the messages to send, with their receivers.
    pub(crate) fn take_messages(&mut self) -> Vec<(MemberId, FencingMessage)> {
        std::mem::take(&mut self.messages)
    }

    /// Encrypts a packet and returns its index; `None` if no index is permitted.
    pub(crate) fn encrypt(&mut self) -> Option<u64> {
        self.encrypt_many(1).map(|indices| indices.start)
    }

    /// Encrypts several packets and returns their indices; `None` unless all of them are permitted.
    pub(crate) fn encrypt_many(&mut self, count: u64) -> Option<Range<u64>> {
        let hosting = self.hosting.as_mut()?;
        let indices = hosting.next..hosting.next + count;
        hosting.reserved.allows(indices.end - 1).then(|| {
            hosting.next = indices.end;
            indices
        })
    }

    /// Whether the node hosts the connections, and has not found that another one has taken them over.
    #[must_use]
    pub(crate) fn is_usable(&self) -> bool {
        self.hosting.as_ref().is_some_and(|hosting| !hosting.fencing.is_lost())
    }

    /// The room has ended at this node.
    pub(crate) fn close(&mut self) {
        self.hosting = None;
        self.takeover = None;
    }

    /// Sets the standby and the witness that this node's view suggests.
    pub(crate) fn set_candidates(&mut self, standby: MemberId, witness: MemberId, now: Instant) {
        self.numbers += 1;
        let number = self.numbers;
        let effect = self
            .hosting
            .as_mut()
            .and_then(|hosting| hosting.fencing.set_candidates(Some((standby, witness)), number, now));
        self.act(effect);
    }

    /// Handles timeouts.
    pub(crate) fn tick(&mut self, now: Instant) {
        let effect = self.hosting.as_mut().and_then(|hosting| hosting.fencing.tick(now));
        self.act(effect);
    }

    /// Sends a checkpoint to the standby if the last one is acknowledged, or if `is_lost` says that its acknowledgement
    /// will not come.
    pub(crate) fn send_checkpoint(&mut self, is_lost: bool) {
        let Some(hosting) = self.hosting.as_mut().filter(|hosting| is_lost || !hosting.awaits_ack) else { return };
        let Some(term) = hosting.fencing.active().cloned() else { return };
        let ahead = if self.bug == Some(FencingBug::NoReserve) { 0 } else { RESERVED };
        let first_index = hosting.next + ahead;
        if ahead > 0 {
            hosting.reserved.reserve_until(first_index);
        }

        hosting.serial += 1;
        hosting.awaits_ack = true;
        let serial = hosting.serial;
        let standby = term.standby.clone();
        self.send(standby, Content::Store { term, serial, first_index });
    }

    /// Takes over the room, because its host is lost or seems to be.
    pub(crate) fn take_over(&mut self, now: Instant) {
        if self.hosting.is_some() || self.takeover.is_some() {
            return;
        }
        let Some(claimed) = self.store.claim(&"room".into(), |_| true, now) else { return };
        let Some((first_index, _)) = claimed.sessions.first().copied() else { return };
        if self.bug == Some(FencingBug::SkipsWitness) {
            self.host(first_index);
            return;
        }

        let host = claimed.host;
        let term = claimed.term.number;
        let side = Side::Standby;
        self.takeover = Some((host.clone(), term, first_index));
        self.send(claimed.term.witness, Content::Decide { host, term, side });
    }

    /// The witness does not answer: the connections are lost.
    pub(crate) fn cancel_takeover(&mut self) {
        self.takeover = None;
    }

    /// Migrates the room to another node, with its connections once the standby has discarded its checkpoints.
    pub(crate) fn migrate(&mut self, to: MemberId, now: Instant) {
        let Some(hosting) = &mut self.hosting else { return };
        hosting.target = Some(to);
        // No further standby during the migration.
        let effect = hosting.fencing.set_candidates(None, 0, now);
        self.act(effect);
        self.leave();
    }

    /// Cancels the migration: the target was not reachable.
    pub(crate) fn cancel_migration(&mut self) {
        if let Some(hosting) = &mut self.hosting {
            hosting.target = None;
        }
    }

    fn leave(&mut self) {
        let is_free = |hosting: &mut Hosting| {
            hosting.target.is_some() && hosting.fencing.unrevoked().is_none() && !hosting.fencing.is_lost()
        };
        if let Some(Hosting { next, target: Some(to), .. }) = self.hosting.take_if(is_free) {
            self.send(to, Content::Transfer { next });
        }
    }

    /// Handles a message from another node.
    pub(crate) fn receive(&mut self, from: &MemberId, FencingMessage(content): FencingMessage, now: Instant) {
        match content {
            Content::Store { term, serial, first_index } => {
                let number = term.number;
                let order = if self.bug == Some(FencingBug::IgnoresSerial) { 0 } else { serial };
                if self
                    .store
                    .keep(
                        from,
                        term,
                        &"room".into(),
                        NewCheckpoint { sid: "one".into(), serial: order, checkpoint: first_index, bytes: 1 },
                        now,
                    )
                    .is_ok()
                {
                    self.send(from.clone(), Content::Stored { term: number, serial });
                }
            }
            Content::Stored { term, serial } => {
                let is_meant = |hosting: &&mut Hosting| {
                    hosting.serial == serial && hosting.fencing.active().is_some_and(|standing| standing.number == term)
                };
                if let Some(hosting) = self.hosting.as_mut().filter(is_meant) {
                    hosting.reserved.extend();
                    hosting.awaits_ack = false;
                }
            }
            Content::Discard { term } => {
                let is_discarded = self.store.discard_term(from, &"room".into(), term, now);
                self.send(from.clone(), Content::Discarded { term, is_discarded });
            }
            Content::Discarded { term, is_discarded: true } => self.settled(term, RevokeOutcome::Revoked),
            Content::Discarded { term, is_discarded: false } => {
                let binding = self.hosting.as_ref().and_then(|hosting| hosting.fencing.unrevoked().cloned());
                if let Some(binding) = binding.filter(|binding| binding.number == term) {
                    self.send(binding.witness, Content::Decide { host: self.me.clone(), term, side: Side::Host });
                }
            }
            Content::Decide { host, term, side } => {
                let decided = self.witness.decide(host.clone(), term, side, now);
                self.send(from.clone(), Content::Decided { host, term, side: decided, requester: side });
            }
            Content::Decided { term, side, requester: Side::Host, .. } => match side {
                Some(Side::Host) => self.settled(term, RevokeOutcome::Revoked),
                Some(Side::Standby) => self.settled(term, RevokeOutcome::TakenOver),
                None => {}
            },
            Content::Decided { host, term, side, requester: Side::Standby } => {
                let is_meant = |(of, claimed, _): &mut (MemberId, u64, u64)| (&*of, *claimed) == (&host, term);
                if let Some((.., first_index)) = self.takeover.take_if(is_meant)
                    && side == Some(Side::Standby)
                {
                    self.host(first_index);
                }
            }
            Content::Transfer { next } => self.host(next),
        }
    }

    fn settled(&mut self, term: u64, answer: RevokeOutcome) {
        let effect = self.hosting.as_mut().and_then(|hosting| hosting.fencing.revoke_finished(term, answer));
        self.act(effect);
        self.leave();
    }

    fn act(&mut self, effect: Option<FencingEffect>) {
        let Some(hosting) = &mut self.hosting else { return };
        match effect {
            None | Some(FencingEffect::Begin(_) | FencingEffect::TakenOver) => {}
            Some(FencingEffect::Revoked) => {
                hosting.reserved.clear();
                hosting.awaits_ack = false;
                if hosting.target.is_none() {
                    self.numbers += 1;
                    let _ = hosting.fencing.begin(self.numbers);
                }
            }
            Some(FencingEffect::Revoke(term)) => {
                if self.bug == Some(FencingBug::ReusesReserve) {
                    hosting.reserved.clear();
                }
                let number = term.number;
                let host = self.me.clone();
                let side = Side::Host;
                self.send(term.standby, Content::Discard { term: number });
                self.send(term.witness, Content::Decide { host, term: number, side });
            }
        }
    }

    fn send(&mut self, to: MemberId, content: Content) {
        self.messages.push((to, FencingMessage(content)));
    }
}
