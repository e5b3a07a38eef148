//! The least work for telephone calls, for `make bench-telephone`: each frame of each call passes G.711 and Opus in both directions, and
//! one socket. Arguments: calls, seconds, and a file with speech in A-law.
#![expect(clippy::disallowed_methods, reason = "the loop is paced by the clock")]

use starling_sip::Codec;
use starling_voice::{Decoder, Encoder, FRAME};
use std::net::UdpSocket;
use std::time::{Duration, Instant};

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let [_, calls, seconds, file] = &Vec::from_iter(std::env::args())[..] else {
        return Err("usage: floor CALLS SECONDS FILE".into());
    };

    let speech = std::fs::read(file)?;
    let mut lines = Vec::new();
    for number in 0..calls.parse::<usize>()? {
        let socket = UdpSocket::bind("127.0.0.1:0")?;
        socket.connect(socket.local_addr()?)?;
        let stages = [(Codec::Pcma, Codec::Opus), (Codec::Opus, Codec::Pcma)]
            .map(|(from, to)| (Decoder::new(from), Encoder::new(to)));
        lines.push((socket, stages, speech.as_chunks::<{ FRAME / 2 }>().0.iter().cycle().skip(7 * number)));
    }

    let began = Instant::now();
    let mut packet = Vec::new();
    for tick in 1..=50 * seconds.parse::<u32>()? {
        for (socket, stages, speech) in &mut lines {
            speech.next().ok_or("the file is empty")?.as_slice().clone_into(&mut packet);
            for (decoder, encoder) in stages {
                let frame = decoder.decode(&packet).first_chunk().unwrap_or(&[0; FRAME]);
                packet.clear();
                encoder.encode(frame, &mut packet);
            }
            socket.send(&packet)?;
            socket.recv(&mut packet)?;
        }

        std::thread::sleep((tick * Duration::from_millis(20)).saturating_sub(began.elapsed()));
    }

    Ok(())
}
