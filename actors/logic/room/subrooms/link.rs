//! One end of an attachment: numbers the messages, finds gaps, and carries the flow control of reliable data messages across nodes.

use crate::effect::RoomEffect;
use crate::subrooms::wire::{Item, Origin, SubroomMessage};
use starling_actor_types::blob::Blob;
use starling_cluster_types::member::MemberId;
use starling_media_types::credit::{Credit, SenderWindow};
use starling_protocol::RoomName;
use std::collections::{BTreeSet, VecDeque};
use std::time::{Duration, Instant};

/// Interval of heartbeats.
pub(crate) const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(1);
/// Silence after which an attachment ends.
const SILENCE_MAX: Duration = Duration::from_secs(5);
/// Size at which a message takes no further item.
const MESSAGE_BYTES: usize = 256 << 10;
/// Interval at which a receiver checks whether its clients have taken the reliable messages.
const CONSUMPTION_INTERVAL: Duration = Duration::from_millis(25);
/// Messages whose consumption is watched. Beyond the limit, the oldest counts as consumed.
const UNCONSUMED_MAX: usize = 16_384;

#[derive(Debug)]
pub(crate) struct Link {
    /// The node at the other end.
    pub node: MemberId,
    pub attachment: u64,
    /// Sids that the other end has named, until its whole state has arrived.
    pub named: Option<BTreeSet<String>>,
    /// The fields that all messages of this end share.
    header: SubroomMessage,
    sent: u64,
    received: u64,
    heard_at: Instant,
    /// Items, and whether each is a reliable data message.
    outbox: Vec<(Blob, bool)>,
    /// Whether the outbox has got a reliable message whose credit has not followed yet.
    awaits_credit: bool,
    /// Credits of senders, each with the number of the message that the other end has to consume, once that is sent.
    credits: VecDeque<(Option<u64>, Credit)>,
    /// Received messages, each with a window that is in use until the last receiver has taken its data.
    unconsumed: VecDeque<(u64, SenderWindow)>,
    check_at: Option<Instant>,
}

impl Link {
    /// The end of the subroom with this name has an `origin`, that of its root has none.
    pub(crate) fn new(
        node: MemberId,
        subroom: RoomName,
        attachment: u64,
        origin: Option<Origin>,
        now: Instant,
    ) -> Self {
        let header =
            SubroomMessage { subroom, is_for_root: origin.is_some(), attachment, origin, ..Default::default() };
        Self {
            node,
            attachment,
            named: Some(BTreeSet::new()),
            header,
            sent: 0,
            received: 0,
            heard_at: now,
            outbox: Vec::new(),
            awaits_credit: false,
            credits: VecDeque::new(),
            unconsumed: VecDeque::new(),
            check_at: None,
        }
    }

    /// Whether the whole state of the other end has arrived.
    pub(crate) fn is_complete(&self) -> bool {
        self.named.is_none()
    }

    pub(crate) fn is_silent(&self, now: Instant) -> bool {
        now.saturating_duration_since(self.heard_at) >= SILENCE_MAX
    }

    /// Counts a received message. Returns `false` after a gap or a silence. A node that was paused would take old messages for new ones.
    pub(crate) fn accept(&mut self, number: u64, now: Instant) -> bool {
        let was_silent = self.is_silent(now);
        self.heard_at = now;
        self.received += 1;
        number + 1 == self.received && !was_silent
    }

    pub(crate) fn push(&mut self, item: Blob) {
        self.outbox.push((item, false));
    }

    /// Adds a reliable data message, whose sender's credit may follow.
    pub(crate) fn push_reliable(&mut self, item: Blob) {
        self.awaits_credit = true;
        self.outbox.push((item, true));
    }

    /// Keeps the credit of the message that was just added until the other end has consumed it.
    pub(crate) fn hold(&mut self, credit: &Credit) {
        if std::mem::take(&mut self.awaits_credit) {
            self.credits.push_back((None, credit.clone()));
        }
    }

    /// Frees the credits up to the message with this number.
    pub(crate) fn consumed(&mut self, number: u64) {
        while self.credits.pop_front_if(|(sent, _)| sent.is_some_and(|sent| sent <= number)).is_some() {}
    }

    /// The credit for the deliveries of a received message.
    pub(crate) fn watch(&mut self, number: u64, now: Instant) -> Credit {
        let window = SenderWindow::default();
        let credit = window.take(0);
        self.unconsumed.push_back((number, window));
        self.check_at.get_or_insert(now + CONSUMPTION_INTERVAL);
        credit
    }

    pub(crate) fn poll_timeout(&self) -> Option<Instant> {
        self.check_at
    }

    /// Reports the messages that have been consumed.
    pub(crate) fn handle_timeout(&mut self, now: Instant) {
        if self.check_at.is_none_or(|at| now < at) {
            return;
        }
        let excess = self.unconsumed.len().saturating_sub(UNCONSUMED_MAX);
        let count = excess + self.unconsumed.iter().skip(excess).take_while(|(_, window)| window.is_unused()).count();
        if let Some((number, _)) = self.unconsumed.drain(..count).next_back() {
            self.outbox.push((Item::Consumed(number).encoded(), false));
        }
        self.check_at = (!self.unconsumed.is_empty()).then_some(now + CONSUMPTION_INTERVAL);
    }

    pub(crate) fn has_items(&self) -> bool {
        !self.outbox.is_empty()
    }

    /// Sends the outbox; an empty one is a heartbeat.
    pub(crate) fn flush(&mut self, effects: &mut VecDeque<RoomEffect>) {
        let mut outbox = std::mem::take(&mut self.outbox).into_iter().peekable();
        let mut last_with_data = 0;
        loop {
            let mut items = Vec::new();
            let mut bytes = 0;
            while let Some((item, is_reliable)) =
                outbox.next_if(|(item, _)| items.is_empty() || bytes + item.len() <= MESSAGE_BYTES)
            {
                bytes += item.len();
                last_with_data = if is_reliable { self.sent } else { last_with_data };
                items.push(item);
            }

            let origin = self.header.origin.take();
            let message = Box::new(SubroomMessage { number: self.sent, origin, items, ..self.header.clone() });
            effects.push_back(RoomEffect::ToPart { to: self.node.clone(), message });
            self.sent += 1;

            if outbox.peek().is_none() {
                break;
            }
        }

        let unsent = self.credits.iter_mut().rev().take_while(|(sent, _)| sent.is_none());
        unsent.for_each(|(sent, _)| *sent = Some(last_with_data));
        self.awaits_credit = false;
    }

    /// Tells the other end that the attachment has ended.
    pub(crate) fn end(self) -> RoomEffect {
        let message = SubroomMessage::detach(self.header.subroom, self.header.is_for_root, self.attachment);
        RoomEffect::ToPart { to: self.node, message: Box::new(message) }
    }
}
