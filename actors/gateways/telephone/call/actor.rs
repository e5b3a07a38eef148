//! The task of one call. It reads its sockets once per frame, since packets wait in a jitter buffer anyway; so all calls of a thread share
//! one wake-up.

use super::key_filter::KeySource;
use super::message::{Effect, Input};
use super::record::Record;
use super::room_link::RoomLink;
use super::state::{Call, Custody};
use crate::call_table::{CallEntry, CallSummary};
use crate::gateway::{Gateway, Inbox, MediaSockets};
use crate::node_calls::Request;
use starling_runtime::clock;
use starling_sip::Dialog;
use starling_tables::{Table as _, Version, next_version};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::runtime::Handle;
use tokio::sync::oneshot;
use tokio::task::{JoinSet, yield_now};
use tokio::time::{sleep_until, timeout};

const FRAME_TIME: Duration = Duration::from_millis(20);
/// Frames that a late task sends at once. Earlier ones are skipped.
const CATCH_UP_FRAMES: u32 = 10;
/// Interval of the timers, and of reading during the handshake with the room's host.
const TIMER_INTERVAL: Duration = Duration::from_millis(100);
const HANDSHAKE_INTERVAL: Duration = Duration::from_millis(2);
/// Datagrams of one socket in one turn, so that a flood cannot hold up other calls.
const DATAGRAMS_MAX: usize = 256;
/// Interval at which an unchanged call is written to the table.
const RENEWAL: Duration = Duration::from_secs(60);
/// Time for which an ended call answers repeated messages.
const LINGER: Duration = Duration::from_secs(4);
/// Time without RTP after which a node that has lost the cluster stops its own: the phone has probably followed a successor.
const FENCE_AFTER: Duration = Duration::from_secs(1);

type AdoptionReply = oneshot::Sender<Result<(), String>>;

pub(crate) struct CallActor {
    gateway: Arc<Gateway>,
    thread: Arc<Handle>,
    call: Call,
    sockets: MediaSockets,
    link: RoomLink,
    pending: JoinSet<Input>,
    pub(crate) epoch: u32,
    pub(crate) adoption: Option<AdoptionReply>,
    version: Version,
    stored: (CallSummary, Option<Box<Record>>),
    renew_at: Instant,
    timers_at: Instant,
    frame_at: Instant,
    packet: Vec<u8>,
}

impl CallActor {
    pub(crate) fn new(gateway: &Arc<Gateway>, mut call: Call, sockets: MediaSockets) -> Self {
        call.networks = gateway.networks_around(call.dialog.state().peer.source.ip());
        let now = clock::now();
        let phase = (now - gateway.started).as_nanos() % FRAME_TIME.as_nanos();
        Self {
            gateway: Arc::clone(gateway),
            thread: gateway.threads.assign(),
            call,
            sockets,
            link: RoomLink::default(),
            pending: JoinSet::new(),
            epoch: 0,
            adoption: None,
            version: (0, 0),
            stored: Default::default(),
            renew_at: now,
            timers_at: now,
            frame_at: now + FRAME_TIME - Duration::from_nanos(phase as u64),
            packet: Vec::new(),
        }
    }

    /// Starts the call. It is in the table, and receives its messages, when this returns.
    pub(crate) fn spawn(mut self) {
        let inbox =
            self.gateway.open_inbox(&self.call.dialog.state().tag, Some((self.call.summary.id.clone(), self.epoch)));
        self.advance(clock::now());
        Arc::clone(&self.thread).spawn(Box::pin(self.run(inbox)));
    }

