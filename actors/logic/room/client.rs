//! A client's request to join, and the abilities of its SDK.

use crate::subrooms::routing::Routing;
use starling_protocol::RoomName;
use starling_protocol::id::NodeId;
use starling_protocol::join::JoinParameters;
use starling_protocol::livekit::ClientInfo;
use starling_protocol::livekit::client_info::Sdk;
use starling_protocol::token::Claims;
use std::net::SocketAddr;

/// A client's request to join or resume.
#[derive(Clone, Debug)]
pub struct Join {
    /// Verified claims of the token.
    pub claims: Claims,
    /// Parameters from the client.
    pub parameters: JoinParameters,
    /// Address of the client.
    pub remote: SocketAddr,
    /// Whether the client joins again because a server sent it `Leave{RECONNECT}`.
    pub rejoins: bool,
    /// The way through a large room.
    pub routing: Routing,
}

impl Join {
    /// Name of the room or subroom that the join is on its way to.
    #[must_use]
    pub fn destination(&self) -> &RoomName {
        self.routing.ticket.as_ref().map_or(&self.claims.video.room, |ticket| &ticket.subroom)
    }
}

/// A client's WebSocket.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WebSocket {
    /// Number of the WebSocket in this process. The end of an older one is ignored.
    pub number: u64,
    /// The node where it ends.
    pub signal_node: NodeId,
}

/// Whether a client notices nothing when its room migrates. These SDKs and browsers use libwebrtc, and tests with them
/// have shown that they switch to the target's address. Unity's SDK contains the one for Rust. All other clients resume,
/// but the operator may include the mobile SDKs, which use libwebrtc too.
pub fn supports_migration(client: &ClientInfo, includes_mobile: bool) -> bool {
    match client.sdk() {
        Sdk::Rust | Sdk::Python | Sdk::Node | Sdk::Cpp | Sdk::Unity => true,
        Sdk::Js => client.browser.eq_ignore_ascii_case("chrome") || client.browser.eq_ignore_ascii_case("edge"),
        // Flutter also runs in browsers.
        Sdk::Swift | Sdk::Android | Sdk::ReactNative | Sdk::Flutter => {
            includes_mobile && (client.sdk() != Sdk::Flutter || client.browser.is_empty())
        }
        _ => false,
    }
}

/// `ClientInfo.other_sdks` of a WHIP or WHEP session.
pub const WHIP_CLIENT: &str = "whip";

/// Whether a client can neither follow its room nor resume. After a move, its first host relays its datagrams.
pub(crate) fn has_fixed_address(client: &ClientInfo) -> bool {
    client.other_sdks == WHIP_CLIENT
}

/// Whether the client is a page in Safari, or in another browser of an iPhone or iPad.
pub(crate) fn is_safari(client: &ClientInfo) -> bool {
    client.sdk() == Sdk::Js && client.browser.eq_ignore_ascii_case("safari")
}

/// Whether a client has one DTLS session for the life of a peer connection, whatever certificate a later description names. Its
/// session can only continue at a host that has its connections, where it resumes with an ICE restart. At any other host it would
/// connect but receive nothing, so it has to join again.
pub(crate) fn keeps_dtls_session(client: &ClientInfo) -> bool {
    client.browser.eq_ignore_ascii_case("firefox")
}

/// Whether a client can resume on new connections. pion, on which Go's SDK is based, repeats neither its DTLS handshake nor that of SCTP,
/// so its connections cannot move either. Starling's load generator calls itself Go's SDK, but does not use pion.
pub(crate) fn repeats_handshakes(client: &ClientInfo) -> bool {
    !keeps_dtls_session(client) && (client.sdk() != Sdk::Go || client.other_sdks == "starling")
}
