//! Probes of hosts that a client or node could not reach, directly and through third nodes, as SWIM does. They detect a
//! lost host before the membership does (rule 8).

use crate::context::Context;
use crate::directory::records::{PendingProbe, Waiters};
use crate::directory::{Directory, answer};
use crate::effect::{MessageRefusal, MoveRefusal, PlacementEvent};
use crate::epoch::{Epoch, Located};
use crate::limits::{FAILED_HOST_EXPIRY, PROBE_RELAYS, PROBE_TIMEOUT, PROBES_MAX};
use crate::message::{Locate, Message};
use starling_cluster_types::member::{LinkState, MemberId, MemberState};

impl Directory {
    /// Probes the host; the request waits for the result. If too many probes or requests are pending, the answer is the
    /// registered host.
    pub(super) fn probe(&mut self, context: &mut Context<'_>, host: MemberId, epoch: Epoch, locate: Locate) {
        let waits = self.probes.contains_key(&host) || self.probes.len() < PROBES_MAX;
        if !waits || !self.can_queue(context) {
            answer(context, locate, Ok(Located { host, epoch }));
            return;
        }

        if !self.probes.contains_key(&host) {
            let nonce = self.send_probes(context, &host);
            // A probe through a third node crosses two links.
            let ends_at = context.now + PROBE_TIMEOUT + 2 * context.cluster.longest_round_trip();
            let probe = PendingProbe { nonce, ends_at, waiters: Waiters::new() };
            self.probes.insert(host.clone(), probe);
        }

        if let Some(probe) = self.probes.get_mut(&host) {
            probe.waiters.insert((locate.asker.clone(), locate.request), locate);
        }
    }

    fn send_probes(&mut self, context: &mut Context<'_>, host: &MemberId) -> u64 {
        self.last_nonce += 1;
        let nonce = self.last_nonce;
        let cluster = context.cluster;
        let reachable = cluster.members().filter(|member| {
            member.state == MemberState::Serving && member.link == LinkState::Up && member.id != *host
        });
        let via: Vec<_> = reachable.map(|member| &member.id).collect();

        context.send(host, Message::Probe { origin: context.me.clone(), nonce });
        // Vary the third nodes.
        let offset = usize::try_from(nonce % via.len().max(1) as u64).unwrap_or_default();
        for third in via.iter().cycle().skip(offset).take(via.len().min(PROBE_RELAYS)) {
            context.send(third, Message::ProbeVia { target: host.clone(), nonce });
        }
        nonce
    }

    /// The host is alive: the waiting requests are answered with it.
    pub(crate) fn probe_answered(&mut self, context: &mut Context<'_>, from: &MemberId, target: &MemberId, nonce: u64) {
        if self.probes.get(target).is_none_or(|probe| probe.nonce != nonce) {
            context.refuse(from, MessageRefusal::Unsolicited);
            return;
        }
        self.end_probe(context, target);
    }

    /// The host is alive, because it answered or registered its rooms. After a partition the registration may arrive
    /// before the answer.
    pub(super) fn end_probe(&mut self, context: &mut Context<'_>, host: &MemberId) {
        if let Some(probe) = self.probes.remove(host) {
            self.locate_again(context, probe.waiters);
        }
    }

    /// Hosts without an answer have failed, although the membership has not declared them dead. They receive no rooms,
    /// and their rooms are placed again.
    pub(super) fn end_probes(&mut self, context: &mut Context<'_>) {
        let now = context.now;
        let ended: Vec<_> = self.probes.extract_if(.., |_, probe| probe.ends_at <= now).collect();
        for (host, probe) in ended {
            self.failed.insert(host.clone(), now + FAILED_HOST_EXPIRY);
            let why = MoveRefusal::Aborted { why: format!("{host} does not answer") };
            self.abort_migrations(context, &why, |_, migration| migration.from == host || migration.to == host);
            context.event(PlacementEvent::HostFailed { host });
            self.locate_again(context, probe.waiters);
        }
    }

    fn locate_again(&mut self, context: &mut Context<'_>, mut waiters: Waiters) {
        for locate in waiters.values_mut() {
            locate.failed_host = None;
        }
        self.locate_all(context, waiters);
    }
}
