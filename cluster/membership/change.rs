//! Changes of the membership, computed from foca's table.

use super::identity::SwimIdentity;

use crate::member::MemberId;
use foca::State;
use std::collections::BTreeMap;
use std::net::SocketAddr;

/// Output for the task that owns the UDP socket.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// Encrypt the payload and send it to an address, once.
    Send {
        /// Address of the receiver.
        to: SocketAddr,
        /// The payload, at most [`crate::limits::SWIM_PAYLOAD_BYTES_MAX`] bytes.
        payload: bytes::Bytes,
    },
    /// The membership has changed.
    Changed(MembershipChange),
}

/// A change of the membership.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MembershipChange {
    /// A member has joined.
    Up {
        /// The member.
        id: MemberId,
        /// Address of its cluster port.
        address: SocketAddr,
    },
    /// Another process has replaced a member at its address. No `Down` follows for the previous one.
    Restarted {
        /// The previous process.
        old: MemberId,
        /// The new process.
        new: MemberId,
        /// Address of its cluster port.
        address: SocketAddr,
    },
    /// A process has renewed its identity after it was falsely declared dead, and before its death was reported here.
    /// The process keeps its state and its links.
    Renewed {
        /// The member.
        id: MemberId,
    },
    /// A member is suspected.
    Suspected {
        /// The member.
        id: MemberId,
    },
    /// The suspicion was refuted.
    Refuted {
        /// The member.
        id: MemberId,
    },
    /// A member is dead.
    Down {
        /// The member.
        id: MemberId,
    },
    /// A member left on purpose. May follow a `Down` that the end of its links had caused.
    Left {
        /// The member.
        id: MemberId,
    },
    /// This node has lost all others. It keeps its rooms, and cannot rely on the other members.
    CutOff,
    /// This node has returned after it was cut off or declared dead. It must register its rooms again, and end those
    /// that were placed elsewhere.
    Rejoined,
}

/// A member as last reported.
#[derive(Clone, Debug, PartialEq, Eq)]
struct PublishedMember {
    identity: SwimIdentity,
    suspected: bool,
}

/// The living members as last reported to the rest of the node.
#[derive(Debug, Default)]
pub(super) struct PublishedMembers {
    by_address: BTreeMap<SocketAddr, PublishedMember>,
    /// Members that were reported dead. A farewell may still arrive: a leaving process closes its links, which looks
    /// like a death when its datagrams were lost.
    dead: BTreeMap<SocketAddr, MemberId>,
    /// Addresses of the suspected members.
    suspects: Vec<SocketAddr>,
}

impl PublishedMembers {
    pub(super) fn iter(&self) -> impl Iterator<Item = (MemberId, SocketAddr, bool)> + '_ {
        self.by_address
            .values()
            .map(|published| (published.identity.member(), published.identity.address, published.suspected))
    }

    pub(super) fn addresses(&self) -> impl Iterator<Item = SocketAddr> + '_ {
        self.by_address.keys().copied()
    }

    pub(super) fn contains(&self, address: SocketAddr) -> bool {
        self.by_address.contains_key(&address)
    }

    /// foca has removed the ended member at this address.
    pub(super) fn removed(&mut self, address: SocketAddr) {
        self.dead.remove(&address);
    }

    /// Compares foca's table with the reported members and returns the changes: first new members, then those that have
    /// gone, each sorted by address, because foca's table has a random order. foca notifies of every change but a
    /// suspicion and its end, so only suspects and the members at the `notified` addresses are compared.
    pub(super) fn update<'a>(
        &mut self,
        table: impl Iterator<Item = &'a foca::Member<SwimIdentity>>,
        mut notified: Vec<SocketAddr>,
    ) -> Vec<MembershipChange> {
        notified.append(&mut self.suspects);
        notified.sort_unstable();
        let may_differ = |member: &&foca::Member<SwimIdentity>| {
            member.state() == State::Suspect || notified.binary_search(&member.id().address).is_ok()
        };

        let mut differs = Vec::new();
        let mut gone = Vec::new();
        let mut late_farewells = Vec::new();
        for member in table.filter(may_differ) {
            let identity = member.id();
            let published = self.by_address.get(&identity.address);
            if identity.is_leaving() || member.state() == State::Down {
                gone.extend(published.map(|_| (identity.address, identity.is_leaving())));
                if identity.is_leaving() && self.dead.get(&identity.address) == Some(&identity.member()) {
                    late_farewells.push(identity.address);
                }
                continue;
            }

            let suspected = member.state() == State::Suspect;
            self.suspects.extend(suspected.then_some(identity.address));
            if published.is_none_or(|published| published.identity != *identity || published.suspected != suspected) {
                differs.push(PublishedMember { identity: identity.clone(), suspected });
            }
        }

        differs.sort_by_key(|published| published.identity.address);
        gone.sort_unstable();
        let mut changes = Vec::new();
        for published in differs {
            let address = published.identity.address;
            changes.extend(difference(self.by_address.get(&address), &published));
            self.by_address.insert(address, published);
            self.dead.remove(&address);
        }

        for (address, on_purpose) in gone {
            let Some(published) = self.by_address.remove(&address) else { continue };
            let id = published.identity.member();
            if !on_purpose {
                self.dead.insert(address, id.clone());
            }
            changes.push(if on_purpose { MembershipChange::Left { id } } else { MembershipChange::Down { id } });
        }

        late_farewells.sort_unstable();
        let late = late_farewells.into_iter().filter_map(|address| self.dead.remove(&address));
        changes.extend(late.map(|id| MembershipChange::Left { id }));

        changes
    }
}

/// Changes between two states of the member at one address.
fn difference(before: Option<&PublishedMember>, after: &PublishedMember) -> Vec<MembershipChange> {
    let id = after.identity.member();
    let address = after.identity.address;
    let mut changes = Vec::new();
    let mut suspected_before = false;
    match before {
        None => changes.push(MembershipChange::Up { id: id.clone(), address }),
        Some(before) if before.identity.member() != id => {
            changes.push(MembershipChange::Restarted { old: before.identity.member(), new: id.clone(), address });
        }
        Some(before) => {
            suspected_before = before.suspected;
            if before.identity.bump != after.identity.bump {
                changes.push(MembershipChange::Renewed { id: id.clone() });
            }
        }
    }

    match (suspected_before, after.suspected) {
        (false, true) => changes.push(MembershipChange::Suspected { id }),
        (true, false) => changes.push(MembershipChange::Refuted { id }),
        (false, false) | (true, true) => {}
    }

    changes
}
