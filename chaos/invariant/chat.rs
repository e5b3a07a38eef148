//! Chat messages arrive in order and without duplicates, and none is lost if at most one node fails at a time.
//! Partitions may lose messages, and so may a connection whose host has failed.

use crate::bot::{BotEvent, BotLog, Message};
use crate::history::{FaultClass, History, InjectedFault};

/// Time until a message has arrived, milliseconds.
const ARRIVED_MS: u64 = 3_000;
/// Time until a client has followed its room to another host, if datagrams are lost.
const MIGRATION_MS: u64 = 2_000;
/// Time until the standby has a message.
const REPLICATED_MS: u64 = 50;
/// Lost messages of one pair that are listed.
const LISTED_MAX: usize = 3;

pub(super) fn judge(history: &History) -> Vec<String> {
    let mut broken = Vec::new();
    for receiver in &history.bot_logs {
        for (sender, messages) in &receiver.received_chat {
            if let Some(pair) = messages.windows(2).find(|pair| pair[1].number <= pair[0].number) {
                let one = pair[0].number;
                let two = pair[1].number;
                let at_ms = pair[1].at_ms;
                broken.push(format!(
                    "{} received message {two} of {sender} after {one} at {at_ms} ms",
                    receiver.identity
                ));
            }
        }

        for sender in senders(history, receiver) {
            let mut lost = missing(history, sender, receiver);
            lost.retain(|(_, at_ms)| !may_be_lost(history, sender, *at_ms));
            broken.extend(describe_loss(sender, receiver, &lost));
        }
    }

    broken
}

/// The other bots in the receiver's room.
pub(super) fn senders<'a>(history: &'a History, receiver: &'a BotLog) -> impl Iterator<Item = &'a BotLog> {
    history.bot_logs.iter().filter(|other| other.room == receiver.room && other.identity != receiver.identity)
}

/// The violation for lost messages, if there are any.
pub(super) fn describe_loss(sender: &BotLog, receiver: &BotLog, lost: &[(u32, u64)]) -> Option<String> {
    let (number, at_ms) = lost.first()?;
    let who = &receiver.identity;
    let whom = &sender.identity;
    let count = lost.len();
    let more: Vec<u32> = lost.iter().take(LISTED_MAX).map(|(number, _)| *number).collect();

    Some(format!("{who} did not receive {count} messages of {whom}: {more:?}; {number} was sent at {at_ms} ms"))
}

/// Messages that did not arrive although both bots were in the room, with their times of sending.
pub(super) fn missing(history: &History, sender: &BotLog, receiver: &BotLog) -> Vec<(u32, u64)> {
    let nothing = Vec::new();
    let received: &Vec<Message> = receiver.received_chat.get(&sender.identity).unwrap_or(&nothing);
    let received: std::collections::BTreeSet<u32> = received.iter().map(|message| message.number).collect();

    let Some(present_ms) = history
        .faults_start_ms
        .max(connected_ms(receiver))
        .max(connected_ms(sender))
        .checked_add(history.with_slack(ARRIVED_MS / 3))
    else {
        return Vec::new();
    };

    let numbered =
        sender.sent_chat.iter().enumerate().map(|(number, at_ms)| (u32::try_from(number).unwrap_or(u32::MAX), *at_ms));
    numbered
        .filter(|(number, at_ms)| {
            (present_ms..history.ended_ms.saturating_sub(ARRIVED_MS)).contains(at_ms)
                && !received.contains(number)
                && !has_left(sender, due_ms(history, *at_ms))
                && !has_left(receiver, due_ms(history, *at_ms))
        })
        .collect()
}

/// Time by which a message has arrived. While datagrams are lost, each repetition doubles the pause before the next.
fn due_ms(history: &History, sent_ms: u64) -> u64 {
    let losses = history.faults_at(sent_ms, sent_ms).filter(|fault| loses_datagrams(fault));
    losses.map(|fault| fault.to_ms).fold(sent_ms, u64::max).saturating_add(ARRIVED_MS)
}

