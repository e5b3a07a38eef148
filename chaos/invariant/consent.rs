//! Nodes keep answering the ICE checks of their clients. Media flow on without these answers, until a browser gives up after 30 s.

use crate::history::History;

/// Longest time without an answer, milliseconds: two of the intervals at which libwebrtc checks a stable connection.
const UNANSWERED_MAX_MS: f64 = 5_000.0;

pub(super) fn judge(history: &History) -> Vec<String> {
    let mut broken = Vec::new();
    for log in history.bot_logs.iter().filter(|log| log.is_joined) {
        // A bot that has no connection at all violates another invariant.
        let Some(consent_ms) = log.consent_ms else { continue };
        if history.ended_ms.saturating_sub(consent_ms) as f64 > UNANSWERED_MAX_MS * history.slack {
            broken.push(format!("the ICE checks of {} have had no answer since {consent_ms} ms", log.identity));
        }
    }

    broken
}

#[cfg(test)]
mod tests {
    use crate::invariant::tests::assert_detected_by;

    #[test]
    fn checks_without_an_answer_are_detected() {
        assert_detected_by("consent", |history| history.bot_logs[1].consent_ms = Some(34_000));
    }
}
