//! The course of a call: ringing, PIN, keys, transfer, its move to another node, and its end.

mod events;
mod limits;

use super::key_filter::{KeyFilter, KeySource};
use super::message::{Effect, Input, Transfer};
use super::pin::PinEntry;
use super::record::{Options, Record, SeatRecord};
use super::seat::Seat;
use crate::call_table::{CallStage, CallSummary};
use crate::routing::dispatch::Party;
use ipnet::IpNet;
use starling_client::Certificate;
use starling_protocol::ParticipantIdentity;
use starling_protocol::livekit::DisconnectReason as Reason;
use starling_protocol::token::Claims;
use starling_runtime::clock::Calendar;
use starling_sip::{Dialog, Headers, Invitation, Status};
use starling_voice::{FRAME, Line, Mixer, Prompt, Prompts, ringback};
use std::collections::VecDeque;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Pause before a call that could not move is offered again.
const OFFER_PAUSE: Duration = Duration::from_secs(30);
const STATUS: &str = "sip.callStatus";

/// The parts that all calls of a node share.
#[derive(Debug)]
pub(crate) struct Equipment {
    pub(crate) prompts: Prompts,
    pub(crate) certificate: Arc<Certificate>,
}

/// This node's claim to a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Custody {
    Own,
    /// Another node has the call until the phone accepts this one. The last trial follows that node's death, so a refusal ends the call.
    Trial {
        until: Instant,
        is_last: bool,
    },
    /// Another node is on trial.
    Offered,
    /// Another node has the call, and this one sends nothing more.
    Gone,
}

pub(crate) struct Call {
    pub(crate) summary: CallSummary,
    pub(crate) dialog: Dialog,
    pub(crate) custody: Custody,
    pub(super) party: Party,
    pub(super) seat: Option<Seat>,
    pub(super) line: Option<Line>,
    /// The networks of the provider, from which RTP may come.
    pub(super) networks: Vec<IpNet>,
    pub(super) mixer: Mixer,
    pub(super) effects: VecDeque<Effect>,
    options: Options,
    equipment: Arc<Equipment>,
    calendar: Calendar,
    pin: Option<PinEntry>,
    /// An outgoing call is dialled once the participant is in the room.
    invitation: Option<Invitation>,
    first_keys: String,
    last_key: char,
    key_filter: KeyFilter,
    transfer: Option<(Box<Transfer>, Instant)>,
    /// The reason for which the call ends after the prompts.
    farewell: Option<String>,
    received: Option<(u32, u64)>,
    frames: u32,
    probe_at: Instant,
    offer_at: Instant,
}

impl Call {
    pub(crate) fn new(
        dialog: Dialog,
        party: Party,
        options: Options,
        equipment: Arc<Equipment>,
        calendar: Calendar,
    ) -> Self {
        let summary = CallSummary {
            id: party.call_id.clone(),
            trunk: party.trunk_id.clone(),
            number: party.masked_number(),
            started_ms: calendar.unix_ms,
            ..CallSummary::default()
        };

        Self {
            summary,
            dialog,
            custody: Custody::Own,
            party,
            seat: None,
            line: None,
            networks: Vec::new(),
            mixer: Mixer::default(),
            effects: VecDeque::new(),
            options,
            equipment,
            calendar,
            pin: None,
            invitation: None,
            first_keys: String::new(),
            last_key: ' ',
            key_filter: KeyFilter::default(),
            transfer: None,
            farewell: None,
            received: None,
            frames: 0,
            probe_at: calendar.at,
            offer_at: calendar.at,
        }
    }

    /// Answers, and asks for a PIN.
    pub(crate) fn ask_for_pin(&mut self, now: Instant) {
        self.dialog.answer(self.options.headers.clone(), now);
        self.pin = Some(PinEntry::new(now));
        self.options.has_menu = true;
        self.summary.stage = CallStage::Pin;
        self.say(Prompt::EnterPin);
    }

    pub(crate) fn enter(&mut self, mut claims: Claims, stage: CallStage, now: Instant) {
        claims.attributes.insert(STATUS.into(), stage.name().into());
        self.seat = Some(Seat::new(
            SeatRecord { claims, ..SeatRecord::default() },
            Arc::clone(&self.equipment.certificate),
            now,
        ));
        self.pin = None;
        self.summary.stage = stage;
    }

    pub(crate) fn dial(&mut self, mut claims: Claims, invitation: Invitation, keys: String, now: Instant) {
        claims.attributes.insert("sip.callIDFull".into(), self.dialog.state().call_id.clone());
        self.summary.is_outgoing = true;
        self.summary.is_from_page = claims.video.meeting_page;
        self.invitation = Some(invitation);
        self.first_keys = keys;
        self.enter(claims, CallStage::Dialing, now);
    }

