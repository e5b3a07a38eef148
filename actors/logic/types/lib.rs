//! Values that actors and their state machines share, without a runtime.

pub mod address;
pub mod blob;
pub mod bucket;
pub mod calendar;
pub mod connection_log;
pub mod encoding;
pub mod ids;
pub mod live_setting;
pub mod recovery;
pub mod report;
pub mod shared_content;
pub mod standing;
pub mod stream_url;
pub mod unavailable;
