//! The order in which a subscriber's cameras get bandwidth.

use crate::command::Preference;

/// Priority of the active speaker and of a pinned tile.
const FEATURED: u32 = 1;

/// Returns the layer that the subscriber requests of its pinned tile: the only camera that it shows larger than all others.
/// livekit-client cannot set a priority, but requests layers by the size of its tiles.
pub fn pinned_layer<'a>(preferences: impl Iterator<Item = &'a Preference>) -> Option<u8> {
    let mut counts = [0_usize; 3];
    for preference in preferences.filter(|preference| preference.enabled && !preference.is_screen) {
        counts[usize::from(preference.spatial_max).min(2)] += 1;
    }
    let highest = counts.iter().rposition(|count| *count > 0)?;
    (counts[highest] == 1 && counts.iter().sum::<usize>() > 1).then_some(highest as u8)
}

/// Returns the priority of a track for allocation, where higher numbers come first. Tracks with LiveKit's `priority`, of
/// which 1 is the highest, come before the active speaker and the pinned tile.
#[must_use]
pub fn priority(preference: &Preference, is_active_speaker: bool, pinned_layer: Option<u8>) -> u32 {
    let is_pinned = !preference.is_screen && pinned_layer == Some(preference.spatial_max);
    match preference.priority {
        0 if is_active_speaker || is_pinned => FEATURED,
        0 => 0,
        set => (u32::MAX - set).max(FEATURED + 1),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn priority_1_comes_first_and_the_speaker_before_the_rest() {
        let of = |set, is_speaker| priority(&Preference { priority: set, ..Preference::default() }, is_speaker, None);
        let order = [of(1, false), of(2, false), of(u32::MAX, false), of(0, true), of(0, false)];
        assert!(order.is_sorted_by(|before, after| before > after), "{order:?}");
    }

    #[test]
    fn only_a_single_largest_camera_counts_as_pinned() {
        let camera = |spatial_max| Preference { spatial_max, ..Preference::default() };
        let screen = Preference { is_screen: true, ..camera(2) };
        assert_eq!(pinned_layer([camera(0), camera(1), camera(0), screen].iter()), Some(1));
        assert_eq!(pinned_layer([camera(1), camera(1), camera(0)].iter()), None);
        assert_eq!(pinned_layer([camera(2)].iter()), None);
    }
}
