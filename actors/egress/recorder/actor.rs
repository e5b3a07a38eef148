//! The actor of a recorder. Its peer in the media worker has no client: packets for it are captured instead of sent.

use crate::dependencies::Dependencies;
use crate::live::{Link, RunningLink};
use crate::message::{EgressEvent, EgressMessage};
use crate::recorder::log::{Log, LogError, LogTarget};
use crate::recorder::message::RecorderMessage;
use crate::recorder::peer::Peer;
use crate::recorder::state::{Changes, RecorderState};
use crate::recorder::tile_layers::TileLayers;
use ractor::{Actor, ActorProcessingErr, ActorRef};
use serde_json::json;
use starling_cluster::member::Role;
use starling_live::Record;
use starling_media::id::RoomKey;
use starling_media::packet::{rtcp, rtp};
use starling_recording::layout::{Canvas, Layout};
use starling_recording::log::{Epoch, Event};
use starling_room_logic::Selection;
use starling_runtime::clock;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Interval of writes to the log. A crash loses at most this and the 250 ms that the log buffers.
const FLUSH_INTERVAL: Duration = Duration::from_millis(200);

/// Interval at which a live stream gets the packets.
const LIVE_FLUSH_INTERVAL: Duration = Duration::from_millis(20);

/// The actor; its state is a [`RunningRecorder`].
#[derive(Debug)]
pub(crate) struct RecorderActor;

#[derive(Debug)]
pub(crate) struct RecorderArguments {
    pub shared: Arc<Dependencies>,
    pub service: ActorRef<EgressMessage>,
    /// The recording's id.
    pub id: String,
    pub selection: Selection,
    pub layout: Layout,
    /// The size of the composed video, if the layers that fit its tiles are captured too.
    pub canvas: Option<Canvas>,
    pub room: RoomKey,
    pub worker: usize,
    /// `None` without a file.
    pub target: Option<LogTarget>,
    /// `None` without a live stream.
    pub link: Option<Link>,
    /// Greater than the epoch of every earlier recorder of the recording.
    pub epoch: u32,
}

/// A running recorder.
#[derive(Debug)]
pub(crate) struct RunningRecorder {
    service: ActorRef<EgressMessage>,
    id: String,
    state: RecorderState,
    peer: Peer,
    /// A peer subscribes to a track only once, so the smaller layers have their own.
    tiles: Option<(TileLayers, Peer)>,
    /// `None` without a file, and while a blocking task writes it.
    log: Option<Log>,
    link: Option<RunningLink>,
    started: Instant,
    /// The spoken language, as in the log.
    language: String,
}

impl Actor for RecorderActor {
    type Msg = RecorderMessage;
    type State = RunningRecorder;
    type Arguments = RecorderArguments;

    async fn pre_start(
        &self,
        myself: ActorRef<RecorderMessage>,
        arguments: RecorderArguments,
    ) -> Result<RunningRecorder, ActorProcessingErr> {
        let RecorderArguments { shared, service, id, selection, layout, canvas, room, worker, target, link, epoch } =
            arguments;
        let calendar = clock::calendar();
        let started_unix_us = u64::try_from(calendar.unix_ms).unwrap_or(0).saturating_mul(1_000);
        let epoch = Epoch { number: epoch, started_unix_us, salt: rand::random() };
        let log = target.map(|target| Log::begin(target, epoch, &id, &shared)).transpose()?;
        let open_peer = || Peer::open(Arc::clone(&shared), worker, room, calendar.at);
        let peer = open_peer()?;
        let tiles = match canvas {
            Some(canvas) if log.is_some() && layout != Layout::AudioOnly => {
                Some((TileLayers::new(canvas, layout), open_peer()?))
            }
            _ => None,
        };
        let started = calendar.at;
        let interval = if link.is_some() { LIVE_FLUSH_INTERVAL } else { FLUSH_INTERVAL };

        myself.send_interval(interval, || RecorderMessage::Flush);
        let state = RecorderState::new(selection, log.is_some());
        let link = link.map(|link| link.start(myself));
        let mut recorder =
            RunningRecorder { service, id, state, peer, tiles, log, link, started, language: String::new() };
        recorder.log_event(&Event::LayoutChanged { layout });
        Ok(recorder)
    }

