//! Local ICE candidates: their text, and their priorities in successive generations.
//!
//! libwebrtc keeps an old pair selected for seconds unless a new one has a higher priority. Therefore each generation
//! of candidates, which begins with a resume or on another node, has a higher local preference than all before it.

use crate::codec::Candidate;
pub use crate::codec::FIRST_LOCAL_PREFERENCE;
use crate::sdp::parse::MAX_BYTES;
use std::fmt::Write as _;
use std::net::IpAddr;

/// Candidates in one description; further ones are omitted.
pub const MAX_LOCAL_CANDIDATES: u16 = 64;
/// Difference between the local preferences of successive generations. The candidates of a generation count down from
/// its preference, and there are fewer of them than this, so each is above the previous generation. The range lasts for
/// 1008 generations.
pub const GENERATION_STRIDE: u16 = MAX_LOCAL_CANDIDATES;

/// Type preferences (RFC 8445 §5.1.2.1). Host and mapped candidates share one, so that a new generation is above the
/// old one even if only the new node is behind a NAT. TCP is below UDP (RFC 6544 §4.2).
const UDP: u32 = 126;
const TCP: u32 = 90;

/// Returns the local preference of the generation after `previous`, or of the first one.
#[must_use]
pub fn next_local_preference(previous: Option<u16>) -> u16 {
    previous.map_or(FIRST_LOCAL_PREFERENCE, |previous| {
        previous.saturating_add(GENERATION_STRIDE).max(FIRST_LOCAL_PREFERENCE)
    })
}

/// Returns the highest local preference among the candidates of an earlier local description, which the client returns
/// in LiveKit's SyncState. Reads nothing if the text exceeds [`MAX_BYTES`].
#[must_use]
pub fn highest_local_preference(sdp: &str) -> Option<u16> {
    let sdp = if sdp.len() > MAX_BYTES { "" } else { sdp };
    sdp.lines()
        .filter_map(|line| line.trim_end().strip_prefix("a=candidate:"))
        .filter_map(|value| value.split_ascii_whitespace().nth(3)?.parse::<u32>().ok())
        .map(|priority| ((priority >> 8) & 0xffff) as u16)
        .max()
}

fn priority(candidate: &Candidate, index: u16, local_preference: u16) -> u32 {
    let kind = if candidate.tcp { TCP } else { UDP };
    // The last byte is 256 minus the component id, which is 1 (RFC 8445 §5.1.2.1).
    (kind << 24) | (u32::from(local_preference.saturating_sub(index)) << 8) | 255
}

/// Returns the value of a candidate attribute: the text after `a=`, and LiveKit's trickled `candidate` field.
#[must_use]
pub fn candidate_line(candidate: &Candidate, index: u16, local_preference: u16) -> String {
    let ip = candidate.address.ip();
    let port = candidate.address.port();
    let transport = if candidate.tcp { "tcp" } else { "udp" };
    let priority = priority(candidate, index, local_preference);

    let mut line = format!("candidate:{} 1 {transport} {priority} {ip} {port} typ ", index + 1);
    match (candidate.reflexive, ip) {
        (false, _) => line.push_str("host"),
        // Hide the address behind the NAT; RFC 8839 §5.1 allows the unspecified one.
        (true, IpAddr::V4(_)) => line.push_str("srflx raddr 0.0.0.0 rport 0"),
        (true, IpAddr::V6(_)) => line.push_str("srflx raddr :: rport 0"),
    }

    if candidate.tcp {
        line.push_str(" tcptype passive");
    }
    line
}

/// Returns the value of a candidate attribute for a client that may have used this address before.
///
/// libwebrtc never reuses a pair that it has pruned until it has removed it, after 30 s; another candidate with the
/// same address changes nothing. A candidate with a later `generation` (a libwebrtc attribute) replaces the pair.
#[must_use]
pub fn candidate_line_with_generation(candidate: &Candidate, index: u16, local_preference: u16) -> String {
    let line = candidate_line(candidate, index, local_preference);
    format!("{line} generation {local_preference}")
}

/// Returns the value of a candidate attribute for the standby of a host whose candidates have `local_preference`. It has the
/// priority that it will have after a takeover. `count` is the number of earlier announcements: each has a later `generation`,
/// between those of this host and the next.
#[must_use]
pub fn standby_candidate_line(candidate: &Candidate, index: u16, local_preference: u16, count: u16) -> String {
    let line = candidate_line(candidate, index, next_local_preference(Some(local_preference)));
    let generation = local_preference.saturating_add(1 + count % (GENERATION_STRIDE - 1));
    format!("{line} generation {generation}")
}

