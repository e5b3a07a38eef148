//! Computed track clocks against simulated true time, with clocks that drift, pause, are set, or send no reports.

use super::*;

/// One track of a participant, simulated in steps of 20 ms.
struct Sender {
    clock_rate: i64,
    /// Drift of the device's clock in parts per million.
    ppm: i64,
    /// Offset of the participant's clock from true time, as a function of true time.
    clock_error: fn(i64) -> i64,
    /// Whether the track sends packets at a time.
    sends: fn(i64) -> bool,
    /// Whether timestamps stop while no packets are sent.
    pauses: bool,
    reports: bool,
}

const STEADY: Sender =
    Sender { clock_rate: 48_000, ppm: 0, clock_error: |_| 7_300_000, sends: |_| true, pauses: false, reports: true };

fn ntp(us: i64) -> u64 {
    let seconds = us.div_euclid(1_000_000) + NTP_TO_UNIX_S;
    ((seconds as u64) << 32) + ((us.rem_euclid(1_000_000) as u64) << 32) / 1_000_000
}

/// For each sender, the true capture times and the errors of the computed times.
fn simulate(senders: &[Sender], seconds: i64) -> Vec<Vec<(i64, i64)>> {
    let mut participant = ParticipantClock::default();
    let mut tracks: Vec<_> = senders.iter().map(|sender| TrackTimings::new(sender.clock_rate as u32)).collect();
    let mut sent = vec![Vec::new(); senders.len()];
    let mut paused = vec![0; senders.len()];

    // Timestamp, true time and network delay of each sender's last report.
    let mut reported: Vec<Option<(i64, i64, i64)>> = vec![None; senders.len()];
    for step in 0..seconds * 50 {
        let now = step * 20_000;
        for (index, sender) in senders.iter().enumerate() {
            // Every 1.1 s the node sends the recorder each sender's last report, extrapolated to the present.
            if let Some((timestamp, at, way)) = reported[index]
                && step % 55 == 50
            {
                let us = participant.report(ntp(now - way + (sender.clock_error)(at)), now);
                tracks[index].report(timestamp + (now - way - at) * sender.clock_rate / 1_000_000, us, now);
            }

            if !(sender.sends)(now) {
                paused[index] += if sender.pauses { 20_000 } else { 0 };
                continue;
            }

            let device_us = now - paused[index] + now / 1_000_000 * sender.ppm;
            let timestamp = 4_000_000_000 + device_us * sender.clock_rate / 1_000_000;

            // Network delays of 30 to 70 ms; the shortest occurs now and then.
            let way = 30_000 + step * 7919 % 41 * 1000;
            tracks[index].packet(timestamp, now + way);
            sent[index].push((now, timestamp));

            // Chromium sends a report for audio about every five seconds.
            if sender.reports && step % 250 == 60 {
                // Reports of real devices never agree exactly.
                reported[index] = Some((timestamp + step * 7919 % 41, now, way));
            }
        }
    }

    let clocks = track_clocks(&tracks.iter().collect::<Vec<_>>(), 60_000);
    let errors = sent
        .iter()
        .zip(&clocks)
        .map(|(sent, clock)| sent.iter().map(|&(now, timestamp)| (now, clock.at(timestamp) - now)).collect());
    errors.collect()
}

#[track_caller]
fn assert_within(errors: &[(i64, i64)], us: i64) {
    let worst = errors.iter().max_by_key(|(_, error)| error.abs()).unwrap();
    assert!(worst.1.abs() <= us, "{} µs off at {} ms", worst.1, worst.0 / 1000);
}

#[test]
fn drifting_devices_of_one_participant_stay_in_sync() {
    let camera = Sender { clock_rate: 90_000, ppm: -50, ..STEADY };
    let errors = simulate(&[Sender { ppm: 1000, ..STEADY }, camera], 60);
    errors.iter().for_each(|errors| assert_within(errors, 3000));
}

#[test]
fn long_drift_of_a_computer_clock_is_followed() {
    let errors = simulate(&[Sender { clock_error: |now| now / 10_000, ..STEADY }], 3600);
    assert_within(&errors[0], 3000);
}

#[test]
fn slow_drift_of_a_device_is_followed() {
    let errors = simulate(&[Sender { ppm: 15, ..STEADY }, STEADY], 3600);
    errors.iter().for_each(|errors| assert_within(errors, 3000));
}

#[test]
fn setting_a_participant_clock_moves_no_track() {
    let set = |now| if now > 20_000_000 { -3_000_000 } else { 5_000_000 };
    let errors =
        simulate(&[Sender { clock_error: set, ..STEADY }, Sender { clock_error: set, ppm: 100, ..STEADY }], 40);
    errors.iter().for_each(|errors| assert_within(errors, 41_000));
}

#[test]
fn timestamps_paused_by_mute_are_resynchronized() {
    let muted = Sender { sends: |now| !(8_000_000..11_000_000).contains(&now), pauses: true, ..STEADY };
    assert_within(&simulate(&[Sender { ..muted }], 30)[0], 3000);
    assert_within(&simulate(&[Sender { reports: false, ..muted }], 30)[0], 3000);
    assert_within(&simulate(&[Sender { pauses: false, ..muted }], 30)[0], 3000);
}

#[test]
fn tracks_without_reports_use_the_fastest_packets() {
    assert_within(&simulate(&[Sender { reports: false, ppm: 1000, ..STEADY }], 60)[0], 8000);
}

#[test]
fn stalled_microphone_stays_in_sync_with_the_camera() {
    let camera = || Sender { clock_rate: 90_000, ..STEADY };
    let microphone = |sends| Sender { sends, pauses: true, ..STEADY };
    for sends in [|now| !(7_000_000..9_850_000).contains(&now), |now: i64| !(7_000_000..7_400_000).contains(&now)] {
        let errors = simulate(&[microphone(sends), camera()], 30);
        errors.iter().for_each(|errors| assert_within(errors, 40_000));
    }
}

#[test]
fn stall_before_the_first_report_does_not_move_the_camera() {
    let microphone = Sender { sends: |now| !(600_000..840_000).contains(&now), pauses: true, ..STEADY };
    let camera = Sender { clock_rate: 90_000, ..STEADY };
    let errors = simulate(&[microphone, camera], 30);
    assert_within(&errors[1], 5000);
    // The microphone's clock has one point per second, so its error around the stall lies between both offsets.
    assert_within(&errors[0], 240_000);
    assert_within(&errors[0][80..], 20_000);
}