/// True for `PacketLoss` and `LowBandwidth`.
fn loses_datagrams(fault: &InjectedFault) -> bool {
    matches!(fault.kind.as_str(), "loss" | "thin")
}

/// True for a message that the faults around its time may have taken.
fn may_be_lost(history: &History, sender: &BotLog, at_ms: u64) -> bool {
    history.exceeds_single_failure(at_ms, at_ms + ARRIVED_MS)
        || is_lost_in_migration(history, sender, at_ms)
        || is_lost_in_flight(history, sender, at_ms)
}

/// Time since when a bot has its present participant sid.
fn connected_ms(log: &BotLog) -> u64 {
    let joined = log.events.iter().rposition(|(_, event)| matches!(event, BotEvent::Joined { .. })).unwrap_or(0);
    let connected = log.events[joined..].iter().find(|(_, event)| *event == BotEvent::Connected);
    connected.map_or(u64::MAX / 2, |(at_ms, _)| *at_ms)
}

/// True for a message that packet loss may have taken during a migration: the data channels of a migrated client
/// restart, and unacknowledged chunks are not sent again.
fn is_lost_in_migration(history: &History, sender: &BotLog, at_ms: u64) -> bool {
    let moves = |(moved_ms, event): &(u64, BotEvent)| {
        matches!(event, BotEvent::AddressChanged { .. }) && (at_ms..at_ms + MIGRATION_MS).contains(moved_ms)
    };
    sender.events.iter().any(moves) && history.faults_at(at_ms, at_ms).any(loses_datagrams)
}

/// True for a message to a failed host whose standby then took over the connection. SDKs send messages again only when they resume.
fn is_lost_in_flight(history: &History, sender: &BotLog, at_ms: u64) -> bool {
    let faults = history.faults_at(at_ms, at_ms + history.with_slack(REPLICATED_MS));
    faults.filter(|fault| fault.class == FaultClass::NodeFailure).any(|fault| {
        let mut since = sender.events.iter().filter(|(event_ms, _)| *event_ms >= fault.from_ms);
        let reaction =
            since.find(|(_, event)| matches!(event, BotEvent::AddressChanged { .. } | BotEvent::Resumed { .. }));
        matches!(reaction, Some((moved_ms, BotEvent::AddressChanged { .. }))
    if at_ms <= moved_ms + REPLICATED_MS && *moved_ms < fault.from_ms + history.with_slack(MIGRATION_MS))
    })
}

fn has_left(log: &BotLog, by_ms: u64) -> bool {
    log.events.iter().any(|(at_ms, event)| *event == BotEvent::Left && *at_ms <= by_ms)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::invariant::tests::{assert_detected_by, fault, valid_history};

    fn lose(history: &mut History) {
        let received = history.bot_logs[0].received_chat.get_mut("bob").expect("messages of bob");
        received.retain(|message| message.number != 38);
    }

    #[test]
    fn a_lost_message_is_detected_even_if_one_node_crashes() {
        assert_detected_by("chat", lose);
    }

    #[test]
    fn a_duplicated_message_is_detected() {
        assert_detected_by("chat", |history| {
            let received = history.bot_logs[0].received_chat.get_mut("bob").expect("messages of bob");
            received.insert(5, received[4]);
        });
    }

    #[test]
    fn a_takeover_may_lose_only_messages_in_its_gap() {
        let mut history = valid_history();
        history.faults = vec![fault("freeze", FaultClass::NodeFailure, "n2", 19_000, 26_000)];
        history.bot_logs[0].events = vec![(19_400, BotEvent::AddressChanged { to: "127.0.0.1:1".into() })];
        let is_excused = |at_ms| is_lost_in_flight(&history, &history.bot_logs[0], at_ms);
        assert_eq!([18_500, 19_200, 19_600].map(is_excused), [false, true, false]);
    }

    #[test]
    fn messages_may_be_lost_in_a_partition() {
        let mut history = valid_history();
        lose(&mut history);
        history.faults.push(fault("cut", FaultClass::Network, "n2", 19_000, 21_000));
        assert_eq!(judge(&history), Vec::<String>::new());
    }
}