    async fn run(mut self, mut inbox: Inbox) {
        while !self.call.has_ended() {
            let is_connecting =
                self.call.seat.as_ref().is_some_and(|seat| seat.session.client.has_signal() && !seat.is_connected());
            let wake_at =
                if is_connecting { self.frame_at.min(clock::now() + HANDSHAKE_INTERVAL) } else { self.frame_at };
            tokio::select! {
                () = sleep_until(wake_at.into()) => {
                    let now = clock::now();
                    let has_key = self.move_sound(now).await;
                    if !has_key && !is_connecting && now < self.timers_at {
                        continue;
                    }
                }
                Some(input) = inbox.inputs.recv() => self.call.handle(input, clock::now()),
                Some(Ok(input)) = self.pending.join_next() => self.call.handle(input, clock::now()),
                event = self.link.next() => {
                    if let Some(Err(error)) = self.call.seat.as_mut().map(|seat| self.link.apply(event, seat, clock::now())) {
                        self.call.refuse(format!("the room refuses the caller: {error}"));
                    }
                }
            }

            self.advance(clock::now());
        }

        if let Some((gateway, dialog, link)) = self.finish() {
            tokio::join!(link.close(), linger(&gateway, dialog, inbox));
        }
    }

    /// Frees the sockets and codecs. Returns the parts that take leave, unless another node has the call.
    fn finish(mut self) -> Option<(Arc<Gateway>, Dialog, RoomLink)> {
        let CallSummary { id, trunk, room, reason, is_outgoing, was_answered, .. } = self.call.summary;
        (self.call.custody != Custody::Gone).then(|| {
            tracing::info!(call = id, trunk, room = room.as_str(), reason, "telephone call ended");
            let direction = if is_outgoing { "out" } else { "in" };
            let result = if was_answered { "answered" } else { "unanswered" };
            metrics::counter!("starling_telephone_calls_total", "direction" => direction, "result" => result)
                .increment(1);

            // Without a channel to leave by, the participant would stay for its grace period.
            if let Some(seat) = self.call.seat.as_mut().filter(|seat| !seat.session.client.sid().is_empty()) {
                self.link.connect(&self.gateway, seat, self.call.dialog.state().peer.source, clock::now());
            }
            (self.gateway, self.call.dialog, self.link)
        })
    }

    /// Returns whether the caller has pressed a key. All calls of the thread finish a step before the next begins, so that its code stays
    /// in the cache, and their packets wake a host once.
    async fn move_sound(&mut self, now: Instant) -> bool {
        let has_key = self.receive(now);
        let is_fenced =
            self.call.line.as_ref().is_some_and(|line| line.silence() >= FENCE_AFTER) && self.gateway.is_in_doubt(now);
        while self.frame_at <= now {
            if now - self.frame_at < CATCH_UP_FRAMES * FRAME_TIME {
                yield_now().await;
                let phone = self.call.play(self.frame_at, &mut self.packet);
                yield_now().await;
                if let Some(to) = phone
                    && !is_fenced
                {
                    // A packet that cannot be sent now is of no use later.
                    let _ = self.sockets.phone.send_to(&self.packet, to);
                }
            }

            self.frame_at += FRAME_TIME;
        }

        self.send_to_room();
        has_key
    }

    fn receive(&mut self, now: Instant) -> bool {
        let mut datagram = [0; 1_500];
        let mut has_key = false;
        let call = &mut self.call;
        for _ in 0..DATAGRAMS_MAX {
            let Ok((length, from)) = self.sockets.phone.recv_from(&mut datagram) else { break };
            if let Some(key) = call.line.as_mut().and_then(|line| line.handle(from, &mut datagram[..length])) {
                call.handle_key(key, KeySource::Rtp, now);
                has_key = true;
            }
        }

        for _ in 0..DATAGRAMS_MAX {
            let (Some(seat), Ok((length, from))) = (&mut call.seat, self.sockets.room.recv_from(&mut datagram)) else {
                break;
            };
            seat.handle_datagram(from, &mut datagram[..length], &mut call.mixer, now);
        }

        has_key
    }

    fn send_to_room(&mut self) {
        let Some(seat) = &mut self.call.seat else { return };
        seat.session.client.transmit(&mut seat.outbox);
        for (to, datagram) in seat.outbox.iter() {
            // The host may have addresses that this socket cannot reach.
            let _ = self.sockets.room.send_to(datagram, to);
        }
        seat.outbox.clear();
    }

