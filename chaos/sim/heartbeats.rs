//! The real heartbeats of all nodes, over datagrams that are sometimes lost. They pause with a process, but not when it is slow.

use crate::event::Event;
use crate::world::World;
use rand::RngExt;
use starling_heartbeats::Effect;
use starling_placement::Input;

/// Interval at which a node reads its datagrams and runs its timers, milliseconds.
const STEP_MS: u64 = 25;
/// One in this many datagrams is lost.
const LOST_ONE_IN: u32 = 50;
/// Datagrams that fit into the socket of a paused node.
const DATAGRAMS_MAX: usize = 256;

impl World {
    pub(crate) fn heartbeat_step(&mut self, node: usize, boot: u64) {
        if !self.plan.heartbeats || !self.nodes[node].up || self.nodes[node].boot != boot {
            return;
        }

        self.schedule(self.now + STEP_MS, Event::Heartbeats { node, boot });
        if self.is_held(node) {
            return;
        }

        let now = self.instant();
        let this = &mut self.nodes[node];
        for (from, message) in this.datagrams.drain(..) {
            this.heartbeats.receive(&from, message, now);
        }

        this.heartbeats.tick(now);
        while let Some(effect) = self.nodes[node].heartbeats.poll_effect() {
            let Effect::Send(to, message) = effect else {
                self.narrate(format_args!("node {node}: {effect:?}"));
                self.report.unresponsive += u64::from(matches!(effect, Effect::Unresponsive(_)));
                self.input(node, Input::View(self.view_for_core(node)));
                self.request_late_replicas(node);
                continue;
            };
            let Some(peer) = self.nodes.iter().position(|peer| peer.up && peer.is(&to)) else { continue };

            let arrives = self.network.same_side(node, peer) && !self.random.random_ratio(1, LOST_ONE_IN);
            if arrives && self.nodes[peer].datagrams.len() < DATAGRAMS_MAX {
                let from = self.nodes[node].member();
                self.nodes[peer].datagrams.push((from, message));
            }
        }
    }
}
