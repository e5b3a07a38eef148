//! State of one client: credentials, allocation, permissions and channels. Messages and time go in, effects come out.

use crate::credentials::Credentials;
use crate::message::{
    add_address, add_error, address, addresses, append_channel_data, append_data_indication, channel_data, finish,
    response, text,
};
use crate::peers::Peers;
use rtc_crypto::RTCCryptoProvider;
use rtc_stun::attributes::{
    ATTR_CHANNEL_NUMBER, ATTR_DATA, ATTR_LIFETIME, ATTR_MESSAGE_INTEGRITY, ATTR_NONCE, ATTR_REALM,
    ATTR_REQUESTED_ADDRESS_FAMILY, ATTR_REQUESTED_TRANSPORT, ATTR_USERNAME, ATTR_XOR_PEER_ADDRESS,
    ATTR_XOR_RELAYED_ADDRESS, ATTR_XORMAPPED_ADDRESS,
};
use rtc_stun::integrity::MessageIntegrity;
use rtc_stun::message::{
    CLASS_ERROR_RESPONSE, CLASS_INDICATION, CLASS_REQUEST, CLASS_SUCCESS_RESPONSE, METHOD_ALLOCATE, METHOD_BINDING,
    METHOD_CHANNEL_BIND, METHOD_CREATE_PERMISSION, METHOD_REFRESH, METHOD_SEND, Message,
};
use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Lifetime of an allocation that requests none, and the longest one (RFC 8656 §7.2).
const LIFETIME_DEFAULT: Duration = Duration::from_secs(600);
const LIFETIME_MAX: Duration = Duration::from_secs(3600);
/// Lifetimes of permissions and channels (RFC 8656 §9 and §12).
const PERMISSION_LIFETIME: Duration = Duration::from_secs(300);
const CHANNEL_LIFETIME: Duration = Duration::from_secs(600);
/// Permissions and channels of one allocation; further ones are refused. A client needs one of each for each candidate.
pub(crate) const PERMISSIONS_MAX: usize = 64;
pub(crate) const CHANNELS_MAX: usize = 64;
/// Time in which a client has to allocate.
pub(crate) const ALLOCATE_TIMEOUT: Duration = Duration::from_secs(10);
/// Realm of the credentials.
pub(crate) const REALM: &str = "starling";
/// Protocol number of UDP in REQUESTED-TRANSPORT.
const UDP: u8 = 17;

/// The time of an input.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Now {
    pub(crate) instant: Instant,
    pub(crate) unix_s: u64,
}

/// What the server has to do after a message.
#[derive(Debug)]
pub(crate) enum Effect {
    /// Sends this message to the client.
    Reply(Vec<u8>),
    /// Sends a datagram to a peer.
    Forward { peer: SocketAddr, payload: Vec<u8> },
    /// Opens a relay and reports the result to [`Session::relay_opened`].
    OpenRelay(AllocateRequest),
    /// Sends this message, and closes the relay and the connection.
    Close(Vec<u8>),
}

/// An authentic Allocate request.
#[derive(Debug)]
pub(crate) struct AllocateRequest {
    pub(crate) username: String,
    message: Message,
    key: Vec<u8>,
    lifetime: Duration,
}

/// Error response with a code of RFC 8656 §19.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Refusal(pub(crate) u16, pub(crate) &'static str);

const BAD_REQUEST: Refusal = Refusal(400, "Bad Request");
const UNAUTHENTICATED: Refusal = Refusal(401, "Unauthenticated");
const FORBIDDEN: Refusal = Refusal(403, "Forbidden");
const ALLOCATION_MISMATCH: Refusal = Refusal(437, "Allocation Mismatch");
const STALE_NONCE: Refusal = Refusal(438, "Stale Nonce");
const ADDRESS_FAMILY: Refusal = Refusal(440, "Address Family not Supported");
const WRONG_CREDENTIALS: Refusal = Refusal(441, "Wrong Credentials");
const UNSUPPORTED_TRANSPORT: Refusal = Refusal(442, "Unsupported Transport Protocol");
const PEER_FAMILY: Refusal = Refusal(443, "Peer Address Family Mismatch");
pub(crate) const QUOTA_REACHED: Refusal = Refusal(486, "Allocation Quota Reached");
pub(crate) const INSUFFICIENT_CAPACITY: Refusal = Refusal(508, "Insufficient Capacity");

