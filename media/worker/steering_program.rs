//! The classic BPF program with which the kernel delivers each datagram at a shared port to the worker of its peer.
//!
//! Classic BPF has no maps, so the routes are part of the code, and Linux 6.1 accepts only 20 KiB of it
//! (`net.core.optmem_max`). A search tree of addresses would hold 2,000 routes. But the program need not recognise addresses,
//! since an unknown one may go to any worker. It therefore stores only the workers' numbers:
//!
//! 1. It hashes the source address and port to a *key*.
//! 2. A binary search finds the key's *bucket*, which has one word for each bit of a worker's number.
//! 3. Each bit is the parity of its word, masked with the key's *fingerprint*.
//!
//! The words solve a system of linear equations over GF(2), with one equation for each key. 32 unknowns fit about 30 keys.

use crate::worker::bpf::instruction;
use crate::worker::feedback_socket::{HEADER_MASK, TRANSPORT_FEEDBACK};
use libc::{
    BPF_A, BPF_ABS, BPF_ALU, BPF_AND, BPF_H, BPF_IMM, BPF_JA, BPF_JEQ, BPF_JGE, BPF_JMP, BPF_K, BPF_LD, BPF_LDX,
    BPF_LSH, BPF_MEM, BPF_MISC, BPF_MOD, BPF_MUL, BPF_OR, BPF_RET, BPF_RSH, BPF_ST, BPF_TAX, BPF_W, BPF_X, BPF_XOR,
    sock_filter,
};
use std::cmp::Reverse;
use std::net::{IpAddr, SocketAddr};

/// Buckets that always fit into the kernel's 4,096 instructions, by the bits of a worker's number.
const fn buckets_max(bits: usize) -> usize {
    3_800 / (2 * bits + 1)
}
/// Keys that a bucket holds on average, rounded down.
const KEYS_PER_BUCKET: usize = 30;
/// Bits of a worker's number.
const BITS_MAX: usize = 6;
/// An odd number whose products mix well: 2³² divided by the golden ratio.
const MULTIPLIER: u32 = 0x9e37_79b1;
/// The first four bits of a TURN client's ChannelData message (RFC 8656 §12), as mask and value of the first two bytes.
const CHANNEL_DATA: (u32, u32) = (0xf000, 0x4000);
/// The program's variables. Those before them are the words of the bucket.
const FINGERPRINT: u32 = BITS_MAX as u32;
const WORKER: u32 = FINGERPRINT + 1;
const HEADER: u32 = WORKER + 1;

/// Importance of a route, if the program has no room for all.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Rank {
    /// The path carries only ICE checks.
    Spare,
    /// The selected path of a peer that sends only feedback and data.
    Subscriber,
    /// The selected path of a peer that sends media.
    Publisher,
}

/// The worker of a source address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct SteeredRoute {
    /// The result of [`steering_key`].
    pub(crate) key: u32,
    pub(crate) worker: usize,
    pub(crate) rank: Rank,
}

/// The workers of all keys from `first_key` up to the next bucket.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Bucket {
    first_key: u32,
    words: [u32; BITS_MAX],
}

/// The routes of one address family, in the form that the program stores.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct SteeringProgram {
    workers: usize,
    /// At least one, in the order of their keys.
    buckets: Vec<Bucket>,
}

/// Returns the key that the program computes for a source address. It has 31 bits, because the kernel needs a further
/// instruction for each comparison with a larger number.
pub(crate) fn steering_key(seed: u32, source: SocketAddr) -> u32 {
    let start = mix(seed ^ u32::from(source.port()));
    let hash = match source.ip() {
        IpAddr::V4(ip) => mix(start ^ ip.to_bits()),
        IpAddr::V6(ip) => [96, 64, 32, 0].iter().fold(start, |hash, shift| mix(hash ^ (ip.to_bits() >> shift) as u32)),
    };
    hash >> 1
}

fn mix(value: u32) -> u32 {
    let product = value.wrapping_mul(MULTIPLIER);
    product ^ (product >> 15)
}

fn bits_of(workers: usize) -> usize {
    workers.next_power_of_two().trailing_zeros().max(1) as usize
}

/// Returns the number of routes that the longest program holds. The kernel may accept only a shorter one.
pub(crate) fn routes_max(workers: usize) -> usize {
    buckets_max(bits_of(workers)) * KEYS_PER_BUCKET
}

impl SteeringProgram {
    /// Stores at most `limit` routes, those of the highest rank. Of two routes with one key, only one is stored.
    pub(crate) fn new(routes: &[SteeredRoute], workers: usize, limit: usize) -> Self {
        let mut routes = routes.to_vec();
        if routes.len() > limit {
            routes.sort_unstable_by_key(|route| (Reverse(route.rank), route.key));
            routes.truncate(limit);
        }

        routes.sort_unstable_by_key(|route| (route.key, Reverse(route.rank)));
        routes.dedup_by_key(|route| route.key);
        let mut buckets = Vec::new();
        let mut equations = Equations::default();
        let mut first_key = 0;
        for route in routes {
            if !equations.add(mix(route.key), route.worker) {
                buckets.push(std::mem::take(&mut equations).solve(first_key));
                first_key = route.key;
                // This fails only for the key 0, whose datagrams are then handed over.
                equations.add(mix(route.key), route.worker);
            }
        }

        buckets.push(equations.solve(first_key));
        buckets.truncate(buckets_max(bits_of(workers)));
        Self { workers, buckets }
    }

