//! Cuts: the HLS segments and the images that the composing node cuts from a live stream.
//!
//! - `running`: starts and ends the cuts of one stream
//! - `served`: fills the window that nodes serve
//! - `uploads`: segments and images on their way to a bucket
//! - `bucket_playlist`: the playlists in a bucket
//! - `manifests`: their lists in LiveKit's manifest, which the files of the egress share
//! - `results`: what their status means for the egress, at the room's host

mod bucket_playlist;
mod manifests;
mod results;
mod running;
mod served;
mod uploads;

pub(crate) use manifests::{ManifestPlace, add_lists, file_places};
pub(crate) use results::apply_status;
pub(crate) use running::{Ending, Handover, RunningCuts};