#[derive(Debug)]
struct Allocation {
    username: String,
    key: Vec<u8>,
    relayed: SocketAddr,
    expires: Instant,
    permissions: BTreeMap<IpAddr, Instant>,
    channels: BTreeMap<u16, (SocketAddr, Instant)>,
}

/// State of one client.
pub(crate) struct Session {
    credentials: Credentials,
    peers: Arc<dyn Peers>,
    crypto: Arc<dyn RTCCryptoProvider>,
    client: SocketAddr,
    /// Valid for the whole connection or, with UDP, for one path: there is nothing to replay on another one.
    nonce: String,
    allocate_by: Instant,
    allocation: Option<Allocation>,
}

impl Session {
    pub(crate) fn new(
        credentials: Credentials,
        peers: Arc<dyn Peers>,
        crypto: Arc<dyn RTCCryptoProvider>,
        client: SocketAddr,
        nonce: String,
        now: Instant,
    ) -> Self {
        let client = SocketAddr::new(client.ip().to_canonical(), client.port());
        Self { credentials, peers, crypto, client, nonce, allocate_by: now + ALLOCATE_TIMEOUT, allocation: None }
    }

    /// Time at which the connection ends unless the client refreshes its allocation.
    pub(crate) fn deadline(&self) -> Instant {
        self.allocation.as_ref().map_or(self.allocate_by, |allocation| allocation.expires)
    }

    /// Handles a message of the client. Malformed ones have no effect.
    pub(crate) fn handle(&mut self, bytes: &[u8], now: Now) -> Option<Effect> {
        if let Some((channel, payload)) = channel_data(bytes) {
            let (peer, expires) = *self.allocation.as_ref()?.channels.get(&channel)?;
            return (expires > now.instant).then(|| self.forward(peer, payload.to_vec(), now.instant))?;
        }

        let mut message = Message::new();
        message.unmarshal_binary(bytes).ok()?;
        match (message.typ.class, message.typ.method) {
            (CLASS_INDICATION, METHOD_SEND) => {
                let peer = address(&message, ATTR_XOR_PEER_ADDRESS)?;
                self.forward(peer, message.get(ATTR_DATA).ok()?, now.instant)
            }
            (CLASS_REQUEST, METHOD_BINDING) => {
                let mut response = response(&message, CLASS_SUCCESS_RESPONSE);
                add_address(&mut response, ATTR_XORMAPPED_ADDRESS, self.client);
                Some(Effect::Reply(finish(response, None, self.crypto.crypto())))
            }
            (CLASS_REQUEST, _) => Some(self.request(message, now)),
            _ => None,
        }
    }

    /// A datagram to a peer, if the client has a permission for it, which it gets only for allowed addresses.
    fn forward(&self, peer: SocketAddr, payload: Vec<u8>, now: Instant) -> Option<Effect> {
        let is_permitted = self.allocation.as_ref()?.permissions.get(&peer.ip())? > &now;
        (is_permitted && self.peers.has_address(peer)).then_some(Effect::Forward { peer, payload })
    }

    /// Appends a datagram from a peer for the client, if there is a permission.
    pub(crate) fn append_from_peer(&self, out: &mut Vec<u8>, peer: SocketAddr, payload: &[u8], now: Instant) {
        let Some(allocation) = &self.allocation else { return };
        let is_permitted = allocation.permissions.get(&peer.ip()).is_some_and(|expires| *expires > now);
        if !is_permitted || !self.peers.has_address(peer) {
            return;
        }

        let mut channels = allocation.channels.iter();
        match channels.find(|(_, (bound, expires))| *bound == peer && *expires > now) {
            Some((channel, _)) => append_channel_data(out, *channel, payload),
            None => append_data_indication(out, peer, payload),
        }
    }

    fn request(&mut self, mut message: Message, now: Now) -> Effect {
        let (username, key) = match self.authenticate(&mut message, now.unix_s) {
            Ok(authentic) => authentic,
            Err(refusal) => return Effect::Reply(self.refuse(&message, refusal, None)),
        };
        let handled = match message.typ.method {
            METHOD_ALLOCATE => match self.allocate(&message) {
                Ok(lifetime) => return Effect::OpenRelay(AllocateRequest { username, message, key, lifetime }),
                Err(refusal) => Err(refusal),
            },
            METHOD_REFRESH => match self.refresh(&message, now.instant) {
                Ok(Duration::ZERO) => return Effect::Close(self.accept(&message, Some(Duration::ZERO), &key)),
                Ok(lifetime) => Ok(Some(lifetime)),
                Err(refusal) => Err(refusal),
            },
            METHOD_CREATE_PERMISSION => self.create_permissions(&message, now.instant).map(|()| None),
            METHOD_CHANNEL_BIND => self.bind_channel(&message, now.instant).map(|()| None),
            _ => Err(BAD_REQUEST),
        };

        Effect::Reply(match handled {
            Ok(lifetime) => self.accept(&message, lifetime, &key),
            Err(refusal) => self.refuse(&message, refusal, Some(&key)),
        })
    }

