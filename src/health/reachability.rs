//! Judges this node's public link by the reports of its probers and by the datagrams of its clients. Pure.

use super::report::{PROBES, Report};
use starling_cluster::member::Fault;
use starling_media::command::PeerActivity;
use std::collections::VecDeque;
use std::net::{IpAddr, SocketAddr};

/// Rounds in a row without any response that make the node unreachable.
const SILENT_ROUNDS: u32 = 3;
/// Rounds in which clients reach the node and probes do not, after which a firewall is taken to drop the probes. Clients that
/// receive nothing stop sending earlier.
const FILTERED_ROUNDS: u32 = 100;
/// Probes that a prober may lose to a third node; with more, its own link may be the cause.
const CONTROL_LOST_MAX: u32 = 2;
/// Rounds over which loss is measured.
const LOSS_ROUNDS: usize = 12;
/// Share of lost probes, over both directions, from which loss is a fault.
const LOSS_HEAVY: f64 = 0.2;
/// Share below which that fault ends.
const LOSS_LIGHT: f64 = 0.05;
/// Factor by which the loss must exceed that between the probers and third nodes.
const LOSS_OVER_CONTROL: f64 = 5.0;

/// Evidence of one round.
#[derive(Debug)]
pub(super) struct Round<'a> {
    /// Number of probers that were asked.
    pub(super) asked: usize,
    pub(super) reports: &'a [Report],
    /// A prober has a fault of its own.
    pub(super) has_faulty_prober: bool,
    /// This node's peers after the probes; `None` if its workers are so slow that their responses may be late.
    pub(super) peers: Option<PeerActivity>,
    /// This node drops packets because of its load.
    pub(super) is_overloaded: bool,
}

/// Shares of lost probes in one round.
#[derive(Clone, Copy, Debug)]
struct Loss {
    least: f64,
    mean: f64,
    control: f64,
}

#[derive(Debug, Default)]
pub(super) struct Reachability {
    addresses: Vec<SocketAddr>,
    cluster_ip: Option<IpAddr>,
    /// An address outside the cluster's network has answered, so responses from inside no longer count.
    has_second_network: bool,
    has_answered: bool,
    silent_rounds: u32,
    /// Silent rounds in which clients reached the node.
    filtered_rounds: u32,
    /// In the last round, a prober with a working link got no response.
    is_doubted: bool,
    losses: VecDeque<Loss>,
    pub(super) fault: Option<Fault>,
}

impl Reachability {
    /// Sets the addresses of the next round. Other addresses than before start without a history.
    pub(super) fn set_addresses(&mut self, addresses: &[SocketAddr], cluster_ip: IpAddr) {
        if self.addresses != addresses {
            *self = Self { addresses: addresses.to_vec(), cluster_ip: Some(cluster_ip), ..Self::default() };
        }
    }

    pub(super) fn is_reached(&self) -> bool {
        self.has_answered && self.silent_rounds == 0
    }

    /// Whether the node may be about to leave service. A load balancer can notice that sooner, and make clients resume.
    pub(super) fn has_just_fallen_silent(&self) -> bool {
        self.has_answered && self.is_doubted && self.silent_rounds <= 2 * SILENT_ROUNDS
    }

    /// Whether the next round should come soon, and have several probers.
    pub(super) fn needs_attention(&self) -> bool {
        let has_loss = self.is_reached() && self.losses.iter().rev().take(2).any(|loss| loss.least > 0.0);
        self.fault.is_some() || self.is_doubted || has_loss || (1..SILENT_ROUNDS).contains(&self.silent_rounds)
    }

    /// Probes that a prober has lost to the best address.
    pub(super) fn lost(&self, report: &Report) -> u32 {
        self.least_lost(report, self.has_second_network).unwrap_or(0)
    }

    fn least_lost(&self, report: &Report, skips_cluster_ip: bool) -> Option<u32> {
        let all = self.addresses.iter().zip(&report.lost);
        let counted = all.filter(|(address, _)| !skips_cluster_ip || Some(address.ip()) != self.cluster_ip);
        counted.map(|(_, lost)| (*lost).min(PROBES)).min()
    }

