//! Limits and intervals of a transport, each with its unit and its reason.

use starling_backoff::Backoff;
use std::time::Duration;

/// Authenticated paths of one peer; a new one replaces the path that was unused for longest. A browser tries a handful
/// of candidate pairs.
pub const MAX_PATHS: usize = 16;
/// A path expires after this time without an authenticated message. Consent expires after the same time (RFC 7675
/// §5.1).
pub const PATH_LIFETIME: Duration = Duration::from_secs(30);
/// The connection ends after this time without an authenticated message on any path (RFC 7675 §5.1).
pub const CONSENT_LIFETIME: Duration = Duration::from_secs(30);
/// The connection ends if it is not established after this time; browsers stop trying after 30 s or less.
pub const CONNECT_TIMEOUT: Duration = Duration::from_secs(60);
/// Longest accepted STUN message in bytes; a check has a few hundred.
pub const MAX_STUN_BYTES: usize = 1500;
/// Longest accepted ICE user name fragment or password in characters (RFC 8839 §5.4).
pub const MAX_ICE_CREDENTIAL: usize = 256;
/// Pending binding requests of the server; a new one replaces the oldest.
pub const MAX_PENDING_REQUESTS: usize = 64;
/// Interval at which the server repeats unanswered binding requests (RFC 8445 §14 allows 50 ms and more).
pub const REQUEST_INTERVAL: Duration = Duration::from_millis(50);
/// Number of repeats of unanswered binding requests, 2 s in all.
pub const REQUEST_ROUNDS: u32 = 40;
/// Number of repeats that go only to the previously selected address before other addresses are tried: 300 ms, more
/// than most round trips.
pub const FIRST_TARGET_ROUNDS: u32 = 6;
/// Interval of consent checks while the server is controlling (libwebrtc's interval for a stable pair is 2.5 s).
pub const KEEPALIVE_INTERVAL: Duration = Duration::from_millis(2_500);
/// Time for which a path counts as new after the client's first check on it. On a new path the server answers each
/// check with one of its own: libwebrtc repeats its checks every 50 ms until they are answered, and then pauses for
/// seconds.
pub const NEW_PATH_PERIOD: Duration = Duration::from_secs(2);
/// Time without an authenticated message after which a path counts as silent. The controlling side then switches to
/// another path.
pub const PATH_SILENCE: Duration = Duration::from_secs(3);

/// Bytes of handshake input after which a handshake fails; a normal one has 3.5 to 5 kB.
pub const HANDSHAKE_BYTES: usize = 64 << 10;
/// Records of handshake input after which a handshake fails; a normal one has 9 to 11.
pub const HANDSHAKE_RECORDS: usize = 200;
/// Malformed handshake datagrams that are ignored before the handshake fails.
pub const HANDSHAKE_ERRORS: u32 = 8;
/// Handshake datagrams that are handled after the handshake; each can only cause a repeat of the server's last flight.
pub const LATE_HANDSHAKE_DATAGRAMS: u32 = 32;
/// Datagrams kept until the client's fingerprint arrives: a ClientHello in two fragments and its retransmission.
pub const EARLY_DATAGRAMS: usize = 4;
/// Retransmission intervals of an unanswered flight.
pub const FLIGHT_BACKOFF: Backoff = Backoff::from_millis(100, 1_600);
/// Retransmissions of one flight, about 17 s in all.
pub const FLIGHT_REPEATS: u32 = 14;
/// Flight interval of rtc-dtls. Its 7 retransmissions take longer than a browser waits, so that the intervals above
/// apply.
pub const LIBRARY_FLIGHT_INTERVAL: Duration = Duration::from_secs(5);
/// Time for which the last flight is kept, in case the client has not received it.
pub const LAST_FLIGHT_LIFETIME: Duration = Duration::from_secs(30);
/// Unrequested repeats of the server's last flight, within 4.7 s. A client that has not received it repeats its own
/// flight at doubling intervals (BoringSSL: 50 ms to 12 s); waiting for that would cost seconds on a lossy path.
pub const LAST_FLIGHT_REPEATS: u32 = 6;
/// Size of DTLS handshake datagrams in bytes, given to rtc-dtls, which does not count its headers.
pub const HANDSHAKE_MTU: usize = 1_100;
/// Longest accepted ClientHello in bytes; post-quantum key shares make it nearly 2 kB long.
pub const MAX_CLIENT_HELLO: usize = 8_192;
/// Fragments of one ClientHello, and datagrams kept while it is incomplete. Beyond this limit reassembly starts over.
pub const MAX_HELLO_FRAGMENTS: usize = 16;

