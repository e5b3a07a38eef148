//! The SIP servers that a request of the API may name.

use crate::error::{Result, invalid};
use crate::settings::Settings;
use starling_sip::{Peer, Transport, Uri};

impl Settings {
    /// Refuses a server whose IP address is not allowed. A name passes: its addresses are checked for each call.
    pub(crate) fn check_server(&self, server: &Uri, field: &str) -> Result<()> {
        match server.bare_host().parse() {
            Ok(address) if !self.is_provider(server) => {
                self.allowed.check(address).map_err(|refused| invalid(format!("{field}: {refused}")))
            }
            _ => Ok(()),
        }
    }

    /// The allowed ones among the addresses of a server. It is an error if none is left.
    pub(crate) fn allowed_peers(&self, server: &Uri, mut peers: Vec<Peer>) -> Result<Vec<Peer>> {
        if self.is_provider(server) {
            return Ok(peers);
        }
        let refused = peers.iter().find_map(|peer| self.allowed.check(peer.address.ip()).err());
        peers.retain(|peer| self.allowed.check(peer.address.ip()).is_ok());
        match refused {
            Some(refused) if peers.is_empty() => Err(invalid(format!("the trunk {}: {refused}", server.host))),
            _ => Ok(peers),
        }
    }

    /// Whether the operator has configured this host and port, which may then have any address.
    fn is_provider(&self, server: &Uri) -> bool {
        let port = |uri: &Uri| uri.port.unwrap_or(Transport::Udp.default_port());
        let configured = self.providers.iter().flat_map(|provider| [&provider.server, &provider.proxy]);
        configured
            .filter_map(|text| Uri::of_server(text))
            .any(|own| own.host.eq_ignore_ascii_case(&server.host) && port(&own) == port(server))
    }
}