    pub(super) fn judge(&mut self, round: &Round<'_>) {
        if round.asked == 0 {
            self.fault = None;
            self.is_doubted = false;
        }

        let Some(peers) = round.peers else { return };
        if round.reports.is_empty() || self.addresses.is_empty() {
            return;
        }

        self.has_second_network |=
            round.reports.iter().any(|it| self.least_lost(it, true).is_some_and(|lost| lost < PROBES));
        if round.reports.iter().all(|report| self.lost(report) == PROBES) {
            return self.judge_silence(round, peers);
        }

        self.has_answered = true;
        self.is_doubted = false;
        self.silent_rounds = 0;
        self.filtered_rounds = 0;
        self.fault = self.fault.filter(|fault| *fault == Fault::PacketLoss);

        if round.is_overloaded {
            self.losses.clear();
        } else {
            self.judge_loss(round.reports);
        }
    }

    fn judge_silence(&mut self, round: &Round<'_>, peers: PeerActivity) {
        self.silent_rounds = self.silent_rounds.saturating_add(1);
        // Only clients that connected here show that the announced address is right.
        let has_working_clients =
            peers.sending > peers.stopped && (self.has_answered || peers.sending > peers.migrated);
        if has_working_clients {
            self.filtered_rounds =
                if self.has_answered { self.filtered_rounds.saturating_add(1) } else { FILTERED_ROUNDS };
        }

        if self.filtered_rounds >= FILTERED_ROUNDS {
            self.fault = None;
            self.is_doubted = false;
            return;
        }

        let has_working_link = |report: &&Report| match report.control_lost {
            Some(lost) => lost <= CONTROL_LOST_MAX,
            // A cut link ends the probes in both directions, and the prober may not have noticed yet.
            None => report.is_reached && !self.has_answered,
        };

        let confirmations = round.reports.iter().filter(has_working_link).count();
        let is_confirmed = self.is_doubted && confirmations >= round.asked.min(2);
        self.is_doubted = confirmations > 0;

        // Without a third node that works, only the clients show whose link is cut.
        let has_lost_clients =
            self.has_answered && !round.has_faulty_prober && peers.peers > 0 && peers.silent == peers.peers;
        if self.silent_rounds >= SILENT_ROUNDS && !has_working_clients && (is_confirmed || has_lost_clients) {
            self.fault = Some(if self.has_answered { Fault::Unreachable } else { Fault::WrongAddress });
        }
    }

    fn judge_loss(&mut self, reports: &[Report]) {
        let share = |lost: u32| f64::from(lost) / f64::from(PROBES);
        // A prober without any response may be behind a firewall.
        let reaching = || reports.iter().filter(|report| self.lost(report) < PROBES);
        let lost = || reaching().map(|report| share(self.lost(report)));
        let control = mean(reaching().map(|report| share(report.control_lost.unwrap_or(PROBES))));
        let loss = Loss { least: lost().fold(1.0, f64::min), mean: mean(lost()), control };

        if self.losses.len() == LOSS_ROUNDS {
            self.losses.pop_front();
        }

        self.losses.push_back(loss);
        if self.losses.len() < LOSS_ROUNDS {
            return;
        }

        let average = |of: fn(&Loss) -> f64| mean(self.losses.iter().map(of));
        let is_steady = self.losses.iter().filter(|loss| loss.least > 0.0).count() * 4 >= LOSS_ROUNDS * 3;
        if is_steady && average(|it| it.mean) >= LOSS_HEAVY.max(average(|it| it.control) * LOSS_OVER_CONTROL) {
            self.fault = Some(Fault::PacketLoss);
        } else if average(|it| it.least) < LOSS_LIGHT {
            self.fault = None;
        }
    }
}

fn mean(values: impl Iterator<Item = f64>) -> f64 {
    let (sum, count) = values.fold((0.0, 0_u32), |(sum, count), value| (sum + value, count + 1));
    sum / f64::from(count.max(1))
}
