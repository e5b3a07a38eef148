//! Maps source packets to the index, timestamp, picture id and frame number of the outgoing stream.
//!
//! Each layer switch starts a new segment, so that a NACK maps back to the source layer and packet.

use super::frame_offsets::{FrameOffsets, NewestFrame};
use super::layer_target::LayerTarget;
use super::sequence_window::{PositionState, SequenceWindow, WINDOW};
use super::vp8_picture_ids::{PictureAnchor, PictureState, PictureWindow};
use crate::codec::Codec;
use crate::packet::SourcePacket;
use crate::prefetch::prefetch;

/// Segments kept. NACKs for packets before the last eight layer switches are not answered.
const SEGMENTS: usize = 8;
/// A source gap of this many packets is a restart, not a loss that could be repaired.
pub(super) const JUMP_PACKETS: u64 = 512;
/// Output numbers skipped after such a gap, so that the receiver detects it.
const JUMP_GAP: u64 = 16;
/// Consecutive packets from far before the segment after which the source counts as restarted.
const STALE_MAX: u8 = 64;

/// The part of the stream between two layer switches.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub(super) struct Segment {
    first_position: u64,
    pub(super) first_source: u64,
    picture: PictureAnchor,
    pub(super) timestamp_offset: u32,
    tl0_offset: u8,
    pub(super) layer: u8,
    #[serde(default)]
    frames: FrameOffsets,
}

impl Segment {
    /// Returns the outgoing frame number of a packet of this segment, if it has a dependency descriptor.
    pub(super) fn frame_number(&self, packet: &SourcePacket<'_>) -> Option<u16> {
        self.frames.frame_number(&packet.info)
    }
}

/// The output numbers of one packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Numbers {
    pub(super) index: u64,
    pub(super) timestamp: u32,
    pub(super) picture_id: Option<u16>,
    pub(super) tl0: Option<u8>,
    pub(super) frame_number: Option<u16>,
    /// Whether the packet is the last one of the picture for this subscriber. The source's own marker is on a higher
    /// spatial layer if that is filtered out.
    pub(super) marker: bool,
}

/// Treatment of a source packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum PacketOutput {
    /// Send the packet.
    Send(Numbers),
    /// Send padding: the packet is filtered out, but later numbers were sent already.
    Pad(Numbers),
    /// Send nothing.
    Drop,
}

/// The source of an output sequence number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Origin {
    pub(super) output: u64,
    pub(super) segment: Segment,
    pub(super) source: u64,
    pub(super) state: PositionState,
}

/// Numbering state of one outgoing stream.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub(super) struct Numbering {
    window: SequenceWindow,
    pictures: PictureWindow,
    segments: [Segment; SEGMENTS],
    length: u8,
    /// Simulcast layer being sent.
    current: Option<u8>,
    /// Highest layers being sent.
    spatial: u8,
    temporal: u8,
    /// Highest spatial layer received so far.
    spatial_seen: u8,
    /// Number of consecutive packets from far before the segment.
    stale: u8,
    last_tl0: u8,
    pub(super) last_timestamp: u32,
    last_source_timestamp: u32,
    /// Index of the next retransmission.
    pub(super) next_rtx: u64,
    #[serde(default)]
    newest_frame: NewestFrame,
}

impl Numbering {
    pub(super) fn new(first_output: u16, first_rtx: u16) -> Self {
        Self {
            window: SequenceWindow::new(u64::from(first_output)),
            pictures: PictureWindow::new(),
            segments: [Segment::default(); SEGMENTS],
            length: 0,
            current: None,
            spatial: 0,
            temporal: 0,
            spatial_seen: 0,
            stale: 0,
            last_tl0: 0,
            last_timestamp: 0,
            last_source_timestamp: 0,
            next_rtx: u64::from(first_rtx),
            newest_frame: NewestFrame::default(),
        }
    }

    /// Starts loading the fields that a stream without layer switches needs for every packet.
    #[inline]
    pub(super) fn prefetch(&self) {
        prefetch(&self.window);
        prefetch(&self.segments[0]);
        prefetch(&self.length);
        prefetch(&self.newest_frame);
    }

    pub(super) fn current(&self) -> Option<u8> {
        self.current
    }

    pub(super) fn segment(&self) -> Option<&Segment> {
        self.segments[..usize::from(self.length)].last()
    }

    pub(super) fn next_output(&self) -> u64 {
        self.window.next_output()
    }

    /// Returns the layer being sent and the source sequence number of its newest packet.
    pub(super) fn newest_source(&self) -> Option<(u8, u64)> {
        let layer = self.current?;
        let segment = self.segment()?;
        let sent = self.window.newest().checked_sub(segment.first_position)?;
        Some((layer, segment.first_source.saturating_add(sent)))
    }