    /// Continues the call of another node.
    pub(crate) fn restore(
        &mut self,
        summary: CallSummary,
        seat: Option<SeatRecord>,
        received: Option<(u32, u64)>,
        now: Instant,
    ) {
        self.summary = CallSummary { reason: String::new(), ..summary };
        self.received = received;
        self.seat = seat.map(|record| Seat::new(record, Arc::clone(&self.equipment.certificate), now));
        if self.seat.is_none() {
            self.ask_for_pin(now);
        }
    }

    /// The state for a successor, without the SRTP index, which changes with every packet.
    pub(super) fn record(&self) -> Option<Box<Record>> {
        (self.dialog.is_established() && self.farewell.is_none()).then(|| {
            let party = self.party.clone();
            let options = self.options.clone();
            let dialog = self.dialog.state().clone();
            Box::new(Record {
                party,
                options,
                dialog,
                seat: self.seat.as_ref().map(|seat| seat.record.clone()),
                received: None,
            })
        })
    }

    pub(super) fn received(&self) -> Option<(u32, u64)> {
        self.line.as_ref().and_then(Line::received).or(self.received)
    }

    pub(super) fn has_ended(&self) -> bool {
        self.summary.stage == CallStage::Hangup || self.custody == Custody::Gone
    }

    /// Whether the call may open a session at the room. That would take the participant from another node that has it.
    pub(super) fn may_join(&self) -> bool {
        self.custody == Custody::Own && self.farewell.is_none() && !self.has_ended()
    }

    fn say(&mut self, prompt: Prompt) {
        if self.options.has_menu {
            self.mixer.play(self.equipment.prompts.get(prompt));
        }
    }

    fn set_stage(&mut self, stage: CallStage) {
        if let Some(seat) = self.seat.as_mut()
            && self.summary.stage != stage
        {
            seat.set_attributes([(STATUS.into(), stage.name().into())]);
        }
        self.summary.stage = stage;
    }

    fn headers_from_attributes(&self) -> Headers {
        let value = |key| self.seat.as_ref()?.attribute(key).map(|value| value.chars().take(1_024).collect());
        self.options
            .attributes_to_headers
            .iter()
            .filter_map(|(key, header)| Some((header.clone(), value(key)?)))
            .collect()
    }

    pub(super) fn handle(&mut self, input: Input, now: Instant) {
        match input {
            Input::Sip(from, message) => self.dialog.handle(&from, &message, now),
            Input::Unreachable(address, reason) => self.dialog.handle_unreachable(address, &reason, now),
            Input::PinChecked(Ok(Some(claims))) => self.enter(*claims, CallStage::Active, now),
            Input::PinChecked(Ok(None)) => {
                self.say(Prompt::WrongPin);
                self.ask_again("the PIN was wrong three times", now);
            }
            Input::PinChecked(Err(reason)) => self.refuse(reason),
            Input::Transfer(transfer) if self.transfer.is_some() || self.custody != Custody::Own => {
                self.summary.transfer = Some((transfer.id, Status::of(491)));
            }
            Input::Transfer(transfer) => {
                self.dialog.transfer(
                    &transfer.uri,
                    [self.headers_from_attributes(), transfer.headers.clone()].concat(),
                    now,
                );
                self.transfer = Some((transfer, now));
                self.frames = 0;
            }
            Input::HandOver(successor) if self.can_move() && now >= self.offer_at => {
                self.custody = Custody::Offered;
                self.effects.push_back(Effect::Offer(successor));
            }
            Input::HandOver(_) => {}
            Input::ListedAsEnded => self.effects.push_back(Effect::Renew),
            Input::Stay => {
                self.offer_at = now;
                self.summary.reason = String::new();
            }
            Input::HandedOver(Ok(())) | Input::Superseded => self.custody = Custody::Gone,
            Input::HandedOver(Err(reason)) => {
                self.custody = Custody::Own;
                self.offer_at = now + OFFER_PAUSE;
                self.summary.reason = format!("the call cannot move to another node: {reason}");
                self.dialog.take_back(now);
            }
            Input::Stop => self.end("its node has stopped".into(), Reason::ServerShutdown, 503, now),
        }
    }

    fn can_move(&self) -> bool {
        let is_typing = self.pin.as_ref().is_some_and(|pin| !pin.is_untouched())
            || self.line.as_ref().is_none_or(Line::is_pressing);
        self.may_join()
            && self.dialog.is_established()
            && self.dialog.is_settled()
            && self.transfer.is_none()
            && !is_typing
    }

