//! Log of one bot: what it sent and received, with times in milliseconds of the run.

use serde::{Deserialize, Serialize};
use starling_client::MediaKind;
use std::collections::BTreeMap;

/// Shortest silence of a track that is recorded, milliseconds: five audio packets.
pub const GAP_MS: u64 = 100;
/// Gaps that are recorded for each track; later ones only count in the totals.
pub const GAPS_MAX: usize = 2_000;
/// Events that are recorded for each bot.
pub const EVENTS_MAX: usize = 10_000;
/// Chat messages that are recorded for each sender.
pub const CHAT_MAX: usize = 20_000;

/// Event of a bot. The serialized names are those of `history.json`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum BotEvent {
    /// The bot joined its room.
    Joined {
        /// Participant sid.
        sid: String,
        /// Room sid.
        room_sid: String,
        /// Node that accepted the WebSocket.
        #[serde(rename = "door")]
        node: String,
        /// Time since the first attempt.
        took_ms: u64,
    },
    /// A node refused the WebSocket or did not answer.
    Refused {
        /// HTTP status; 0 without an answer.
        status: u16,
        /// The response had a `Retry-After` header.
        has_hint: bool,
    },
    /// DTLS with this server is connected for the first time.
    Connected,
    /// The WebSocket closed, or the server asked for a resume.
    #[serde(rename = "lost")]
    SignalLost {
        /// Reason.
        why: String,
    },
    /// The session was resumed.
    Resumed {
        /// Node that accepted the WebSocket.
        #[serde(rename = "door")]
        node: String,
        /// Time since the loss of the previous WebSocket.
        took_ms: u64,
    },
    /// The bot has to join again with a new session.
    #[serde(rename = "renewed")]
    Reconnected {
        /// Reason.
        why: String,
    },
    /// The server ended the session.
    #[serde(rename = "dropped")]
    Disconnected {
        /// LiveKit's disconnect reason.
        reason: String,
    },
    /// ICE selected another server address.
    #[serde(rename = "moved")]
    AddressChanged {
        /// The new address.
        to: String,
    },
    /// Another participant joined.
    #[serde(rename = "saw")]
    ParticipantJoined {
        /// Identity.
        identity: String,
        /// Participant sid.
        sid: String,
    },
    /// Another participant left.
    #[serde(rename = "missed")]
    ParticipantLeft {
        /// Identity.
        identity: String,
        /// Participant sid.
        sid: String,
    },
    /// Another participant published a track.
    #[serde(rename = "track_seen")]
    TrackPublished {
        /// Identity of the publisher.
        identity: String,
        /// Track sid.
        track: String,
    },
    /// A remote procedure call arrived.
    Called {
        /// Name of the method.
        method: String,
    },
    /// The bot left its room.
    Left,
}

/// Silence of a track.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Gap {
    /// Time of the last packet before the silence.
    pub from_ms: u64,
    /// Time of the first packet after it.
    pub to_ms: u64,
    /// Packets that were sent in between and never received.
    pub missing: u32,
}

impl Gap {
    /// Length, milliseconds.
    #[must_use]
    pub const fn length_ms(&self) -> u64 {
        self.to_ms.saturating_sub(self.from_ms)
    }
}

/// Received packets of one publisher's audio or video.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReceivedTrack {
    /// Time of the first packet.
    pub first_ms: u64,
    /// Time of the last packet.
    pub last_ms: u64,
    /// Packets.
    pub packets: u64,
    /// Packets that were reordered or duplicated.
    pub late: u64,
    /// Longest one-way delay, milliseconds.
    pub delay_max_ms: u64,
    /// Silences.
    pub gaps: Vec<Gap>,
    /// Number of the latest packet.
    pub last_number: u32,
}

impl ReceivedTrack {
    fn note(&mut self, number: u32, sent_ms: u32, now_ms: u64) {
        self.packets += 1;
        self.delay_max_ms = self.delay_max_ms.max(now_ms.saturating_sub(sent_ms.into()));
        if self.packets == 1 {
            self.first_ms = now_ms;
            self.last_ms = now_ms;
            self.last_number = number;
            return;
        }

        if number <= self.last_number {
            self.late += 1;
            return;
        }

        let missing = number - self.last_number - 1;
        if now_ms.saturating_sub(self.last_ms) >= GAP_MS && self.gaps.len() < GAPS_MAX {
            self.gaps.push(Gap { from_ms: self.last_ms, to_ms: now_ms, missing });
        }
        self.last_ms = now_ms;
        self.last_number = number;
    }
}

