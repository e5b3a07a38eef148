//! The public chat and the captions of a recording. A damaged file costs only its own content.

use super::folders::Folders;
use super::timeline::milliseconds;
use super::xml::{self, decode};
use crate::commands::error::AnyError;
use serde::Deserialize;
use starling_integrations::bigbluebutton::plain_text;
use starling_objects::{CaptionTrack, Captions, Chat, ChatMessage};
use std::path::Path;

/// Limits that keep the description of a recording below that of the admin API.
const CHAT_BYTES_MAX: usize = 2 << 20;
const CAPTIONS_BYTES_MAX: usize = 6 << 20;
/// The bytes of a message in JSON, without its name and its text.
const MESSAGE_BYTES: usize = 40;

/// An item of `captions.json`.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Language {
    locale: String,
    #[serde(default)]
    locale_name: String,
}

pub(super) fn chat(folders: &Folders, left_out: &mut Vec<String>) -> Chat {
    let mut chat = Chat::default();
    let Some(file) = folders.file(&[("presentation", "slides_new.xml"), ("video", "video.xml")]) else { return chat };

    let mut bytes = 0;
    let result = xml::read(&file, |element| {
        if element.name() != "chattimeline" || !matches!(element.attribute("target"), "" | "chat") {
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
    let mut captions = Captions::default();
    let Some(list) = folders.file(&[("presentation", "captions.json"), ("video", "captions.json")]) else {
        return captions;
    };
    let Some(languages) = read(&list).ok().and_then(|text| serde_json::from_str::<Vec<Language>>(&text).ok()) else {
        left_out.push("captions, because captions.json is damaged".into());
        return captions;
    };

    let mut bytes = 0;
    for Language { locale, locale_name } in languages {
        let is_tag = locale.len() <= 35 && locale.bytes().all(|it| it.is_ascii_alphanumeric() || b"-_".contains(&it));
        let text = if is_tag { read(&list.with_file_name(format!("caption_{locale}.vtt"))).ok() } else { None };
        bytes += text.as_ref().map_or(0, String::len);
        match text {
            Some(text) if text.starts_with("WEBVTT") && bytes <= CAPTIONS_BYTES_MAX => {
                let label = if locale_name.is_empty() { locale.clone() } else { locale_name };
                captions.tracks.push(CaptionTrack { language: locale.replace('_', "-"), label, text });
            }
            _ => left_out.push(format!("the captions in {locale:.35}, which are missing, damaged or over 6 MB")),
        }
    }

    captions
}

fn read(path: &Path) -> Result<String, AnyError> {
    if path.metadata()?.len() > CAPTIONS_BYTES_MAX as u64 {
        return Err("the file is too large".into());
    }
    Ok(decode(&std::fs::read(path)?).trim_start_matches('\u{feff}').to_owned())
}
