//! Tracks that arrive on backhauls: their packets and states, and the requests for them.

use super::incoming::Incoming;
use super::track_state::{CROSSING_AGE_MAX, speech_of};
use crate::backhaul::media_header::{MediaHeader, ParsedMedia};
use crate::backhaul::message::{self, Notice, Supply, TrackState};
use crate::backhaul::parity::Parity;
use crate::backhaul::{BackhaulId, BackhaulTraffic};
use crate::id::Path;
use crate::packet::SourcePacket;
use crate::worker::arena::SendArena;
use crate::worker::core::state::WorkerCore;
use crate::worker::core::track::Source;
use std::time::Instant;

impl WorkerCore {
    /// Processes a datagram of a backhaul's sending end. Returns `None` if it is not authentic.
    pub(super) fn receive_from_backhaul(
        &mut self,
        now: Instant,
        backhaul: BackhaulId,
        path: Path,
        datagram: &mut [u8],
    ) -> Option<()> {
        let backhauls = &mut self.cascade.backhauls;
        let incoming = backhauls.incoming.get_mut(&backhaul)?;
        let length = datagram.len();
        let (counter, content) = incoming.link.opener.open(datagram)?;
        let media = ParsedMedia::parse(content);
        if media.is_some() {
            incoming.parity.keep(counter, content);
        }

        let restored = Parity::parse(content).map(|it| incoming.parity.restore(counter, &it)).unwrap_or_default();
        let former = incoming.link.path;
        if incoming.hear(now, path, length) {
            backhauls.is_urgent = true;
            backhauls.sweep_at = None;
            former.into_iter().for_each(|former| self.drop_path_route(former));
        }

        let mut joined = std::mem::take(&mut self.cascade.backhauls.joined);
        if let Some((media, bytes)) = media {
            self.receive_media(now, backhaul, counter, &media, bytes, &mut joined);
        }

        for (counter, content) in restored {
            if let Some((mut media, bytes)) = ParsedMedia::parse(&content) {
                media.header.is_repeated = true;
                self.receive_media(now, backhaul, counter, &media, bytes, &mut joined);
            }
        }

        self.cascade.backhauls.joined = joined;
        for notice in message::decode(content) {
            self.handle_notice(now, backhaul, counter, notice);
        }
        Some(())
    }

    fn handle_notice(&mut self, now: Instant, backhaul: BackhaulId, counter: u64, notice: Notice) -> Option<()> {
        let backhauls = &mut self.cascade.backhauls;
        let incoming = backhauls.incoming.get_mut(&backhaul)?;
        match notice {
            Notice::Heartbeat(heartbeat) => {
                incoming.handle_heartbeat(now, heartbeat);
                backhauls.is_urgent |= incoming.losses.has_new_gap;
            }
            Notice::Track(state) => {
                let requested = incoming.requested.get_mut(&state.track).filter(|it| it.state_counter <= counter)?;
                requested.state_counter = counter;
                requested.state_at = Some(now);
                let speech = speech_of(now, &state, &mut incoming.anchor);
                let track = *self.track_by_key.get(&state.track)?;
                self.tracks.get_mut(track).filter(|entry| entry.from_backhaul == Some(backhaul))?.speech = speech;
                self.apply_track_state(now, track, &state);
            }
        }

        Some(())
    }

    fn apply_track_state(&mut self, now: Instant, track: usize, state: &TrackState) {
        let entry = &mut self.tracks[track];
        let sources: Vec<_> = state.sources.iter().filter_map(|source| entry.source_info(now, source)).collect();
        entry.set_muted(state.muted);
        entry.stop_unlisted_sources(&sources);

        let is_changed = sources.iter().fold(false, |is_changed, source| entry.apply_source_info(source) | is_changed);
        self.cascade.queue_track_info(entry);
        if is_changed {
            self.choose_codecs(track);
            self.allocate_track(now, track);
        }
    }

