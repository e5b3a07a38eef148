//! Reminders to suspected members. foca passes a suspicion on 12 times, which takes a small cluster 0.6 s. A member that is
//! cut off for that long would never learn of it, and would be declared dead although it has returned in time.

use super::Membership;
use super::identity::SwimIdentity;
use bytes::{BufMut as _, Bytes, BytesMut};
use foca::{Codec as _, Header, Incarnation, Member, Message, PostcardCodec, State, Timer};
use std::time::{Duration, Instant};

/// Interval of the reminders, that of foca's gossip.
const REMINDER_INTERVAL: Duration = Duration::from_millis(100);

impl Membership {
    /// Repeats the open suspicions that this node has raised to the suspected members.
    pub(super) fn remind_suspects(&mut self, now: Instant) {
        let open = self.timers.iter().filter_map(|timer| match timer {
            Timer::ChangeSuspectToDown { member_id, incarnation, .. } if !self.is_refuted_suspicion(timer) => {
                Some((member_id.clone(), *incarnation))
            }
            _ => None,
        });
        let open: Vec<_> = open.collect();
        if open.is_empty() {
            self.next_reminder = None;
            return;
        }
        if now < *self.next_reminder.get_or_insert(now + REMINDER_INTERVAL) {
            return;
        }

        self.next_reminder = Some(now + REMINDER_INTERVAL);
        self.remind(open);
    }

    /// Tells all suspected members so. One that has missed its suspicion stays suspected if the node that raised it has renewed its
    /// identity, which ends foca's timers.
    pub(super) fn remind_all_suspects(&mut self) {
        let suspects = self.swim.iter_members().filter(|member| member.state() == State::Suspect);
        let suspects: Vec<_> = suspects.map(|member| (member.id().clone(), member.incarnation())).collect();
        self.remind(suspects);
    }

    fn remind(&mut self, suspects: Vec<(SwimIdentity, Incarnation)>) {
        for (suspect, incarnation) in suspects {
            if let Some(payload) = reminder(self.swim.identity(), &suspect, incarnation) {
                self.send(suspect.address, payload);
            }
        }
    }
}

/// A datagram of foca's gossip that has only this suspicion.
fn reminder(from: &SwimIdentity, suspect: &SwimIdentity, incarnation: Incarnation) -> Option<Bytes> {
    // foca hides this node's incarnation, and the receiver ignores an outdated one.
    let header = Header { src: from.clone(), src_incarnation: 0, dst: suspect.clone(), message: Message::Gossip };
    let suspicion = Member::new(suspect.clone(), incarnation, State::Suspect);

    let mut datagram = BytesMut::new();
    PostcardCodec.encode_header(&header, &mut datagram).ok()?;
    datagram.put_u16(1);
    PostcardCodec.encode_member(&suspicion, &mut datagram).ok()?;
    Some(datagram.freeze())
}
