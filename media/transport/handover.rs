//! The parts of a transport with which its client changes to another node, in a migration or a takeover.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Instant;

use super::{Certificate, Transport};
use crate::codec::{Channels, IceCredentials};
use crate::id::Path;

impl Transport {
    /// A datagram that closes the connection at any later time, also after another node has continued it.
    #[must_use]
    pub fn close_alert(&self) -> Option<Vec<u8>> {
        self.dtls.session()?.record.close_alert()
    }

    /// After an import: uses a path that worked for the exporting transport and still reaches this one, until the
    /// client has switched to a new path.
    pub fn use_imported_path(&mut self, now: Instant, path: Path) {
        if !self.ended {
            self.ice.use_imported_path(now, path);
            self.flush(now);
        }
    }

    /// Whether data messages wait until the SCTP association of a former host is usable here.
    #[must_use]
    pub const fn holds_data_messages(&self) -> bool {
        self.sctp.holds_messages()
    }

    /// Makes the server the controlling ICE agent, so that the client can keep a path to the room's standby open.
    pub fn take_ice_control(&mut self, now: Instant) {
        if !self.ended {
            self.ice.take_control(now);
            self.flush(now);
        }
    }

    /// The client may be unable to send for a moment. A restart of SCTP waits until it has sent its messages again.
    pub fn expect_outage(&mut self, now: Instant) {
        self.sctp.expect_outage(now);
    }

    /// After an import: adds a path on which the client has been checking this node as its standby.
    pub fn add_standby_path(&mut self, now: Instant, path: Path, remote_ufrag: &str, is_controlled: bool) {
        self.ice.add_standby_path(now, path, remote_ufrag, is_controlled);
    }

    /// Parameters that recreate a transport elsewhere before a remote description has arrived: ICE credentials, data
    /// channels and certificate. `None` after that.
    #[must_use]
    pub fn unconnected_config(&self) -> Option<(IceCredentials, Channels, Arc<Certificate>)> {
        let certificate = self.dtls.certificate()?;
        if self.ended || self.ice.has_remote_credentials() {
            return None;
        }
        Some((self.ice.local().clone(), self.channels.clone(), Arc::clone(certificate)))
    }

    /// After an import: asks the client to switch to this node. Sends checks to every known address of the client, from
    /// the sockets that `reach` returns for it. Returns the number of paths tried; 0 means that the client cannot be
    /// redirected.
    pub fn redirect_peer(&mut self, now: Instant, reach: impl Fn(SocketAddr) -> Vec<u8>) -> usize {
        if self.ended {
            return 0;
        }
        let asked = self.ice.redirect_peer(now, reach);
        self.flush(now);
        asked
    }

    /// Whether there is a UDP address at which the client can be redirected.
    #[must_use]
    pub fn can_redirect_peer(&self) -> bool {
        self.ice.has_remote_addresses()
    }

    /// Paths on which [`Transport::redirect_peer`] sends checks. The responses carry no user name, so the worker must
    /// route these paths to this peer.
    #[must_use]
    pub fn redirect_paths(&self) -> &[Path] {
        self.ice.targets()
    }
}