    /// Returns the user name and the key of a request with valid credentials (RFC 8489 §9.2.4). Those of an allocation stay
    /// valid beyond their expiry. As with LiveKit, wrong credentials get 400: another challenge would not help the client.
    fn authenticate(&self, message: &mut Message, unix_s: u64) -> Result<(String, Vec<u8>), Refusal> {
        if !message.contains(ATTR_MESSAGE_INTEGRITY) {
            return Err(UNAUTHENTICATED);
        }

        let [username, realm, nonce] = [ATTR_USERNAME, ATTR_REALM, ATTR_NONCE].map(|kind| text(message, kind));
        let username = username.ok_or(BAD_REQUEST)?;
        let realm = realm.ok_or(BAD_REQUEST)?;
        if nonce.ok_or(BAD_REQUEST)? != self.nonce {
            return Err(STALE_NONCE);
        }

        let crypto = self.crypto.crypto();
        let key = match &self.allocation {
            Some(allocation) if allocation.username == username => allocation.key.clone(),
            Some(_) => return Err(WRONG_CREDENTIALS),
            None => {
                let password = self.credentials.password(&username, unix_s).ok_or(BAD_REQUEST)?;
                MessageIntegrity::long_term_integrity_key(username.clone(), realm, password, crypto)
                    .map_err(|_| BAD_REQUEST)?
            }
        };
        MessageIntegrity::check(message, &key, crypto).map_err(|_| BAD_REQUEST)?;

        Ok((username, key))
    }

    /// Checks an Allocate request, and returns the lifetime.
    fn allocate(&self, message: &Message) -> Result<Duration, Refusal> {
        if self.allocation.is_some() {
            return Err(ALLOCATION_MISMATCH);
        }

        match message.get(ATTR_REQUESTED_TRANSPORT).ok().as_deref() {
            Some([UDP, ..]) => {}
            Some(_) => return Err(UNSUPPORTED_TRANSPORT),
            None => return Err(BAD_REQUEST),
        }

        let relay = self.peers.relay_ip().ok_or(INSUFFICIENT_CAPACITY)?;
        // Families are 1 for IPv4 and 2 for IPv6.
        let family = message.get(ATTR_REQUESTED_ADDRESS_FAMILY).ok();
        let is_supported = family.is_none_or(|family| family.first() == Some(&if relay.is_ipv4() { 1 } else { 2 }));
        if is_supported { Ok(lifetime(message).max(Duration::from_secs(1))) } else { Err(ADDRESS_FAMILY) }
    }

    /// Completes an Allocate request; returns the response.
    pub(crate) fn relay_opened(
        &mut self,
        request: AllocateRequest,
        relayed: Result<SocketAddr, Refusal>,
        now: Instant,
    ) -> Vec<u8> {
        let AllocateRequest { username, message, key, lifetime } = request;
        let relayed = match relayed {
            Ok(relayed) => relayed,
            Err(refusal) => return self.refuse(&message, refusal, Some(&key)),
        };
        let mut success = response(&message, CLASS_SUCCESS_RESPONSE);
        add_address(&mut success, ATTR_XOR_RELAYED_ADDRESS, relayed);
        add_address(&mut success, ATTR_XORMAPPED_ADDRESS, self.client);
        success.add(ATTR_LIFETIME, &seconds(lifetime));

        let success = finish(success, Some(&key), self.crypto.crypto());
        let permissions = BTreeMap::new();
        let channels = BTreeMap::new();
        let expires = now + lifetime;
        self.allocation = Some(Allocation { username, key, relayed, expires, permissions, channels });
        success
    }

