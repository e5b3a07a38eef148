//! A test switch that drops a worker's datagrams at random.

use crate::command::Impairment;
use crate::transport::{DatagramClass, classify};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};

/// The switch of one worker; it drops nothing by default.
#[derive(Debug, Default)]
pub(crate) struct Impairer(Option<(Impairment, SmallRng)>);

impl Impairer {
    /// The same `seed` repeats a run.
    pub(crate) fn new(impairment: Impairment, seed: u64) -> Self {
        Self((impairment != Impairment::default()).then(|| (impairment, SmallRng::seed_from_u64(seed))))
    }

    /// Whether this datagram is dropped.
    #[inline]
    pub(crate) fn drops(&mut self, direction: Direction, datagram: &[u8]) -> bool {
        let Some((impairment, random)) = &mut self.0 else { return false };
        let share = share_of(impairment, datagram, direction);
        share > 0.0 && random.random::<f64>() < share
    }
}

/// Direction of a datagram, as seen from the node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Direction {
    In,
    Out,
}

/// Returns the share of datagrams of this kind that the test switch drops.
fn share_of(impairment: &Impairment, datagram: &[u8], direction: Direction) -> f64 {
    /// TLS content type of application data (RFC 5246 §6.2.1).
    const APPLICATION_DATA: u8 = 23;

    match classify(datagram) {
        DatagramClass::Rtp | DatagramClass::Rtcp => match direction {
            Direction::In => impairment.media_in,
            Direction::Out => impairment.media_out,
        },
        DatagramClass::Dtls if datagram.first() == Some(&APPLICATION_DATA) => impairment.data,
        DatagramClass::Dtls => impairment.handshake,
        DatagramClass::Stun | DatagramClass::Unknown => 0.0,
    }
}
