//! Reliable messages from a fast sender to clients that read slowly or not at all.

use super::World;
use crate::command::{MediaCommand, MediaEvent, PeerEnd};
use crate::transport::testing;

const SENDER: usize = 0;
const FAST: usize = 1;
const SLOW: usize = 2;
const MESSAGE_BYTES: usize = 10_000;

/// Three clients, and a room that forwards the messages of the first one to the others.
struct Room {
    world: World,
    forwarded: usize,
}

impl Room {
    fn new(threshold: u64) -> Self {
        let mut world = World::with(5, 2, |config| config.slow_reader_threshold = threshold);
        for _ in 0..3 {
            world.join(0, 1, true);
        }
        world.run(3_000);
        Self { world, forwarded: 0 }
    }

    fn send(&mut self, messages: u16) {
        for number in 0..messages {
            let message = number.to_be_bytes().repeat(MESSAGE_BYTES / 2);
            testing::write_channel(&mut self.world.clients[SENDER].dtls, self.world.now, 1, &message);
        }
    }

    fn run(&mut self, millis: u64) {
        for _ in 0..millis {
            self.world.step();
            let is_data = |event: &mut MediaEvent| matches!(event, MediaEvent::Data { .. });
            for event in self.world.events.extract_if(.., is_data).collect::<Vec<_>>() {
                let MediaEvent::Data { channel, payload, credit, .. } = event else { continue };
                let peers = vec![self.world.clients[FAST].peer, self.world.clients[SLOW].peer];
                let payload = credit.unwrap().attach(payload);
                self.world.command(0, MediaCommand::SendData { peers, channel, payload });
                self.forwarded += 1;
            }
        }
    }

    fn received(&self, client: usize) -> Vec<u16> {
        let messages = testing::messages(&self.world.clients[client].dtls);
        messages.iter().map(|(_, bytes)| u16::from_be_bytes([bytes[0], bytes[1]])).collect()
    }

    fn has_ended(&self) -> bool {
        self.world.has(|event| matches!(event, MediaEvent::PeerEnded { end: PeerEnd::Fault, .. }))
    }
}

#[test]
fn reader_that_pauses_slows_the_sender_and_loses_nothing() {
    let mut room = Room::new(0);
    room.world.clients[SLOW].gone = true;
    room.send(600);
    room.run(6_000);
    assert!((50..80).contains(&room.forwarded), "one window of 512 KiB: {}", room.forwarded);

    room.world.clients[SLOW].gone = false;
    room.run(25_000);
    let all: Vec<u16> = (0..600).collect();
    assert_eq!((room.received(FAST), room.received(SLOW)), (all.clone(), all));
    assert!(!room.has_ended());
}

#[test]
fn stuck_reader_is_disconnected_and_the_others_receive_everything() {
    let mut room = Room::new(0);
    room.world.clients[SLOW].gone = true;
    room.send(600);
    room.run(25_000);
    assert_eq!(room.received(FAST), (0..600).collect::<Vec<u16>>());
    assert!(room.has_ended());
}

#[test]
fn reader_below_the_threshold_loses_messages_and_stays() {
    let mut room = Room::new(20_000);
    room.world.clients[SLOW].gone = true;
    room.send(600);
    room.run(15_000);
    assert_eq!(room.received(FAST), (0..600).collect::<Vec<u16>>());

    room.world.clients[SLOW].gone = false;
    room.run(10_000);
    room.send(1);
    room.run(1_000);
    assert_eq!(room.received(SLOW), [0, 1, 0]);
    assert!(!room.has_ended());
}

#[test]
fn backlog_moves_with_its_reader() {
    for count in [1, 40] {
        let mut room = Room::new(0);
        room.world.clients[SLOW].gone = true;
        room.send(count);
        room.run(3_000);
        room.world.clients[SLOW].gone = false;
        room.world.move_all(&[SENDER, FAST, SLOW], 1);
        room.run(5_000);
        let all: Vec<u16> = (0..count).collect();
        assert_eq!((room.received(FAST), room.received(SLOW)), (all.clone(), all));
    }
}
