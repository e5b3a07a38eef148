//! Form and time of the prompt to resume, for clients whose session continues at another WebSocket. Pure.

use serde::{Deserialize, Serialize};
use starling_protocol::livekit::client_info::Sdk;
use starling_protocol::livekit::leave_request::Action;
use starling_protocol::livekit::signal_response::Message as ResponseMessage;
use starling_protocol::livekit::{ClientInfo, DisconnectReason, LeaveRequest};
use starling_protocol::response::EncodedResponse;
use std::time::{Duration, Instant};

/// Age before which a WebSocket gets no prompt to resume: its client may still be in a resume, which takes
/// livekit-client at least 2 s. It would ignore a second prompt, or end the session.
const RESUME_SETTLE: Duration = Duration::from_secs(3);
/// The same for SDKs based on Rust's, whose resumes take 3.2 s, and up to 6 s on busy machines.
const RESUME_SETTLE_RUST: Duration = Duration::from_secs(6);
/// Longest wait for [`RESUME_SETTLE`] after the session has ended at a host that may be dead.
const RESUME_SETTLE_ENDED: Duration = Duration::from_secs(1);

/// Clients with an older protocol take every `Leave` for the end of their session.
const PROTOCOL_WITH_LEAVE_ACTIONS: i32 = 13;

/// Prompt that a client understands.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum ResumeBy {
    /// `Leave{RESUME}`, as LiveKit's protocol has it.
    Leave,
    /// Closing the WebSocket, for the Rust SDK and those based on it. While they resume, they close the old stream and
    /// count its end as a second failure beside the `Leave`; their next reconnect is then a full one
    /// (`reconnection_needed` of rtc_engine 1.2). Also for Flutter, which up to 2.12 joins again after any `Leave`.
    Close,
    /// `Leave{RESUME}`, and then the end of the TCP connection without a Close frame, for Android. That SDK resumes when
    /// its WebSocket has ended, but does not answer a Close frame, so that OkHttp would wait for the server
    /// (`SignalClient.onClosing`).
    LeaveAndHangUp,
}

impl ResumeBy {
    /// The prompt that an SDK understands.
    pub(super) fn of(client: &ClientInfo) -> Self {
        match client.sdk() {
            _ if (1..PROTOCOL_WITH_LEAVE_ACTIONS).contains(&client.protocol) => Self::Close,
            Sdk::Rust | Sdk::Python | Sdk::Node | Sdk::Cpp | Sdk::Unity | Sdk::Flutter => Self::Close,
            Sdk::Android => Self::LeaveAndHangUp,
            _ => Self::Leave,
        }
    }

    /// Age before which the WebSocket of such a client gets no prompt.
    pub(super) fn settle_time(self) -> Duration {
        if self == Self::Close { RESUME_SETTLE_RUST } else { RESUME_SETTLE }
    }
}

/// Prompt to resume that a WebSocket still has to send.
#[derive(Debug, Default)]
pub(super) struct ResumePrompt {
    /// Message to send at `at`.
    pub(super) leave: Option<EncodedResponse>,
    /// Time to send `leave`, or to close the WebSocket if it was sent.
    pub(super) at: Option<Instant>,
}

impl ResumePrompt {
    /// Schedules the first prompt; later ones are ignored.
    pub(super) fn schedule(&mut self, leave: EncodedResponse, settled: Instant) {
        if self.at.is_none() {
            self.leave = Some(leave);
            self.at = Some(settled);
        }
    }

    /// Time of the prompt after the session has ended. A host that migrated its room forwards media longer than a
    /// resume takes, so that the prompt can wait.
    pub(super) fn send_at(&self, leave: &EncodedResponse, resume_by: ResumeBy, now: Instant) -> Instant {
        let settled = self.at.unwrap_or(now);
        match (leave.leave(), resume_by) {
            (Some(leave), _) if leave.reason() == DisconnectReason::Migration => settled,
            (_, ResumeBy::Close) => settled.min(now + RESUME_SETTLE_ENDED),
            (_, ResumeBy::Leave | ResumeBy::LeaveAndHangUp) => now,
        }
    }
}

pub(super) fn is_resume_prompt(response: &EncodedResponse) -> bool {
    response.leave().is_some_and(|leave| leave.action() == Action::Resume)
}

pub(super) fn resume_request() -> EncodedResponse {
    let leave = LeaveRequest {
        reason: DisconnectReason::Migration as i32,
        action: Action::Resume as i32,
        ..LeaveRequest::default()
    };
    ResponseMessage::Leave(leave).into()
}

#[cfg(test)]
mod tests {
    #![expect(clippy::disallowed_methods, reason = "any time will do")]

    use super::*;

    #[test]
    fn prompt_waits_for_a_running_resume_unless_the_host_is_lost() {
        let now = Instant::now();
        let mut prompt = ResumePrompt::default();
        prompt.schedule(resume_request(), now + RESUME_SETTLE);

        let lost = LeaveRequest { reason: DisconnectReason::ServerShutdown as i32, ..LeaveRequest::default() };
        let lost = ResponseMessage::Leave(lost).into();
        for by in [ResumeBy::Leave, ResumeBy::Close, ResumeBy::LeaveAndHangUp] {
            assert_eq!(prompt.send_at(&resume_request(), by, now), now + RESUME_SETTLE);
        }
        assert_eq!(prompt.send_at(&lost, ResumeBy::Close, now), now + RESUME_SETTLE_ENDED);
        assert_eq!(prompt.send_at(&lost, ResumeBy::Leave, now), now);
    }
}
