//! Makes the files of a recording from its segments.
//!
//! - `compose`, `gaps`, `attachments`: the files, what they lack, and their previews
//! - `scheduling`, `cores`, `progress`: share the cores among compositions, and estimate the ends
//! - `delivery`: uploads the files to the application's bucket

pub(crate) mod attachments;
pub(crate) mod compose;
pub(crate) mod cores;
pub(crate) mod delivery;
pub(crate) mod gaps;
pub(crate) mod progress;
pub(crate) mod scheduling;
