//! Synthetic media and their feedback, without sockets or a clock. Payloads have the headers, sizes and times of Opus and VP8, but
//! cannot be decoded. Each ends with a `stamp`, from which the receiver measures. Times are microseconds since the Unix epoch, the
//! clock with which the kernel marks arrivals.

mod arrivals;
mod camera;
mod microphone;
mod receiver;
mod rtp_writer;
mod sender;
mod stamp;
mod stream;
#[cfg(test)]
mod tests;

pub(crate) use receiver::Receiver;
pub(crate) use sender::Sender;
pub(crate) use stamp::Stamp;
