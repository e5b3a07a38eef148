//! Parts of compositions that are encoded before the recording ends, or on another node. The node that encodes them is an *assistant*.
//!
//! An assistant works on a copy of the log, and only while the requests are repeated. It keeps its parts until the recording is
//! complete, and the composing node fetches them by name. That node encodes whatever it does not find, so a lost assistant costs only time.
//!
//! - `assistant`, `job`: answer the requests, and encode
//! - `early_state`, `early_work`: choose the assistant of a running recording, and repeat the request
//! - `exchange`: the composing node's search for parts and assistants

mod assistant;
mod early_state;
mod early_work;
mod exchange;
mod job;

pub(crate) use assistant::Assistant;
pub(crate) use early_work::EarlyWork;
pub(crate) use exchange::Exchange;

use crate::composition::cores::has_idle_core;
use serde::{Deserialize, Serialize};
use starling_cluster::member::MemberId;
use starling_jobs::Reach;
use starling_jobs::policy::TRANSCODING;
use starling_runtime::blob::Blob;

/// A request to an assistant. `egress` is an encoded `lk::EgressInfo`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum AssistCall {
    /// Encode the parts of a running recording once later packets cannot change them.
    EncodeEarly { egress: Blob },
    /// Encode these parts of a recording that has ended, and list the finished ones.
    Encode { egress: Blob, parts: Vec<String> },
    /// List the finished parts.
    List,
    /// Read a part, beginning at byte `from`.
    Read { name: String, from: u64 },
}

/// The answer to [`AssistCall::EncodeEarly`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct EarlyProgress {
    /// Microseconds of the recording that are encoded.
    pub encoded_us: i64,
    /// Whether the assistant has been slower than the meeting for minutes.
    pub is_behind: bool,
}

/// A node that can assist.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Candidate {
    pub node: MemberId,
    pub cores: usize,
    pub has_idle_core: bool,
}

/// The nodes that can assist with a recording, this one first.
pub(crate) fn candidates(reach: &Reach, id: &str) -> Vec<Candidate> {
    let candidate = |node: MemberId| {
        let metadata = reach.view().alive(&node)?.metadata.as_ref()?;
        let cores = metadata.load.recordings.cores as usize;
        (cores > 0).then(|| Candidate { node, cores, has_idle_core: has_idle_core(&metadata.load) })
    };
    let mut candidates: Vec<Candidate> = reach.candidates(&TRANSCODING, id).into_iter().filter_map(candidate).collect();
    candidates.sort_by_key(|candidate| candidate.node != *reach.me());
    candidates
}
