//! State of one section on a peer connection on which the client makes the offers.

use crate::codec::{Codec, FlexFec, Kind, Payload, ReceiveSection};
use crate::sdp::codec_selection::{self, UsablePayload};
use crate::sdp::published_tracks::Publishing;
use crate::sdp::remote_description::Section;
use crate::sdp::subscribed_tracks::Receiving;
use crate::sdp::{PublishedSection, SubscribedTrack};

/// One section of the client's last offer and of its answer.
#[derive(Clone, Debug, Default, serde::Serialize, serde::Deserialize)]
pub(super) struct AnsweredSection {
    pub(super) mid: String,
    /// Kind of media; `None` for data and for rejected sections.
    pub(super) kind: Option<Kind>,
    /// Payload types that both sides support, in the server's order.
    pub(super) usable: Vec<UsablePayload>,
    pub(super) publishing: Publishing,
    pub(super) receiving: Receiving,
    /// Payload types of the last answer.
    pub(super) payloads: Vec<Payload>,
    pub(super) rids: Vec<String>,
    pub(super) ssrcs: Vec<(u32, Option<u32>)>,
    pub(super) flexfec: Option<FlexFec>,
    /// The client has sent a track in this section.
    #[serde(default)]
    pub(super) was_published: bool,
}

impl AnsweredSection {
    /// A section of an answer before a resume, until the client's next offer updates it.
    pub(super) fn resumed(old: Section) -> Self {
        Self {
            // A data section without a direction attribute counts as `sendrecv`; it must not look like a sending
            // section.
            receiving: Receiving {
                available: false,
                needs_inactive: old.is_rtp() && !old.rejected && old.direction.sends(),
                was_used: true,
            },
            kind: old.media.kind(),
            mid: old.mid,
            ..Self::default()
        }
    }

    pub(super) fn receiver(&self) -> Option<ReceiveSection> {
        let track = self.publishing.binding.as_ref()?.track;
        Some(ReceiveSection {
            mid: self.mid.clone(),
            track,
            kind: self.kind?,
            payloads: self.payloads.clone(),
            rids: self.rids.clone(),
            ssrcs: self.ssrcs.clone(),
            flexfec: self.flexfec,
        })
    }

    /// Payload types of a subscription here. If the client also publishes here, the answer has more than one for each codec.
    pub(super) fn sent_payloads(&self, track: &SubscribedTrack) -> Vec<Payload> {
        if !self.publishing.active {
            return self.payloads.clone();
        }
        let answered: Vec<UsablePayload> =
            self.usable.iter().filter(|usable| self.payloads.contains(&usable.payload)).cloned().collect();
        codec_selection::for_subscriber(&answered, track).into_iter().map(|chosen| chosen.payload).collect()
    }

    pub(super) fn published(&self) -> Option<PublishedSection> {
        let mut codecs: Vec<Codec> = Vec::new();
        for payload in &self.payloads {
            if !codecs.contains(&payload.codec) {
                codecs.push(payload.codec);
            }
        }

        Some(PublishedSection {
            track: self.publishing.binding.as_ref()?.track,
            mid: self.mid.clone(),
            sdp_cid: self.publishing.sdp_cid.clone(),
            codecs,
            rids: self.rids.clone(),
        })
    }
}
