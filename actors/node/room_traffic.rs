//! Reports the measured traffic of each room to placement, which selects rooms and targets for moves by it.

use crate::rooms::Rooms;
use starling_media::command::LinkSample;
use starling_media::id::RoomKey;
use starling_placement::{Input, RoomTraffic};
use std::collections::BTreeMap;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// The interval that one sample of a media worker covers.
const SAMPLE_INTERVAL: Duration = Duration::from_secs(5);

impl Rooms {
    /// Never returns.
    pub(crate) async fn report_room_traffic(&self) {
        loop {
            tokio::time::sleep(SAMPLE_INTERVAL).await;
            if self.local().participants().is_empty() || self.view().borrow().members.len() < 2 {
                continue;
            }

            let samples = self.local().link_samples().await;
            let mut by_room: BTreeMap<RoomKey, Vec<LinkSample>> = BTreeMap::new();
            for participant in self.local().participants() {
                let measured = participant.peers.iter().filter_map(|peer| samples.get(peer));
                by_room.entry(participant.room).or_default().extend(measured);
            }

            let served = self.served();
            by_room.retain(|key, samples| served.contains(key) && !samples.is_empty());
            let rooms = by_room.into_iter().filter_map(|(key, samples)| {
                let room = self.local().rooms().get(&key)?;
                Some((room.name.clone(), traffic(&samples, room.noticing.load(Ordering::Relaxed) > 0)))
            });
            self.tell_placement(Input::Traffic(rooms.collect()));
        }
    }
}

fn traffic(samples: &[LinkSample], is_noticed: bool) -> RoomTraffic {
    let egress_bps: u64 = samples.iter().map(|sample| sample.bps[1]).sum();
    let packets: u64 = samples.iter().flat_map(|sample| sample.packets).sum();
    RoomTraffic {
        egress_kbps: u32::try_from(egress_bps / 1_000).unwrap_or(u32::MAX),
        packets_per_second: u32::try_from(packets / SAMPLE_INTERVAL.as_secs()).unwrap_or(u32::MAX),
        is_noticed,
    }
}
