//! The task that measures a node five times per second, and acts on overload.

use super::admission::{Admission, Usage};
use super::governor::{Governor, Sample, Shortage};
use super::relief::{MovableRoom, Move, Relief};
use super::takeovers::expected_people;
use crate::rooms::Rooms;
use futures_util::future::{BoxFuture, join_all};
use parking_lot::Mutex;
use starling_cluster::View;
use starling_cluster::member::Capacity;
use starling_media::command::{MediaCommand, Pressure, Shedding};
use starling_media::worker::{MediaPlane, process_cpu_time};
use starling_placement::{Input, MoveCause};
use starling_runtime::clock;
use starling_runtime::journal::{EventFacts, EventKind};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::time::{sleep, timeout};

/// Interval of the measurements: two periods of a control group's CPU limit.
const INTERVAL: Duration = Duration::from_millis(200);
/// Interval at which the CPU limit is read. Containers can be resized while they run.
const LIMIT_INTERVAL: Duration = Duration::from_secs(2);
/// Time limit for the answer of a media worker.
const WORKER_TIMEOUT: Duration = Duration::from_secs(1);
/// Time for which media yield to signalling after it has starved. The next measurement may be seconds late.
const YIELD_TIME: Duration = Duration::from_secs(5);
/// Interval at which waiting joins are admitted.
const QUEUE_INTERVAL: Duration = Duration::from_millis(20);

impl Rooms {
    /// Protects this node from overload for as long as the future is polled. Admission follows the declared `capacity`, and load
    /// shedding the CPU that the process really has, which `read_cpu_limit` returns in millicores.
    pub fn monitor_overload(&self, capacity: Capacity, read_cpu_limit: fn() -> u32) -> BoxFuture<'_, ()> {
        self.overload.admission.get_or_init(|| Mutex::new(Admission::new(capacity, read_cpu_limit(), clock::now())));
        Box::pin(async move {
            tokio::join!(
                self.watch_load(read_cpu_limit),
                self.serve_join_queue(),
                self.keep_seats(),
                self.report_room_traffic()
            );
        })
    }

    /// The extent to which this node reduces video: 0 not at all, 7 completely.
    #[must_use]
    pub fn shedding_level(&self) -> u8 {
        self.overload.level.load(Ordering::Relaxed)
    }

    async fn serve_join_queue(&self) {
        loop {
            let waiting = self.overload.answer_waiting();
            metrics::gauge!("starling_admission_waiting_joins").set(waiting as f64);
            if waiting == 0 {
                self.overload.has_waiting.notified().await;
            }
            sleep(QUEUE_INTERVAL).await;
        }
    }

    async fn watch_load(&self, read_cpu_limit: fn() -> u32) {
        let mut governor = Governor::default();
        let mut relief = Relief::default();
        let mut applied = vec![Shedding::NONE; self.media.worker_count()];
        let mut refuses_rooms = false;
        let mut seen = Arc::clone(&self.view().borrow());
        let mut before = (clock::now(), process_cpu_time());
        let mut cpu_limit_millicores = read_cpu_limit();

        let mut limit_read_at = clock::now();
        loop {
            let was_overloaded = governor.is_overloaded();
            // The interval ends this wait.
            let _ = timeout(INTERVAL, self.prepare_takeovers(&mut seen, &mut governor, &mut applied)).await;
            let control_lag = clock::now().saturating_duration_since(before.0 + INTERVAL);
            let pressure = measure(&self.media).await;
            let now = clock::now();
            let cpu = process_cpu_time();
            let length = now.saturating_duration_since(before.0);
            let cpu_millicores = 1_000.0 * cpu.saturating_sub(before.1).div_duration_f64(length);
            let media_millicores = 1_000.0 * pressure.cpu.div_duration_f64(length);

            before = (now, cpu);
            if now >= limit_read_at + LIMIT_INTERVAL {
                limit_read_at = now;
                if std::mem::replace(&mut cpu_limit_millicores, read_cpu_limit()) != cpu_limit_millicores {
                    tracing::info!(millicores = cpu_limit_millicores, "the CPU limit has changed");
                }
            }

            let sample = Sample {
                length,
                cpu_share: cpu_millicores / f64::from(cpu_limit_millicores),
                media_part: media_millicores / cpu_millicores.max(1.0),
                control_lag,
                participants: self.local().participants().len(),
                has_joins: self.overload.admission().is_some_and(|admission| admission.has_joins(now - length)),
                pressure,
            };
            governor.handle(&sample, now);
            report(&governor, &sample, was_overloaded);
            apply(&self.media, governor.shedding(), &mut applied);
            self.overload.level.store(governor.shedding().level(), Ordering::Relaxed);
            if sample.starves_signalling() {
                yield_to_signalling(&self.media);
            }

            let participants = sample.participants;
            let is_overloaded = governor.is_overloaded();
            if let Some(mut admission) = self.overload.admission() {
                let egress_mbps = sample.egress_mbps();
                let is_strained = sample.is_strained();
                let usage =
                    Usage { cpu_millicores, media_millicores, egress_mbps, participants, is_strained, is_overloaded };
                admission.cpu_limit_millicores = cpu_limit_millicores;
                admission.measured(usage, length, now);
                if admission.refuses_rooms() != refuses_rooms {
                    refuses_rooms = !refuses_rooms;
                    self.tell_placement(Input::RefusesNewRooms(refuses_rooms));
                }
            }

            if relief.is_due(is_overloaded && self.config.rebalance_percent > 0, now) {
                let view = Arc::clone(&self.view().borrow());
                for planned in relief.plan(&view, self.movable_rooms(), now) {
                    tokio::spawn(pass_on(self.clone(), planned.clone()));
                }
            }
        }
    }

    /// Reduces video as soon as a host is lost whose people will not fit here. Never returns.
    async fn prepare_takeovers(&self, seen: &mut Arc<View>, governor: &mut Governor, applied: &mut [Shedding]) {
        let mut views = self.view();
        while let Ok(view) = views.wait_for(|view| !Arc::ptr_eq(view, seen)).await.map(|view| Arc::clone(&view)) {
            governor.expect(expected_people(seen, &view), self.local().participants().len(), clock::now());
            apply(&self.media, governor.shedding(), applied);
            *seen = view;
        }
        std::future::pending().await
    }

    fn movable_rooms(&self) -> Vec<MovableRoom> {
        let served = self.served();
        let rooms = self.local().rooms().iter().filter(|entry| served.contains(entry.key())).map(|entry| MovableRoom {
            name: entry.name.clone(),
            participants: entry.movable.load(Ordering::Relaxed),
            is_noticed: entry.noticing.load(Ordering::Relaxed) > 0,
        });
        rooms.filter(|room| room.participants > 0).collect()
    }
}