/// Writes all candidate attributes and `a=end-of-candidates`.
pub(super) fn write(out: &mut String, candidates: &[Candidate], local_preference: u16) {
    for (index, candidate) in (0..MAX_LOCAL_CANDIDATES).zip(candidates) {
        let _ = write!(out, "a={}\r\n", candidate_line(candidate, index, local_preference));
    }
    out.push_str("a=end-of-candidates\r\n");
}

#[cfg(test)]
mod tests {
    use super::*;

    fn candidate(tcp: bool, address: &str, reflexive: bool) -> Candidate {
        Candidate { tcp, address: address.parse().unwrap(), reflexive }
    }

    fn parts(line: &str) -> Vec<&str> {
        line.split(' ').collect()
    }

    #[test]
    fn candidates_follow_rfc_8839() {
        let host = candidate_line(&candidate(false, "192.0.2.1:7882", false), 0, 1024);
        assert_eq!(host, format!("candidate:1 1 udp {} 192.0.2.1 7882 typ host", (126u32 << 24) | (1024 << 8) | 255));
        let mapped = candidate_line(&candidate(false, "[2001:db8::1]:7882", true), 1, 1024);
        assert!(mapped.ends_with("2001:db8::1 7882 typ srflx raddr :: rport 0"), "{mapped}");
        let tcp = candidate_line(&candidate(true, "192.0.2.1:7881", false), 2, 1024);
        assert!(
            tcp.starts_with("candidate:3 1 tcp ") && tcp.ends_with("192.0.2.1 7881 typ host tcptype passive"),
            "{tcp}"
        );
    }

    #[test]
    fn candidate_for_a_returning_client_has_a_rising_generation() {
        let line =
            |preference| candidate_line_with_generation(&candidate(false, "192.0.2.1:7882", false), 0, preference);
        assert!(line(1152).ends_with(" 192.0.2.1 7882 typ host generation 1152"), "{}", line(1152));
        assert!(next_local_preference(Some(1152)) > 1152);
    }

    #[test]
    fn candidate_priorities_rise_with_each_generation() {
        let old = next_local_preference(None);
        let new = next_local_preference(Some(next_local_preference(None)));
        for tcp in [false, true] {
            for (before, after) in [(false, false), (false, true), (true, false), (true, true)] {
                let [before, after] = [before, after].map(|reflexive| candidate(tcp, "192.0.2.1:1", reflexive));
                assert!(priority(&after, MAX_LOCAL_CANDIDATES - 1, new) > priority(&before, 0, old));
            }
        }
    }

    #[test]
    fn local_preference_rises_for_a_thousand_generations() {
        let one = candidate(false, "192.0.2.1:1", false);
        let mut text = String::new();
        for generation in 0..1_000 {
            let preference = next_local_preference(highest_local_preference(&text));
            let lowest = priority(&one, MAX_LOCAL_CANDIDATES - 1, preference);
            assert!(lowest >> 8 & 0xffff > highest_local_preference(&text).map_or(0, u32::from), "{generation}");
            text.clear();
            write(&mut text, std::slice::from_ref(&one), preference);
        }
    }

    #[test]
    fn malformed_candidates_never_panic() {
        for text in ["a=candidate:", "a=candidate:1 1 udp x 1 2", "a=candidate:1 1 udp 4294967296 1 2", "\u{1F980}"] {
            assert_eq!(highest_local_preference(text), None);
        }
        assert_eq!(highest_local_preference("a=candidate:1 1 udp 4294967295"), Some(u16::MAX));
        assert_eq!(next_local_preference(Some(u16::MAX)), u16::MAX);
        assert_eq!(highest_local_preference(&"\u{1F980}\n".repeat(MAX_BYTES)), None);
    }

    #[test]
    fn tcp_priority_is_below_udp_in_each_generation() {
        let udp = priority(&candidate(false, "192.0.2.1:1", true), MAX_LOCAL_CANDIDATES - 1, 1024);
        assert!(udp > priority(&candidate(true, "192.0.2.1:1", false), 0, 1024));
    }

    #[test]
    fn local_preference_is_read_from_a_local_description() {
        let mut text = String::new();
        let list = [candidate(true, "192.0.2.1:7881", false), candidate(false, "192.0.2.1:7882", false)];
        write(&mut text, &list, 2000);
        assert_eq!(highest_local_preference(&text), Some(2000));
        assert_eq!(highest_local_preference("v=0\r\n"), None);
        assert_eq!(next_local_preference(highest_local_preference(&text)), 2064);
        let numbers: Vec<_> = text.lines().filter(|l| l.contains("typ")).map(|l| parts(l)[3].to_owned()).collect();
        assert_eq!(numbers.len(), 2);
        assert!(text.ends_with("a=end-of-candidates\r\n"));
    }
}
