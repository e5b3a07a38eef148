//! The section `turn`: ports of the built-in TURN server besides the HTTPS port, with LiveKit's names.

use super::Config;
use serde::{Deserialize, Serialize};
use starling_certificates::CertificateFiles;

/// The section `turn`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Turn {
    /// Whether the ports of this section are opened.
    pub enabled: bool,
    /// Port of TURN over UDP; 0 = off.
    pub udp_port: u16,
    /// Port of TURN over TLS, to which port 443 of `domain` leads; 0 = off.
    pub tls_port: u16,
    /// Name at which clients reach `tls_port`.
    pub domain: String,
    /// Whether a proxy ends TLS in front of `tls_port`.
    pub external_tls: bool,
    /// File with the certificate of `domain`, followed by those of its issuers.
    pub cert_file: String,
    /// File with its private key; other users must have no access to it.
    pub key_file: String,
    /// IP addresses on which the ports listen; empty = all.
    pub bind_addresses: Vec<String>,
    /// Blocks of addresses to which relays do not send.
    pub deny_peer_cidrs: Vec<String>,
}

impl Config {
    /// Whether the HTTPS port serves TURN. LiveKit's `allow_tcp_fallback` covers both ICE-TCP and TURN over TLS.
    #[must_use]
    pub fn has_turn_on_https(&self) -> bool {
        self.tls.is_on() && self.rtc.allow_tcp_fallback
    }

    /// Whether any port serves TURN.
    #[must_use]
    pub fn has_turn(&self) -> bool {
        self.has_turn_on_https() || self.turn_udp_port().is_some() || self.turn_tls_port().is_some()
    }

    /// The port that is opened for TURN over UDP. Media has the UDP port with the number of the HTTPS port, and serves TURN there.
    #[must_use]
    pub fn turn_udp_port(&self) -> Option<u16> {
        let is_https_port = self.tls.is_on() && self.tls.port == self.turn.udp_port;
        Some(self.turn.udp_port).filter(|port| self.turn.enabled && *port != 0 && !is_https_port)
    }

    /// The port that is opened for TURN over TLS. A node with HTTPS needs none.
    #[must_use]
    pub fn turn_tls_port(&self) -> Option<u16> {
        let Turn { enabled, tls_port, domain, external_tls, cert_file, .. } = &self.turn;
        let is_usable = !domain.is_empty() && (*external_tls || !cert_file.is_empty());
        Some(*tls_port).filter(|port| *enabled && *port != 0 && is_usable && !self.tls.is_on())
    }

    /// Files with the certificate of that port, unless a proxy ends TLS.
    #[must_use]
    pub fn turn_certificate_files(&self) -> Option<CertificateFiles> {
        let certificate = self.turn.cert_file.clone().into();
        let key = self.turn.key_file.clone().into();
        (self.turn_tls_port().is_some() && !self.turn.external_tls).then_some(CertificateFiles {
            section: "turn",
            certificate,
            key,
        })
    }
}
