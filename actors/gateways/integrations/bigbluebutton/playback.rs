//! The recordings that can be played, and the links to them that `getRecordings` lists.

use super::meeting::{Meeting, Part, player_path};
use super::request::is_same;
use super::service::BigBlueButton;
use super::signer::Purpose;
use super::xml::Xml;
use serde::Serialize;
use starling_meeting::application_rooms::id_of_room;
use starling_objects::{Previews, TranscriptState};
use starling_recording::previews;
use starling_runtime::calls::Unavailable;

/// A published recording, for its player.
#[derive(Debug)]
pub struct Playback {
    /// Its name in the application.
    pub title: String,
    /// The ids of all its files.
    pub parts: Vec<String>,
    /// The secret in the links to its player.
    pub key: String,
    /// Whether those links work only in a browser that has come with a ticket.
    pub is_protected: bool,
    /// The language and the label of each track of imported captions.
    pub captions: Vec<(String, String)>,
}

impl Playback {
    /// Whether this is the secret of its links.
    #[must_use]
    pub fn has_key(&self, link: &str) -> bool {
        is_same(link, &self.key)
    }

    /// The path of the player of one of its files.
    #[must_use]
    pub fn path(&self, egress_id: &str) -> String {
        player_path(egress_id, &self.key)
    }
}

/// A file of captions, with the fields of `getRecordingTextTracks`.
#[derive(Debug, Serialize)]
pub(super) struct TextTrack {
    href: String,
    kind: &'static str,
    label: String,
    lang: String,
    source: &'static str,
}

impl TextTrack {
    pub(super) fn to_xml(&self) -> Xml {
        Xml::default()
            .text("href", &self.href)
            .text("kind", self.kind)
            .text("label", &self.label)
            .text("lang", &self.lang)
            .text("source", self.source)
    }
}

impl BigBlueButton {
    /// The published recording to which a file belongs.
    ///
    /// # Errors
    /// [`Unavailable`] until this node has read its tables.
    pub async fn playback(&self, egress_id: &str) -> Result<Option<Playback>, Unavailable> {
        tokio::try_join!(self.registry.complete(), self.rooms.objects().complete())?;
        let room = self.rooms.objects().entry(egress_id).map(|entry| entry.about.room).unwrap_or_default();
        let Some(id) = id_of_room(&room) else { return Ok(None) };
        self.require_current()?;

        let has_file = |meeting: &Meeting| meeting.parts.iter().any(|part| part.egress_id == egress_id);
        let Some(mut meeting) = self.get(id).filter(|it| has_file(it) && !it.is_unpublished.1) else { return Ok(None) };
        self.keep_existing(&mut meeting);
        Ok(Some(Playback {
            title: meeting.recording_title().into(),
            parts: meeting.parts.into_iter().map(|part| part.egress_id).collect(),
            key: meeting.origin.playback_key,
            is_protected: meeting.is_protected.0.1,
            captions: meeting.imported.0.map(|imported| imported.captions).unwrap_or_default(),
        }))
    }

    /// The path of the player of an imported recording that is published. On the old server, its `recordID` was enough to watch it.
    ///
    /// # Errors
    /// [`Unavailable`] until this node has read its tables.
    pub async fn imported_player(&self, record_id: &str) -> Result<Option<String>, Unavailable> {
        self.registry.complete().await?;
        self.require_current()?;
        let is_public = |it: &&Meeting| it.imported.0.is_some() && it.record_id() == record_id && !it.is_unpublished.1;
        let table = self.registry.table();
        let meeting = table.with_record_id(record_id).find(is_public);
        Ok(meeting.and_then(|meeting| Some(meeting.playback_path(meeting.parts.first()?))))
    }

    /// The element `format` of a recording whose first file this is.
    pub(super) fn format(&self, meeting: &Meeting, first: &Part, base_url: &str) -> Result<Xml, Unavailable> {
        let id = &first.egress_id;
        let path = match meeting.is_protected.0.1 {
            true => format!("/recordings/{id}/tickets/{}", self.options.signer.link(id, Purpose::Ticket)?),
            false => meeting.playback_path(first),
        };
        let xml = Xml::default()
            .text("type", meeting.imported.0.as_ref().map_or("presentation", |imported| &imported.format))
            .text("url", format!("{base_url}{path}"))
            .text("length", meeting.parts.iter().map(|part| part.duration_ms).sum::<u64>().div_ceil(60_000))
            .text("size", meeting.parts.iter().map(|part| part.bytes).sum::<u64>());
        if meeting.is_unpublished.1 || !self.rooms.objects().has_attachment::<Previews>(id) {
            return Ok(xml);
        }

        // Moodle appends a query to these addresses.
        let link = self.options.signer.link(id, Purpose::Previews)?;
        let (width, height) = previews::SIZE;
        let mut images = Xml::default();
        for number in 1..=previews::COUNT {
            let url = format!("{base_url}/recordings/{id}/previews/{link}/{number}.jpg");
            let alt = meeting.recording_title();
            images = images.described("image", &[("alt", &alt), ("width", &width), ("height", &height)], url);
        }

        Ok(xml.child("preview", Xml::default().child("images", images)))
    }

    /// The imported captions and the finished transcript of a recording's first file, while it is published.
    pub(super) fn text_tracks(&self, meeting: &Meeting, base_url: &str) -> Result<Vec<TextTrack>, Unavailable> {
        let mut tracks = Vec::new();
        let Some(Part { egress_id: id, .. }) = meeting.parts.first() else { return Ok(tracks) };
        if meeting.is_unpublished.1 {
            return Ok(tracks);
        }

        let track = |name: &str, lang: &str, label: &str, source| {
            let link = self.options.signer.link(id, Purpose::TextTracks)?;
            let href = format!("{base_url}/recordings/{id}/tracks/{link}/{name}.vtt");
            Ok::<_, Unavailable>(TextTrack { href, kind: "captions", label: label.into(), lang: lang.into(), source })
        };
        for (index, (lang, label)) in meeting.imported.0.iter().flat_map(|it| &it.captions).enumerate() {
            tracks.push(track(&(index + 1).to_string(), lang, label, "live")?);
        }
        if self.rooms.objects().transcript_state(id).is_some_and(|state| state != TranscriptState::Pending) {
            // The language may change during a meeting.
            tracks.push(track("transcript", "und", "Transcript", "automatic")?);
        }

        Ok(tracks)
    }
}
