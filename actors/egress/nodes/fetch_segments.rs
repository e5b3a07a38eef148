//! Segments of a recording that other nodes captured: the room may have moved while it was recorded.

use crate::dependencies::Dependencies;
use crate::nodes::calls::call_node;
use crate::nodes::wire::{FilePart, ListFiles, ReadFile};
use crate::store::disk::write_segment;
use crate::store::shared;
use starling_cluster::member::MemberId;
use starling_recording::log::{SEGMENT_BYTES_MAX, SegmentName, segment_files};
use starling_recording::remux::SEGMENTS_FOLDER;
use starling_runtime::node_calls::other_nodes;
use starling_runtime::service::CallError;
use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

/// Longest segment that is fetched from another node: twice the length at which a recorder begins the next one.
const FETCHED_BYTES_MAX: u64 = 2 * SEGMENT_BYTES_MAX as u64;

/// Fetches every segment that is longer on another node or in the shared store than in `folder`. Segments of a node that does not
/// answer are missing from the video; the manifest lists them as gaps.
pub(crate) async fn fetch_missing_segments(shared: &Dependencies, id: &str, folder: &Path) -> io::Result<()> {
    let lengths = fetch_segments_of(shared, &other_nodes(&*shared.cluster), id, folder).await?;
    shared::fetch_missing_segments(shared, id, &folder.join(SEGMENTS_FOLDER), &lengths).await
}

/// Fetches every segment that is longer on one of `nodes` than in `folder`. Returns the lengths of all that the folder has.
pub(crate) async fn fetch_segments_of(
    shared: &Dependencies,
    nodes: &[MemberId],
    id: &str,
    folder: &Path,
) -> io::Result<BTreeMap<SegmentName, u64>> {
    let segments = folder.join(SEGMENTS_FOLDER);
    let mut lengths: BTreeMap<SegmentName, u64> = BTreeMap::new();
    for file in segment_files(&segments).unwrap_or_default() {
        lengths.insert(file.name, file_length(&file.path).unwrap_or(0));
    }

    for member in nodes {
        let Ok(Some(offered)) = call_node(shared, member, ListFiles { id: id.into() }).await else {
            continue;
        };

        for (name, length) in offered {
            // The list also has the composed file, whose name does not parse.
            let Ok(segment) = name.parse::<SegmentName>() else { continue };
            if lengths.get(&segment).is_some_and(|ours| *ours >= length) || length > FETCHED_BYTES_MAX {
                continue;
            }
            let read = |from| call_node(shared, member, ReadFile { id: id.into(), name: name.clone(), from });
            let bytes = fetch_file(read, FETCHED_BYTES_MAX).await?;
            lengths.insert(segment, write_segment(&segments, &name, bytes).await?);
        }
    }

    Ok(lengths)
}

/// Fetches a whole file from another node. `read` requests its bytes from an offset on.
pub(crate) async fn fetch_file<F>(read: impl Fn(u64) -> F, bytes_max: u64) -> io::Result<Vec<u8>>
where
    F: Future<Output = Result<Option<FilePart>, CallError>>,
{
    let mut bytes = Vec::new();
    loop {
        let part = read(bytes.len() as u64).await.map_err(io::Error::other)?;
        let FilePart { bytes: part, length } =
            part.ok_or_else(|| io::Error::other("the node does not have the file"))?;
        if length > bytes_max {
            return Err(io::Error::other(format!("the file has {length} bytes, and the limit is {bytes_max}")));
        }

        bytes.extend_from_slice(&part.bytes());
        if part.is_empty() || bytes.len() as u64 >= length {
            return Ok(bytes);
        }
    }
}

/// Gives the folder `copy` a hard link to each segment of the folder `recording`, unless it has one that is as long.
pub(crate) async fn link_segments(recording: PathBuf, copy: PathBuf) -> io::Result<()> {
    let link = move || {
        let segments = copy.join(SEGMENTS_FOLDER);
        std::fs::create_dir_all(&segments)?;
        for file in segment_files(&recording.join(SEGMENTS_FOLDER)).unwrap_or_default() {
            let link = segments.join(file.name.to_string());
            if file_length(&link) >= file_length(&file.path) {
                continue;
            }

            let _ = std::fs::remove_file(&link);
            // A recorder renames a segment when it closes it.
            let closed = file.path.with_file_name(file.name.to_string());
            std::fs::hard_link(&file.path, &link).or_else(|_| std::fs::hard_link(closed, &link))?;
        }
        Ok(())
    };
    tokio::task::spawn_blocking(link).await?
}

fn file_length(path: &Path) -> Option<u64> {
    std::fs::metadata(path).ok().map(|metadata| metadata.len())
}
