//! Participants of the benchmarks that measure a complete node: the people of `starling load-test` on one thread, with one layer of
//! video and a microphone that always speaks.
#![expect(clippy::disallowed_methods, reason = "people run in real time")]

use starling_crowd::{
    Behaviour, Counts, Crowd, Entrances, Equipment, Guest, Layer, Microphone, Sample, Tile, allow_open_files,
};
use starling_protocol::keys::Secret;
use std::error::Error;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::runtime::{Builder, Runtime};

/// 30 frames per second of five packets each: 1.44 Mbit/s.
pub(crate) const FRAME_INTERVAL: Duration = Duration::from_nanos(33_333_333);
pub(crate) const FRAME_PACKETS: usize = 5;
pub(crate) const PACKET_BYTES: usize = 1_160;
const CAMERA: &[Layer] = &[Layer { width: 1_280, height: 720, bitrate: 1_384_800, fps: 30 }];
/// 50 audio packets per second.
pub(crate) const AUDIO_INTERVAL: Duration = Duration::from_millis(20);
pub(crate) const AUDIO_BYTES: usize = 80;
const MICROPHONE: Microphone = Microphone { bitrate: AUDIO_BYTES as u32 * 8 * 50, has_red: false, speaks: true };

/// Time between two joins.
const JOIN_PAUSE: Duration = Duration::from_millis(25);
/// Time limit for a condition after the last join, and the interval of its checks.
const TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Which tracks a participant publishes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Publishes {
    pub(crate) camera: bool,
    pub(crate) microphone: bool,
}

/// The people of one server. They leave when this value is dropped.
pub(crate) struct People {
    crowd: Crowd,
    runtime: Runtime,
    count: usize,
    next_join: Instant,
}

impl People {
    pub(crate) fn start(url: &str, count: usize) -> Result<Self, Box<dyn Error>> {
        allow_open_files(2 * count + 1_000)?;
        let crowd = Crowd::start(&Arc::new(Entrances::new(vec![url.into()], None)), 1)?;
        Ok(Self {
            crowd,
            runtime: Builder::new_current_thread().enable_time().build()?,
            count: 0,
            next_join: Instant::now(),
        })
    }

    /// Adds a person, behind a simulated line of `line_bps` if that is given.
    pub(crate) fn add(&mut self, identity: String, token: String, publishes: Publishes, line_bps: Option<u32>) {
        let client = Equipment {
            identity,
            microphone: publishes.microphone.then_some(MICROPHONE),
            camera: if publishes.camera { CAMERA } else { &[] },
        };

        let tiles = [Tile { width: 1_280, height: 720 }].into();
        let behaviour = Behaviour { tiles, layers: CAMERA, line_bps, ..Behaviour::default() };
        self.crowd.add(Guest {
            number: self.count,
            start: self.next_join,
            token: Secret::new(token),
            client,
            behaviour,
        });

        self.count += 1;
        self.next_join += JOIN_PAUSE;
    }

    /// Has all people leave.
    pub(crate) fn leave(&self) {
        self.crowd.remove_from(0);
    }

    /// Returns what happens in the next period.
    pub(crate) fn run_for(&self, length: Duration) -> Result<Counts, Box<dyn Error>> {
        self.sample_after(Duration::ZERO)?;
        Ok(self.sample_after(length)?.counts)
    }

    /// Waits until the condition holds, or returns an error that names it.
    pub(crate) fn run_until(&self, what: &str, is_so: impl Fn(&Sample) -> bool) -> Result<(), Box<dyn Error>> {
        let end = self.next_join.max(Instant::now()) + TIMEOUT;
        while !is_so(&self.sample_after(POLL_INTERVAL)?) {
            if Instant::now() > end {
                return Err(format!("not reached within {TIMEOUT:?}: {what}").into());
            }
        }
        Ok(())
    }

    pub(crate) fn run_until_connected(&self) -> Result<(), Box<dyn Error>> {
        self.run_until("all participants are connected", |sample| sample.connected == self.count as u64)
    }

    fn sample_after(&self, time: Duration) -> Result<Sample, Box<dyn Error>> {
        std::thread::sleep(time);
        Ok(self.runtime.block_on(self.crowd.sample())?)
    }
}
