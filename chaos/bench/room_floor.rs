//! The reference for a server's cost of a room: a loop of `sendmmsg` that sends datagrams of the same number, size and time,
//! without WebRTC. It saves system calls as the node does: datagrams that are due within a millisecond share one call, and those
//! for one receiver one message (GSO). On loopback, its CPU time contains the kernel's work for the receivers, as a server's does.
#![expect(clippy::disallowed_methods, reason = "the loop sends at real times")]

use crate::people::{AUDIO_BYTES, AUDIO_INTERVAL, FRAME_INTERVAL, FRAME_PACKETS, PACKET_BYTES};
use crate::room::Scenario;
use crate::udp_batch::{GsoBatch, ReceiveBatch, Waiter, enlarge_buffers};
use std::fs;
use std::io;
use std::net::{SocketAddr, UdpSocket};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

/// Bytes that RTP header, extensions and SRTP's authentication tag add to a payload.
const RTP_OVERHEAD_BYTES: usize = 48;
/// Shortest time between two turns of the loop, as on a busy media worker.
const TURN_INTERVAL: Duration = Duration::from_millis(1);
/// The bytes of every datagram.
static PAYLOAD: [u8; PACKET_BYTES + RTP_OVERHEAD_BYTES] = [0x80; _];
/// Interval at which the receivers check whether the measurement has ended.
const RECEIVE_WAIT: Duration = Duration::from_millis(20);

/// One track of one participant, which goes to all others of the room.
struct Source {
    next: Instant,
    interval: Duration,
    packets: usize,
    bytes: usize,
    receivers: Vec<SocketAddr>,
}

/// CPU time per datagram in microseconds.
pub(crate) fn measure(scenario: &Scenario, length: Duration) -> io::Result<f64> {
    let sockets: Vec<UdpSocket> =
        (0..scenario.rooms * scenario.members).map(|_| UdpSocket::bind("127.0.0.1:0")).collect::<io::Result<_>>()?;
    sockets.iter().for_each(enlarge_buffers);

    let addresses: Vec<SocketAddr> = sockets.iter().map(UdpSocket::local_addr).collect::<io::Result<_>>()?;
    let sources = sources(scenario, &addresses);
    let is_over = Arc::new(AtomicBool::new(false));
    let receivers = std::thread::spawn({
        let is_over = Arc::clone(&is_over);
        move || receive(&sockets, &is_over)
    });
    let result = std::thread::spawn(move || send(sources, length)).join();

    is_over.store(true, Ordering::Relaxed);
    let ended = receivers.join();
    match (result, ended) {
        (Ok(result), Ok(())) => result,
        _ => Err(io::Error::other("a thread of the bare loop panicked")),
    }
}

fn sources(scenario: &Scenario, addresses: &[SocketAddr]) -> Vec<Source> {
    let now = Instant::now();
    let mut sources = Vec::new();
    for room in addresses.chunks(scenario.members) {
        for publisher in 0..scenario.publishers {
            let receivers =
                || room.iter().enumerate().filter(|(index, _)| *index != publisher).map(|(_, to)| *to).collect();
            let next = now + FRAME_INTERVAL.mul_f64(rand::random());
            let audio = Source {
                next,
                interval: AUDIO_INTERVAL,
                packets: 1,
                bytes: AUDIO_BYTES + RTP_OVERHEAD_BYTES,
                receivers: receivers(),
            };

            let video = Source {
                next,
                interval: FRAME_INTERVAL,
                packets: FRAME_PACKETS,
                bytes: PACKET_BYTES + RTP_OVERHEAD_BYTES,
                receivers: receivers(),
            };

            // Video first: a shorter datagram can end a GSO message, but not begin one.
            sources.extend(scenario.publishes.camera.then_some(video));
            sources.extend(scenario.publishes.microphone.then_some(audio));
        }
    }

    sources
}

fn send(mut sources: Vec<Source>, length: Duration) -> io::Result<f64> {
    let socket = UdpSocket::bind("127.0.0.1:0")?;
    enlarge_buffers(&socket);
    let mut batch = GsoBatch::new();
    let start = Instant::now();
    let before = thread_cpu_ns()?;

    let mut sent = 0;
    while start.elapsed() < length {
        let now = Instant::now();
        sent += queue_due(&mut sources, now, &mut batch);
        batch.flush(&socket);
        let next = sources.iter().map(|source| source.next).min().unwrap_or(now + length);
        std::thread::sleep(next.max(now + TURN_INTERVAL).saturating_duration_since(Instant::now()));
    }

    Ok((thread_cpu_ns()? - before) as f64 / 1_000.0 / sent.max(1) as f64)
}

/// Queues the datagrams that are due. Returns their number.
fn queue_due(sources: &mut [Source], now: Instant, batch: &mut GsoBatch<&'static [u8]>) -> usize {
    let mut count = 0;
    for source in sources.iter_mut().filter(|source| source.next <= now) {
        source.next += source.interval;
        count += source.receivers.len() * source.packets;
        for to in &source.receivers {
            for _ in 0..source.packets {
                batch.push(u32::from(to.port()), *to, &PAYLOAD[..source.bytes]);
            }
        }
    }

    count
}

fn receive(sockets: &[UdpSocket], is_over: &AtomicBool) {
    let mut waiter = Waiter::default();
    let mut batch = ReceiveBatch::new();
    sockets.iter().for_each(|socket| waiter.add(socket));

    while !is_over.load(Ordering::Relaxed) {
        waiter.wait(RECEIVE_WAIT);
        for (index, socket) in
            sockets.iter().enumerate().filter(|(index, _)| waiter.is_readable(*index)).collect::<Vec<_>>()
        {
            let _ = (index, batch.receive(socket, usize::MAX));
        }
    }
}

fn thread_cpu_ns() -> io::Result<u64> {
    let text = fs::read_to_string("/proc/thread-self/schedstat")?;
    let time = text.split_whitespace().next().and_then(|time| time.parse().ok());
    time.ok_or_else(|| io::Error::other("/proc/thread-self/schedstat has no CPU time"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::room::SCENARIOS;

    #[test]
    fn datagrams_for_one_receiver_share_a_message() {
        let webinar = &SCENARIOS[0];
        let addresses: Vec<SocketAddr> = (1..=60).map(|port| ([127, 0, 0, 1], port).into()).collect();
        let mut sources = sources(webinar, &addresses);
        let mut batch = GsoBatch::new();
        let datagrams = queue_due(&mut sources, Instant::now() + FRAME_INTERVAL, &mut batch);
        assert_eq!((datagrams, batch.runs().len()), (59 * (FRAME_PACKETS + 1), 59));
    }
}