    /// Returns the code. Its result is the position of a socket in the order of binding: each worker has one for media, and
    /// then one for feedback.
    pub(crate) fn instructions(&self, seed: u32, is_ipv4: bool) -> Vec<sock_filter> {
        let bits = bits_of(self.workers);
        let mut code = key_code(seed, is_ipv4);

        // X keeps the key while the fingerprint is computed.
        code.extend([COPY_TO_X, compute(BPF_MUL, MULTIPLIER), store(FINGERPRINT), COPY_TO_A]);
        code.extend(search_code(&self.buckets, bits, 0));
        code.extend([store(bits as u32 - 1), load(FINGERPRINT)]);
        code.extend(fold(15));
        code.extend([store(FINGERPRINT), constant(0), store(WORKER)]);
        code.extend((0..bits as u32).flat_map(bit_code));

        code.extend([
            // A TURN client has no route. It stays with one worker when the buckets change, so that its datagrams stay in order.
            operation(BPF_LD | BPF_H | BPF_ABS, 0),
            store(HEADER),
            compute(BPF_AND, CHANNEL_DATA.0),
            instruction(BPF_JMP | BPF_JEQ | BPF_K, (0, 2), CHANNEL_DATA.1),
            load(FINGERPRINT),
            store(WORKER),
            load(WORKER),
            compute(BPF_MOD, self.workers as u32),
            compute(BPF_LSH, 1),
            COPY_TO_X,
            load(HEADER),
            compute(BPF_AND, HEADER_MASK),
            instruction(BPF_JMP | BPF_JEQ | BPF_K, (2, 0), TRANSPORT_FEEDBACK),
            COPY_TO_A,
            RETURN_A,
            COPY_TO_A,
            compute(BPF_OR, 1),
            RETURN_A,
        ]);

        code
    }
}

/// The equations of one bucket in echelon form: the fingerprint at index `i` has its lowest set bit at `i`, or is 0.
#[derive(Debug, Default)]
struct Equations([(u32, usize); 32]);

impl Equations {
    /// Adds an equation by Gaussian elimination. Returns `false` if it contradicts the others.
    fn add(&mut self, mut fingerprint: u32, mut worker: usize) -> bool {
        while fingerprint != 0 {
            let row = &mut self.0[fingerprint.trailing_zeros() as usize];
            if row.0 == 0 {
                *row = (fingerprint, worker);
                return true;
            }
            fingerprint ^= row.0;
            worker ^= row.1;
        }

        worker == 0
    }

    fn solve(self, first_key: u32) -> Bucket {
        let mut words = [0_u32; BITS_MAX];
        for (position, (fingerprint, worker)) in self.0.into_iter().enumerate().rev() {
            for (bit, word) in words.iter_mut().enumerate() {
                *word |= (((fingerprint & *word).count_ones() ^ (worker >> bit) as u32) & 1) << position;
            }
        }
        Bucket { first_key, words }
    }
}

/// Returns the code of [`steering_key`]. Behind IPv4 options or IPv6 extension headers it reads a wrong port, and the
/// datagram is handed over.
fn key_code(seed: u32, is_ipv4: bool) -> Vec<sock_filter> {
    // Offsets from the start of the IP header (RFC 791 §3.1, RFC 8200 §3).
    let (port, address): (u32, &[u32]) = if is_ipv4 { (20, &[12]) } else { (40, &[8, 12, 16, 20]) };
    let mut code = vec![constant(seed)];
    for (size, offset) in std::iter::once((BPF_H, port)).chain(address.iter().map(|offset| (BPF_W, *offset))) {
        let read = operation(BPF_LD | size | BPF_ABS, libc::SKF_NET_OFF as u32 + offset);
        code.extend([COPY_TO_X, read, with_x(BPF_XOR), compute(BPF_MUL, MULTIPLIER)]);
        code.extend(fold(15));
    }

    code.push(compute(BPF_RSH, 1));
    code
}

