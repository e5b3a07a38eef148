//! The addresses from which a call takes RTP, and the one to which it sends. A stranger must neither be heard nor divert the sound.

use ipnet::IpNet;
use starling_sip::{Agreement, Peer};
use std::net::SocketAddr;

#[derive(Debug)]
pub(crate) struct Sources {
    pub(crate) peer: Peer,
    /// The provider's networks, from any address of which its media servers may send.
    networks: Vec<IpNet>,
    /// The source of the last packet, which differs from the phone's description behind a NAT.
    pub(crate) last: Option<SocketAddr>,
}

impl Sources {
    pub(crate) const fn new(peer: Peer, networks: Vec<IpNet>) -> Self {
        Self { peer, networks, last: None }
    }

    /// `is_silent` lets the phone change its address or port.
    pub(crate) fn admits(&self, from: SocketAddr, agreement: &Agreement, is_silent: bool) -> bool {
        // A phone behind a NAT and a proxy shows its address only by its first packet.
        let is_hidden = !self.peer.may_name(agreement.remote.ip()) && !agreement.is_held;
        let is_related = agreement.keys.is_some()
            || self.is_named(from, agreement)
            || self.is_provider(from)
            || self.last.map_or(is_hidden, |last| last.ip() == from.ip());
        let is_free = is_silent || self.last.is_none_or(|last| last == from);
        from == agreement.remote || is_related && is_free
    }

    /// The last source, unless that is merely another address of the provider: its servers need not listen where they send from.
    pub(crate) fn destination(&self, agreement: &Agreement) -> Option<SocketAddr> {
        let described = Some(agreement.remote).filter(|remote| self.peer.may_name(remote.ip()));
        match self.last {
            Some(last) if self.is_provider(last) && !self.is_named(last, agreement) => described.or(self.last),
            last => last.or(described),
        }
    }

    fn is_named(&self, from: SocketAddr, agreement: &Agreement) -> bool {
        [agreement.remote.ip(), self.peer.source.ip()].contains(&from.ip())
    }

    fn is_provider(&self, from: SocketAddr) -> bool {
        self.networks.iter().any(|network| network.contains(&from.ip().to_canonical()))
    }
}
