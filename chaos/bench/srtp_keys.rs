//! Gives the benchmark the SRTP keys of a str0m connection, so that it can encrypt its own RTCP. str0m has no call for this;
//! its DTLS provider is wrapped instead.

use rtc::srtp::context::Context;
use rtc::srtp::protection_profile::ProtectionProfile;
use std::sync::{Arc, OnceLock};
use std::time::Instant;
use str0m::crypto::dtls::{
    DtlsCert, DtlsImplError, DtlsInstance, DtlsOutput, DtlsProvider, DtlsVersion, ProtocolVersion, SrtpProfile,
};
use str0m::crypto::{CryptoError, CryptoProvider, from_feature_flags};

/// The keys with which one connection sends. They exist once its DTLS handshake has finished.
#[derive(Clone, Debug, Default)]
pub(crate) struct SrtpKeys(Arc<OnceLock<MasterKey>>);

#[derive(Debug)]
struct MasterKey {
    profile: ProtectionProfile,
    key: Vec<u8>,
    salt: Vec<u8>,
}

impl SrtpKeys {
    /// Returns the provider for the connection. str0m needs a static reference, so each call leaks 8 bytes and the keys.
    pub(crate) fn provider(&self) -> Arc<CryptoProvider> {
        Arc::new(CryptoProvider { dtls_provider: Box::leak(Box::new(self.clone())), ..from_feature_flags() })
    }

    /// Returns a context that encrypts as the connection does.
    pub(crate) fn context(&self) -> Option<Context> {
        let MasterKey { profile, key, salt } = self.0.get()?;
        Context::new(key, salt, *profile, None, None, rtc::crypto::default_provider().ok()?.crypto()).ok()
    }
}

impl MasterKey {
    /// Reads one side's part of the keying material: two keys, then two salts, the client's first (RFC 5764 §4.2).
    fn new(material: &[u8], profile: SrtpProfile, is_client: bool) -> Option<Self> {
        let profile = match profile {
            SrtpProfile::AEAD_AES_128_GCM => ProtectionProfile::AeadAes128Gcm,
            SrtpProfile::AEAD_AES_256_GCM => ProtectionProfile::AeadAes256Gcm,
            _ => ProtectionProfile::Aes128CmHmacSha1_80,
        };
        let side = usize::from(!is_client);
        let (keys, salts) = material.split_at_checked(2 * profile.key_len())?;
        let key = keys.chunks(profile.key_len()).nth(side)?.to_vec();
        Some(Self { profile, key, salt: salts.chunks(profile.salt_len()).nth(side)?.to_vec() })
    }
}

impl DtlsProvider for SrtpKeys {
    fn generate_certificate(&self) -> Option<DtlsCert> {
        from_feature_flags().dtls_provider.generate_certificate()
    }

    fn new_dtls(
        &self,
        certificate: &DtlsCert,
        now: Instant,
        version: DtlsVersion,
        mtu: Option<usize>,
    ) -> Result<Box<dyn DtlsInstance>, CryptoError> {
        let inner = from_feature_flags().dtls_provider.new_dtls(certificate, now, version, mtu)?;
        Ok(Box::new(ObservedDtls { inner, keys: self.clone() }))
    }
}

/// str0m's DTLS, whose keying material is copied to `keys`.
#[derive(Debug)]
struct ObservedDtls {
    inner: Box<dyn DtlsInstance>,
    keys: SrtpKeys,
}

impl DtlsInstance for ObservedDtls {
    fn poll_output<'a>(&mut self, buffer: &'a mut [u8]) -> DtlsOutput<'a> {
        let output = self.inner.poll_output(buffer);
        if let DtlsOutput::KeyingMaterial(material, profile) = &output
            && let Some(key) = MasterKey::new(material, *profile, self.inner.is_active())
        {
            self.keys.0.get_or_init(|| key);
        }
        output
    }

    fn set_active(&mut self, active: bool) {
        self.inner.set_active(active);
    }

    fn handle_packet(&mut self, packet: &[u8]) -> Result<(), DtlsImplError> {
        self.inner.handle_packet(packet)
    }

    fn handle_timeout(&mut self, now: Instant) -> Result<(), DtlsImplError> {
        self.inner.handle_timeout(now)
    }

    fn send_application_data(&mut self, data: &[u8]) -> Result<usize, DtlsImplError> {
        self.inner.send_application_data(data)
    }

    fn is_active(&self) -> bool {
        self.inner.is_active()
    }

    fn protocol_version(&self) -> Option<ProtocolVersion> {
        self.inner.protocol_version()
    }

    fn close(&mut self) -> Result<(), DtlsImplError> {
        self.inner.close()
    }
}