    fn ask_again(&mut self, reason: &str, now: Instant) {
        if self.pin.as_mut().is_some_and(|pin| pin.retry(now)) {
            self.say(Prompt::EnterPin);
        } else {
            self.part(Prompt::Goodbye, reason.into());
        }
    }

    /// Ends a call that cannot enter its room.
    pub(super) fn refuse(&mut self, reason: String) {
        self.part(Prompt::Unavailable, reason);
    }

    fn part(&mut self, prompt: Prompt, reason: String) {
        if self.farewell.is_none() {
            self.pin = None;
            self.farewell = Some(reason);
            self.say(prompt);
        }
    }

    /// `code` refuses an incoming call that still rings.
    fn end(&mut self, reason: String, for_room: Reason, code: u16, now: Instant) {
        if matches!(self.custody, Custody::Trial { .. }) {
            self.custody = Custody::Gone;
            self.effects.push_back(Effect::Adopted(Err(reason)));
        } else if !self.has_ended() {
            self.dialog.hang_up(code, self.headers_from_attributes(), now);
            self.set_stage(CallStage::Hangup);
            self.seat.iter_mut().for_each(|seat| seat.leave(for_room));
            self.summary.reason = self.farewell.take().unwrap_or(reason);
            self.summary.identity = ParticipantIdentity::default();
        }
    }

    pub(super) fn handle_key(&mut self, key: char, source: KeySource, now: Instant) {
        if !self.key_filter.admit(key, source, now) {
            return;
        }
        if let Some(pin) = &mut self.pin {
            self.mixer.interrupt();
            return pin.press(key, now);
        }
        let Some(seat) = &mut self.seat else { return };

        match (std::mem::replace(&mut self.last_key, key), key, self.options.has_menu) {
            ('*', '9', true) => seat.toggle_hand(self.calendar.unix_ms(now)),
            ('*', '6', true) => {
                if !seat.toggle_mute() {
                    self.say(Prompt::CannotUnmute);
                }
            }
            // Other phones in a meeting would play the key, and a PIN that is typed twice would reach everybody.
            _ if seat.record.claims.video.meeting_page => {}
            _ => seat.send_key(key, now),
        }
    }

    /// Moves one frame in each direction, and returns the destination of the packet for the phone.
    pub(super) fn play(&mut self, due: Instant, packet: &mut Vec<u8>) -> Option<SocketAddr> {
        self.frames = self.frames.wrapping_add(1);
        let mut heard = match &mut self.line {
            Some(line) => line.pull(),
            None if self.options.plays_ringback && self.summary.stage == CallStage::Ringing => ringback(self.frames),
            None => [0; FRAME],
        };

        for key in self.line.as_mut().map(Line::take_tone_keys).unwrap_or_default() {
            self.handle_key(key, KeySource::Tone, due);
        }

        let mut spoken = if self.line.is_some() || self.pin.is_none() { self.mixer.pull() } else { [0; FRAME] };
        if self.transfer.as_ref().is_some_and(|(transfer, _)| transfer.plays_ringback) {
            heard = [0; FRAME];
            spoken = ringback(self.frames);
        }

        self.seat.iter_mut().for_each(|seat| seat.send(&heard, due, packet));
        // The room is not played to a phone that nobody has picked up.
        if !self.dialog.may_send_media() {
            return None;
        }
        self.line.as_mut()?.send(if self.dialog.is_established() { &spoken } else { &[0; FRAME] }, packet)
    }

    /// Runs the timers, and draws the consequences of all inputs so far.
    pub(super) fn advance(&mut self, now: Instant) {
        self.dialog.handle_timeout(now);
        while let Some(event) = self.dialog.poll_event() {
            self.handle_dialog(event, now);
        }
        if self.may_join() {
            self.follow_room(now);
        }

        self.summary.was_answered |= self.dialog.is_established();
        // The first reason stays, or a flood from changing addresses would write the call's entry again and again.
        if self.summary.warning.is_empty()
            && let Some(dropped) = self.line.as_ref().and_then(Line::dropped)
        {
            self.summary.warning = dropped.to_string();
        }
        match self.pin.as_mut().and_then(|pin| pin.poll(now)) {
            Some(pin) if pin.is_empty() => self.ask_again("the caller has entered no PIN", now),
            Some(pin) => self.effects.push_back(Effect::CheckPin(pin)),
            None => {}
        }

        if self.transfer.as_ref().is_some_and(|(transfer, since)| now >= *since + transfer.timeout) {
            self.finish_transfer(Status::of(408), now);
        }
        if !self.has_ended() {
            self.check_limits(now);
        }
    }
}
