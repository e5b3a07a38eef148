//! A hiccup costs only its own length, however many follow each other: no session, no reliable message, and hardly more
//! audio than it lasts. Judged in runs whose only other faults are planned operations.

use super::chat;
use crate::bot::{BotEvent, BotLog, Gap};
use crate::fault::Hiccup;
use crate::history::{FaultClass, History, InjectedFault};

/// Time by which an audio gap may exceed the hiccups within it, milliseconds.
const EXCESS_MS: u64 = 500;
/// The same from or to a client whose connection cannot move. Its prompt to resume may wait for TCP's retransmissions
/// between nodes, and for 6 s after its previous resume.
const RESUMING_EXCESS_MS: u64 = 7_000;

pub(super) fn judge_sessions(history: &History) -> Vec<String> {
    let mut broken = Vec::new();
    for log in judged_logs(history) {
        for (at_ms, event) in log.events.iter().filter(|(at_ms, _)| *at_ms >= history.faults_start_ms) {
            let what = match event {
                BotEvent::Reconnected { why } => format!("had to join again: {why}"),
                BotEvent::ParticipantLeft { identity, .. } => format!("saw {identity} leave"),
                _ => continue,
            };
            broken.push(format!("{} at {at_ms} ms {what}", log.identity));
        }
    }

    broken
}

pub(super) fn judge_audio(history: &History) -> Vec<String> {
    let mut broken = Vec::new();
    for receiver in judged_logs(history) {
        for sender in &history.bot_logs {
            let Some(track) = receiver.tracks.get(&format!("{}/audio", sender.identity)) else { continue };
            let keeps_connections = sender.is_migratable && receiver.is_migratable;
            let limit_ms = history.with_slack(if keeps_connections { EXCESS_MS } else { RESUMING_EXCESS_MS });

            let last = Gap { from_ms: track.last_ms, to_ms: history.ended_ms, missing: 0 };
            for gap in track.gaps.iter().chain([&last]).filter(|gap| excess_ms(history, gap) > limit_ms) {
                broken.push(format!(
                    "{} received no audio of {} for {} ms from {} ms, {} ms longer than the fault",
                    receiver.identity,
                    sender.identity,
                    gap.length_ms(),
                    gap.from_ms,
                    excess_ms(history, gap)
                ));
            }
        }
    }

    broken
}

pub(super) fn judge_messages(history: &History) -> Vec<String> {
    let mut broken = Vec::new();
    for receiver in judged_logs(history) {
        for sender in chat::senders(history, receiver) {
            let missing = chat::missing(history, sender, receiver);
            broken.extend(chat::describe_loss(sender, receiver, &missing));
        }
    }

    broken
}

/// The logs of all bots, or none if the run has no hiccups, or has worse faults.
fn judged_logs(history: &History) -> &[BotLog] {
    let is_mild = |fault: &InjectedFault| is_hiccup(fault) || fault.class == FaultClass::Planned;
    let is_judged = history.faults.iter().any(is_hiccup) && history.faults.iter().all(is_mild);

    if is_judged { &history.bot_logs } else { &[] }
}

fn is_hiccup(fault: &InjectedFault) -> bool {
    fault.kind == Hiccup::KIND
}

/// Length of a gap without the hiccups that it overlaps, and without the stalls of the bots.
fn excess_ms(history: &History, gap: &Gap) -> u64 {
    let overlaps = |fault: &&InjectedFault| is_hiccup(fault) && fault.from_ms < gap.to_ms && gap.from_ms < fault.to_ms;
    let faults_ms: u64 = history.faults.iter().filter(overlaps).map(|fault| fault.to_ms - fault.from_ms).sum();

    gap.length_ms().saturating_sub(faults_ms + history.stalled_ms(gap.from_ms, gap.to_ms))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bot::ReceivedTrack;
    use crate::invariant::tests::{assert_detected_by, fault, valid_history};

    /// Replaces the faults by a hiccup of 600 ms, in which the first bot misses the second for `gap_ms`.
    fn add_hiccup(history: &mut History, gap_ms: u64) {
        history.faults = vec![fault(Hiccup::KIND, FaultClass::Network, "n1", 20_000, 20_600)];
        history.bot_logs.iter_mut().for_each(|log| log.is_migratable = true);

        let gaps = vec![Gap { from_ms: 20_000, to_ms: 20_000 + gap_ms, missing: 0 }];
        let track = ReceivedTrack { last_ms: history.ended_ms, gaps, ..ReceivedTrack::default() };
        history.bot_logs[0].tracks.insert("bob/audio".into(), track);
    }

    #[test]
    fn a_gap_may_exceed_its_hiccup_by_half_a_second() {
        let mut history = valid_history();
        add_hiccup(&mut history, 1_100);

        assert_eq!(judge_audio(&history), Vec::<String>::new());
        assert_detected_by("hiccup_audio", |history| add_hiccup(history, 1_101));
    }

    #[test]
    fn audio_that_never_returns_is_a_gap() {
        assert_detected_by("hiccup_audio", |history| {
            add_hiccup(history, 0);
            history.bot_logs[0].tracks.values_mut().for_each(|track| track.last_ms = 20_000);
        });
    }

    #[test]
    fn a_new_join_after_a_hiccup_is_detected() {
        assert_detected_by("hiccup_sessions", |history| {
            add_hiccup(history, 0);
            history.bot_logs[0].events.push((25_000, BotEvent::Reconnected { why: "STATE_MISMATCH".into() }));
        });
    }

    #[test]
    fn a_message_lost_in_a_hiccup_is_detected() {
        assert_detected_by("hiccup_messages", |history| {
            add_hiccup(history, 0);
            for messages in history.bot_logs[0].received_chat.values_mut() {
                messages.retain(|message| !(20_000..20_600).contains(&message.at_ms));
            }
        });
    }
}
