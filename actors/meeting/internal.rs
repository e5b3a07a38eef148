//! Requests that nodes send to a meeting. Their paths have no slash, so that no request of a page has one of them.

use crate::Meeting;
use crate::request::{Caller, MeetingError};
use serde_json::{Value, json};

/// Reads the rules of a main room. The reply is the body of [`INHERIT_RULES`].
pub const READ_RULES: &str = "read-rules";
/// Gives a breakout room the rules of its main room.
pub const INHERIT_RULES: &str = "inherit-rules";
/// Reports to a main room that the caller was removed from one of its breakout rooms.
pub const REMOVED: &str = "removed";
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
            REMOVED => {
                self.leave(&caller.identity, true, now_ms);
                Ok(json!({}))
            }
            _ => return None,
        })
    }
}