    async fn handle(
        &self,
        myself: ActorRef<RecorderMessage>,
        message: RecorderMessage,
        recorder: &mut RunningRecorder,
    ) -> Result<(), ActorProcessingErr> {
        match message {
            RecorderMessage::Roster(roster) => {
                let changes = recorder.state.update_roster(&roster);
                recorder.apply(changes);
                if recorder.language != roster.language {
                    recorder.language.clone_from(&roster.language);
                    // Only the log needs it, not a live stream.
                    recorder.write_event(&Event::Language { language: roster.language.clone() });
                }
            }
            RecorderMessage::Speakers(sids) => recorder.log_event(&Event::Speakers { participants: sids.to_vec() }),
            RecorderMessage::RoundTrips(measured) => {
                for (participant, round_trip) in &*measured {
                    if recorder.state.has_participant(participant) {
                        let us = u32::try_from(round_trip.as_micros()).unwrap_or(u32::MAX);
                        recorder.log_event(&Event::RoundTrip { participant: participant.clone(), us });
                    }
                }
            }
            RecorderMessage::UpdateLayout { layout } => {
                recorder.log_event(&Event::LayoutChanged { layout });
                recorder.tiles.iter_mut().for_each(|(layers, _)| layers.layout = layout);
                recorder.update_tile_layers();
            }
            RecorderMessage::Demand(demand) => {
                recorder.state.set_demand(demand);
                recorder.peer.select_layers(recorder.state.wanted_layers());
            }
            RecorderMessage::Flush => {
                recorder.drain_capture();
                recorder.write_log(false).await?;
            }
            RecorderMessage::Finish { is_paused } => {
                recorder.drain_capture();
                if is_paused {
                    recorder.log_event(&Event::Paused);
                } else {
                    recorder.write_event(&Event::Closed);
                }

                recorder.write_log(true).await?;
                // The egress service runs as long as the node.
                let finished = EgressEvent::RecorderFinished { id: recorder.id.clone() };
                let _ = recorder.service.cast(EgressMessage::Event(finished));
                myself.stop(None);
            }
            RecorderMessage::Describe { reply } => {
                let (participants, tracks) = recorder.state.counts();
                let packets = recorder.state.packets;
                let _ = reply.send(
                    json!({ "recording": recorder.id, "people": participants, "tracks": tracks, "packets": packets }),
                );
            }
        }

        Ok(())
    }
}

impl RunningRecorder {
    /// Logs changes of the roster, and updates the subscriptions.
    fn apply(&mut self, changes: Changes) {
        // Earlier packets belong before these events in the log.
        self.drain_capture();
        changes.events.iter().for_each(|event| self.log_event(event));
        if let Some(sections) = changes.sections {
            self.peer.subscribe(sections);
            self.peer.select_layers(self.state.wanted_layers());
        }
        self.update_tile_layers();
    }

    fn update_tile_layers(&mut self) {
        let Some((layers, peer)) = &mut self.tiles else { return };
        let Changes { events, sections } = layers.update(&self.state);
        if let Some(sections) = sections {
            peer.subscribe(sections);
            peer.select_layers(layers.wanted_layers());
        }
        events.iter().for_each(|event| self.write_event(event));
    }

    fn log_event(&mut self, event: &Event) {
        self.link.iter().for_each(|link| link.push(Record::Event(event.clone())));
        self.write_event(event);
    }

    fn write_event(&mut self, event: &Event) {
        let now = clock::now().saturating_duration_since(self.started);
        if let Some(log) = &mut self.log
            && let Err(error) = log.writer().event(event, now)
        {
            tracing::warn!(recording = self.id, %error, "event not recorded");
        }
    }

    fn has_other_log_node(&self) -> bool {
        let view = Arc::clone(&self.peer.shared.cluster.view().borrow());
        let mut others =
            view.living().filter(|member| member.id != view.me).filter_map(|member| member.metadata.as_ref());
        others.any(|metadata| !metadata.draining && metadata.roles.contains(&Role::Record))
    }

