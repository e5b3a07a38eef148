//! Tags in a room's settings that configure its meeting.

use crate::Meeting;
use crate::kept_content::KEEPS_CONTENT;
use std::collections::HashMap;

const CAMERAS_MAX: &str = "starling.cameras_max";
const DISABLED: &str = "starling.disabled";
const MAY_UNMUTE: &str = "starling.may_unmute";
const ENTRY: &str = "starling.entry";
const KEEP_CONTENT: &str = "starling.keep_content";
const KEY_CHECK: &str = "starling.key_check";
const LOCKS: &str = "starling.locks";
const WAIT_FOR_HOST: &str = "starling.wait_for_host";
const WEBINAR: &str = "starling.webinar";

/// Origin of a room's tags.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TagSource {
    /// The server API, at this Unix time in milliseconds. Its tags replace the meeting's settings.
    Api(i64),
    /// A token. Its tags replace no setting that the server API or a host has made, also after a merge with another host's records.
    Token,
}

impl Meeting {
    /// Applies a room's tags. Returns those with an invalid value. It needs [`Meeting::set_people`] before.
    pub fn configure(&mut self, tags: &HashMap<String, String>, source: TagSource) -> Vec<&'static str> {
        let at_ms = if let TagSource::Api(at_ms) = source { at_ms } else { 0 };
        let value = |tag: &str, is_set: bool| if !is_set || source != TagSource::Token { tags.get(tag) } else { None };
        let (has_mode, has_wait) = self.has_entry_settings();

        let mut invalid = Vec::new();
        if value(ENTRY, has_mode).is_some_and(|name| !self.configure_entry(name, at_ms)) {
            invalid.push(ENTRY);
        }
        if value(WAIT_FOR_HOST, has_wait).is_some_and(|flag| !self.configure_wait_for_host(flag, at_ms)) {
            invalid.push(WAIT_FOR_HOST);
        }
        if value(LOCKS, self.has_lock_rules()).is_some_and(|names| !self.configure_locks(names, at_ms)) {
            invalid.push(LOCKS);
        }
        if value(WEBINAR, self.has_webinar_setting()).is_some_and(|flag| !self.configure_webinar(flag, at_ms)) {
            invalid.push(WEBINAR);
        }
        if value(MAY_UNMUTE, self.has_microphone_rule()).is_some_and(|flag| !self.configure_may_unmute(flag, at_ms)) {
            invalid.push(MAY_UNMUTE);
        }
        if value(DISABLED, self.has_disabled_setting()).is_some_and(|names| !self.configure_disabled(names, at_ms)) {
            invalid.push(DISABLED);
        }
        if value(CAMERAS_MAX, self.cameras_max().is_some()).is_some_and(|max| !self.configure_cameras_max(max, at_ms)) {
            invalid.push(CAMERAS_MAX);
        }
        if tags.get(KEY_CHECK).is_some_and(|key_check| !self.configure_encryption(key_check, at_ms)) {
            invalid.push(KEY_CHECK);
        }

        match value(KEEP_CONTENT, self.records.contains(KEEPS_CONTENT)).map(|flag| flag.parse()) {
            Some(Ok(keeps)) => self.set_keeps_content(keeps, at_ms),
            Some(Err(_)) => invalid.push(KEEP_CONTENT),
            None => {}
        }

        invalid
    }
}