    fn refresh(&mut self, message: &Message, now: Instant) -> Result<Duration, Refusal> {
        let allocation = self.allocation.as_mut().ok_or(ALLOCATION_MISMATCH)?;
        let lifetime = lifetime(message);
        allocation.expires = now + lifetime;
        Ok(lifetime)
    }

    fn create_permissions(&mut self, message: &Message, now: Instant) -> Result<(), Refusal> {
        let peers = addresses(message, ATTR_XOR_PEER_ADDRESS).filter(|peers| !peers.is_empty()).ok_or(BAD_REQUEST)?;
        peers.into_iter().try_for_each(|peer| self.permit(peer, now))
    }

    fn permit(&mut self, peer: SocketAddr, now: Instant) -> Result<(), Refusal> {
        let allocation = self.allocation.as_mut().ok_or(ALLOCATION_MISMATCH)?;
        if !self.peers.has_ip(peer.ip()) {
            return Err(FORBIDDEN);
        }
        if peer.is_ipv4() != allocation.relayed.is_ipv4() {
            return Err(PEER_FAMILY);
        }

        allocation.permissions.retain(|_, expires| *expires > now);
        if allocation.permissions.len() >= PERMISSIONS_MAX && !allocation.permissions.contains_key(&peer.ip()) {
            return Err(INSUFFICIENT_CAPACITY);
        }
        allocation.permissions.insert(peer.ip(), now + PERMISSION_LIFETIME);
        Ok(())
    }

    fn bind_channel(&mut self, message: &Message, now: Instant) -> Result<(), Refusal> {
        let peer = address(message, ATTR_XOR_PEER_ADDRESS).ok_or(BAD_REQUEST)?;
        let number = match message.get(ATTR_CHANNEL_NUMBER).ok().as_deref() {
            Some([high, low, ..]) => u16::from_be_bytes([*high, *low]),
            _ => return Err(BAD_REQUEST),
        };
        let allocation = self.allocation.as_mut().ok_or(ALLOCATION_MISMATCH)?;

        if !self.peers.has_address(peer) {
            return Err(FORBIDDEN);
        }

        allocation.channels.retain(|_, (_, expires)| *expires > now);
        let mut channels = allocation.channels.iter();

        // A channel and its peer stay together until they expire (RFC 8656 §12.1).
        let is_taken = channels.any(|(channel, (bound, _))| (*channel == number) != (*bound == peer));
        if is_taken || !(0x4000..0x5000).contains(&number) {
            return Err(BAD_REQUEST);
        }
        if allocation.channels.len() >= CHANNELS_MAX && !allocation.channels.contains_key(&number) {
            return Err(INSUFFICIENT_CAPACITY);
        }

        self.permit(peer, now)?;
        let allocation = self.allocation.as_mut().ok_or(ALLOCATION_MISMATCH)?;
        allocation.channels.insert(number, (peer, now + CHANNEL_LIFETIME));
        Ok(())
    }

    fn accept(&self, request: &Message, lifetime: Option<Duration>, key: &[u8]) -> Vec<u8> {
        let mut success = response(request, CLASS_SUCCESS_RESPONSE);
        if let Some(lifetime) = lifetime {
            success.add(ATTR_LIFETIME, &seconds(lifetime));
        }
        finish(success, Some(key), self.crypto.crypto())
    }

    fn refuse(&self, request: &Message, refusal: Refusal, key: Option<&[u8]>) -> Vec<u8> {
        metrics::counter!("starling_turn_refused_total", "code" => refusal.0.to_string()).increment(1);
        let mut error = response(request, CLASS_ERROR_RESPONSE);
        add_error(&mut error, refusal.0, refusal.1);
        if [UNAUTHENTICATED, STALE_NONCE].contains(&refusal) {
            error.add(ATTR_REALM, REALM.as_bytes());
            error.add(ATTR_NONCE, self.nonce.as_bytes());
        }
        finish(error, key, self.crypto.crypto())
    }
}

/// The requested lifetime, within the limits. Zero ends an allocation.
fn lifetime(message: &Message) -> Duration {
    let requested = message.get(ATTR_LIFETIME).ok().and_then(|value| <[u8; 4]>::try_from(value).ok());
    requested.map_or(LIFETIME_DEFAULT, |value| Duration::from_secs(u32::from_be_bytes(value).into()).min(LIFETIME_MAX))
}

fn seconds(lifetime: Duration) -> [u8; 4] {
    u32::try_from(lifetime.as_secs()).unwrap_or(u32::MAX).to_be_bytes()
}
