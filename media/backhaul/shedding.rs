//! The order in which a congested backhaul gives up video: upper layers of cameras, upper layers of screens, cameras, screens.

use super::media_header::{LAYERS_MAX, SCREEN_BIT};
use crate::id::TrackKey;

/// One video on a backhaul.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Video {
    pub(crate) track: TrackKey,
    /// Requested layers, as bits.
    pub(crate) layers: u8,
    /// The lowest layer that is withheld; [`LAYERS_MAX`] = none.
    pub(crate) limit: u8,
    /// Bit rate of each layer; 0 if it does not flow.
    pub(crate) bps: [u64; LAYERS_MAX as usize],
}

/// One lowering of a video's limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Step {
    pub(crate) track: TrackKey,
    pub(crate) from: u8,
    pub(crate) to: u8,
    pub(crate) saved_bps: u64,
}

impl Video {
    fn flowing(&self) -> impl Iterator<Item = u8> {
        (0..self.limit).filter(|layer| self.bps[usize::from(*layer)] > 0)
    }

    /// Returns the layers that cross once the viewers of withheld layers have switched down.
    fn carried(&self) -> impl Iterator<Item = u8> {
        let substitute = if (self.layers & !SCREEN_BIT) >> self.limit == 0 { None } else { self.flowing().last() };
        self.flowing().filter(move |layer| self.layers >> layer & 1 == 1 || Some(*layer) == substitute)
    }

    pub(crate) fn carried_bps(&self) -> u64 {
        self.carried().map(|layer| self.bps[usize::from(layer)]).sum()
    }

    /// Returns the rank of the next step, which is highest for the first to take, and the new limit.
    fn next_step(&self) -> Option<((bool, bool, u8, u64), u8)> {
        let top = self.carried().last()?;
        let has_lower = self.flowing().next() != Some(top);
        Some(((has_lower, self.layers & SCREEN_BIT == 0, top, self.carried_bps()), if has_lower { top } else { 0 }))
    }
}

/// Returns the steps that save at least `excess_bps`, or all video.
pub(crate) fn shed(videos: &mut [Video], excess_bps: u64) -> Vec<Step> {
    let mut steps = Vec::new();
    let mut saved = 0;
    while saved < excess_bps {
        let candidates = videos.iter_mut().filter_map(|video| Some((video.next_step()?, video)));
        let Some(((_, to), video)) = candidates.max_by_key(|((rank, _), _)| *rank) else { break };
        let before = video.carried_bps();
        let from = std::mem::replace(&mut video.limit, to);
        let saved_bps = before.saturating_sub(video.carried_bps());
        saved += saved_bps;
        steps.push(Step { track: video.track, from, to, saved_bps });
    }

    steps
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn upper_layers_go_first_and_screens_last() {
        let video = |track, layers, [low, medium, high]: [u64; 3]| Video {
            track: TrackKey(track),
            layers,
            limit: LAYERS_MAX,
            bps: [low, medium, high, 0, 0, 0, 0],
        };

        let videos = [
            video(1, 0b100, [100, 400, 1_500]),
            video(2, SCREEN_BIT | 0b10, [200, 2_000, 0]),
            video(3, 1, [900, 0, 0]),
        ];

        let order =
            |excess| shed(&mut { videos }, excess).iter().map(|step| (step.track.0, step.to)).collect::<Vec<_>>();
        assert_eq!(order(u64::MAX), [(1, 2), (1, 1), (2, 1), (3, 0), (1, 0), (2, 0)]);
        assert_eq!(order(1_100), [(1, 2)], "the medium layer replaces the high one");
        assert_eq!(order(1_101), [(1, 2), (1, 1)]);
    }
}
