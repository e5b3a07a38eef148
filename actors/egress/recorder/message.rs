//! Messages to a recorder.

use ractor::RpcReplyPort;
use starling_live::Demand;
use starling_recording::layout::Layout;
use starling_room_logic::Roster;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// A message to a recorder.
#[derive(Debug)]
pub enum RecorderMessage {
    /// Participants or tracks have changed.
    Roster(Arc<Roster>),
    /// Sids of active speakers, the loudest first.
    Speakers(Arc<Vec<String>>),
    /// Round-trip times of participants, by sid.
    RoundTrips(Arc<BTreeMap<String, Duration>>),
    /// The layout has changed.
    UpdateLayout { layout: Layout },
    /// Sizes and key frames that the composer of the live stream needs.
    Demand(Demand),
    /// Timer: write new packets to the log.
    Flush,
    /// The recording ends or pauses. The recorder writes the rest of its log and ends.
    Finish { is_paused: bool },
    /// Describe the recorder's state for operators.
    Describe { reply: RpcReplyPort<serde_json::Value> },
}

starling_runtime::message!(RecorderMessage);
