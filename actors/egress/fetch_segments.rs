//! Segments of a recording that other nodes captured: the room may have moved while it was recorded.

use crate::disk_store::write_segment;
use crate::node_calls::call_node;
use crate::shared_store;
use crate::wire::{EgressAnswer, EgressCall};
use starling_cluster::member::MemberId;
use starling_recording::log::{SEGMENT_BYTES_MAX, SegmentName, segment_files};
use starling_recording::remux::SEGMENTS_FOLDER;
use starling_rooms::NodeContext;
use starling_runtime::node_calls::other_nodes;
use std::collections::BTreeMap;
use std::io;
use std::path::Path;

/// Longest segment that is fetched from another node: twice the length at which a recorder begins the next one.
const FETCHED_BYTES_MAX: u64 = 2 * SEGMENT_BYTES_MAX as u64;

/// Fetches every segment that is longer on another node or in the shared store than in `folder`. Segments of a node that does not
/// answer are missing from the video; the manifest lists them as gaps.
pub(crate) async fn fetch_missing_segments(shared: &NodeContext, id: &str, folder: &Path) -> io::Result<()> {
    let segments = folder.join(SEGMENTS_FOLDER);
    let mut lengths: BTreeMap<SegmentName, u64> = BTreeMap::new();
    for file in segment_files(&segments).unwrap_or_default() {
        lengths.insert(file.name, std::fs::metadata(&file.path).map_or(0, |metadata| metadata.len()));
    }

    for member in other_nodes(&*shared.cluster) {
        let EgressAnswer::Segments(offered) = call_node(shared, &member, EgressCall::Segments { id: id.into() }).await
        else {
            continue;
        };

        for (name, length) in offered {
            // The list also has the composed file, whose name does not parse.
            let Ok(segment) = name.parse::<SegmentName>() else { continue };
            if lengths.get(&segment).is_some_and(|ours| *ours >= length) || length > FETCHED_BYTES_MAX {
                continue;
            }
            lengths.insert(segment, fetch_segment(shared, &member, id, &name, &segments).await?);
        }
    }

    shared_store::fetch_missing_segments(shared, id, &segments, &lengths).await
}

async fn fetch_segment(
    shared: &NodeContext,
    member: &MemberId,
    id: &str,
    name: &str,
    segments: &Path,
) -> io::Result<u64> {
    let mut bytes = Vec::new();
    loop {
        let from = bytes.len() as u64;
        let part = call_node(shared, member, EgressCall::Segment { id: id.into(), name: name.into(), from }).await;
        let EgressAnswer::Part { bytes: part, length } = part else {
            return Err(io::Error::new(io::ErrorKind::TimedOut, "the node did not send the segment"));
        };
        bytes.extend_from_slice(&part.bytes());
        if part.is_empty() || bytes.len() as u64 >= length.min(FETCHED_BYTES_MAX) {
            break;
        }
    }

    write_segment(segments, name, bytes).await
}
