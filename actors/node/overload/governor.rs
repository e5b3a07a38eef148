//! Detection of overload, and the control of load shedding: video gives way in large steps, and returns in steps that shrink with
//! the headroom.

use super::admission::PARTICIPANTS_MIN;
use starling_media::command::{Pressure, Shedding};
use std::time::{Duration, Instant};

/// Use of the CPU limit, or of one worker's time, from which lag is the node's own fault. Less video would not cure a stall.
const SATURATED: f64 = 0.92;
/// Lag of a saturated node that is overload, and lag that people hear.
const LAG_MAX: Duration = Duration::from_millis(40);
const LAG_SEVERE: Duration = Duration::from_millis(150);
/// Lag of a saturated node from which joins pause. Their work passes, and a pause spares the others' video.
const LAG_STRAINED: Duration = Duration::from_millis(15);
/// Lag of signalling on a saturated node from which joins pause, which is overload, and which is so even during joins. Signalling
/// gives way to media, so it lags first.
const CONTROL_LAG_STRAINED: Duration = Duration::from_millis(50);
const CONTROL_LAG_MAX: Duration = Duration::from_millis(300);
const CONTROL_LAG_SEVERE: Duration = Duration::from_secs(1);
/// Lag of signalling from which pongs are about to come too late. Their clients would resume, which adds to the lag.
const CONTROL_LAG_STARVED: Duration = Duration::from_millis(500);
/// Share of the previous lag below which a backlog is evidently shrinking.
const SHRINKING: f64 = 0.7;
/// Part of the process's CPU that the media workers must use for less video to make a difference.
const MEDIA_PART_MIN: f64 = 0.4;
/// Dropped datagrams in one sample that are overload. Receive drops also have to be a hundredth of the input.
const DROPS_MIN: u64 = 10;
/// Fewest congested subscribers from which the node's own link is suspected.
const CONGESTED_PEERS_MIN: usize = 8;
/// Time for a reduction to reach subscribers and publishers, before the next one.
const SHED_PAUSE: Duration = Duration::from_millis(550);
/// Level of a full node during a takeover. Cameras pause, because a change of layers would cost key frames.
const TAKEOVER_LEVEL: u8 = 5;
/// Time after its last sign at which an overload is over.
const CALM_TIME: Duration = Duration::from_secs(2);
/// Time for returned video to show in the load, before more returns.
const RETURN_PAUSE: Duration = Duration::from_millis(950);
/// Utilisation up to which video returns. The gap to [`SATURATED`] keeps it steady.
const RETURN_MAX: f64 = 0.85;
/// Steps that are assumed to double the load.
const DOUBLING_STEPS: f64 = 6.0;
/// An overload this soon after video has returned was caused by that video.
const RELAPSE_TIME: Duration = Duration::from_secs(5);
/// Time for which a ceiling holds. It doubles with each relapse.
const HOLD_MIN: Duration = Duration::from_secs(5);
const HOLD_MAX: Duration = Duration::from_secs(160);
/// Growth of a ceiling per second afterwards, and the time after which it is forgotten.
const CEILING_GROWTH: f64 = 1.12;
const CEILING_KEPT: Duration = Duration::from_secs(60);
/// Utilisation below which the CPU has evidently stopped being the limit.
const CPU_FREE: f64 = 0.6;
/// Weight of the newest sample in the averages.
const NEWEST_WEIGHT: f64 = 0.3;

/// The resource that a node lacks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Shortage {
    Cpu,
    ReceiveBuffer,
    Link,
}

impl Shortage {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Cpu => "cpu",
            Self::ReceiveBuffer => "receive_buffer",
            Self::Link => "link",
        }
    }
}

/// Measurements of one interval.
#[derive(Clone, Copy, Debug)]
pub(super) struct Sample {
    pub(super) length: Duration,
    /// Used share of the CPU that the process may use.
    pub(super) cpu_share: f64,
    /// The part of that use that belongs to the media workers.
    pub(super) media_part: f64,
    pub(super) control_lag: Duration,
    pub(super) participants: usize,
    /// Whether joins have started so recently that their work is part of the load.
    pub(super) has_joins: bool,
    pub(super) pressure: Pressure,
}

impl Sample {
    pub(super) fn egress_mbps(&self) -> f64 {
        self.pressure.bytes_sent as f64 * 8e-6 / self.length.as_secs_f64()
    }

