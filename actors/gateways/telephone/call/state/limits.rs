//! The times after which a call ends.

use super::{Call, Custody};
use crate::call_table::CallStage;
use starling_protocol::livekit::DisconnectReason as Reason;
use starling_sip::Status;
use starling_voice::Line;
use std::time::{Duration, Instant};

const RINGING_MAX: Duration = Duration::from_secs(180);
const DURATION_MAX: Duration = Duration::from_secs(24 * 3_600);
/// Time without RTP after which the phone is asked whether it still has the call. Some send nothing while they are muted.
pub(super) const PROBE_AFTER: Duration = Duration::from_secs(30);

/// Why a call ends if its INVITE or `ringing_timeout` expires before any progress.
pub(super) const NOT_RINGING: &str = "the phone has not begun to ring: check the trunk's address and the firewall";

impl Call {
    pub(super) fn check_limits(&mut self, now: Instant) {
        let age =
            Duration::from_millis(u64::try_from(self.calendar.unix_ms(now) - self.summary.started_ms).unwrap_or(0));
        let silence = if self.dialog.is_established() {
            self.line.as_ref().map_or(Duration::ZERO, Line::silence)
        } else {
            Duration::ZERO
        };

        let is_held = self.dialog.agreement().is_some_and(|agreement| agreement.is_held);
        let (reason, for_room, code) = if self.farewell.is_some()
            && !(self.mixer.is_playing() && self.summary.was_answered)
        {
            ("", Reason::ClientInitiated, 486)
        } else if matches!(self.custody, Custody::Trial { until, .. } if now >= until) {
            ("the phone does not answer the other node", Reason::ConnectionTimeout, 408)
        } else if !self.summary.was_answered && age >= self.options.ringing_timeout.unwrap_or(RINGING_MAX) {
            self.summary.status = Some(Status::of(408));
            let reason = match self.summary.stage {
                CallStage::Dialing => NOT_RINGING,
                _ if self.summary.is_outgoing => "nobody has answered",
                _ => "nobody in the room has published sound",
            };
            (reason, Reason::UserUnavailable, self.options.ringing_status.unwrap_or(480))
        } else if age >= self.options.duration_max.unwrap_or(DURATION_MAX) || self.pin.is_some() && age >= RINGING_MAX {
            ("the call has reached its time limit", Reason::ClientInitiated, 480)
        } else if !is_held && self.options.media_timeout.is_some_and(|timeout| silence >= timeout) {
            ("no sound has arrived within media_timeout", Reason::MediaFailure, 480)
        } else {
            if silence >= PROBE_AFTER && now >= self.probe_at {
                self.probe_at = now + PROBE_AFTER;
                self.dialog.probe(now);
            }
            return;
        };
        self.end(reason.into(), for_room, code, now);
    }
}
