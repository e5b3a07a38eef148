//! Metrics of the media workers, from the counters that each worker reports every second. The forwarding path itself
//! updates no metric.

use starling_media::command::{FeedbackCounts, WorkerLoad};

/// Adds what a worker has sent and received since the last measurement. The counters of a restarted worker begin at
/// zero.
pub(crate) fn count_traffic(before: &WorkerLoad, now: &WorkerLoad) {
    let since = |count: fn(&WorkerLoad) -> u64| count(now).checked_sub(count(before)).unwrap_or(count(now));
    metrics::counter!("starling_media_sent_bytes_total").increment(since(|worker| worker.bytes_sent));
    metrics::counter!("starling_media_received_bytes_total").increment(since(|worker| worker.bytes_received));
    metrics::counter!("starling_media_received_datagrams_total").increment(since(|worker| worker.datagrams_received));
    metrics::counter!("starling_media_handed_over_datagrams_total")
        .increment(since(|worker| worker.datagrams_handed_over));

    let packets = |direction: &'static str, transmission: &'static str, count: u64| {
        metrics::counter!("livekit_packet_total", "direction" => direction, "transmission" => transmission)
            .increment(count);
    };

    // Like LiveKit, count retransmissions separately only on their way to subscribers.
    packets("incoming", "initial", since(|worker| worker.packets_received));
    packets("outgoing", "initial", since(|worker| worker.packets_forwarded));
    packets("outgoing", "retransmit", since(|worker| worker.retransmissions));

    // LiveKit's direction is that of the media, not of the request: requests to publishers are `incoming`.
    count_requests("incoming", before.to_publishers, now.to_publishers);
    count_requests("outgoing", before.from_subscribers, now.from_subscribers);

    // Starling sends no full intra requests, so that this metric has no `incoming`.
    metrics::counter!("livekit_fir_total", "direction" => "outgoing")
        .increment(since(|worker| worker.from_subscribers.firs));
}

fn count_requests(direction: &'static str, before: FeedbackCounts, now: FeedbackCounts) {
    let since = |before: u64, now: u64| now.checked_sub(before).unwrap_or(now);
    metrics::counter!("livekit_nack_total", "direction" => direction).increment(since(before.nacks, now.nacks));
    metrics::counter!("livekit_pli_total", "direction" => direction).increment(since(before.plis, now.plis));
}

/// Exports the numbers of tracks and subscriptions.
pub(crate) fn export_tracks(workers: &[WorkerLoad]) {
    let sum = |count: fn(&WorkerLoad) -> usize| workers.iter().map(count).sum::<usize>() as f64;
    let published = [sum(|worker| worker.tracks.audio), sum(|worker| worker.tracks.video)];
    let subscribed = [sum(|worker| worker.subscriptions.audio), sum(|worker| worker.subscriptions.video)];
    for (index, kind) in ["AUDIO", "VIDEO"].into_iter().enumerate() {
        metrics::gauge!("livekit_track_published_total", "kind" => kind).set(published[index]);
        metrics::gauge!("livekit_track_subscribed_total", "kind" => kind).set(subscribed[index]);
    }
}
