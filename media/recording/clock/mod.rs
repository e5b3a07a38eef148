//! Maps the RTP timestamps of all tracks to one clock, that of the recording, so that audio and video are in sync.
//!
//! Sender reports relate a track's timestamps to its participant's clock, which keeps the tracks of one participant in sync. The packets
//! with the shortest delay determine the offset of that clock from the recorder's. Without sender reports, those packets determine the
//! offset of the track's timestamps directly.
//!
//! A capture device can stall for a moment, as microphones of busy computers do. Sender reports after the stall then give wrong times for
//! timestamps before it.

mod piecewise_linear;

use piecewise_linear::PiecewiseLinear;

/// Only the packet with the shortest delay in each window of this length is used.
const WINDOW_US: i64 = 1_000_000;
/// Timestamps that fall behind the elapsed time by more than this were paused, as those of a muted microphone may be.
const PAUSE_US: i64 = 300_000;
/// Largest drift of a computer's clock, in parts per million.
const COMPUTER_DRIFT_PPM: i64 = 200;
/// Largest drift of a sound card's or camera's clock, in parts per million.
const DEVICE_DRIFT_PPM: i64 = 1500;
/// A larger change of a participant's clock offset between two reports means that the clock was set. Smaller changes can come from a
/// delayed report.
const CLOCK_SET_US: i64 = 1_000_000;
/// Largest error of sender reports about a device that runs evenly.
const REPORT_ERROR_US: i64 = 15_000;
/// Reports whose offsets differ by at most this are one report: the node extrapolates a participant's last report and repeats it.
const REPEATED_US: i64 = 100;
/// Seconds from 1900 to 1970.
const NTP_TO_UNIX_S: i64 = 2_208_988_800;

/// Arrival times and sender reports of one track. Times are microseconds on the recording's clock.
#[derive(Clone, Debug)]
pub struct TrackTimings {
    clock_rate: i64,
    runs: Vec<ContinuousRun>,
    /// Offset from the track's timestamps to the participant's clock in the last report that was no repetition.
    reported_us: Option<i64>,
}

/// Packets between two pauses of the timestamps.
#[derive(Clone, Debug)]
struct ContinuousRun {
    /// Timestamp of the first packet.
    first: i64,
    /// Timestamp and arrival of the last packet.
    last: (i64, i64),
    /// Timestamp and arrival of the packet with the shortest delay in each window.
    fastest: Vec<(i64, i64)>,
    window_ends_us: i64,
    reports: Vec<Report>,
}

/// The arguments of [`TrackTimings::report`].
#[derive(Clone, Copy, Debug)]
struct Report {
    timestamp: i64,
    participant_us: i64,
    arrival_us: i64,
}

/// A participant's clock according to its sender reports, corrected for jumps when the clock is set.
#[derive(Clone, Debug, Default)]
pub struct ParticipantClock {
    /// Offset from the recording's clock in the last report.
    difference_us: Option<i64>,
    /// Sum of all jumps, with the opposite sign.
    correction_us: i64,
}

impl ParticipantClock {
    /// Time of a report on this clock in microseconds. `ntp` is the NTP time of the report, `arrival_us` its arrival.
    pub fn report(&mut self, ntp: u64, arrival_us: i64) -> i64 {
        let seconds = (ntp >> 32) as i64 - NTP_TO_UNIX_S;
        let us = seconds * 1_000_000 + (((ntp & 0xffff_ffff) * 1_000_000) >> 32) as i64;
        let difference = us - arrival_us;
        let known = self.difference_us.replace(difference).unwrap_or(difference);
        if (difference - known).abs() > CLOCK_SET_US {
            self.correction_us -= difference - known;
        }
        us + self.correction_us
    }
}

impl TrackTimings {
    /// A track without packets, whose timestamps have `clock_rate` ticks per second.
    #[must_use]
    pub fn new(clock_rate: u32) -> Self {
        Self { clock_rate: i64::from(clock_rate), runs: Vec::new(), reported_us: None }
    }

    /// Adds a packet.
    pub fn packet(&mut self, timestamp: i64, arrival_us: i64) {
        let offset = |(timestamp, arrival): (i64, i64)| arrival - to_us(timestamp, self.clock_rate);
        let packet = (timestamp, arrival_us);
        match self.runs.last_mut() {
            Some(run) if offset(packet) - offset(run.last) <= PAUSE_US => {
                if arrival_us >= run.window_ends_us {
                    run.window_ends_us = arrival_us + WINDOW_US;
                    run.fastest.push(packet);
                } else if let Some(fastest) = run.fastest.last_mut().filter(|best| offset(**best) > offset(packet)) {
                    *fastest = packet;
                }
                // A reordered packet must not look like a pause.
                run.last = run.last.max(packet);
            }
            _ => self.runs.push(ContinuousRun {
                first: timestamp,
                last: packet,
                fastest: vec![packet],
                window_ends_us: arrival_us + WINDOW_US,
                reports: Vec::new(),
            }),
        }
    }

    /// Adds a sender report that arrived at `arrival_us`: `timestamp` corresponds to `participant_us` of [`ParticipantClock`].
    pub fn report(&mut self, timestamp: i64, participant_us: i64, arrival_us: i64) {
        let offset_us = participant_us - to_us(timestamp, self.clock_rate);
        // A repeated report is extrapolated from before a stall of the device, so it must not count as new evidence.
        if self.reported_us.is_some_and(|known| (offset_us - known).abs() <= REPEATED_US) {
            return;
        }
        self.reported_us = Some(offset_us);
        if let Some(run) = self.runs.last_mut() {
            run.reports.push(Report { timestamp, participant_us, arrival_us });
        }
    }
}

