//! Webinar mode: everybody but hosts, services and the people on stage is a viewer, without camera, screen and microphone.
//! Viewers vote, ask and chat, and change nothing else that others see. [`Meeting::locks_of`], [`Meeting::may_unmute`] and
//! [`Meeting::allows_message`] apply the rule too.

use crate::events::{Event, WebinarMode};
use crate::method::{Method, PollsMethod, SlidesMethod, WebinarMethod};
use crate::request::{Caller, MeetingError, read};
use crate::{Meeting, MeetingEffect, TokenFacts};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use starling_protocol::ParticipantIdentity;
use std::collections::BTreeSet;

/// People on stage, besides the hosts.
const STAGE_MAX: usize = 100;

const IS_ON: &str = "webinar/on";
/// Prefix of the persons on stage. The record of an account has the identity that the host has invited.
const STAGE: &str = "webinar/stage/";

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, derive(ts_rs::TS), ts(rename = "WebinarModeBody"))]
pub(crate) struct ModeBody {
    on: bool,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct StageBody {
    #[cfg_attr(test, ts(as = "String"))]
    identity: ParticipantIdentity,
    on_stage: bool,
}

/// The webinar as one participant sees it.
#[derive(Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct WebinarState {
    on: bool,
    /// The people whom hosts have invited on stage; for guests, only themselves.
    #[cfg_attr(test, ts(as = "BTreeSet<String>"))]
    stage: BTreeSet<ParticipantIdentity>,
}

/// Reply to `webinar/preview`.
#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub struct WebinarPreview {
    /// Whether the caller will be a viewer after the join.
    pub viewer: bool,
}

impl Meeting {
    /// Whether the meeting is a webinar in which the participant only watches.
    pub fn is_viewer(&self, who: &Caller) -> bool {
        self.is_webinar() && self.can_be_locked(who) && !self.records.contains_for(STAGE, who)
    }

    /// Refuses a viewer's request that needs a place on stage.
    pub(crate) fn require_stage(&self, caller: &Caller, method: &Method) -> Result<(), MeetingError> {
        // Viewers only follow these features. A new method of one is refused by default.
        let needs_stage = match method {
            Method::Polls(method) => !matches!(method, PollsMethod::List | PollsMethod::Vote),
            Method::Slides(method) => !matches!(method, SlidesMethod::List | SlidesMethod::Stop),
            _ => false,
        };
        if needs_stage && self.is_viewer(caller) { Err(MeetingError::Viewer) } else { Ok(()) }
    }

    /// Answers [`WebinarMethod::Preview`], whose caller has not joined.
    #[must_use]
    pub fn webinar_preview(&self, caller: &Caller) -> WebinarPreview {
        WebinarPreview { viewer: self.is_viewer(caller) }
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
        method: WebinarMethod,
        body: &[u8],
        now_ms: i64,
    ) -> Result<Value, MeetingError> {
        match method {
            WebinarMethod::State => {}
            WebinarMethod::Preview => return Ok(json!(self.webinar_preview(caller))),
            WebinarMethod::Mode => {
                caller.require_host()?;
                self.set_webinar(read::<ModeBody>(body)?.on, now_ms);
            }
            WebinarMethod::Stage => {
                let request: StageBody = read(body)?;
                if request.on_stage || request.identity != caller.identity {
                    caller.require_host()?;
                }
                match request {
                    StageBody { identity, on_stage: true } => self.invite_on_stage(&identity, now_ms)?,
                    StageBody { identity, on_stage: false } => self.leave_stage(&self.speaker(identity)),
                }
            }
        }

        Ok(json!(WebinarState { on: self.is_webinar(), stage: self.stage_for(caller) }))
    }

    /// The persons on stage, each with the identity that the host has invited.
    fn stage(&self) -> Vec<(String, ParticipantIdentity)> {
        let stage = self.records.with_prefix::<Option<ParticipantIdentity>>(STAGE);
        stage.map(|(person, identity)| (person.into(), identity.unwrap_or_else(|| person.into()))).collect()
    }

    /// The identities on stage that the caller sees: hosts all of them, others their own.
    fn stage_for(&self, caller: &Caller) -> BTreeSet<ParticipantIdentity> {
        let is_on_stage = |who: &&Caller| self.records.contains_for(STAGE, who);
        if !caller.is_host {
            return [caller].into_iter().filter(is_on_stage).map(|who| who.identity.clone()).collect();
        }

        let present: Vec<&Caller> = self.people.present.values().filter(is_on_stage).collect();
        let absent = self.stage().into_iter().filter(|(person, _)| present.iter().all(|who| who.person() != person));
        absent.map(|(_, identity)| identity).chain(present.iter().map(|who| who.identity.clone())).collect()
    }

    /// The participant with this identity, who may have left.
    fn speaker(&self, identity: ParticipantIdentity) -> Caller {
        self.device(&identity).unwrap_or_else(|| {
            let invited = self.stage().into_iter().find(|(_, invited)| *invited == identity);
            let account = invited.map(|(person, _)| person).unwrap_or_default();
            Caller { identity, token: TokenFacts { account, ..TokenFacts::default() }, ..Caller::default() }
        })
    }

    /// Makes a participant on stage a viewer again.
    pub(crate) fn leave_stage(&mut self, who: &Caller) {
        if self.records.contains_for(STAGE, who) {
            self.records.remove_for(STAGE, who);
            self.stage_changed(who);
        }
    }

    fn stage_changed(&mut self, who: &Caller) {
        self.effects.push_back(MeetingEffect::RulesChanged);
        if self.has_page() {
            let others = self.people.present.values().filter(|other| other.person() == who.person());
            let devices: BTreeSet<ParticipantIdentity> =
                others.chain([who]).map(|device| device.identity.clone()).collect();
            self.send(devices.into_iter().collect(), &Event::Stage(()));
            self.send_to_hosts(&Event::Stage(()));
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
                self.send(Vec::new(), &Event::Webinar(WebinarMode { on: is_on }));
            }
        }
    }

    fn invite_on_stage(&mut self, identity: &ParticipantIdentity, now_ms: i64) -> Result<(), MeetingError> {
        if !self.is_webinar() {
            return Err(MeetingError::Conflict("the meeting is not a webinar"));
        }

        let who = self.people.present.get(identity).cloned().ok_or(MeetingError::NoSuch("participant"))?;
        if !self.is_viewer(&who) {
            return Ok(());
        }

        let stage = self.stage();
        if stage.len() >= STAGE_MAX {
            // A speaker who has left keeps the place for a rejoin, until another one needs it.
            let present: BTreeSet<&str> =
                self.people.present.values().flat_map(|it| [it.person(), it.identity.as_str()]).collect();
            let absent = stage.iter().map(|(person, _)| person).find(|person| !present.contains(person.as_str()));
            let absent = absent.ok_or(MeetingError::TooLarge { what: "number of people on stage", max: STAGE_MAX })?;
            self.records.remove(&stage_key(absent));
        }

        let invited = (!who.token.account.is_empty()).then_some(identity);
        self.records.put_apart(&stage_key(who.person()), &invited, now_ms);
        self.stage_changed(&who);
        Ok(())
    }
}

fn stage_key(person: &str) -> String {
    format!("{STAGE}{person}")
}
