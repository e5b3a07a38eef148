//! A phone outside the cluster, which sends a tone and notices that of another phone.

use parking_lot::Mutex;
use starling_chaos::testbed::OUTSIDE;
use starling_runtime::clock::now;
use starling_sip::digest::Credentials;
use starling_sip::{
    Codec, Dialog, Encryption, Headers, Invitation, Local, MediaPolicy, Message, NameAddr, Negotiation, Peer,
    Transport, random_token,
};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::UdpSocket;
use tokio::task::JoinSet;
use tokio::time::interval;

const PACKET_TIME: Duration = Duration::from_millis(20);
const PACKET_SAMPLES: u32 = 160;
const RTP_HEADER_BYTES: usize = 12;

pub(crate) struct Phone {
    call: Arc<Mutex<Call>>,
    _task: JoinSet<()>,
}

struct Call {
    dialog: Dialog,
    /// Half a period of its own square wave, in samples.
    half_period: u32,
    sent_packets: u32,
    /// Packets in a row with the same half period, and that period.
    heard: (u32, u32),
}

impl Phone {
    /// Calls a number at a node, with a tone of `4000 / half_period` Hz.
    pub(crate) async fn call(node: SocketAddr, number: &str, half_period: u32) -> Self {
        let sip = UdpSocket::bind((OUTSIDE, 0)).await.unwrap();
        let rtp = UdpSocket::bind((OUTSIDE, 0)).await.unwrap();
        let local = Local { transport: Transport::Udp, address: sip.local_addr().unwrap() };
        let policy = MediaPolicy { codecs: vec![Codec::Pcmu], encryption: Encryption::Disable };
        let negotiation = Negotiation::new(rtp.local_addr().unwrap(), policy);
        let peer = Peer::new(Transport::Udp, node);
        let mut dialog = Dialog::idle(random_token(), local, peer, Credentials::default(), negotiation);

        let from = NameAddr { name: String::new(), uri: format!("sip:+49{half_period}@{OUTSIDE}") };
        let to = NameAddr { name: String::new(), uri: format!("sip:{number}@{node}") };
        dialog.invite(Invitation { uri: to.uri.clone(), from, to, headers: Headers::new() }, now());

        let call = Arc::new(Mutex::new(Call { dialog, half_period, sent_packets: 0, heard: (0, 0) }));
        let mut task = JoinSet::new();
        task.spawn(run(Arc::clone(&call), sip, rtp));
        Self { call, _task: task }
    }

    /// Forgets what it has heard so far.
    pub(crate) fn listen(&self) {
        self.call.lock().heard = (0, 0);
    }

    /// Whether the last half second had the other's tone.
    pub(crate) fn hears(&self, other: &Self) -> bool {
        let (packets, half_period) = self.call.lock().heard;
        packets >= 25 && half_period == other.call.lock().half_period
    }

    pub(crate) fn hang_up(&self) {
        self.call.lock().dialog.hang_up(200, Headers::new(), now());
    }
}

impl Call {
    fn next_packet(&mut self) -> Option<(SocketAddr, Vec<u8>)> {
        if !self.dialog.is_established() {
            return None;
        }

        let remote = self.dialog.agreement()?.remote;
        let first = self.sent_packets * PACKET_SAMPLES;
        let mut packet = vec![0x80, Codec::Pcmu as u8];
        packet.extend((self.sent_packets as u16).to_be_bytes());
        packet.extend(first.to_be_bytes());
        packet.extend(self.half_period.to_be_bytes());

        // The highest bit of µ-law is the sign.
        let sample = |number: u32| if (number / self.half_period).is_multiple_of(2) { 0x28 } else { 0xa8 };
        packet.extend((first..first + PACKET_SAMPLES).map(sample));
        self.sent_packets += 1;
        Some((remote, packet))
    }

    fn hear(&mut self, packet: &[u8]) {
        let samples = &packet[RTP_HEADER_BYTES..];
        let is_loud = samples.iter().any(|sample| sample & 0x7f < 0x40);
        let crossings = samples.array_windows().filter(|[one, next]| (one ^ next) & 0x80 != 0).count();
        let half_period = (f64::from(PACKET_SAMPLES) / crossings as f64).round() as u32;

        let (packets, before) = self.heard;
        self.heard = (if is_loud && half_period == before { packets + 1 } else { 0 }, half_period);
    }
}

async fn run(call: Arc<Mutex<Call>>, sip: UdpSocket, rtp: UdpSocket) {
    let mut ticks = interval(PACKET_TIME);
    let mut message = vec![0; starling_sip::MESSAGE_BYTES_MAX];
    let mut packet = vec![0; 1_500];
    loop {
        tokio::select! {
            Ok((length, source)) = sip.recv_from(&mut message) => {
                let (message, _) = Message::parse(&message[..length], true).unwrap();
                call.lock().dialog.handle(&Peer::new(Transport::Udp, source), &message, now());
            }
            Ok(length) = rtp.recv(&mut packet) => call.lock().hear(&packet[..length]),
            _ = ticks.tick() => {
                call.lock().dialog.handle_timeout(now());
                let next = call.lock().next_packet();
                if let Some((remote, packet)) = next {
                    rtp.send_to(&packet, remote).await.unwrap();
                }
            }
        }

        let outgoing: Vec<_> = std::iter::from_fn(|| call.lock().dialog.poll_transmit(now())).collect();
        for (peer, message) in outgoing {
            sip.send_to(&message.encode(), peer.address).await.unwrap();
        }
    }
}
