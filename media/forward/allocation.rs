//! Allocates a subscriber's bandwidth to its video tracks. Layers are lowered before any track is paused, and margins
//! prevent oscillation.

use super::layer::LayerOptions;
use crate::bwe::BandwidthNeed;

/// Margin that a higher layer needs; keeping the current layer needs none.
const RAISE_MARGIN: f64 = 1.10;
/// Margin that a paused track needs to resume.
const RESUME_MARGIN: f64 = 1.25;

/// One video track that a subscriber requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Demand {
    /// The layers that could be sent.
    pub options: LayerOptions,
    /// Index of the current option; `None` if the track is paused or new.
    pub current: Option<usize>,
    /// Whether allocation had paused the track, so that resuming needs a margin.
    pub was_paused: bool,
    /// Tracks with a higher priority get bandwidth first.
    pub priority: u32,
    /// Whether the track is a screen share; such tracks get bandwidth before all others.
    pub prominent: bool,
}

/// Bandwidth of one subscriber.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Budget {
    /// Estimated bandwidth of the path.
    pub estimate_bps: u64,
    /// Bit rate of the subscriber's audio, which is always sent.
    pub audio_bps: u64,
    /// Whether tracks may be paused. Otherwise every track keeps at least its lowest layer (LiveKit's default, also used
    /// until the estimate is confirmed).
    pub may_pause: bool,
    /// Whether the estimate was reduced since the last allocation. Otherwise the layers being sent still fit: their bit
    /// rates vary more than the path does.
    pub is_reduced: bool,
}

/// The layers allocated to one subscriber.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Allocation {
    /// Index of the chosen option of each demand; `None` = paused, or there are no options.
    pub choices: Vec<Option<usize>>,
    /// The resulting bit rates, for the bandwidth estimator.
    pub need: BandwidthNeed,
}

/// The bandwidth that remains during an allocation.
struct Remainder {
    total: f64,
    left: f64,
    /// Smallest total that would have allowed a step that was refused.
    next: Option<f64>,
}

impl Remainder {
    /// Takes `cost` if `margin` would remain. Otherwise records the total that this needs.
    fn take(&mut self, cost: f64, margin: f64) -> bool {
        if cost + margin <= self.left {
            self.left -= cost;
            return true;
        }
        let needed = self.total - self.left + cost + margin;
        self.next = Some(self.next.map_or(needed, |next| next.min(needed)));
        false
    }
}

/// Allocates the bandwidth. Tracks of a higher class are satisfied before those of the next one rise; within a class,
/// tracks first keep their layers and then rise together, one step at a time.
#[must_use]
pub fn allocate(budget: &Budget, demands: &[Demand]) -> Allocation {
    let mut order: Vec<usize> = (0..demands.len()).collect();
    order.sort_by_key(|&index| (std::cmp::Reverse(class(&demands[index])), index));
    let current: u64 = demands.iter().map(|demand| cost(demand, demand.current)).sum();

    let mut total = budget.estimate_bps.saturating_sub(budget.audio_bps);
    if !budget.is_reduced {
        total = total.max(current);
    }

    let mut remainder = Remainder { total: total as f64, left: total as f64, next: None };
    let mut choices = vec![None; demands.len()];
    for &index in &order {
        let demand = &demands[index];
        let Some(lowest) = demand.options.get(0) else { continue };
        let cost = lowest.bitrate_bps as f64;
        let margin = if demand.was_paused { RESUME_MARGIN - 1.0 } else { 0.0 };
        if remainder.take(cost, cost * margin) {
            choices[index] = Some(0);
        } else if !budget.may_pause {
            choices[index] = Some(0);
            remainder.left -= cost;
        }
    }

    for members in order.chunk_by(|a, b| class(&demands[*a]) == class(&demands[*b])) {
        let refused = remainder.next;
        for keep in [true, false] {
            while members
                .iter()
                .fold(false, |any, &index| any | raise(&demands[index], &mut choices[index], &mut remainder, keep))
            {
            }
        }

        // Probes seek the bandwidth for the highest class that lacks some.
        remainder.next = refused.or(remainder.next);
    }

    let video: u64 = demands.iter().zip(&choices).map(|(demand, choice)| cost(demand, *choice)).sum();
    let best: u64 = demands.iter().map(|demand| cost(demand, demand.options.len().checked_sub(1))).sum();
    let need = BandwidthNeed {
        audio: budget.audio_bps,
        allocated: budget.audio_bps + video,
        next: remainder.next.map(|next| budget.audio_bps + next.max(0.0) as u64),
        requested: budget.audio_bps + best,
        is_raised: demands.iter().zip(&choices).any(|(demand, choice)| *choice > demand.current),
    };
    Allocation { choices, need }
}

fn class(demand: &Demand) -> (bool, u32) {
    (demand.prominent, demand.priority)
}

fn cost(demand: &Demand, choice: Option<usize>) -> u64 {
    choice.and_then(|index| demand.options.get(index)).map_or(0, |option| option.bitrate_bps)
}

