//! The records that wait for the next call to the composing node.

use starling_live::{Feed, Record};
use starling_recording::log::RoomState;

/// Packets that wait, about 1 MB. Later ones are lost, which the composer repairs by a key frame.
const RECORDS_MAX: usize = 800;

#[derive(Debug, Default)]
pub(crate) struct FeedBuffer {
    room: RoomState,
    feed: Feed,
    /// Whether a node takes the records.
    is_open: bool,
}

impl FeedBuffer {
    pub(crate) fn push(&mut self, record: Record) {
        if let Record::Event(event) = &record {
            self.room.apply(event);
        }
        if self.is_open && (self.feed.records.len() < RECORDS_MAX || matches!(record, Record::Event(_))) {
            self.feed.records.push(record);
        }
    }

    /// Starts an epoch with the events that describe the room.
    pub(super) fn open(&mut self, epoch: u64) {
        let epoch = epoch.max(self.feed.epoch + 1);
        let records = self.room.events().map(Record::Event).collect();
        self.feed = Feed { epoch, records };
        self.is_open = true;
    }

    pub(super) fn close(&mut self) {
        self.is_open = false;
        self.feed.records.clear();
    }

    pub(super) fn take(&mut self) -> Feed {
        Feed { epoch: self.feed.epoch, records: std::mem::take(&mut self.feed.records) }
    }
}
