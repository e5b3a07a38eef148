//! The simulated kernel, as the standard library sees it.
#![expect(clippy::disallowed_methods, reason = "the clocks are simulated")]

use crate::{Direction, Exit, Machine, elapsed, fingerprint, simulate};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use std::io::{ErrorKind, Read, Write};
use std::net::{Ipv4Addr, Shutdown, TcpListener, TcpStream, UdpSocket};
use std::sync::mpsc;
use std::thread::{sleep, spawn};
use std::time::{Duration, Instant, SystemTime};

const CLIENT: Ipv4Addr = Ipv4Addr::new(10, 0, 0, 1);
const SERVER: Ipv4Addr = Ipv4Addr::new(10, 0, 0, 2);
const SECOND: Duration = Duration::from_secs(1);

/// Starts a server that returns the bytes of one connection, and connects to it.
fn echo(machine: Machine) -> (crate::Process, TcpStream) {
    let process = machine.spawn("echo", || {
        let (mut stream, _) = TcpListener::bind((SERVER, 7)).unwrap().accept().unwrap();
        let mut buffer = [0; 4_000];
        while let Ok(count @ 1..) = stream.read(&mut buffer) {
            stream.write_all(&buffer[..count]).unwrap();
        }
        Ok(())
    });
    sleep(SECOND);
    (process, TcpStream::connect((SERVER, 7)).unwrap())
}

#[test]
fn a_day_of_waiting_takes_no_real_time() {
    let waited = simulate(1, CLIENT, || {
        let start = Instant::now();
        let (_sender, receiver) = mpsc::channel::<()>();
        spawn(move || receiver.recv_timeout(SECOND * 86_400)).join().unwrap().unwrap_err();
        start.elapsed()
    });
    assert_eq!(waited.as_secs(), 86_400);
}

#[test]
fn a_seed_repeats_its_order_of_threads_and_its_random_numbers() {
    let run = |seed| {
        simulate(seed, CLIENT, || {
            let (sender, receiver) = mpsc::channel();
            for number in 0..10 {
                let sender = sender.clone();
                spawn(move || sender.send(number));
            }
            let order: Vec<u32> = receiver.iter().take(10).collect();
            (order, rand::random::<u64>(), fingerprint())
        })
    };

    assert_eq!(run(1), run(1));
    assert_ne!(run(1).0, run(2).0);
    assert_ne!(run(1).1, run(2).1);
}

#[test]
fn tcp_delivers_every_byte_in_order_despite_losses() {
    for seed in 0..20 {
        let sent: Vec<u8> = SmallRng::seed_from_u64(seed).random_iter().take(seed as usize * 40_000).collect();
        let received = simulate(seed, CLIENT, || {
            let server = Machine::new(SERVER);
            let mut random = SmallRng::seed_from_u64(seed);
            let (_, mut stream) = echo(server);
            server.set_filter(move |_, _| random.random_ratio(1, 50));

            let mut writer = stream.try_clone().unwrap();
            let bytes = sent.clone();
            spawn(move || writer.write_all(&bytes).and_then(|()| writer.shutdown(Shutdown::Write)));
            let mut received = Vec::new();
            // The server forgets a closed connection at once, and resets it if its last acknowledgement is lost.
            let _ = stream.read_to_end(&mut received);
            received
        });
        assert!(received == sent, "seed {seed}: {} of {} bytes", received.len(), sent.len());
    }
}

#[test]
fn a_killed_process_closes_its_connections_and_its_port() {
    simulate(1, CLIENT, || {
        let (process, mut stream) = echo(Machine::new(SERVER));
        sleep(SECOND);
        process.kill();

        assert_eq!(stream.read(&mut [0]).unwrap(), 0);
        assert_eq!(TcpStream::connect((SERVER, 7)).unwrap_err().kind(), ErrorKind::ConnectionRefused);
        assert_eq!(process.exit(), Some(Exit::Killed));
    });
}

#[test]
fn a_paused_process_answers_when_it_continues() {
    simulate(1, CLIENT, || {
        let (process, mut stream) = echo(Machine::new(SERVER));
        process.set_paused(true);
        stream.write_all(b"a").unwrap();
        spawn(move || {
            sleep(SECOND * 5);
            process.set_paused(false);
        });

        stream.read_exact(&mut [0]).unwrap();
        assert_eq!(elapsed().as_secs(), 6);
    });
}

#[test]
fn a_connection_to_a_silent_machine_times_out_as_on_linux() {
    simulate(1, CLIENT, || {
        let server = Machine::new(SERVER);
        let (_, mut stream) = echo(server);
        server.set_filter(|direction, _| direction == Direction::In);
        stream.write_all(b"a").unwrap();

        assert_eq!(stream.read(&mut [0]).unwrap_err().kind(), ErrorKind::TimedOut);
        assert_eq!(elapsed().as_secs(), 925);
    });
}

#[test]
fn datagrams_take_the_delay_and_clocks_their_error() {
    simulate(1, CLIENT, || {
        let server = Machine::new(SERVER);
        server.set_delay(SECOND);
        server.set_clock_ahead(60_000);
        let socket = UdpSocket::bind((CLIENT, 9)).unwrap();
        let unix_s = || SystemTime::UNIX_EPOCH.elapsed().unwrap().as_secs();
        server.spawn("clock", move || {
            UdpSocket::bind("0.0.0.0:0").unwrap().send_to(&unix_s().to_be_bytes(), (CLIENT, 9)).unwrap();
            Ok(())
        });

        let mut time = [0; 8];
        let (_, from) = socket.recv_from(&mut time).unwrap();
        assert_eq!(from.ip(), SERVER);
        assert_eq!(u64::from_be_bytes(time) - unix_s(), 59);
    });
}

#[test]
fn a_full_disk_refuses_writes_and_a_kill_releases_locks() {
    let path = std::env::temp_dir().join(format!("starling-kernel-{}", std::process::id()));
    simulate(1, CLIENT, || {
        let server = Machine::new(SERVER);
        let (sender, results) = mpsc::channel();
        let own_path = path.clone();
        server.set_disk_full(true);
        let process = server.spawn("writer", move || {
            let mut file = std::fs::File::create(own_path).unwrap();
            file.lock().unwrap();
            sender.send(file.write_all(b"a").unwrap_err().kind()).unwrap();
            sleep(SECOND * 100);
            Ok(())
        });

        assert_eq!(results.recv().unwrap(), ErrorKind::StorageFull);
        let file = std::fs::File::open(&path).unwrap();
        assert!(file.try_lock().is_err());
        process.kill();
        file.try_lock().unwrap();
    });
    std::fs::remove_file(path).unwrap();
}

#[test]
fn nothing_of_the_real_machine_is_in_reach() {
    simulate(1, CLIENT, || {
        assert!(std::net::ToSocketAddrs::to_socket_addrs("localhost:80").is_err());
        assert!(std::process::Command::new("/bin/true").status().is_err());
        assert!(std::fs::read("/proc/self/stat").is_err());
        assert_eq!(std::env::var_os("PATH"), None);
    });
}