/// SRTCP packets and DTLS records that a host can send before it reaches the start of a checkpoint: enough for hours.
/// Both protocols transmit the full number, so that a receiver accepts a gap of any size.
pub const RESERVED_PACKETS: u32 = 1 << 20;

/// SSRCs with receive state, for RTP and RTCP each: more than a peer may send at once. A new source replaces the one
/// that was idle for longest.
pub const MAX_SOURCES: usize = 512;

/// Time after which the client has retransmitted a lost SCTP message: the minimum retransmission timeout is 1 s (RFC
/// 9260 §16), in browsers 400 ms.
pub const RETRANSMISSION_WAIT: Duration = Duration::from_millis(1_100);
/// The same after a takeover, whose silence of up to 2 s may have taken the first retransmission too, and doubled the timeout.
pub const BACKED_OFF_WAIT: Duration = Duration::from_millis(2_100);
/// Time for which a migrated association waits for a missing message, before it restarts. Browsers retransmit twice in
/// this time.
pub const GAP_WAIT: Duration = Duration::from_millis(1_500);
/// Time for which an association waits after a takeover for the client's retransmission, which shows what the former host
/// lacks. The client's timeout doubles during the silence: up to 4 s, in libwebrtc up to 3 s.
pub const TAKEOVER_WAIT: Duration = Duration::from_millis(4_200);
/// Time after that retransmission in which the client may send the rest of its backlog …
pub const BACKLOG_WAIT: Duration = Duration::from_secs(1);
/// … and the silence that shows its end. It exceeds most round trips.
pub const BACKLOG_QUIET: Duration = Duration::from_millis(300);
/// Time in which a client receives candidates that replace its pairs, and has checked a new pair.
pub const OUTAGE: Duration = Duration::from_millis(500);
/// Bytes of unacknowledged SCTP chunks with which an association continues at another host. With more, it restarts there.
pub const MAX_UNACKNOWLEDGED: usize = 256 << 10;
/// Retransmission intervals of those chunks.
pub const INHERITED_BACKOFF: Backoff = Backoff::from_millis(250, 1_000);
/// SCTP associations of former hosts whose messages are still received.
pub const MAX_PREVIOUS_ASSOCIATIONS: usize = 8;
/// Data channels of one peer; LiveKit clients open two or three.
pub const MAX_CHANNELS: usize = 16;
/// SCTP streams that a client may use; packets for further streams are dropped.
pub const MAX_STREAMS: usize = 64;
/// Chunks in one SCTP packet.
pub const MAX_CHUNKS: usize = 64;
/// Largest distance of a DATA chunk from the highest received TSN: 1 MB of receive window in chunks of 52 bytes.
pub const MAX_TSN_AHEAD: u32 = 20_000;
/// Largest step of a FORWARD-TSN; rtc-sctp loops once for each skipped TSN.
pub const MAX_FORWARD_TSN: u32 = 4_096;
/// Largest message in bytes, in both directions (`a=max-message-size`). Larger messages are refused or dropped.
pub const MAX_MESSAGE: usize = 256 << 10;
/// Send buffer of the reliable channel in bytes; beyond it [`super::SendDataError::Full`] is returned.
pub const RELIABLE_BUFFER: usize = 4 << 20;
/// Send buffer of an unreliable channel in bytes. Beyond it messages are dropped, since they would arrive late.
pub const LOSSY_BUFFER: usize = 256 << 10;
/// The same while the client's receive window is nearly closed, through which [`LOSSY_BUFFER`] would take half a minute.
pub const SLOW_LOSSY_BUFFER: usize = 16 << 10;
/// Queued datagrams; beyond this limit new ones are dropped, as on a congested network.
pub const MAX_QUEUED_DATAGRAMS: usize = 4_096;
/// Messages read from SCTP for each datagram or timeout; further ones follow with the next.
pub const MAX_MESSAGES_PER_TURN: usize = 1_024;
