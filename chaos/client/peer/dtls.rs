//! DTLS client on the `rtc-dtls` crate: one session with one server certificate. When another server takes the room
//! over, the peer starts a new session; the SCTP association above it stays.

use super::VIRTUAL_PEER;
use super::srtp::{MATERIAL_BYTES, Srtp};
use aws_lc_rs::digest::{SHA256, digest};
use bytes::{Bytes, BytesMut};
use rtc_crypto::RTCCryptoProvider;
use rtc_dtls::config::{ClientAuthType, ConfigBuilder, VerifyPeerCertificateFn};
use rtc_dtls::crypto::Certificate;
use rtc_dtls::endpoint::{Endpoint, EndpointEvent};
use rtc_dtls::extension::extension_use_srtp::SrtpProtectionProfile;
use rtc_shared::TransportProtocol;
use rtc_shared::error::{Error, Result};
use std::collections::VecDeque;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Time until an unanswered flight is retransmitted; rtc-dtls' own timer stops at any received fragment.
const RETRANSMIT_INTERVAL: Duration = Duration::from_millis(200);
/// The time doubles up to this (RFC 6347 §4.2.4.1). Otherwise a busy server gets more records than it accepts for one handshake.
const RETRANSMIT_INTERVAL_MAX: Duration = Duration::from_millis(3_200);
/// Largest handshake datagram, bytes.
const MTU: usize = 1_200;
/// Exporter label for SRTP keys (RFC 5764 §4.2).
const SRTP_LABEL: &str = "EXTRACTOR-dtls_srtp";

/// Certificate and key of a client. All clients share one, because key generation costs more than the rest of a client's
/// start.
pub struct DtlsIdentity {
    certificate: Certificate,
    pub(super) fingerprint: String,
    pub(super) crypto: Arc<dyn RTCCryptoProvider>,
}

impl std::fmt::Debug for DtlsIdentity {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str(&self.fingerprint)
    }
}

impl DtlsIdentity {
    /// Generates a key and a certificate.
    ///
    /// # Errors
    /// If the cryptographic library fails.
    pub fn generate() -> Result<Self> {
        let crypto = rtc_crypto::default_provider().map_err(|error| Error::Other(error.to_string()))?;
        let certificate = Certificate::generate_self_signed(vec!["bot".to_owned()], crypto.crypto())?;
        let fingerprint = certificate.certificate.first().map(|der| fingerprint(der.as_ref())).unwrap_or_default();
        Ok(Self { certificate, fingerprint, crypto })
    }
}

/// SHA-256 of a certificate in the format of `a=fingerprint`.
fn fingerprint(der: &[u8]) -> String {
    digest(&SHA256, der).as_ref().iter().map(|byte| format!("{byte:02X}")).collect::<Vec<_>>().join(":")
}

/// Event of a DTLS session.
pub(super) enum DtlsEvent {
    /// The handshake is complete.
    Connected(Box<Srtp>),
    /// One SCTP packet.
    Data(Bytes),
    /// The server sent close_notify.
    Closed,
}

/// One DTLS session.
pub(super) struct Dtls {
    endpoint: Endpoint,
    is_up: bool,
    flight: Vec<Vec<u8>>,
    retransmit_at: Option<Instant>,
    interval: Duration,
    pub(super) out: VecDeque<Vec<u8>>,
}

impl Dtls {
    /// Starts a handshake with the server that has this certificate fingerprint.
    pub(super) fn connect(identity: &DtlsIdentity, server: &str, now: Instant) -> Result<Self> {
        let expected = server.to_uppercase();
        let verify: VerifyPeerCertificateFn = Arc::new(move |chain, _| {
            let is_expected = chain.first().is_some_and(|der| fingerprint(der.as_ref()) == expected);
            if is_expected { Ok(()) } else { Err(Error::ErrNoMatchingCertificateFingerprint) }
        });
        let config = ConfigBuilder::default()
            .with_crypto_provider(Arc::clone(&identity.crypto))
            .with_certificates(vec![identity.certificate.clone()])
            .with_srtp_protection_profiles(vec![SrtpProtectionProfile::Srtp_Aead_Aes_128_Gcm])
            .with_client_auth(ClientAuthType::RequireAnyClientCert)
            .with_insecure_skip_verify(true)
            .with_verify_peer_certificate(Some(verify))
            .with_mtu(MTU)
            .build(true, None)?;
        let mut endpoint = Endpoint::new(VIRTUAL_PEER, TransportProtocol::UDP, None);
        endpoint.connect(now, VIRTUAL_PEER, Arc::new(config), None)?;
        let mut dtls = Self {
            endpoint,
            is_up: false,
            flight: Vec::new(),
            retransmit_at: None,
            interval: RETRANSMIT_INTERVAL,
            out: VecDeque::new(),
        };
        dtls.collect_datagrams(now);
        Ok(dtls)
    }

