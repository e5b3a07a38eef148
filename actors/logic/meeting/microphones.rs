//! Rules of hosts about unmuting: one for everybody, and exceptions for single persons. Hosts may always unmute.

use crate::Meeting;
use crate::request::{Caller, MeetingError, read};
use serde::Deserialize;
use serde_json::{Value, json};
use starling_protocol::ParticipantIdentity;

const EVERYBODY: &str = "microphones/everybody";
const EXCEPTIONS: &str = "microphones/exceptions/";

#[derive(Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS), ts(rename = "MicrophoneRuleBody", optional_fields))]
pub(crate) struct RuleBody {
    may_unmute: bool,
    /// Without an identity, the rule is for everybody and ends all exceptions.
    #[cfg_attr(test, ts(as = "Option<String>"))]
    identity: Option<ParticipantIdentity>,
}

impl Meeting {
    /// Whether a participant may send audio, unless its token has the host's grant.
    pub fn may_unmute(&self, who: &Caller) -> bool {
        let rule = self.records.get_for(EXCEPTIONS, who).or_else(|| self.records.get(EVERYBODY));
        (rule.unwrap_or(true) && !self.is_viewer(who)) || self.is_cohost(who)
    }

    pub(crate) fn may_everybody_unmute(&self) -> bool {
        self.records.get(EVERYBODY).unwrap_or(true)
    }

    pub(crate) fn has_microphone_rule(&self) -> bool {
        self.records.contains(EVERYBODY)
    }

    /// Sets the rule for everybody, from the settings of a room. Returns `false` for an invalid value.
    pub(crate) fn configure_may_unmute(&mut self, flag: &str, at_ms: i64) -> bool {
        let is_valid = flag.parse::<bool>().is_ok_and(|may| self.records.put(EVERYBODY, &may, at_ms).is_ok());
        self.rules_changed(at_ms);
        is_valid
    }

    pub(crate) fn set_microphone_rule(
        &mut self,
        caller: &Caller,
        body: &[u8],
        now_ms: i64,
    ) -> Result<Value, MeetingError> {
        caller.require_host()?;
        let RuleBody { may_unmute, identity } = read(body)?;
        if let Some(identity) = identity {
            let who = self.people.present.get(&identity).ok_or(MeetingError::NoSuch("participant"))?;
            if who.is_host && !may_unmute {
                return Err(MeetingError::Conflict("hosts may always unmute"));
            }
            self.records.put(&format!("{EXCEPTIONS}{}", who.person()), &may_unmute, now_ms)?;
        } else {
            self.records.put(EVERYBODY, &may_unmute, now_ms)?;
            self.records.remove_prefix(EXCEPTIONS);
        }

        self.rules_changed(now_ms);
        Ok(json!({}))
    }
}