    /// Ends the segment. The next packet starts a new one.
    pub(super) fn end_segment(&mut self) {
        self.current = None;
        self.stale = 0;
    }

    /// Whether the target is a higher spatial layer than the current one, and the source has it.
    pub(super) fn needs_higher_spatial_layer(&self, target: LayerTarget) -> bool {
        target.spatial != LayerTarget::ALL && self.spatial < target.spatial.min(self.spatial_seen)
    }

    /// Skips indices that another node may have used for this stream, and ends the segment.
    pub(super) fn skip_ahead(&mut self, count: u64) {
        self.window.skip_ahead(count);
        self.pictures.skip_ahead(count);
        self.newest_frame.skip_ahead(count);
        self.next_rtx += count;
        self.end_segment();
    }

    /// Uses the next index for a packet without a source, before the first segment.
    pub(super) fn take_index(&mut self) -> u64 {
        let index = self.window.next_output();
        self.window.skip_ahead(1);
        index
    }

    /// Whether the fields of an imported state are consistent.
    pub(super) fn is_valid(&self) -> bool {
        let Some(segments) = self.segments.get(..usize::from(self.length)) else { return false };
        self.window.is_valid()
            && self.pictures.is_valid(segments.iter().map(|segment| segment.picture))
            && self.next_rtx < 1 << 47
            && (self.current.is_none() || !segments.is_empty())
            && segments.iter().all(|it| it.first_position <= self.window.newest() + 1 && it.first_source < 1 << 60)
            && segments.is_sorted_by_key(|segment| segment.first_position)
            && segments.first().is_none_or(|segment| segment.first_position > WINDOW)
    }

    /// Starts a segment with `packet`, which gets the output timestamp `timestamp`.
    pub(super) fn start_segment(&mut self, layer: u8, packet: &SourcePacket<'_>, timestamp: u32, target: LayerTarget) {
        let picture = match packet.info.picture_id {
            Some((id, _)) if packet.codec == Codec::Vp8 => self.pictures.start(id),
            _ => PictureAnchor::default(),
        };
        let tl0_offset = match packet.info.tl0_picture_index {
            Some(tl0) if self.length > 0 => self.last_tl0.wrapping_add(1).wrapping_sub(tl0),
            _ => 0,
        };

        self.push(Segment {
            first_position: self.window.newest() + 1,
            first_source: packet.sequence,
            picture,
            timestamp_offset: timestamp.wrapping_sub(packet.timestamp),
            tl0_offset,
            layer,
            frames: self.newest_frame.start(packet),
        });

        self.current = Some(layer);
        self.spatial = target.spatial;
        self.temporal = target.temporal;
        self.stale = 0;
    }

    /// Assigns output numbers to a packet of the current layer. `keep` is `false` for a packet without payload.
    pub(super) fn number_packet(&mut self, packet: &SourcePacket<'_>, target: LayerTarget, keep: bool) -> PacketOutput {
        let Some(segment) = self.segment().copied() else { return PacketOutput::Drop };
        let Some(offset) = packet.sequence.checked_sub(segment.first_source) else {
            self.count_stale(segment.first_source - packet.sequence);
            return PacketOutput::Drop;
        };

        self.stale = 0;
        let mut position = segment.first_position.saturating_add(offset);
        let newest = self.window.newest();
        if position > newest {
            if position - newest >= JUMP_PACKETS {
                self.window.advance_to(newest + JUMP_GAP);
                position = newest + JUMP_GAP + 1;
                self.push(Segment { first_position: position, first_source: packet.sequence, ..segment });
            }

            self.switch_layers(packet, target);
            self.newest_frame.record(packet, segment.frames);
            let (keep, picture) = self.picture(packet, keep, true);
            self.window.advance_to(position);

            if !keep {
                self.window.skip_newest();
                return PacketOutput::Drop;
            }
            self.window.set(position, PositionState::Sent);
            PacketOutput::Send(self.numbers(position, picture, packet, true))
        } else {
            if !self.window.contains(position) || self.window.state(position) != PositionState::Reserved {
                return PacketOutput::Drop;
            }
            let (keep, picture) = self.picture(packet, keep, false);
            self.window.set(position, if keep { PositionState::Sent } else { PositionState::Padded });
            let numbers = self.numbers(position, picture, packet, false);
            if keep { PacketOutput::Send(numbers) } else { PacketOutput::Pad(numbers) }
        }
    }

    /// Returns the source of an output sequence number.
    pub(super) fn origin(&self, sequence: u16) -> Option<Origin> {
        let next = self.window.next_output();
        // Sequence numbers are modulo 2¹⁶, and the window is far shorter.
        let output = next.checked_sub(u64::from((next as u16).wrapping_sub(sequence)))?;
        let position = self.window.position_of(output)?;
        let segments = &self.segments[..usize::from(self.length)];
        let segment = *segments.iter().rev().find(|segment| segment.first_position <= position)?;
        let source = segment.first_source + (position - segment.first_position);
        Some(Origin { output, segment, source, state: self.window.state(position) })
    }

