//! Joins succeed, or fail with status 503 and `Retry-After`. Attempts without any response do not count.

use crate::bot::BotEvent;
use crate::history::History;

pub(super) fn judge(history: &History) -> Vec<String> {
    let mut broken = Vec::new();
    for log in &history.bot_logs {
        for (at_ms, event) in &log.events {
            if let BotEvent::Refused { status, has_hint } = event
                && *status != 0
                && !(*status == 503 && *has_hint)
                && !history.exceeds_single_failure(*at_ms, *at_ms)
            {
                broken.push(format!("{} was refused with {status} at {at_ms} ms", log.identity));
            }
        }
    }

    broken
}

#[cfg(test)]
mod tests {
    use crate::bot::BotEvent;
    use crate::invariant::tests::assert_detected_by;

    #[test]
    fn a_refusal_without_retry_after_is_detected() {
        assert_detected_by("admission", |history| {
            let refused = BotEvent::Refused { status: 500, has_hint: false };
            history.bot_logs[0].events.insert(0, (100, refused));
        });
    }
}
