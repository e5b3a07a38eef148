//! Execution of the control plane's commands.

use super::state::WorkerCore;
use crate::command::{MediaCommand, MediaEvent};
use crate::transport::TransportConfig;
use crate::worker::arena::SendArena;
use crate::worker::impairer::Impairer;
use std::time::Instant;

impl WorkerCore {
    /// Executes one command. Commands for an unknown peer are ignored: the peer's end was reported, or the control
    /// plane closed it.
    pub(crate) fn handle_command(&mut self, now: Instant, command: MediaCommand, arena: &mut SendArena) {
        match command {
            MediaCommand::OpenPeer { peer, room, local, generation, certificate, channels, allow_pause } => {
                let config = TransportConfig { certificate, local, channels, gcm: self.config.gcm };
                self.open_peer(now, peer, room, config, generation, allow_pause);
            }
            MediaCommand::SetRemote { peer, remote } => self.set_remote(now, peer, remote, arena),
            MediaCommand::RestartIce { peer, local, generation } => self.restart_ice(now, peer, local, generation),
            MediaCommand::SetChannels { peer, channels } => self.set_channels(now, peer, channels, arena),
            MediaCommand::Record { peer, capture } => self.record(now, peer, capture, arena),
            MediaCommand::ClosePeer { peer } => self.close_peer(peer, arena),
            MediaCommand::DropPeer { peer } => self.drop_peer(peer),
            MediaCommand::SetReceivers { peer, extensions, sections } => {
                self.set_receivers(now, peer, extensions, sections);
            }
            MediaCommand::SetSenders { peer, extensions, sections } => {
                self.set_senders(now, peer, extensions, sections)
            }
            MediaCommand::SetPreference { peer, track, preference } => {
                self.set_preference(now, peer, track, preference)
            }
            MediaCommand::SetMuted { peer, track, muted } => self.set_muted(peer, track, muted),
            MediaCommand::RequestKeyFrame { peer, ssrc } => self.request_key_frame(now, peer, ssrc),
            MediaCommand::SendData { peers, channel, payload } => self.queue_data(peers, channel, payload),
            // The caller may have gone. The command has its effect all the same.
            MediaCommand::ExportPeer { peer, reply } => drop(reply.send(self.export_peer(now, peer, arena))),
            MediaCommand::ImportPeer { peer, room, state, context, reply } => {
                drop(reply.send(self.import_peer(now, peer, room, &state, context, arena)));
            }
            MediaCommand::TakeIceControl { peer } => self.take_ice_control(now, peer, arena),
            MediaCommand::ExpectOutage { peer } => self.expect_outage(now, peer),
            MediaCommand::CheckpointPeer { peer, reply } => drop(reply.send(self.checkpoint_peer(now, peer, arena))),
            MediaCommand::ExtendReservation { peer } => self.extend_reservation(peer),
            MediaCommand::ClearReservation { peer } => self.clear_reservation(peer),
            MediaCommand::FixAddress { peer } => self.fix_address(peer),
            MediaCommand::CloseRelayed { peer } => self.close_relayed(peer, arena),
            MediaCommand::RelayPeer { peer, to } => self.migrated_peers.relay_to(peer, to),
            MediaCommand::SendRelayed { peer, datagrams } => self.send_relayed(now, peer, &datagrams, arena),
            MediaCommand::ReceiveRelayed { connection, remote, datagrams } => {
                self.receive_relayed(now, connection, remote, &datagrams, arena);
            }
            MediaCommand::EndRelay { connection } => self.end_relay(now, connection, arena),
            MediaCommand::SetHomeWorker { room, worker } => self.cascade.set_home(room, worker),
            MediaCommand::Backhaul(command) => self.handle_backhaul_command(now, command, arena),
            MediaCommand::Batch(commands) => {
                commands.into_iter().for_each(|command| self.handle_command(now, command, arena));
            }
            MediaCommand::Barrier { room } => self.events.push_back(MediaEvent::Barrier { room }),
            MediaCommand::CountPeers { reply } => drop(reply.send(self.activity(now))),
            MediaCommand::Ping { reply } => drop(reply.send(())),
            MediaCommand::Measure { reply } => drop(reply.send(self.load(arena))),
            MediaCommand::MeasurePressure { reply } => drop(reply.send(self.measure_pressure(now, arena))),
            MediaCommand::Shed(shedding) => self.shedding = shedding,
            MediaCommand::YieldToSignalling(length) => self.pressure.yield_until(now + length),
            MediaCommand::LinkSamples { reply } => drop(reply.send(self.link_samples())),
            MediaCommand::Inspect { reply } => drop(reply.send(self.snapshot(arena))),
            MediaCommand::Impair { impairment } if self.config.test_switches => {
                arena.impairer = Impairer::new(impairment, 1)
            }
            MediaCommand::Impair { .. } => {}
        }
    }
}