    fn receive_media(
        &mut self,
        now: Instant,
        backhaul: BackhaulId,
        counter: u64,
        media: &ParsedMedia,
        bytes: &[u8],
        joined: &mut Vec<u8>,
    ) -> Option<()> {
        let header = &media.header;
        let backhauls = &mut self.cascade.backhauls;
        let incoming = backhauls.incoming.get_mut(&backhaul)?;
        let packet = media.packet(incoming.reassembly.add(header, bytes, joined)?)?;
        let is_late = incoming.losses.is_late(header.number);
        incoming.losses.receive(now, header.number, header.is_repeated).then_some(())?;

        // An idle backhaul has slow timers.
        backhauls.is_urgent |= incoming.losses.has_new_gap || !incoming.link.is_active(now);
        incoming.link.packet_at = Some(now);
        let is_current = |track: usize| {
            self.tracks
                .get(track)
                .is_some_and(|entry| entry.key == header.track && entry.from_backhaul == Some(backhaul))
        };
        let mut requested = incoming.requested.get_mut(&header.track).filter(|requested| is_current(requested.track));

        // After a change of the route, the former node's last packets still fill the sources that they belong to.
        let track = requested.as_ref().map(|it| it.track).or_else(|| self.track_by_key.get(&header.track).copied())?;
        let entry = self.tracks.get_mut(track).filter(|entry| entry.kind == packet.codec.kind())?;
        let known = entry.sources.iter().position(|it| (it.layer, it.codec) == (header.layer, packet.codec));
        let (source, is_new) = match known {
            Some(place) if entry.sources[place].numbering_id == header.numbering_id => (place, false),
            // A late packet must not bring a replaced numbering back.
            Some(_) if is_late => return None,
            _ => {
                let requested = requested.as_mut()?;
                if known.is_some() {
                    requested.state_counter = counter;
                }
                entry.remote_source(header.layer, packet.codec, header.numbering_id)?
            }
        };
        if entry.sources[source].history.get(packet.sequence).is_some() {
            return None;
        }

        incoming.link.packets += 1;
        if let Some(requested) = requested
            && packet.info.key_frame
            && packet.info.frame_start
            && !is_late
        {
            requested.key_frames &= !(1 << header.layer);
        }

        if is_new {
            self.cascade.queue_track_info(entry);
        }
        self.pass_on(now, track, source, is_new, header, &packet);
        Some(())
    }

    /// Gives a packet to the subscribers of all workers. The sending node has already waited for the rest of its frame.
    fn pass_on(
        &mut self,
        now: Instant,
        track: usize,
        source: usize,
        is_new: bool,
        header: &MediaHeader,
        packet: &SourcePacket<'_>,
    ) {
        let entry = &self.tracks[track];
        if !entry.muted {
            let name = (header.track, header.numbering_id, header.layer);
            self.cascade.send_to_workers(&entry.subscriber_workers, name, packet, true);
        }
        self.store_remote_packet(now, track, source, is_new, packet, true);
    }

    /// Sends the due requests of all incoming backhauls. Returns whether one of them is busy.
    pub(super) fn tick_incoming(&mut self, now: Instant, arena: &mut SendArena) -> bool {
        let mut all = std::mem::take(&mut self.cascade.backhauls.incoming);
        let mut is_busy = false;
        for (backhaul, incoming) in &mut all {
            let mut requests = Vec::new();
            for key in incoming.take_due_tracks(now) {
                let known = self.track_by_key.get(&key).copied();
                let Some(track) = known.filter(|track| self.tracks[*track].from_backhaul == Some(*backhaul)) else {
                    incoming.request_track(now, key, None, &[], &mut requests);
                    continue;
                };

                let entry = &self.tracks[track];
                let backhauls = &mut self.cascade.backhauls;
                if incoming.requested.get(&key).is_none_or(|requested| requested.layers().is_none()) {
                    entry.resume_points().into_iter().for_each(|point| backhauls.add_resume_point(key, point));
                }

                let resume: Vec<_> =
                    backhauls.take_resume_points(key).iter().map(|it| (it.numbering_id, it.after)).collect();
                let demand = entry.is_wanted().then(|| (track, entry.layers_wanted(), entry.kind));
                incoming.request_track(now, key, demand, &resume, &mut requests);

                // The restart of another worker ends its interests without a message about each track.
                self.remove_track_if_unused(track);
            }

            incoming.send(now, requests, arena);
            is_busy |= incoming.is_busy(now);
        }

        self.cascade.backhauls.incoming = all;
        is_busy
    }

    pub(super) fn incoming_traffic(&self, now: Instant, incoming: &Incoming) -> BackhaulTraffic {
        let mut traffic = BackhaulTraffic {
            loss: incoming.loss_rate.share(),
            repaired: incoming.losses.repaired,
            unrepaired: incoming.losses.unrepaired,
            is_congested: incoming.heartbeat.is_some_and(|(heartbeat, _)| heartbeat.is_congested),
            ..BackhaulTraffic::default()
        };

        for (key, requested) in &incoming.requested {
            if let Some(layers) = requested.layers()
                && requested.state_at.is_some_and(|at| now < at + CROSSING_AGE_MAX)
                && let Some(track) = self.track_by_key.get(key)
            {
                let is_withheld = |source: &Source| source.rate.supply == Supply::Withheld;
                self.tracks[*track].count_layers(now, layers, is_withheld, &mut traffic);
            }
        }

        traffic
    }
}
