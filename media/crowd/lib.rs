//! Synthetic people for `starling load-test` and the benchmarks. A `person` adds the camera, microphone and feedback of `media` to a client,
//! and `crowd` runs thousands of them on a few threads.

mod counts;
mod crowd;
mod media;
mod options;
mod person;

pub use counts::{Counts, Histogram, Sample};
pub use crowd::{Crowd, CrowdError, Entrances, Guest, allow_open_files};
pub use options::{Behaviour, Equipment, Layer, Microphone, SIMULCAST, Tile};