impl ContinuousRun {
    /// Whether the device did not stall around a timestamp: the reports before and after it agree.
    fn is_steady(&self, timestamp: i64, clock_rate: i64) -> bool {
        let next = self.reports.partition_point(|report| report.timestamp <= timestamp);
        let around = next.checked_sub(1).and_then(|last| self.reports.get(last)).zip(self.reports.get(next));
        around.is_some_and(|(last, next)| {
            let passed_us = next.participant_us - last.participant_us;
            let device_us = to_us(next.timestamp - last.timestamp, clock_rate);
            (device_us - passed_us).abs() <= REPORT_ERROR_US + passed_us.abs() / 1_000_000 * DEVICE_DRIFT_PPM
        })
    }
}

/// Converts a track's timestamps to the recording's clock.
#[derive(Clone, Debug)]
pub struct TrackClock {
    clock_rate: i64,
    /// First timestamp of each run, and the offset in microseconds to add to its timestamps.
    runs: Vec<(i64, PiecewiseLinear)>,
}

impl TrackClock {
    /// Capture time of a timestamp's audio or video, in microseconds on the recording's clock.
    #[must_use]
    pub fn at(&self, timestamp: i64) -> i64 {
        let after = self.runs.partition_point(|(first, _)| *first <= timestamp);
        let offset = self.runs.get(after.saturating_sub(1)).map_or(0, |(_, line)| line.at(timestamp));
        to_us(timestamp, self.clock_rate) + offset
    }
}

/// The clocks of one participant's tracks, in the order of `tracks`. `round_trip_us` is the shortest measured round-trip time; half of it
/// is taken as the delay of the fastest packet.
#[must_use]
pub fn track_clocks(tracks: &[&TrackTimings], round_trip_us: i64) -> Vec<TrackClock> {
    let difference = participant_difference(tracks);
    tracks.iter().map(|track| track_clock(track, &difference, round_trip_us / 2)).collect()
}

/// Offset from a participant's clock to the arrival time of its fastest packets on the recording's clock.
fn participant_difference(tracks: &[&TrackTimings]) -> PiecewiseLinear {
    let mut points = Vec::new();
    for track in tracks {
        for run in track.runs.iter().filter(|run| !run.reports.is_empty()) {
            let reported_delay = |report: &Report| (report.participant_us, report.arrival_us - report.participant_us);
            points.extend(run.reports.iter().map(reported_delay));
            let reported = reported_offsets(run, track.clock_rate);
            let is_steady = |packet: &&(i64, i64)| run.is_steady(packet.0, track.clock_rate);
            points.extend(run.fastest.iter().filter(is_steady).map(|&(timestamp, arrival)| {
                let participant_us = to_us(timestamp, track.clock_rate) + reported.at(timestamp);
                (participant_us, arrival - participant_us)
            }));
        }
    }

    PiecewiseLinear::new(points).envelope(COMPUTER_DRIFT_PPM)
}

/// Offset in microseconds from a timestamp to the participant's clock.
fn reported_offsets(run: &ContinuousRun, clock_rate: i64) -> PiecewiseLinear {
    let offset = |report: &Report| (report.timestamp, report.participant_us - to_us(report.timestamp, clock_rate));
    PiecewiseLinear::new(run.reports.iter().map(offset).collect())
}

fn track_clock(track: &TrackTimings, difference: &PiecewiseLinear, delay_us: i64) -> TrackClock {
    let rate = track.clock_rate;
    let mut clock = TrackClock { clock_rate: rate, runs: Vec::new() };
    for run in &track.runs {
        let reported = reported_offsets(run, rate);
        let line = if reported.is_empty() {
            // The previous clock still fits: the network had a gap, and the timestamps did not pause.
            let delay = |&(timestamp, arrival): &(i64, i64)| arrival - delay_us - clock.at(timestamp);
            let is_continued = !clock.runs.is_empty()
                && run.fastest.iter().map(delay).min().is_some_and(|delay| delay.abs() < PAUSE_US);
            if is_continued {
                continue;
            }
            arrival_offsets(run, rate, delay_us)
        } else {
            let offset = |timestamp: i64| {
                let reported = reported.at(timestamp);
                reported + difference.at(to_us(timestamp, rate) + reported)
            };
            let packets = run.fastest.iter().map(|&(timestamp, arrival)| {
                let offset = offset(timestamp);
                let latest = arrival - to_us(timestamp, rate);
                // A packet cannot arrive before it was captured, so the device has stalled since.
                (timestamp, if offset > latest + REPORT_ERROR_US { latest } else { offset } - delay_us)
            });

            let reports = run.reports.iter().map(|report| (report.timestamp, offset(report.timestamp) - delay_us));
            PiecewiseLinear::new(packets.chain(reports).collect())
        };
        clock.runs.push((run.first, line));
    }

    clock
}

fn arrival_offsets(run: &ContinuousRun, rate: i64, delay_us: i64) -> PiecewiseLinear {
    let points =
        run.fastest.iter().map(|&(timestamp, arrival)| (to_us(timestamp, rate), arrival - to_us(timestamp, rate)));
    let envelope = PiecewiseLinear::new(points.collect()).envelope(DEVICE_DRIFT_PPM);
    let offset = |timestamp: i64| (timestamp, envelope.at(to_us(timestamp, rate)) - delay_us);
    PiecewiseLinear::new(run.fastest.iter().map(|point| offset(point.0)).collect())
}

fn to_us(timestamp: i64, clock_rate: i64) -> i64 {
    // Convert whole seconds first; otherwise timestamps of a few years overflow.
    timestamp / clock_rate * 1_000_000 + timestamp % clock_rate * 1_000_000 / clock_rate
}

#[cfg(test)]
mod tests;