/// The pressure of all workers that are awake and answer.
async fn measure(media: &MediaPlane) -> Pressure {
    let awake = (0..media.worker_count()).filter(|worker| !media.is_idle(*worker));
    let answers = awake.map(|worker| async move {
        let (reply, answer) = oneshot::channel();
        media.send(worker, MediaCommand::MeasurePressure { reply }).ok()?;
        timeout(WORKER_TIMEOUT, answer).await.ok()?.ok()
    });
    join_all(answers).await.into_iter().flatten().fold(Pressure::default(), Pressure::merge)
}

/// Sends a change to the workers. One whose queue is full receives it with the next call.
fn apply(media: &MediaPlane, shedding: Shedding, applied: &mut [Shedding]) {
    for (worker, applied) in applied.iter_mut().enumerate() {
        if *applied != shedding && media.send(worker, MediaCommand::Shed(shedding)).is_ok() {
            *applied = shedding;
        }
    }
}

/// A worker whose queue is full gets the order after the next measurement, if it is still needed.
fn yield_to_signalling(media: &MediaPlane) {
    for worker in 0..media.worker_count() {
        let _ = media.send(worker, MediaCommand::YieldToSignalling(YIELD_TIME));
    }
}

fn report(governor: &Governor, sample: &Sample, was_overloaded: bool) {
    tracing::trace!(?sample, shedding = ?governor.shedding(), "load measured");
    let Pressure { lag, receive_drops, send_drops, .. } = sample.pressure;
    for (direction, count) in [("in", receive_drops), ("out", send_drops)].into_iter().filter(|(_, count)| *count > 0) {
        metrics::counter!("starling_media_buffer_drops_total", "direction" => direction).increment(count);
    }

    if let Some(lacks) = governor.shortage().map(Shortage::name)
        && !was_overloaded
    {
        metrics::counter!("starling_node_overloads_total", "lacks" => lacks).increment(1);
        tracing::warn!(
            lacks,
            ?lag,
            receive_drops,
            send_drops,
            "node is overloaded: it reduces video and holds joins back"
        );
    } else if was_overloaded && !governor.is_overloaded() {
        tracing::info!("node is no longer overloaded");
    }
}

async fn pass_on(rooms: Rooms, Move { room, to, .. }: Move) {
    let facts = EventFacts {
        room: Some(room.clone()),
        to: Some(to.node_id.clone()),
        action: Some("move".into()),
        who: Some(format!("overloaded node {}", rooms.me())),
        ..EventFacts::default()
    };
    rooms.journal().record(EventKind::Ordered, facts);

    match rooms.move_room_for(MoveCause::Overload, &room, Some(to.node_id.as_str())).await {
        Ok(_) => metrics::counter!("starling_node_overload_moves_total").increment(1),
        Err(error) => tracing::info!(room = room.as_str(), %to, %error, "room stays on this overloaded node"),
    }
}