    /// Whether media, or signalling beside them, begin to wait for the CPU.
    pub(super) fn is_strained(&self) -> bool {
        let lags = self.pressure.lag >= LAG_STRAINED || self.control_lag >= CONTROL_LAG_STRAINED;
        self.utilisation() >= SATURATED && lags && self.gains_by_shedding()
    }

    /// Whether media leave signalling too little of the CPU to keep the sessions alive.
    pub(super) fn starves_signalling(&self) -> bool {
        self.cpu_share >= SATURATED && self.media_part >= MEDIA_PART_MIN && self.control_lag >= CONTROL_LAG_STARVED
    }

    fn utilisation(&self) -> f64 {
        // A few people do not fill a worker. It waits for other programs, such as their browsers on a developer's machine.
        let busy = if self.participants < PARTICIPANTS_MIN { Duration::ZERO } else { self.pressure.busy };
        self.cpu_share.max(busy.div_duration_f64(self.length)).min(1.0)
    }

    fn is_audible(&self) -> bool {
        self.pressure.lag >= LAG_SEVERE || self.pressure.receive_drops >= DROPS_MIN
    }

    /// Whether less video is worth its price if the CPU is short.
    fn gains_by_shedding(&self) -> bool {
        self.media_part >= MEDIA_PART_MIN || self.is_audible()
    }

    fn shortage(&self) -> Option<Shortage> {
        let Pressure {
            lag, received, receive_drops, send_drops, congested_peers, addresses, congested_addresses, ..
        } = self.pressure;
        let overflows = receive_drops >= DROPS_MIN.max(received / 100);
        let is_congested = congested_peers >= CONGESTED_PEERS_MIN && 2 * congested_addresses > addresses;

        let lags = (lag >= LAG_MAX && self.gains_by_shedding()) || self.control_lag >= CONTROL_LAG_MAX;
        if self.utilisation() >= SATURATED && (lags || overflows) {
            Some(Shortage::Cpu)
        } else if send_drops >= DROPS_MIN || is_congested {
            Some(Shortage::Link)
        } else {
            overflows.then_some(Shortage::ReceiveBuffer)
        }
    }
}

/// A bit rate at which the node was overloaded. A link shows no headroom, so without it video would return until sound is lost again.
#[derive(Clone, Copy, Debug)]
struct Ceiling {
    shortage: Shortage,
    mbps: f64,
    since: Instant,
    hold: Duration,
}

/// The state of load shedding at one node.
#[derive(Debug, Default)]
pub(super) struct Governor {
    shedding: Shedding,
    /// Whether the previous sample showed a shortage. A single one is a stall or a burst of key frames.
    was_short: bool,
    /// The lag of media in the previous sample.
    lag: Duration,
    /// The latest sign of a full link. The subscribers' own estimates answer it too, so such signs come and go.
    link_full_at: Option<Instant>,
    /// The current overload, and the time of its latest sign.
    overload: Option<(Shortage, Instant)>,
    shed_at: Option<Instant>,
    returned_at: Option<Instant>,
    ceiling: Option<Ceiling>,
    utilisation: f64,
    egress_mbps: f64,
}

fn is_within(at: Option<Instant>, time: Duration, now: Instant) -> bool {
    at.is_some_and(|at| now < at + time)
}

impl Governor {
    pub(super) fn shedding(&self) -> Shedding {
        self.shedding
    }

    /// The resource that the node has lacked within [`CALM_TIME`].
    pub(super) fn shortage(&self) -> Option<Shortage> {
        self.overload.map(|(shortage, _)| shortage)
    }

    /// Whether the node cannot serve its participants in full.
    pub(super) fn is_overloaded(&self) -> bool {
        self.overload.is_some() || self.shedding > Shedding::NONE
    }