    pub(super) fn is_up(&self) -> bool {
        self.is_up
    }

    /// Retransmits the last flight, unless it still waits to be sent: after a change of the server's address it went to the old one.
    pub(super) fn retransmit(&mut self, now: Instant) {
        self.interval = RETRANSMIT_INTERVAL;
        self.repeat_flight(now);
    }

    fn repeat_flight(&mut self, now: Instant) {
        if !self.is_up {
            if self.out.is_empty() {
                self.out.extend(self.flight.iter().cloned());
            }
            self.retransmit_at = Some(now + self.interval);
        }
    }

    /// Handles a datagram.
    pub(super) fn handle(&mut self, now: Instant, datagram: &[u8]) -> Vec<DtlsEvent> {
        // Datagrams of another session fail to decrypt and are ignored.
        let events = self.endpoint.read(now, VIRTUAL_PEER, None, BytesMut::from(datagram)).unwrap_or_default();
        self.collect_datagrams(now);
        let mut dtls_events = Vec::new();
        for event in events {
            match event {
                EndpointEvent::HandshakeComplete => {
                    (self.is_up, self.retransmit_at) = (true, None);
                    dtls_events.extend(self.srtp().map(|srtp| DtlsEvent::Connected(Box::new(srtp))));
                }
                EndpointEvent::ApplicationData(data) => dtls_events.push(DtlsEvent::Data(data.freeze())),
                EndpointEvent::PeerClosed => dtls_events.push(DtlsEvent::Closed),
                _ => {}
            }
        }
        dtls_events
    }

    fn srtp(&self) -> Option<Srtp> {
        let state = self.endpoint.get_connection_state(VIRTUAL_PEER)?;
        let material = state.export_keying_material(SRTP_LABEL, &[], MATERIAL_BYTES).ok()?;
        let material: &[u8] = material.as_ref();
        Srtp::new(material.first_chunk()?)
    }

    /// Sends one SCTP packet.
    pub(super) fn send(&mut self, now: Instant, packet: &[u8]) {
        // Fails only before the handshake is complete; SCTP retransmits the packet.
        let _ = self.endpoint.write(now, VIRTUAL_PEER, packet);
        self.collect_datagrams(now);
    }

    /// Closes the session; returns the datagrams to send to its server.
    pub(super) fn close(mut self, now: Instant) -> Vec<Vec<u8>> {
        self.out.clear();
        // Fails only without a connection.
        let _ = self.endpoint.close(now);
        self.collect_datagrams(now);
        self.out.into()
    }

    /// Retransmits the unanswered flight.
    pub(super) fn handle_timeout(&mut self, now: Instant) {
        if self.retransmit_at.is_some_and(|at| at <= now) {
            self.interval = (2 * self.interval).min(RETRANSMIT_INTERVAL_MAX);
            self.repeat_flight(now);
        }
        // Flights that the crate regenerates have new record numbers.
        let _ = self.endpoint.handle_timeout(VIRTUAL_PEER, now);
        self.collect_datagrams(now);
    }

    fn collect_datagrams(&mut self, now: Instant) {
        let mut sent = Vec::new();
        while let Some(transmit) = self.endpoint.poll_transmit() {
            sent.push(transmit.message.to_vec());
        }
        if !self.is_up && !sent.is_empty() {
            self.flight.clone_from(&sent);
            self.retransmit_at = Some(now + self.interval);
        }
        self.out.extend(sent);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[expect(clippy::disallowed_methods, reason = "a base for virtual time")]
    fn an_unanswered_flight_is_repeated_ever_less_often() {
        let start = Instant::now();
        let mut dtls = Dtls::connect(&DtlsIdentity::generate().unwrap(), "AB", start).unwrap();
        dtls.retransmit(start);
        assert_eq!(dtls.out.len(), 1, "a flight that waits for ICE is not doubled");
        let mut sent = 0;
        for tenths in 1..=100 {
            sent += dtls.out.drain(..).count();
            dtls.handle_timeout(start + Duration::from_millis(100 * tenths));
        }
        assert!((5..=16).contains(&sent), "{sent} datagrams in 10 s");
    }
}