    /// Moves captured packets to the log, those of both peers in the order of their times.
    fn drain_capture(&mut self) {
        let Self { state, peer, tiles, log, link, .. } = self;
        let mut writer = log.as_mut().map(Log::writer);
        let mut packets: Vec<_> = take_packets(peer).map(|(at, packet)| (at, packet, false)).collect();
        let mut layers = tiles.as_mut().map(|(layers, peer)| {
            packets.extend(take_packets(peer).map(|(at, packet)| (at, packet, true)));
            layers
        });
        packets.sort_by_key(|(at, ..)| *at);

        for (at, packet, is_tile_layer) in packets {
            // A stream selects its own layers.
            let link = if is_tile_layer { None } else { link.as_ref() };
            let layers = if is_tile_layer { layers.as_deref_mut() } else { None };
            if packet.get(1).is_some_and(|second| (64..96).contains(&(second & 0x7f))) {
                // This node has written the RTCP packets, so they are valid.
                let _ = rtcp::visit(packet, |item| {
                    if let rtcp::RtcpItem::SenderReport { ssrc, ntp, rtp, .. } = item
                        && let Some(track) =
                            layers.as_ref().map_or_else(|| state.track_number(ssrc), |it| it.track_number(ssrc))
                    {
                        writer.iter_mut().for_each(|writer| writer.sender_report(track, ntp, rtp, at));
                        link.iter().for_each(|link| link.push(Record::SenderReport { track, ntp, timestamp: rtp }));
                    }
                });

                continue;
            }

            let Ok(header) = rtp::parse(packet) else { continue };
            let accepted = match layers {
                Some(layers) => layers.on_packet(state, header.ssrc, header.payload_type, header.sequence, at),
                None => state.on_packet(header.ssrc, header.payload_type, header.sequence, at),
            };
            let Some((track, events)) = accepted else { continue };

            if let Some(writer) = &mut writer {
                // Events and datagrams are always shorter than the limit of a record.
                for event in &events {
                    let _ = writer.event(event, at);
                }
                let _ = writer.rtp(track, packet, at);
            }

            if let Some(link) = link {
                events.into_iter().for_each(|event| link.push(Record::Event(event)));
                link.push(Record::Rtp { track, packet: packet.to_vec() });
            }
        }
    }

    /// Requests key frames and writes buffered records that are due, in a blocking task because disk I/O may be slow.
    ///
    /// # Errors
    /// When the log node or the disk does not store them. The recorder fails, and the next one selects another log node.
    async fn write_log(&mut self, is_over: bool) -> Result<(), LogError> {
        let now = clock::now().saturating_duration_since(self.started);
        self.peer.request_key_frames(self.state.take_key_frame_requests(now));
        if let Some((layers, peer)) = &mut self.tiles {
            peer.request_key_frames(layers.take_key_frame_requests(&self.state, now));
        }

        let Some(mut log) = self.log.take() else { return Ok(()) };
        if !is_over && log.writer().deadline().is_none_or(|deadline| deadline > now) {
            self.log = Some(log);
            return Ok(());
        }

        let mut log = match log {
            Log::Local(log) => log,
            Log::Remote(mut log) => {
                if is_over {
                    log.finish();
                }
                log.write(now).await?;
                self.log = Some(Log::Remote(log));
                return Ok(());
            }
        };

        let written = tokio::task::spawn_blocking(move || match is_over {
            true => (log.finish(now), None),
            false => (log.write(now), Some(log)),
        });
        let Ok((written, log)) = written.await else { return Ok(()) };

        self.log = log.map(Log::Local);
        if let Err(error) = written {
            metrics::counter!("starling_recorder_write_failures_total").increment(1);
            tracing::warn!(recording = self.id, %error, "log of a recording not written");
            // Otherwise the log keeps trying, and a live stream of the same egress is not interrupted.
            if self.has_other_log_node() {
                return Err(LogError::Disk(error));
            }
        }

        Ok(())
    }
}

fn take_packets(peer: &mut Peer) -> impl Iterator<Item = (Duration, &[u8])> {
    let (packets, lost) = peer.capture.take();
    if lost > 0 {
        metrics::counter!("starling_recorder_packets_lost_total").increment(lost);
    }
    packets
}
