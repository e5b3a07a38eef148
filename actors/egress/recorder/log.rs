//! A recorder's log, in a folder of this node or on another node.

use crate::dependencies::Dependencies;
use crate::nodes::calls::confirms;
use crate::nodes::wire::{AppendFile, PART_BYTES_MAX};
use starling_cluster::member::MemberId;
use starling_recording::log::{Epoch, LogFolder, LogWriter, SegmentName, Step};
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

/// The place of a log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum LogTarget {
    /// A folder of this node.
    Local(PathBuf),
    /// Another node, because this one does not store recordings or has no space left.
    Remote(MemberId),
}

/// An open log.
#[derive(Debug)]
pub(crate) enum Log {
    Local(LogFolder),
    Remote(Box<RemoteLog>),
}

/// A log on another node.
#[derive(Debug)]
pub(crate) struct RemoteLog {
    shared: Arc<Dependencies>,
    to: MemberId,
    /// The recording's id.
    id: String,
    writer: LogWriter,
    /// The open segment, and its length on the other node.
    segment: Option<(SegmentName, u64)>,
}

/// Reasons for which a log has to continue on another node.
#[derive(Debug, thiserror::Error)]
pub(crate) enum LogError {
    #[error("node {0} does not store the recording's log")]
    Refused(MemberId),
    #[error("the disk does not store the recording's log: {0}")]
    Disk(io::Error),
}

impl Log {
    /// Opens the log of one recorder.
    ///
    /// # Errors
    /// When the folder cannot be created.
    pub(crate) fn begin(target: LogTarget, epoch: Epoch, id: &str, shared: &Arc<Dependencies>) -> io::Result<Self> {
        Ok(match target {
            LogTarget::Local(folder) => Self::Local(LogFolder::create(&folder, epoch)?),
            LogTarget::Remote(to) => {
                let shared = Arc::clone(shared);
                let id = id.to_owned();
                let writer = LogWriter::new(epoch);
                Self::Remote(Box::new(RemoteLog { shared, to, id, writer, segment: None }))
            }
        })
    }

    pub(crate) const fn writer(&mut self) -> &mut LogWriter {
        match self {
            Self::Local(log) => log.writer(),
            Self::Remote(log) => &mut log.writer,
        }
    }
}

impl RemoteLog {
    /// Closes the segment with the next [`Self::write`].
    pub(crate) const fn finish(&mut self) {
        self.writer.finish();
    }

    /// Sends buffered records that are due. The other node does not sync its disk, as a third node has a replica within a second.
    ///
    /// # Errors
    /// When the other node does not store them. They are lost, and the next recorder needs another log node.
    pub(crate) async fn write(&mut self, now: Duration) -> Result<(), LogError> {
        while let Some(step) = self.writer.next_step(now) {
            match (step, &mut self.segment) {
                (Step::Open(name), segment) => *segment = Some((name, 0)),
                (Step::Write(bytes), Some((name, length))) => {
                    for part in bytes.chunks(PART_BYTES_MAX) {
                        let id = self.id.clone();
                        let name = name.to_string();
                        let from = *length;
                        let append = AppendFile { id, name, from, bytes: part.to_vec().into() };
                        if !confirms(&self.shared, &self.to, append).await {
                            return Err(LogError::Refused(self.to.clone()));
                        }
                        *length += part.len() as u64;
                    }
                }
                (Step::Close(_), segment) => *segment = None,
                (Step::Write(_) | Step::Sync, _) => {}
            }
        }

        Ok(())
    }
}
