//! A parsed remote description, reduced to the attributes that an SFU needs.

use crate::codec::{IceCredentials, Kind, RemoteTransport, Setup};
use crate::sdp::SdpError;

/// The media type of a section.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub(super) enum Media {
    Audio,
    Video,
    Application,
    #[default]
    Other,
}

impl Media {
    pub(super) const fn kind(self) -> Option<Kind> {
        match self {
            Self::Audio => Some(Kind::Audio),
            Self::Video => Some(Kind::Video),
            Self::Application | Self::Other => None,
        }
    }

    pub(super) const fn of(kind: Kind) -> Self {
        match kind {
            Kind::Audio => Self::Audio,
            Kind::Video => Self::Video,
        }
    }
}

/// Direction of a section, as seen by the sender of the description.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Direction {
    #[default]
    SendRecv,
    SendOnly,
    RecvOnly,
    Inactive,
}

impl Direction {
    pub(super) const fn sends(self) -> bool {
        matches!(self, Self::SendRecv | Self::SendOnly)
    }

    pub(super) const fn receives(self) -> bool {
        matches!(self, Self::SendRecv | Self::RecvOnly)
    }

    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::SendRecv => "sendrecv",
            Self::SendOnly => "sendonly",
            Self::RecvOnly => "recvonly",
            Self::Inactive => "inactive",
        }
    }

    pub(super) fn parse(text: &str) -> Option<Self> {
        [Self::SendRecv, Self::SendOnly, Self::RecvOnly, Self::Inactive].into_iter().find(|d| d.name() == text)
    }
}

/// Value of `a=setup` (RFC 4145 §4).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SetupAttribute {
    Active,
    Passive,
    ActPass,
    HoldConn,
}

/// Transport attributes, at session level or media level.
#[derive(Clone, Debug, Default)]
pub(super) struct TransportAttributes {
    pub(super) ufrag: Option<String>,
    pub(super) pwd: Option<String>,
    pub(super) fingerprint: Option<String>,
    pub(super) setup: Option<SetupAttribute>,
}

/// One format of an `m=` line with its attributes.
#[derive(Clone, Debug, Default)]
pub(super) struct Format {
    pub(super) pt: u8,
    pub(super) name: String,
    pub(super) clock_rate: u32,
    pub(super) channels: u8,
    pub(super) fmtp: String,
    pub(super) feedback: Vec<String>,
}

/// One `m=` section.
#[derive(Clone, Debug, Default)]
pub(super) struct Section {
    pub(super) media: Media,
    /// Media type as written, for the answer to a section of unknown type.
    pub(super) media_name: String,
    /// Transport protocol as written.
    pub(super) protocol: String,
    /// The client has rejected the section: port 0 without `a=bundle-only` (RFC 8843 §6).
    pub(super) rejected: bool,
    pub(super) mid: String,
    pub(super) direction: Direction,
    pub(super) formats: Vec<Format>,
    /// Feedback messages for all formats (`a=rtcp-fb:*`).
    pub(super) feedback: Vec<String>,
    /// `a=extmap`: id and URI.
    pub(super) extensions: Vec<(u8, String)>,
    /// Rids of `a=rid:… send`, in the order of the text.
    pub(super) rids: Vec<String>,
    /// Streams of `a=simulcast:send`: the first alternative of each, without `~`.
    pub(super) simulcast: Vec<String>,
    /// Distinct `a=msid` values, as stream id and track id.
    pub(super) msids: Vec<(String, String)>,
    /// Distinct SSRCs of `a=ssrc`, in the order of the text.
    pub(super) ssrcs: Vec<u32>,
    /// Semantics and members of `a=ssrc-group`.
    pub(super) ssrc_groups: Vec<(String, Vec<u32>)>,
    pub(super) transport: TransportAttributes,
    pub(super) sctp_port: Option<u16>,
}

impl Section {
    /// Returns the track id in `a=msid`, which LiveKit calls the client id; empty if there is none.
    pub(super) fn msid_track(&self) -> &str {
        self.msids.first().map_or("", |(_, track)| track.as_str())
    }

    /// Whether the section uses DTLS-SRTP with feedback, the only RTP profile of WebRTC (RFC 8834 §4.2).
    pub(super) fn is_rtp(&self) -> bool {
        self.media.kind().is_some() && self.protocol.ends_with("RTP/SAVPF")
    }

