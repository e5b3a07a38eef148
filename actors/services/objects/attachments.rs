//! Attachments of a recording: previews, captions, chat, and the times that it covers. Each is a small JSON object that is written once,
//! and that is copied, backed up and deleted like a transcript.

use crate::entry::{Description, Entry};
use crate::keys::{ATTACHMENT_MARK, TIMELINE, TRANSCRIPTS};
use crate::reads::no_copy;
use crate::service::Objects;
use base64::prelude::{BASE64_STANDARD, Engine};
use bytes::Bytes;
use futures_util::stream;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use starling_runtime::calls::Unavailable;

/// A kind of attachment.
pub trait Attachment: Serialize + DeserializeOwned {
    /// The end of its id: at least ten letters.
    const NAME: &str;
}

/// Small pictures of a video.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Previews {
    /// JPEG files in base64.
    images: Vec<String>,
}

/// Captions that came with an imported recording.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Captions {
    /// One for each language.
    pub tracks: Vec<CaptionTrack>,
}

/// The captions in one language.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct CaptionTrack {
    /// A tag of BCP 47.
    pub language: String,
    /// The name that players show.
    pub label: String,
    /// A WebVTT file.
    pub text: String,
}

/// The public chat of a recording.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Chat {
    /// Oldest first.
    pub messages: Vec<ChatMessage>,
}

/// A message of that chat.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChatMessage {
    /// Its time in the video, milliseconds.
    pub at_ms: u64,
    /// Name of the author.
    pub name: String,
    /// Plain text.
    pub text: String,
}

/// The times of a meeting that its recording shows.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Timeline {
    /// Unix time of the start, milliseconds.
    pub started_ms: i64,
    /// Length of the video.
    pub duration_ms: i64,
    /// The time in the video and the length of each pause, in their order.
    pub pauses_ms: Vec<(i64, i64)>,
}

impl Attachment for Previews {
    const NAME: &str = "previewimages";
}

impl Attachment for Captions {
    const NAME: &str = "captiontracks";
}

impl Attachment for Chat {
    const NAME: &str = "chatmessages";
}

impl Attachment for Timeline {
    const NAME: &str = TIMELINE;
}

impl Previews {
    /// The attachment with these JPEG files.
    #[must_use]
    pub fn new(images: &[Vec<u8>]) -> Self {
        Self { images: images.iter().map(|image| BASE64_STANDARD.encode(image)).collect() }
    }

    /// One JPEG file, counted from 0.
    #[must_use]
    pub fn image(&self, index: usize) -> Option<Vec<u8>> {
        BASE64_STANDARD.decode(self.images.get(index)?).ok()
    }

    /// Whether it has no picture.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.images.is_empty()
    }
}

impl Timeline {
    /// The time in the video of a Unix time; `None` before the start, in a pause and after the end.
    #[must_use]
    pub fn position_ms(&self, unix_ms: i64) -> Option<u64> {
        let mut position_ms = unix_ms - self.started_ms;
        for &(at_ms, length_ms) in &self.pauses_ms {
            if position_ms <= at_ms {
                break;
            }
            if position_ms < at_ms + length_ms {
                return None;
            }
            position_ms -= length_ms;
        }

        u64::try_from(position_ms).ok().filter(|it| *it <= self.duration_ms.unsigned_abs())
    }
}

fn id_of<A: Attachment>(recording: &str) -> String {
    format!("{recording}{ATTACHMENT_MARK}{}", A::NAME)
}

impl Objects {
    /// Whether a recording has an attachment of this kind.
    pub fn has_attachment<A: Attachment>(&self, recording: &str) -> bool {
        self.catalog().get(&id_of::<A>(recording)).is_some()
    }

    /// Whether the player of a recording shows a chat.
    pub fn has_chat(&self, recording: &str) -> bool {
        self.has_attachment::<Chat>(recording) || self.has_attachment::<Timeline>(recording)
    }

    /// An attachment; `None` if the recording has none of this kind.
    ///
    /// # Errors
    /// If no good copy can be reached.
    pub async fn attachment<A: Attachment>(&self, recording: &str) -> Result<Option<A>, Unavailable> {
        let Some(entry) = self.catalog().get(&id_of::<A>(recording)).cloned() else { return Ok(None) };
        let bytes = self.read_verified(&entry).await;
        bytes.and_then(|bytes| serde_json::from_slice(&bytes).ok()).map(Some).ok_or_else(|| no_copy(&entry))
    }

    /// Stores an attachment, unless the recording has or had one of this kind.
    ///
    /// # Errors
    /// If the storage fails.
    pub async fn attach<A: Attachment>(&self, recording: &Entry, attachment: &A) -> Result<(), Unavailable> {
        let id = id_of::<A>(&recording.id);
        if self.entry(&id).is_some() {
            return Ok(());
        }

        let bytes = serde_json::to_vec(attachment).map_err(|error| Unavailable::new(error.to_string()))?;
        let about = Description { version: 1, egress: String::new(), ..recording.about.clone() };
        let entry = Entry::new(format!("{TRANSCRIPTS}/{id}.json"), about);
        self.put(entry, &mut stream::iter([Ok(Bytes::from(bytes))])).await?;
        Ok(())
    }

    /// The public chat of a recording. That of a meeting comes from its room's report, so that an erased person is missing here too.
    ///
    /// # Errors
    /// If no good copy can be reached.
    pub async fn recorded_chat(&self, recording: &str, room_sid: &str) -> Result<Chat, Unavailable> {
        let Some(timeline) = self.attachment::<Timeline>(recording).await? else {
            return Ok(self.attachment(recording).await?.unwrap_or_default());
        };

        let posts = self.shared_content(room_sid).await?.into_iter().flat_map(|(content, _)| content.chat);
        let messages = posts.filter_map(|post| {
            Some(ChatMessage { at_ms: timeline.position_ms(post.at_ms)?, name: post.name, text: post.text })
        });
        Ok(Chat { messages: messages.collect() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::keys::Kind;

    #[test]
    fn times_outside_the_recording_have_no_position() {
        let timeline = Timeline { started_ms: 1_000, duration_ms: 300, pauses_ms: vec![(100, 50), (200, 1_000)] };
        let times = [999, 1_000, 1_100, 1_120, 1_150, 1_249, 1_300, 2_250, 2_350, 2_351];
        let positions = [None, Some(0), Some(100), None, Some(100), Some(199), None, Some(200), Some(300), None];
        assert_eq!(times.map(|time| timeline.position_ms(time)), positions);
    }

    #[test]
    fn attachments_are_parts_of_their_recording() {
        let recording = "EG_abcdefghijkl";
        for id in [id_of::<Previews>, id_of::<Captions>, id_of::<Chat>, id_of::<Timeline>].map(|id| id(recording)) {
            assert_eq!(Kind::of(&id), Some(Kind::Transcript), "{id}");
        }
    }
}