/// Returns the code that finds the bucket of the key in A, and then skips `following` instructions. The last word of the bucket
/// stays in A, which saves an instruction in each bucket.
fn search_code(buckets: &[Bucket], bits: usize, following: usize) -> Vec<sock_filter> {
    if let [Bucket { words, .. }] = buckets {
        let mut code: Vec<_> = (0..bits).flat_map(|bit| [constant(words[bit]), store(bit as u32)]).collect();
        code.pop();
        code.push(operation(BPF_JMP | BPF_JA, following as u32));
        return code;
    }

    let (lower, upper) = buckets.split_at(buckets.len() / 2);
    let upper_code = search_code(upper, bits, following);
    let lower_code = search_code(lower, bits, following + upper_code.len());
    let compare = |jumps| instruction(BPF_JMP | BPF_JGE | BPF_K, jumps, upper[0].first_key);
    let branch = match u8::try_from(lower_code.len()) {
        Ok(distance) => vec![compare((distance, 0))],
        Err(_) => vec![compare((0, 1)), operation(BPF_JMP | BPF_JA, lower_code.len() as u32)],
    };

    [branch, lower_code, upper_code].concat()
}

/// Returns the code that computes one bit of the worker's number.
fn bit_code(bit: u32) -> Vec<sock_filter> {
    /// The lowest bit of each group of four. A multiplication by it adds these bits in the highest group.
    const NIBBLES: u32 = 0x1111_1111;
    let mut code = vec![load(bit), operation(BPF_LDX | BPF_MEM, FINGERPRINT), with_x(BPF_AND)];
    code.extend(fold(1).into_iter().chain(fold(2)));
    code.extend([compute(BPF_AND, NIBBLES), compute(BPF_MUL, NIBBLES), compute(BPF_RSH, 28 - bit)]);
    code.extend([compute(BPF_AND, 1 << bit), operation(BPF_LDX | BPF_MEM, WORKER), with_x(BPF_OR), store(WORKER)]);
    code
}

const COPY_TO_X: sock_filter = operation(BPF_MISC | BPF_TAX, 0);
const COPY_TO_A: sock_filter = operation(BPF_MISC | libc::BPF_TXA, 0);
const RETURN_A: sock_filter = operation(BPF_RET | BPF_A, 0);

/// Returns the code of `A ^= A >> shift`.
const fn fold(shift: u32) -> [sock_filter; 3] {
    [COPY_TO_X, compute(BPF_RSH, shift), with_x(BPF_XOR)]
}

const fn operation(code: u32, operand: u32) -> sock_filter {
    instruction(code, (0, 0), operand)
}

const fn compute(operator: u32, operand: u32) -> sock_filter {
    operation(BPF_ALU | operator | BPF_K, operand)
}

const fn with_x(operator: u32) -> sock_filter {
    operation(BPF_ALU | operator | BPF_X, 0)
}

const fn constant(value: u32) -> sock_filter {
    operation(BPF_LD | BPF_IMM, value)
}

const fn load(variable: u32) -> sock_filter {
    operation(BPF_LD | BPF_MEM, variable)
}

const fn store(variable: u32) -> sock_filter {
    operation(BPF_ST, variable)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Routes of clients behind few addresses, as those of TURN servers and offices are.
    fn routes(count: usize, workers: usize) -> Vec<SteeredRoute> {
        let route = |number: usize| {
            let source = SocketAddr::from(([203, 0, 113, (number % 3) as u8], 10_000 + (number / 3) as u16));
            let rank = if number.is_multiple_of(10) { Rank::Publisher } else { Rank::Subscriber };
            SteeredRoute { key: steering_key(7, source), worker: number * number / 7 % workers, rank }
        };
        (0..count).map(route).collect()
    }

    fn is_stored(program: &SteeringProgram, route: &SteeredRoute) -> bool {
        let bucket = program.buckets[program.buckets.partition_point(|bucket| bucket.first_key <= route.key) - 1];
        let parities = bucket.words.iter().map(|word| (word & mix(route.key)).count_ones() as usize & 1);
        parities.enumerate().map(|(bit, parity)| parity << bit).sum::<usize>() == route.worker
    }

    #[test]
    fn longest_program_has_every_route_and_fits_into_the_kernel() {
        for workers in [2, 3, 8, 16, 17, 62] {
            let routes = routes(routes_max(workers), workers);
            let program = SteeringProgram::new(&routes, workers, routes.len());
            assert_eq!(routes.iter().filter(|route| !is_stored(&program, route)).count(), 0, "{workers} workers");
            assert!(routes.len() > 8_000 && program.instructions(7, false).len() <= libc::BPF_MAXINSNS as usize);
        }
    }

    #[test]
    fn publishers_are_stored_first() {
        let routes = routes(3_000, 16);
        let program = SteeringProgram::new(&routes, 16, 400);
        assert!(routes.iter().filter(|route| route.rank == Rank::Publisher).all(|route| is_stored(&program, route)));
        assert!(program.buckets.len() <= 15, "{} buckets", program.buckets.len());
    }

    #[test]
    fn route_of_the_higher_rank_wins_a_key() {
        let [spare, used] =
            [(1, Rank::Spare), (2, Rank::Subscriber)].map(|(worker, rank)| SteeredRoute { key: 9, worker, rank });
        for routes in [[spare, used], [used, spare]] {
            assert!(is_stored(&SteeringProgram::new(&routes, 4, 10), &used));
        }
    }
}
