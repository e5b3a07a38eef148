//! A call's reactions to its room and to its dialog.

use super::limits::{NOT_RINGING, PROBE_AFTER};
use super::{Call, Custody};
use crate::call::key_filter::KeySource;
use crate::call::message::Effect;
use crate::call::seat::SeatEvent;
use crate::call_table::CallStage;
use starling_protocol::livekit::DisconnectReason as Reason;
use starling_sip::{DialogEvent, End, Status};
use starling_voice::{Line, Prompt};
use std::time::Instant;

impl Call {
    pub(super) fn follow_room(&mut self, now: Instant) {
        let Some(seat) = &mut self.seat else { return };
        seat.session.client.handle_timeout(now);
        while let Some(event) = seat.poll_event(now) {
            match event {
                SeatEvent::Keys(keys) => self.line.iter_mut().for_each(|line| line.press(&keys)),
                SeatEvent::Ended(reason) => {
                    self.mixer.interrupt();
                    return self.part(Prompt::Goodbye, reason);
                }
            }
        }

        self.summary.room.clone_from(&seat.record.claims.video.room);
        self.summary.identity.clone_from(&seat.record.claims.sub);
        self.summary.sid.clone_from(&seat.record.sid);

        let is_connected = seat.is_connected();
        let has_sound = !seat.session.client.remote_tracks().is_empty();
        if self.options.has_menu && self.summary.stage == CallStage::Active {
            seat.announcements().into_iter().for_each(|prompt| self.say(prompt));
        }

        if let Some(mut invitation) = self.invitation.take_if(|_| is_connected) {
            invitation.headers.extend(self.headers_from_attributes());
            self.dialog.invite(invitation, now);
        }

        match self.summary.stage {
            CallStage::Ringing if !self.summary.is_outgoing && is_connected && has_sound => {
                self.dialog.answer([self.options.headers.clone(), self.headers_from_attributes()].concat(), now);
                self.set_stage(CallStage::Active);
            }
            CallStage::Automation if !self.line.as_ref().is_some_and(Line::is_pressing) => {
                self.set_stage(CallStage::Active)
            }
            _ => {}
        }
    }

    pub(super) fn handle_dialog(&mut self, event: DialogEvent, now: Instant) {
        // Without any answer, it may be this node that is cut off.
        if matches!(self.custody, Custody::Trial { is_last: true, .. })
            && !matches!(event, DialogEvent::Ended(End::Failed(Status(408, _))))
        {
            self.take_custody();
        }

        match event {
            _ if self.has_ended() => {}
            DialogEvent::Ringing => {
                self.frames = 0;
                self.set_stage(CallStage::Ringing);
            }
            DialogEvent::Answered(headers) => {
                self.seat.iter_mut().for_each(|seat| seat.set_attributes(self.options.attributes(&headers)));
                self.line.iter_mut().for_each(|line| line.press(&self.first_keys));
                self.set_stage(if self.first_keys.is_empty() { CallStage::Active } else { CallStage::Automation });
            }
            DialogEvent::Negotiated => {
                let Some(agreement) = self.dialog.agreement().cloned() else { return };
                let peer = self.dialog.state().peer.clone();
                self.summary.media = format!("{}{}", agreement.codec.1.name(), agreement.keys.map_or("", |_| ", SRTP"));
                match &mut self.line {
                    Some(line) => line.update(agreement, peer),
                    None => self.line = Some(Line::new(agreement, peer, self.networks.clone(), self.received)),
                }
            }
            DialogEvent::Key(key) => self.handle_key(key, KeySource::Info, now),
            DialogEvent::Reinvited(status) if self.line.is_none() => {
                self.end(format!("the phone has refused the other node: {status}"), Reason::SipTrunkFailure, 503, now);
            }
            DialogEvent::Reinvited(_) if matches!(self.custody, Custody::Trial { .. }) => self.take_custody(),
            DialogEvent::Reinvited(_) => {}
            DialogEvent::Transferred(status) => self.finish_transfer(status, now),
            DialogEvent::ProbeFailed(_) if self.line.as_ref().is_some_and(|line| line.silence() < PROBE_AFTER) => {}
            DialogEvent::ProbeFailed(status) => self.dialog.abandon(status),
            DialogEvent::Ended(end) => {
                let (reason, status) = match end {
                    End::HungUp => ("the other side has hung up".into(), None),
                    End::NoMedia(reason) => (reason, Some(Status::of(488))),
                    End::NoAck => {
                        ("no ACK has arrived: check telephone.address and the firewall".into(), Some(Status::of(408)))
                    }
                    End::Failed(status) if matches!(self.custody, Custody::Trial { .. }) => {
                        (format!("the phone refuses to continue with another node: {status}"), Some(status))
                    }
                    End::Failed(status @ Status(408, _)) if self.summary.stage == CallStage::Dialing => {
                        (NOT_RINGING.into(), Some(status))
                    }
                    End::Failed(status) => (format!("the call has failed: {status}"), Some(status)),
                };

                let for_room = match status.as_ref().map(|status| status.0) {
                    None => Reason::ClientInitiated,
                    Some(403 | 486 | 600..) => Reason::UserRejected,
                    Some(404 | 408 | 480) => Reason::UserUnavailable,
                    Some(_) => Reason::SipTrunkFailure,
                };

                self.summary.status = status;
                self.end(reason, for_room, 503, now);
            }
        }
    }

    fn take_custody(&mut self) {
        self.custody = Custody::Own;
        self.effects.push_back(Effect::Adopted(Ok(())));
    }

    pub(super) fn finish_transfer(&mut self, status: Status, now: Instant) {
        let Some((transfer, _)) = self.transfer.take() else { return };
        if status.0 < 300 {
            self.end("the call was transferred".into(), Reason::ClientInitiated, 503, now);
        }
        self.summary.transfer = Some((transfer.id, status));
    }
}