    /// Whether the section is for data channels in the current syntax (RFC 8841).
    pub(super) fn is_data(&self) -> bool {
        self.media == Media::Application && self.protocol.ends_with("/DTLS/SCTP")
    }

    /// Returns the simulcast streams in the offered order. An `a=rid` without `a=simulcast` is one stream.
    pub(super) fn streams(&self) -> Vec<String> {
        let listed = if self.simulcast.is_empty() { &self.rids } else { &self.simulcast };
        listed.iter().filter(|rid| self.rids.contains(rid)).cloned().collect()
    }

    /// Returns the SSRCs of the media, lowest layer first, each with its retransmission SSRC.
    pub(super) fn media_ssrcs(&self) -> Vec<(u32, Option<u32>)> {
        let groups = |wanted: &'static str| self.ssrc_groups.iter().filter(move |(name, _)| name == wanted);
        let repair =
            |ssrc: u32| groups("FID").find(|(_, m)| m.first() == Some(&ssrc)).and_then(|(_, m)| m.get(1)).copied();
        if let Some((_, members)) = groups("SIM").next() {
            return members.iter().map(|ssrc| (*ssrc, repair(*ssrc))).collect();
        }
        let secondary =
            |ssrc: &u32| self.ssrc_groups.iter().any(|(name, m)| name != "SIM" && m.iter().skip(1).any(|x| x == ssrc));
        self.ssrcs.iter().filter(|ssrc| !secondary(ssrc)).map(|ssrc| (*ssrc, repair(*ssrc))).collect()
    }
}

/// A remote description.
#[derive(Clone, Debug, Default)]
pub(super) struct Description {
    pub(super) transport: TransportAttributes,
    /// Mids in the first `a=group:BUNDLE`.
    pub(super) bundle: Option<Vec<String>>,
    /// Whether `a=extmap-allow-mixed` is present at either level.
    pub(super) allow_mixed: bool,
    pub(super) sections: Vec<Section>,
}

impl Description {
    /// Whether a section uses the connection's only transport.
    pub(super) fn bundled(&self, index: usize) -> bool {
        match (&self.bundle, self.sections.get(index)) {
            (Some(mids), Some(section)) => mids.contains(&section.mid),
            (None, Some(_)) => self.sections.iter().position(|section| !section.rejected) == Some(index),
            (_, None) => false,
        }
    }

    /// Returns the transport of the BUNDLE group. Media level comes before session level, and the first section of the
    /// group before the others (RFC 8843 §7.2).
    pub(super) fn remote(&self) -> Result<RemoteTransport, SdpError> {
        let tagged = self.bundle.iter().flatten().filter_map(|mid| self.sections.iter().find(|s| &s.mid == mid));
        let levels: Vec<&TransportAttributes> = tagged
            .filter(|section| !section.rejected)
            .chain(self.sections.iter().filter(|section| !section.rejected))
            .map(|section| &section.transport)
            .chain([&self.transport])
            .collect();

        let ice = levels.iter().find_map(|level| Some((level.ufrag.as_ref()?, level.pwd.as_ref()?)));
        let (ufrag, pwd) = ice.ok_or(SdpError::Missing { what: "a=ice-ufrag and a=ice-pwd" })?;
        let fingerprint = levels.iter().find_map(|level| level.fingerprint.as_ref());

        let setup = match levels.iter().find_map(|level| level.setup) {
            Some(SetupAttribute::Passive) if self.sections.iter().any(Section::is_data) => {
                return Err(SdpError::UnsupportedSetup);
            }
            // ffmpeg's WHIP sender insists on being the DTLS server.
            Some(SetupAttribute::Passive) => Setup::Passive,
            // The default is `active` (RFC 4145 §4.1).
            None | Some(SetupAttribute::Active | SetupAttribute::ActPass | SetupAttribute::HoldConn) => Setup::Active,
        };

        Ok(RemoteTransport {
            ice: IceCredentials { ufrag: ufrag.clone(), pwd: pwd.clone() },
            fingerprint: fingerprint.ok_or(SdpError::Missing { what: "a=fingerprint with sha-256" })?.clone(),
            setup,
            sctp_port: self
                .sections
                .iter()
                .find(|section| section.is_data() && !section.rejected)
                .map(|section| section.sctp_port.unwrap_or(DEFAULT_SCTP_PORT)),
        })
    }
}

/// Default SCTP port of a data section, and the server's own.
pub(super) const DEFAULT_SCTP_PORT: u16 = 5000;
