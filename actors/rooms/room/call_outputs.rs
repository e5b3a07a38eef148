//! Outputs of calls of the server API that wait for the standby; `call_commit.rs` holds and releases them.

use crate::calls::wire::{HostReply, RoomAnswer};
use ractor::RpcReplyPort;
use starling_media::command::MediaCommand;
use std::collections::VecDeque;

#[derive(Debug)]
pub(crate) enum CallOutput {
    Answer(RpcReplyPort<HostReply>, RoomAnswer),
    Data(MediaCommand),
}

/// Held outputs in their order, each with the version that it waits for, once that is made.
#[derive(Debug, Default)]
pub(crate) struct CallOutputs(pub VecDeque<(Option<u64>, CallOutput)>);
