//! Restrictions that an application sets for a whole meeting. Unlike locks, they apply to hosts too, who cannot lift them.

use crate::method::{BreakoutsMethod, CaptionsMethod, ChatMethod, Method, PollsMethod, SlidesMethod};
use crate::request::MeetingError;
use crate::{Lock, Meeting};

/// Prefix of the features that are turned off. They are rules of locks, so breakout rooms and subrooms have copies.
pub(crate) const DISABLED: &str = "locks/rules/disabled-";
const CAMERAS_MAX: &str = "cameras/max";

/// Features besides those of locks, each with the request that it needs.
const REQUESTS: [(&str, Method); 5] = [
    ("polls", Method::Polls(PollsMethod::Create)),
    ("captions", Method::Captions(CaptionsMethod::Read)),
    ("breakouts", Method::Breakouts(BreakoutsMethod::Open)),
    ("slides", Method::Slides(SlidesMethod::Add)),
    ("delete", Method::Chat(ChatMethod::Delete)),
];
const LOCKS: [Lock; 6] = [Lock::Chat, Lock::PrivateChat, Lock::Screen, Lock::Camera, Lock::Notes, Lock::Whiteboard];
const BREAKOUT_PRIVATE_CHAT: &str = "breakout_private_chat";

impl Meeting {
    /// Cameras that may be on at the same time.
    pub fn cameras_max(&self) -> Option<usize> {
        self.records.get(CAMERAS_MAX).filter(|max| *max > 0)
    }

    pub(crate) fn configure_cameras_max(&mut self, number: &str, at_ms: i64) -> bool {
        number.parse::<usize>().is_ok_and(|max| self.records.put(CAMERAS_MAX, &max, at_ms).is_ok())
    }

    /// Turns these features off, and all others on. Returns `false` if a name is unknown; the other names apply.
    pub(crate) fn configure_disabled(&mut self, names: &str, at_ms: i64) -> bool {
        let mut names: Vec<&str> = names.split(',').map(str::trim).filter(|name| !name.is_empty()).collect();
        let known = LOCKS.map(Lock::name).into_iter().chain(REQUESTS.map(|(name, _)| name));
        for feature in known.chain([BREAKOUT_PRIVATE_CHAT]) {
            self.records.put_apart(&format!("{DISABLED}{feature}"), &names.contains(&feature), at_ms);
            names.retain(|name| *name != feature);
        }
        self.rules_changed(at_ms);
        names.is_empty()
    }

    pub(crate) fn has_disabled_setting(&self) -> bool {
        self.records.sizes(DISABLED).next().is_some()
    }

    /// Whether the feature of a lock is turned off in this room.
    pub(crate) fn is_lock_forced(&self, lock: Lock) -> bool {
        self.is_disabled(lock.name())
            || lock == Lock::PrivateChat && self.has_main_room() && self.is_disabled(BREAKOUT_PRIVATE_CHAT)
    }

    /// Refuses a request for a feature that is turned off.
    pub(crate) fn require_enabled(&self, method: &Method) -> Result<(), MeetingError> {
        let disabled = REQUESTS.into_iter().find(|(name, request)| request == method && self.is_disabled(name));
        disabled.map_or(Ok(()), |(name, _)| Err(MeetingError::Disabled(name)))
    }

    fn is_disabled(&self, feature: &str) -> bool {
        self.records.get(&format!("{DISABLED}{feature}")).unwrap_or(false)
    }
}
