//! Whether the node takes another call, and the call's sockets.

use super::Gateway;
use starling_jobs::policy::REGISTRATIONS;
use starling_node::StreamGuard;
use std::net::{SocketAddr, UdpSocket};
use std::sync::Arc;

/// CPU that one call is expected to use, with its share of the room.
const CALL_MILLICORES: u32 = 20;
/// Ended calls that may linger for each running one.
const LINGERING_SHARE: usize = 4;

/// The sockets of a call, which counts as running until they are dropped.
#[derive(Debug)]
pub(crate) struct MediaSockets {
    pub(crate) phone: UdpSocket,
    pub(crate) room: UdpSocket,
    /// The address of `phone` in session descriptions.
    pub(super) public: SocketAddr,
    _counted: (Arc<()>, StreamGuard),
}

impl Gateway {
    /// Fails with the reason if the node takes no further call.
    pub(super) fn check_capacity(&self) -> Result<(), String> {
        let reach = self.shared.reach();
        if reach.is_minority(&REGISTRATIONS) {
            return Err("the node is cut off from the others".into());
        }

        let view = reach.view();
        let calls = self.call_count();
        let limit = self.shared.routing.settings.calls_max;

        let own = view
            .alive(&view.me)
            .and_then(|me| me.metadata.as_ref())
            .filter(|own| !own.draining)
            .ok_or("the node drains")?;

        if calls >= limit || self.routes.lock().len() > 1_000 + LINGERING_SHARE * limit {
            return Err(format!("the node has reached telephone.calls_max ({limit})"));
        }

        let unmeasured = (calls as u32 + 1).saturating_sub(own.load.calls);
        if own.load.cpu_millicores + unmeasured * CALL_MILLICORES > own.capacity.cpu_millicores {
            return Err("the node has no CPU left".into());
        }
        Ok(())
    }

    /// The port is random, so that late packets of one call do not reach the next.
    pub(super) fn open_media(&self) -> Result<MediaSockets, String> {
        let bind = |port| {
            UdpSocket::bind((self.bound.ip(), port)).and_then(|socket| socket.set_nonblocking(true).map(|()| socket))
        };
        let room = bind(0).map_err(|error| format!("the node cannot open a socket: {error}"))?;
        let first = rand::random_range(self.rtp_ports.clone());
        let mut ports =
            (first..=*self.rtp_ports.end()).chain(*self.rtp_ports.start()..first).filter(|port| port % 2 == 0);
        let (port, phone) =
            ports.find_map(|port| Some((port, bind(port).ok()?))).ok_or("all telephone.rtp_ports are in use")?;
        let counted = (Arc::clone(&self.calls), self.shared.rooms.count_stream());

        Ok(MediaSockets { phone, room, public: SocketAddr::new(self.public_ip, port), _counted: counted })
    }
}
