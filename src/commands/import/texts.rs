//! The public chat and the captions of a recording. A damaged file costs only its own content.

use super::folders::Folders;
use super::timeline::milliseconds;
use super::xml;
use crate::commands::error::AnyError;
use serde::Deserialize;
use starling_integrations::bigbluebutton::plain_text;
use starling_objects::{CaptionTrack, Captions, Chat, ChatMessage};
use starling_protocol::text_file::decode;
use std::path::Path;

const CHATS: [(&str, &str); 3] =
    [("presentation", "slides_new.xml"), ("video", "video.xml"), ("screenshare", "screenshare.xml")];
const CAPTIONS: &str = "captions.json";
/// Limits that keep the description of a recording below that of the admin API.
const CHAT_BYTES_MAX: usize = 2 << 20;
const CAPTIONS_BYTES_MAX: usize = 6 << 20;
/// The bytes of a message in JSON, without its name and its text.
const MESSAGE_BYTES: usize = 40;

/// An item of `captions.json`. Only that of `captions/ID`, which also has the uploaded tracks, has a `kind`.
#[derive(Deserialize)]
struct Listed {
    #[serde(alias = "locale")]
    lang: String,
    #[serde(default, alias = "localeName")]
    label: String,
    kind: Option<String>,
}

pub(super) fn chat(folders: &Folders, left_out: &mut Vec<String>) -> Chat {
    let mut chat = Chat::default();
    let Some(file) = folders.file(&CHATS) else { return chat };

    let mut bytes = 0;
    let result = xml::read(&file, |element| {
        if element.name() != "chattimeline" || !matches!(element.attribute("target"), "" | "chat") {
            return;
        }

        // The time at which a moderator has cleared the chat.
        if !element.attribute("out").is_empty() {
            return;
        }

        // The message is HTML, in which an address has become a link.
        let message = ChatMessage {
            at_ms: milliseconds(element.attribute("in")).unwrap_or_default(),
            name: element.attribute("name").into(),
            text: plain_text(element.attribute("message")),
        };
        bytes += MESSAGE_BYTES + message.name.len() + message.text.len();
        if bytes <= CHAT_BYTES_MAX && !message.text.is_empty() {
            chat.messages.push(message);
        }
    });

    if result.is_err() {
        left_out.push(format!("the chat after message {}, because its file is damaged", chat.messages.len()));
    } else if bytes > CHAT_BYTES_MAX {
        left_out.push(format!("the chat after message {}, because it exceeds 2 MB", chat.messages.len()));
    }

    chat.messages.sort_by_key(|message| message.at_ms);
    chat
}

pub(super) fn captions(folders: &Folders, left_out: &mut Vec<String>) -> Captions {
    let uploaded =
        |folder: &Path| Some(folder.ancestors().nth(3)?.join("captions").join(folder.file_name()?).join(CAPTIONS));
    let uploaded = folders.all().filter_map(uploaded).find(|list| list.is_file());
    let live = folders.file(&[("presentation", CAPTIONS), ("video", CAPTIONS)]);

    let mut captions = Captions::default();
    for list in [uploaded, live].into_iter().flatten() {
        match read(&list).ok().and_then(|text| serde_json::from_str::<Vec<Listed>>(&text).ok()) {
            Some(tracks) => tracks.into_iter().for_each(|track| add_track(&mut captions, &list, track, left_out)),
            None => left_out.push("captions, because captions.json is damaged".into()),
        }
    }
    captions
}

fn add_track(captions: &mut Captions, list: &Path, Listed { lang, label, kind }: Listed, left_out: &mut Vec<String>) {
    let language = lang.replace('_', "-");
    if kind.is_none() && captions.tracks.iter().any(|track| track.language == language) {
        return;
    }

    let name = format!("{}_{lang}", kind.as_deref().unwrap_or("caption"));
    let is_plain = name.len() <= 50 && name.bytes().all(|it| it.is_ascii_alphanumeric() || b"-_".contains(&it));
    let text = if is_plain { read(&list.with_file_name(format!("{name}.vtt"))).ok() } else { None };
    let bytes: usize = captions.tracks.iter().map(|track| track.text.len()).sum();
    match text {
        Some(text) if text.starts_with("WEBVTT") && bytes + text.len() <= CAPTIONS_BYTES_MAX => {
            captions.tracks.push(CaptionTrack { language, label: if label.is_empty() { lang } else { label }, text });
        }
        _ => left_out.push(format!("the captions in {lang:.35}, which are missing, damaged or over 6 MB")),
    }
}

fn read(path: &Path) -> Result<String, AnyError> {
    if path.metadata()?.len() > CAPTIONS_BYTES_MAX as u64 {
        return Err("the file is too large".into());
    }
    Ok(decode(&std::fs::read(path)?)?)
}