    fn advance(&mut self, now: Instant) {
        self.timers_at = now + TIMER_INTERVAL;
        self.call.advance(now);
        while let Some(effect) = self.call.effects.pop_front() {
            self.perform(effect);
        }

        if self.call.custody == Custody::Gone {
            return;
        }

        self.store(now);
        self.gateway.transmit(&mut self.call.dialog, now);
        let may_join = self.call.may_join();
        let remote = self.call.dialog.state().peer.source;
        if let Some(seat) = &mut self.call.seat {
            self.link.send_requests(seat);
            if may_join {
                self.link.connect(&self.gateway, seat, remote, now);
            }
        }

        self.send_to_room();
    }

    fn perform(&mut self, effect: Effect) {
        let gateway = Arc::clone(&self.gateway);
        let control = &self.gateway.shared.control;
        match effect {
            Effect::CheckPin(pin) => {
                let party = self.call.party.clone();
                self.pending.spawn_on(async move { Input::PinChecked(gateway.check_pin(&party, &pin).await) }, control);
            }
            Effect::Renew => {
                let listed = gateway.shared.calls.table().entry(&self.call.summary.id).map(|entry| entry.version);
                self.version = self.version.max(listed.unwrap_or_default());
                self.renew_at = gateway.started;
            }
            Effect::Offer(successor) => {
                let request = Request::Adopt(self.entry().into());
                let offer = async move {
                    gateway.shared.ask(&successor, &request).await.map(drop).map_err(|error| error.to_string())
                };
                self.pending.spawn_on(async move { Input::HandedOver(offer.await) }, control);
            }
            // A predecessor that no longer waits learns the result from the table.
            Effect::Adopted(result) => {
                gateway.transmit(&mut self.call.dialog, clock::now());
                drop(self.adoption.take().map(|reply| reply.send(result)));
            }
        }
    }

    fn entry(&self) -> CallEntry {
        let record = self.call.record().map(|record| Box::new(Record { received: self.call.received(), ..*record }));
        CallEntry {
            epoch: self.epoch,
            node: self.gateway.shared.me.clone(),
            version: self.version,
            summary: self.call.summary.clone(),
            record,
        }
    }

    fn store(&mut self, now: Instant) {
        let (summary, record) = &self.stored;
        let is_same = *summary == self.call.summary
            && record.as_ref().is_none_or(|record| {
                record.dialog == *self.call.dialog.state()
                    && record.seat.as_ref() == self.call.seat.as_ref().map(|seat| &seat.record)
                    && record.received.map(|(ssrc, _)| ssrc) == self.call.received().map(|(ssrc, _)| ssrc)
            });
        if is_same && now < self.renew_at || matches!(self.call.custody, Custody::Trial { .. }) {
            return;
        }

        if !self.call.has_ended() && summary.reason != self.call.summary.reason {
            tracing::warn!(
                call = summary.id,
                reason = self.call.summary.reason,
                "the drain waits for a telephone call"
            );
        }

        if summary.warning != self.call.summary.warning {
            tracing::warn!(
                call = self.call.summary.id,
                trunk = self.call.summary.trunk,
                "{}",
                self.call.summary.warning
            );
        }

        self.version = next_version(self.version);
        self.renew_at = now + RENEWAL;
        let entry = self.entry();
        self.stored = (entry.summary.clone(), entry.record.clone());
        self.gateway.shared.publish(entry);
    }
}

/// Completes the last transactions of an ended call.
async fn linger(gateway: &Arc<Gateway>, mut dialog: Dialog, mut inbox: Inbox) {
    let ended = clock::now();
    while clock::now() < ended + if dialog.is_settled() { LINGER } else { 16 * LINGER } {
        if let Ok(Some(Input::Sip(from, message))) = timeout(TIMER_INTERVAL, inbox.inputs.recv()).await {
            dialog.handle(&from, &message, clock::now());
        }
        dialog.handle_timeout(clock::now());
        while dialog.poll_event().is_some() {}
        gateway.transmit(&mut dialog, clock::now());
    }
}