/// Raises a track by one option if the bandwidth suffices; with `keep` only up to its current option.
fn raise(demand: &Demand, choice: &mut Option<usize>, remainder: &mut Remainder, keep: bool) -> bool {
    let Some(now) = *choice else { return false };
    let Some(next) = demand.options.get(now + 1) else { return false };
    let is_current = demand.current.is_some_and(|current| now < current);
    if keep && !is_current {
        return false;
    }

    let margin = if is_current { 0.0 } else { RAISE_MARGIN - 1.0 };
    let more = next.bitrate_bps as f64 - cost(demand, *choice) as f64;
    let is_raised = remainder.take(more, next.bitrate_bps as f64 * margin);
    if is_raised {
        *choice = Some(now + 1);
    }

    is_raised
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::Preference;
    use crate::forward::layer::{SourceLayers, options};
    use proptest::prelude::*;

    fn demand(priority: u32, prominent: bool) -> Demand {
        let source = SourceLayers {
            scalable: false,
            bitrates: [Some(150_000), Some(450_000), Some(1_700_000)],
            temporal_layers: 1,
        };

        Demand {
            options: options(&Preference::default(), &source),
            current: None,
            was_paused: false,
            priority,
            prominent,
        }
    }

    fn budget(estimate_bps: u64, audio_bps: u64) -> Budget {
        Budget { estimate_bps, audio_bps, may_pause: true, is_reduced: true }
    }

    #[test]
    fn sufficient_bandwidth_selects_the_best_layers() {
        let allocation = allocate(&budget(10_000_000, 100_000), &[demand(0, false), demand(0, false)]);
        assert_eq!(allocation.choices, [Some(2), Some(2)]);
        assert_eq!(
            allocation.need,
            BandwidthNeed { allocated: 3_500_000, audio: 100_000, next: None, requested: 3_500_000, is_raised: true }
        );
    }

    #[test]
    fn screen_rises_first_and_others_keep_the_lowest_layer() {
        let demands = [demand(0, false), demand(0, true), demand(5, false)];
        let allocation = allocate(&budget(900_000, 50_000), &demands);
        assert_eq!(allocation.choices, [Some(0), Some(1), Some(0)]);
        assert_eq!(allocation.need.next, Some(50_000 + 300_000 + 1_700_000 + 170_000), "the screen's next layer");
        assert_eq!(allocate(&budget(2_300_000, 50_000), &demands).choices, [Some(0), Some(2), Some(0)]);
    }

    #[test]
    fn tracks_are_paused_last_and_by_priority() {
        let demands = [demand(0, false), demand(5, false), demand(0, false)];
        assert_eq!(allocate(&budget(350_000, 40_000), &demands).choices, [Some(0), Some(0), None]);
        assert_eq!(allocate(&budget(180_000, 0), &demands).choices, [None, Some(0), None]);
        let never = Budget { may_pause: false, ..budget(10_000, 0) };
        assert_eq!(allocate(&never, &demands).choices, [Some(0); 3], "nothing is paused if it must not be");
    }

    #[test]
    fn current_layer_is_kept_without_a_margin() {
        let fresh = demand(0, false);
        let kept = Demand { current: Some(1), ..fresh };
        assert_eq!(allocate(&budget(460_000, 0), &[fresh]).choices, [Some(0)]);
        assert_eq!(allocate(&budget(460_000, 0), &[kept]).choices, [Some(1)]);

        assert_eq!(
            allocate(&budget(610_000, 0), &[fresh, kept]).choices,
            [Some(0), Some(1)],
            "tracks do not alternate"
        );

        let paused = Demand { was_paused: true, ..fresh };
        assert_eq!(allocate(&budget(160_000, 0), &[fresh]).choices, [Some(0)]);
        assert_eq!(allocate(&budget(160_000, 0), &[paused]).choices, [None]);
    }

    #[test]
    fn layers_stay_until_the_estimate_is_reduced() {
        let kept = Demand { current: Some(1), ..demand(0, false) };
        let grown = Budget { is_reduced: false, ..budget(800_000, 0) };
        assert_eq!(allocate(&grown, &[kept, kept]).choices, [Some(1), Some(1)]);
        assert_eq!(allocate(&budget(800_000, 0), &[kept, kept]).choices, [Some(1), Some(0)]);
    }

    proptest! {
        #[test]
        fn allocation_never_exceeds_the_estimate(estimate in 0_u64..8_000_000, audio in 0_u64..200_000, count in 0_usize..12) {
            let demands: Vec<Demand> = (0..count).map(|it| demand(it as u32 % 3, it % 4 == 0)).collect();
            let need = allocate(&budget(estimate, audio), &demands).need;
            prop_assert!(need.allocated <= estimate.max(audio));
            prop_assert!(need.allocated <= need.requested);
            prop_assert!(need.next.is_none_or(|next| next > estimate.max(audio)));
        }
    }
}
