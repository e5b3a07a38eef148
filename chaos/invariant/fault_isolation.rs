//! A fault at one node makes no other node end, and no node panics.

use crate::history::History;

pub(super) fn judge(history: &History) -> Vec<String> {
    let unexpected = history.exits.iter().filter(|exit| !exit.is_expected);
    let ended =
        unexpected.map(|exit| format!("{} ended unexpectedly at {} ms: {}", exit.node, exit.at_ms, exit.status));
    let panics = history.panics.iter().map(|(node, line)| format!("{node}: {line}"));
    ended.chain(panics).collect()
}

#[cfg(test)]
mod tests {
    use crate::history::ProcessExit;
    use crate::invariant::tests::assert_detected_by;

    #[test]
    fn a_node_that_ends_after_the_crash_of_another_is_detected() {
        let end = ProcessExit { node: "n2".into(), at_ms: 20_100, status: "exit status: 1".into(), is_expected: false };
        assert_detected_by("survivors", |history| history.exits.push(end));
    }

    #[test]
    fn a_panic_is_detected() {
        assert_detected_by("survivors", |history| {
            history.panics.push(("n2".into(), "thread 'x' panicked at y".into()))
        });
    }
}
