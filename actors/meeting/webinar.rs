//! Webinar mode: everybody but hosts, services and the people on stage is a viewer, without camera, screen and microphone.
//! Viewers vote, ask and chat, and change nothing else that others see. [`Meeting::locks_of`], [`Meeting::may_unmute`] and
//! [`Meeting::allows_message`] apply the rule too.

use crate::request::{Caller, MeetingError, read};
use crate::{Meeting, MeetingEffect};
use serde::Deserialize;
use serde_json::{Value, json};

/// Path of the request with which a page finds out, before it joins, whether its user will be a viewer.
pub const WEBINAR_PREVIEW: &str = "webinar/preview";
/// People on stage, besides the hosts.
const STAGE_MAX: usize = 100;
/// The features that viewers only follow, and the requests that they need for it. Further methods are refused by default.
const STAGE_FEATURES: [&str; 2] = ["polls/", "slides/"];
const VIEWER_REQUESTS: [&str; 4] = ["polls/list", "polls/vote", "slides/list", "slides/stop"];

const IS_ON: &str = "webinar/on";
/// Prefix of the identities on stage.
const STAGE: &str = "webinar/stage/";

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ModeBody {
    on: bool,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct StageBody {
    identity: String,
    on_stage: bool,
}

impl Meeting {
    /// Whether the meeting is a webinar in which the participant only watches.
    pub fn is_viewer(&self, who: &Caller) -> bool {
        self.is_webinar() && self.can_be_locked(who) && !self.records.contains(&stage_key(&who.identity))
    }

    /// Refuses a viewer's request that needs a place on stage.
    pub(crate) fn require_stage(&self, caller: &Caller, path: &str) -> Result<(), MeetingError> {
        let needs_stage =
            STAGE_FEATURES.iter().any(|feature| path.starts_with(feature)) && !VIEWER_REQUESTS.contains(&path);
        if needs_stage && self.is_viewer(caller) { Err(MeetingError::Viewer) } else { Ok(()) }
    }

    pub(crate) fn is_webinar(&self) -> bool {
        self.records.get(IS_ON).unwrap_or(false)
    }

    pub(crate) fn has_webinar_setting(&self) -> bool {
        self.records.contains(IS_ON)
    }

    /// Sets the mode from the settings of a room. Returns `false` for an invalid value.
    pub(crate) fn configure_webinar(&mut self, flag: &str, at_ms: i64) -> bool {
        flag.parse().map(|is_on| self.set_webinar(is_on, at_ms)).is_ok()
    }

    pub(crate) fn perform_webinar(
        &mut self,
        caller: &Caller,
        method: &str,
        body: &[u8],
        now_ms: i64,
    ) -> Result<Value, MeetingError> {
        match method {
            "state" => {}
            "mode" => {
                caller.require_host()?;
                self.set_webinar(read::<ModeBody>(body)?.on, now_ms);
            }
            "stage" => {
                let request: StageBody = read(body)?;
                if request.on_stage || request.identity != caller.identity {
                    caller.require_host()?;
                }
                match request {
                    StageBody { identity, on_stage: true } => self.invite_on_stage(&identity, now_ms)?,
                    StageBody { identity, on_stage: false } => self.leave_stage(&identity),
                }
            }
            _ => return Err(MeetingError::UnknownMethod(format!("webinar/{method}"))),
        }
        let mut state = self.webinar_state();
        let stage = self.records.with_prefix::<()>(STAGE).map(|(identity, ())| identity);
        state["stage"] = stage.filter(|identity| caller.is_host || *identity == caller.identity).collect();
        Ok(state)
    }

    /// Makes a participant on stage a viewer again.
    pub(crate) fn leave_stage(&mut self, identity: &str) {
        if self.records.contains(&stage_key(identity)) {
            self.records.remove(&stage_key(identity));
            self.stage_changed(identity);
        }
    }

    fn stage_changed(&mut self, identity: &str) {
        self.effects.push_back(MeetingEffect::RulesChanged);
        if self.has_page() {
            self.send(vec![identity.into()], "stage", &());
            self.send_to_hosts("stage", &());
        }
    }

    fn set_webinar(&mut self, is_on: bool, now_ms: i64) {
        let is_changed = is_on != self.is_webinar();
        // Also without a change: the record keeps the tags of tokens from replacing this choice.
        self.records.put_apart(IS_ON, &is_on, now_ms);
        if is_changed {
            self.records.remove_prefix(STAGE);
            self.effects.push_back(MeetingEffect::RulesChanged);
            if self.has_page() {
                self.send(Vec::new(), "webinar", &self.webinar_state());
            }
        }
    }

    fn invite_on_stage(&mut self, identity: &str, now_ms: i64) -> Result<(), MeetingError> {
        if !self.is_webinar() {
            return Err(MeetingError::Conflict("the meeting is not a webinar"));
        }
        if !self.is_viewer(self.people.present.get(identity).ok_or(MeetingError::NoSuch("participant"))?) {
            return Ok(());
        }
        let stage: Vec<String> = self.records.with_prefix::<()>(STAGE).map(|(identity, ())| identity.into()).collect();
        if stage.len() >= STAGE_MAX {
            // A speaker who has left keeps the place for a rejoin, until another one needs it.
            let absent = stage.iter().find(|identity| !self.people.present.contains_key(*identity));
            let absent = absent.ok_or(MeetingError::TooLarge { what: "number of people on stage", max: STAGE_MAX })?;
            self.records.remove(&stage_key(absent));
        }
        self.records.put_apart(&stage_key(identity), &(), now_ms);
        self.stage_changed(identity);
        Ok(())
    }

    fn webinar_state(&self) -> Value {
        json!({ "on": self.is_webinar() })
    }
}

fn stage_key(identity: &str) -> String {
    format!("{STAGE}{identity}")
}