    /// Returns the picture id and TL0PICIDX with which a packet of `segment` was sent, or would have been; `None` if it
    /// was filtered out.
    pub(super) fn picture_ids_of(
        &self,
        segment: &Segment,
        packet: &SourcePacket<'_>,
    ) -> Option<(Option<u16>, Option<u8>)> {
        let (Codec::Vp8, Some((id, width))) = (packet.codec, packet.info.picture_id) else {
            let tl0 = packet.info.tl0_picture_index.map(|tl0| tl0.wrapping_add(segment.tl0_offset));
            return Some((segment.frames.vp9_picture_id(packet), tl0));
        };

        match self.pictures.find(segment.picture, id, width) {
            _ if !segment.picture.is_set() => Some((None, packet.info.tl0_picture_index)),
            (PictureState::Kept, position) => Some((
                self.pictures.output_id(position),
                packet.info.tl0_picture_index.map(|tl0| tl0.wrapping_add(segment.tl0_offset)),
            )),
            _ => None,
        }
    }

    /// Whether the packet ends the highest spatial layer being sent, and so the picture.
    pub(super) fn ends_picture(&self, packet: &SourcePacket<'_>) -> bool {
        packet.info.frame_end && packet.info.spatial == self.spatial
    }

    /// Counts consecutive packets from far before the segment. Too many mean that the source has restarted.
    fn count_stale(&mut self, behind: u64) {
        if behind > WINDOW {
            self.stale += 1;
            if self.stale >= STALE_MAX {
                self.end_segment();
            }
        }
    }

    /// Moves towards the target's spatial and temporal layers where the stream allows a switch.
    fn switch_layers(&mut self, packet: &SourcePacket<'_>, target: LayerTarget) {
        let info = &packet.info;
        self.spatial_seen = self.spatial_seen.max(info.spatial);
        let picture_start = info.frame_start && info.spatial == 0;
        if !picture_start && packet.timestamp == self.last_source_timestamp {
            return;
        }

        self.last_source_timestamp = packet.timestamp;
        if info.key_frame && picture_start {
            self.spatial = target.spatial;
            self.temporal = target.temporal;
            return;
        }

        self.spatial = self.spatial.min(target.spatial);
        self.temporal = self.temporal.min(target.temporal);

        // Temporal layers rise one at a time: a switching point to layer n does not cover the layers in between.
        if info.temporal_switch && info.temporal == self.temporal + 1 && info.temporal <= target.temporal {
            self.temporal = if info.temporal == target.temporal { target.temporal } else { info.temporal };
        }
    }

    /// Returns whether to send the packet, and the position of its picture. All packets of a picture are treated alike.
    fn picture(&mut self, packet: &SourcePacket<'_>, keep: bool, newest: bool) -> (bool, Option<u64>) {
        let info = &packet.info;
        let wanted = keep && info.spatial <= self.spatial && info.temporal <= self.temporal;
        let (Codec::Vp8, Some((id, width)), false) = (packet.codec, info.picture_id, packet.payload.is_empty()) else {
            return (wanted, None);
        };

        let last = usize::from(self.length) - 1;
        let anchor = &mut self.segments[last].picture;
        if !anchor.is_set() {
            return (wanted, None);
        }

        match self.pictures.find(*anchor, id, width) {
            (PictureState::New, position) if newest => {
                self.pictures.append(anchor, id, position, !wanted);
                (wanted, Some(position))
            }
            (PictureState::Kept, position) => (keep, Some(position)),
            _ => (false, None),
        }
    }

    fn numbers(&mut self, position: u64, picture: Option<u64>, packet: &SourcePacket<'_>, newest: bool) -> Numbers {
        let segment = &self.segments[usize::from(self.length) - 1];
        let tl0 = packet.info.tl0_picture_index.map(|tl0| tl0.wrapping_add(segment.tl0_offset));
        if let Some(tl0) = tl0
            && newest
        {
            self.last_tl0 = tl0;
        }

        Numbers {
            index: self.window.output_of(position),
            timestamp: packet.timestamp.wrapping_add(segment.timestamp_offset),
            picture_id: match picture {
                Some(position) => self.pictures.output_id(position),
                None => segment.frames.vp9_picture_id(packet),
            },
            tl0,
            frame_number: segment.frame_number(packet),
            marker: self.ends_picture(packet),
        }
    }

    fn push(&mut self, segment: Segment) {
        if usize::from(self.length) == SEGMENTS {
            self.segments.copy_within(1.., 0);
            self.length -= 1;
        }
        self.segments[usize::from(self.length)] = segment;
        self.length += 1;
    }
}
