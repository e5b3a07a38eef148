//! Reminders to suspected members. foca passes a suspicion on 12 times, which takes a small cluster 0.6 s. A member that is
//! cut off for that long would never learn of it, and would be declared dead although it has returned in time.

use super::identity::SwimIdentity;
use bytes::{BufMut as _, Bytes, BytesMut};
use foca::{Codec as _, Header, Incarnation, Member, Message, PostcardCodec, State};
use std::time::Duration;

/// Interval of the reminders, that of foca's gossip.
pub(super) const REMINDER_INTERVAL: Duration = Duration::from_millis(100);

/// A datagram of foca's gossip that has only this suspicion.
pub(super) fn reminder(from: &SwimIdentity, suspect: &SwimIdentity, incarnation: Incarnation) -> Option<Bytes> {
    // foca hides this node's incarnation, and the receiver ignores an outdated one.
    let header = Header { src: from.clone(), src_incarnation: 0, dst: suspect.clone(), message: Message::Gossip };
    let suspicion = Member::new(suspect.clone(), incarnation, State::Suspect);

    let mut datagram = BytesMut::new();
    PostcardCodec.encode_header(&header, &mut datagram).ok()?;
    datagram.put_u16(1);
    PostcardCodec.encode_member(&suspicion, &mut datagram).ok()?;
    Some(datagram.freeze())
}
