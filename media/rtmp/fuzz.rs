//! The fuzz target of this crate.

use crate::h264::{PAYLOAD_BYTES_MAX, Packetizer, display_delay_ms};
use crate::session::HANDSHAKE_BYTES;
use crate::{Event, Session};

/// Plays the bytes after the handshake, in pieces of a size that the first byte gives.
///
/// # Panics
/// If a payload is too large for a datagram.
pub fn fuzz_session(data: &[u8]) {
    let Some((size, bytes)) = data.split_first() else { return };
    let mut session = Session::default();
    let mut packetizer = Packetizer::default();
    session.receive(&[3; 1 + 2 * HANDSHAKE_BYTES]);

    for piece in bytes.chunks(usize::from(*size) + 1) {
        session.receive(piece);
        loop {
            match session.poll_event() {
                Ok(Some(Event::Publish(_))) => session.accept(),
                Ok(Some(Event::Media(media))) => {
                    let _ = display_delay_ms(&media.body);
                    let payloads = packetizer.payloads(&media.body).unwrap_or_default();
                    assert!(payloads.iter().all(|payload| (1..=PAYLOAD_BYTES_MAX).contains(&payload.len())));
                }
                Ok(Some(_)) => {}
                Ok(None) => break,
                Err(_) => return,
            }
        }

        session.take_output();
    }
}
