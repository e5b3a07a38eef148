//! Requests that nodes send to a meeting. Their paths have no slash, so that no request of a page has one of them.

use crate::request::{Caller, MeetingError, read};
use crate::{Meeting, TokenFacts};
use serde_json::{Value, json};

/// Reads the rules of a main room. The reply is the body of [`INHERIT_RULES`].
pub const READ_RULES: &str = "read-rules";
/// Gives a breakout room the rules of its main room.
pub const INHERIT_RULES: &str = "inherit-rules";
/// Reports to a main room that the caller was removed while it was in a breakout room or not connected. The body is its
/// [`TokenFacts`], and empty from released nodes.
pub const REMOVED: &str = "removed";
/// Gives a main room the work of the breakout room whose name is the caller's identity. The reply is the body of [`WORK_KEPT`].
pub const KEEP_WORK: &str = "keep-work";
/// Reports to a breakout room that its main room has its work.
pub const WORK_KEPT: &str = "work-kept";
/// Finds the number of the breakout room that has a picture of a whiteboard which the caller may save. The body is the file's id.
pub const FIND_PICTURE: &str = "find-picture";
/// Checks whether the caller may download or upload a chat file. The body is a [`crate::FileRequest`].
pub const FILE_ACCESS: &str = "file-access";

impl Meeting {
    /// Performs a request of a node; `None` for other paths.
    pub(crate) fn perform_internal(
        &mut self,
        caller: &Caller,
        path: &str,
        body: &[u8],
        now_ms: i64,
    ) -> Option<Result<Value, MeetingError>> {
        Some(match path {
            READ_RULES => Ok(self.copy_rules()),
            INHERIT_RULES => self.inherit_rules(body, now_ms),
            KEEP_WORK => self.keep_work(&caller.identity, body, now_ms),
            WORK_KEPT => self.end_handover(body, now_ms),
            FIND_PICTURE => self.find_picture(caller, body),
            REMOVED => {
                let token =
                    read(body).unwrap_or_else(|_| TokenFacts { issued_ms: Some(now_ms), ..caller.token.clone() });
                self.expel(&Caller { token, ..caller.clone() }, now_ms);
                Ok(json!({}))
            }
            _ => return None,
        })
    }
}