    pub(super) fn handle(&mut self, sample: &Sample, now: Instant) {
        self.utilisation += (sample.utilisation() - self.utilisation) * NEWEST_WEIGHT;
        self.egress_mbps += (sample.egress_mbps() - self.egress_mbps) * NEWEST_WEIGHT;
        self.overload.take_if(|(_, at)| now >= *at + CALM_TIME);
        self.ceiling.take_if(|ceiling| now >= ceiling.since + ceiling.hold + CEILING_KEPT);

        let shortage = sample.shortage();
        let was_link_full = is_within(self.link_full_at, CALM_TIME, now);
        let is_link_full = shortage == Some(Shortage::Link);
        self.link_full_at = is_link_full.then_some(now).or(self.link_full_at);

        let is_confirmed =
            std::mem::replace(&mut self.was_short, shortage.is_some()) || (was_link_full && is_link_full);
        // Joins pause at the first sign, which may be enough.
        let is_passing = sample.has_joins && sample.is_strained();
        let lag_before = std::mem::replace(&mut self.lag, sample.pressure.lag);
        let is_shrinking = sample.pressure.lag < lag_before.mul_f64(SHRINKING) && sample.control_lag < CONTROL_LAG_MAX;
        let is_bearable = !sample.is_audible() && sample.control_lag < CONTROL_LAG_SEVERE;
        match (is_confirmed, shortage) {
            (true, Some(Shortage::Cpu)) if is_bearable && (is_passing || is_shrinking) => {}
            (true, Some(shortage)) => self.shed(shortage, sample, lag_before, now),
            (_, None) if self.overload.is_none() && !was_link_full => self.return_video(now),
            _ => {}
        }

        if sample.pressure.videos == 0 {
            self.shedding = Shedding::NONE;
        }
    }

    /// People of a lost host are about to arrive. If they will not fit, cameras pause first, so that the takeover gets the CPU.
    pub(super) fn expect(&mut self, people: f64, participants: usize, now: Instant) {
        let expected = self.utilisation * (1.0 + people / participants as f64);
        if people > 0.0 && participants >= PARTICIPANTS_MIN && expected >= RETURN_MAX {
            self.shedding = self.shedding.max(Shedding::NONE.more(TAKEOVER_LEVEL * Shedding::LEVEL_STEPS));
            self.overload = Some((Shortage::Cpu, now));
            self.shed_at = Some(now);
        }
    }

    fn shed(&mut self, shortage: Shortage, sample: &Sample, lag_before: Duration, now: Instant) {
        let persists = self.overload.replace((shortage, now)).is_some();
        if is_within(self.shed_at, SHED_PAUSE, now) || (shortage == Shortage::Cpu && !sample.gains_by_shedding()) {
            return;
        }

        self.shed_at = Some(now);
        let is_relapse = is_within(self.returned_at.take(), RELAPSE_TIME, now);
        if is_relapse || shortage != Shortage::Cpu {
            let hold = self.ceiling.map_or(HOLD_MIN, |ceiling| ceiling.hold * if is_relapse { 2 } else { 1 });
            self.ceiling =
                Some(Ceiling { shortage, mbps: self.egress_mbps.max(1.0), since: now, hold: hold.min(HOLD_MAX) });
        }

        // A lag that has crept up comes from a small excess, and half a level saves a third of the video.
        let is_sudden = sample.pressure.lag.min(lag_before) >= LAG_SEVERE;
        let is_severe = is_sudden || sample.pressure.receive_drops >= DROPS_MIN || shortage == Shortage::Link;
        self.shedding = self.shedding.more(if is_severe && !is_relapse {
            2 * Shedding::LEVEL_STEPS
        } else if persists && (is_severe || sample.is_audible()) {
            Shedding::LEVEL_STEPS
        } else {
            Shedding::LEVEL_STEPS / 2
        });
    }

    fn return_video(&mut self, now: Instant) {
        let utilisation = self.utilisation.max(self.share_of_ceiling(now));
        if self.shedding == Shedding::NONE
            || utilisation >= RETURN_MAX
            || is_within(self.returned_at, RETURN_PAUSE, now)
        {
            return;
        }

        let steps = (RETURN_MAX / utilisation - 1.0) * DOUBLING_STEPS;
        self.shedding = self.shedding.less((steps as u8).clamp(1, Shedding::LEVEL_STEPS));
        self.returned_at = Some(now);
    }

    fn share_of_ceiling(&self, now: Instant) -> f64 {
        let ceiling = self.ceiling.filter(|ceiling| ceiling.shortage != Shortage::Cpu || self.utilisation >= CPU_FREE);
        ceiling.map_or(0.0, |Ceiling { mbps, since, hold, .. }| {
            self.egress_mbps / (mbps * CEILING_GROWTH.powf(now.saturating_duration_since(since + hold).as_secs_f64()))
        })
    }
}
