//! The readers of captions, and the spoken language that a host has chosen.

use crate::Meeting;
use crate::method::CaptionsMethod;
use crate::request::{Caller, MeetingError, read};
use serde::Deserialize;

/// Prefix of the readers' sids. The room's members limit their number.
const READERS: &str = "captions/readers/";
const LANGUAGE: &str = "captions/language";
/// The main room's choice, in a breakout room.
const INHERITED_LANGUAGE: &str = "captions/inherited_language";

#[derive(Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS), ts(rename = "ReadCaptionsBody"))]
pub(crate) struct ReadBody {
    reads: bool,
}

#[derive(Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct LanguageBody {
    language: String,
}

/// Whether a text has the form of a code of ISO 639, or is empty.
pub fn is_language(text: &str) -> bool {
    matches!(text.len(), 0 | 2 | 3) && text.bytes().all(|byte| byte.is_ascii_lowercase())
}

impl Meeting {
    /// Performs `captions/METHOD`. `sid` is the caller's, if it is in the room.
    ///
    /// # Errors
    /// [`MeetingError`]
    pub fn perform_captions(
        &mut self,
        caller: &Caller,
        sid: Option<&str>,
        method: CaptionsMethod,
        body: &[u8],
        now_ms: i64,
    ) -> Result<(), MeetingError> {
        if self.is_waiting(&caller.identity) {
            return Err(MeetingError::Waits);
        }

        match method {
            CaptionsMethod::Read => {
                let ReadBody { reads } = read(body)?;
                let sid = sid.ok_or(MeetingError::NotInMeeting)?;
                if reads {
                    self.require_enabled(&method.into())?;
                    self.records.put_apart(&format!("{READERS}{sid}"), &(), now_ms);
                } else {
                    self.remove_caption_reader(sid);
                }
            }
            CaptionsMethod::Language => {
                caller.require_host()?;
                let LanguageBody { language } = read(body)?;
                if !is_language(&language) {
                    return Err(MeetingError::Body("language must be a code such as \"en\", or empty".into()));
                }
                self.records.put_apart(LANGUAGE, &language, now_ms);
                self.revise_rules(now_ms);
            }
        }

        Ok(())
    }

    /// Sids of the participants who read captions.
    pub fn caption_readers(&self) -> impl Iterator<Item = &str> {
        self.records.sizes(READERS).filter_map(|(key, _)| key.strip_prefix(READERS))
    }

    /// Ends the captions of a participant.
    pub fn remove_caption_reader(&mut self, sid: &str) {
        self.records.remove(&format!("{READERS}{sid}"));
    }

    /// The spoken language; empty unless a host has chosen one.
    pub fn spoken_language(&self) -> String {
        self.records.get(LANGUAGE).or_else(|| self.records.get(INHERITED_LANGUAGE)).unwrap_or_default()
    }

    pub(crate) fn inherit_language(&mut self, language: &str, now_ms: i64) {
        if !language.is_empty() || self.records.contains(INHERITED_LANGUAGE) {
            self.records.put_apart(INHERITED_LANGUAGE, &language, now_ms);
        }
    }
}
