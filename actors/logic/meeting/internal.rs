//! Requests that nodes send to a meeting.

use crate::method::InternalMethod;
use crate::request::{Caller, MeetingError, read};
use crate::{Meeting, TokenFacts};
use serde_json::{Value, json};
use starling_protocol::RoomName;

impl Meeting {
    pub(crate) fn perform_internal(
        &mut self,
        caller: &Caller,
        method: InternalMethod,
        body: &[u8],
        now_ms: i64,
    ) -> Result<Value, MeetingError> {
        match method {
            InternalMethod::ReadRules => Ok(self.copy_rules()),
            InternalMethod::InheritRules => self.inherit_rules(body, now_ms),
            InternalMethod::KeepWork => {
                // A breakout room sends its name in place of an identity.
                let sender = RoomName::from(caller.identity.as_str());
                self.keep_work(&sender, body, now_ms)
            }
            InternalMethod::WorkKept => self.end_handover(body, now_ms),
            InternalMethod::FindPicture => self.find_picture(caller, body),
            InternalMethod::Removed => {
                let token =
                    read(body).unwrap_or_else(|_| TokenFacts { issued_ms: Some(now_ms), ..caller.token.clone() });
                self.expel(&Caller { token, ..caller.clone() }, now_ms);
                Ok(json!({}))
            }
            // The room answers these.
            InternalMethod::FileAccess | InternalMethod::Standing | InternalMethod::KeepLinkHosts => {
                Err(MeetingError::unknown(&method.into()))
            }
        }
    }
}