/// Received chat message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Message {
    /// Number among all messages of the sender.
    pub number: u32,
    /// Time of receipt.
    pub at_ms: u64,
}

/// Log of one bot. The serialized names are those of `history.json`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BotLog {
    /// Participant identity.
    pub identity: String,
    /// Room that the bot joins.
    pub room: String,
    /// Events with their times.
    pub events: Vec<(u64, BotEvent)>,
    /// Time and node of each attempt to open a WebSocket.
    #[serde(default)]
    pub dials: Vec<(u64, String)>,
    /// Received tracks by source: `identity/audio`, `identity/video`.
    #[serde(rename = "heard")]
    pub tracks: BTreeMap<String, ReceivedTrack>,
    /// Times of the bot's chat messages; the position is the message's number.
    #[serde(rename = "said")]
    pub sent_chat: Vec<u64>,
    /// Received chat messages by sender, in the order of receipt.
    #[serde(rename = "read")]
    pub received_chat: BTreeMap<String, Vec<Message>>,
    /// The bot publishes no tracks.
    #[serde(default)]
    pub is_listener: bool,
    /// The bot's peer connection is migrated with its room.
    #[serde(default, rename = "follows")]
    pub is_migratable: bool,
    /// Sent RTP packets.
    #[serde(rename = "sent")]
    pub sent_packets: u64,
    /// When a node last answered an ICE check at the address in use.
    pub consent_ms: Option<u64>,
    /// The bot is in its room now.
    #[serde(rename = "is_in")]
    pub is_joined: bool,
}

impl BotLog {
    /// An empty log.
    #[must_use]
    pub fn new(identity: &str, room: &str) -> Self {
        Self { identity: identity.into(), room: room.into(), ..Self::default() }
    }

    /// Records an event.
    pub fn note(&mut self, now_ms: u64, event: BotEvent) {
        if self.events.len() < EVENTS_MAX {
            self.events.push((now_ms, event));
        }
    }

    pub(super) fn note_dial(&mut self, now_ms: u64, node: &str) {
        if self.dials.len() < EVENTS_MAX {
            self.dials.push((now_ms, node.into()));
        }
    }

    /// Records an RTP packet.
    pub(super) fn note_packet(&mut self, source: &str, number: u32, sent_ms: u32, now_ms: u64) {
        if let Some(track) = self.tracks.get_mut(source) {
            track.note(number, sent_ms, now_ms);
        } else {
            self.tracks.entry(source.to_owned()).or_default().note(number, sent_ms, now_ms);
        }
    }

    /// Records a chat message.
    pub(super) fn note_chat(&mut self, sender: &str, number: u32, at_ms: u64) {
        let messages = self.received_chat.entry(sender.to_owned()).or_default();
        if messages.len() < CHAT_MAX {
            messages.push(Message { number, at_ms });
        }
    }

    /// Publishers whose audio was received within the last `within_ms`.
    pub fn recent_publishers(&self, now_ms: u64, within_ms: u64) -> impl Iterator<Item = &str> {
        let is_fresh = move |track: &ReceivedTrack| now_ms.saturating_sub(track.last_ms) <= within_ms;
        self.tracks
            .iter()
            .filter(move |(_, track)| is_fresh(track))
            .filter_map(|(source, _)| source.strip_suffix("/audio"))
    }
}

/// Key of a publisher's track in [`BotLog::tracks`].
#[must_use]
pub fn source(identity: &str, kind: MediaKind) -> String {
    format!("{identity}/{}", kind.name())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn gaps_count_lost_packets_and_ignore_duplicates() {
        let mut log = BotLog::new("ada", "room");
        for (number, at_ms) in [(5, 0), (6, 20), (6, 21), (30, 500), (31, 520), (29, 521)] {
            log.note_packet("bob/audio", number, 0, at_ms);
        }
        let track = &log.tracks["bob/audio"];
        assert_eq!(track.gaps, [Gap { from_ms: 20, to_ms: 500, missing: 23 }]);
        assert_eq!((track.packets, track.late, track.last_ms, track.delay_max_ms), (6, 2, 520, 521));
        assert_eq!(log.recent_publishers(600, 100).collect::<Vec<_>>(), ["bob"]);
        assert_eq!(log.recent_publishers(700, 100).count(), 0);
    }
}
