//! Tests of encryption, decryption and replay protection.

use super::*;
use crate::key::ClusterKeys;
use crate::limits::{
    DATAGRAM_BYTES_MAX, REPLAY_WINDOW, SENDER_SILENCE_MAX, SENDERS_MAX, UNKNOWN_SENDERS_PER_SECOND_MAX,
};
use crate::member::{BootId, MemberId, NodeId};
use proptest::prelude::*;
use std::time::{Duration, Instant};

const NAME: &str = "blue";

fn key(number: u8) -> ClusterKey {
    ClusterKey::from_bytes(std::array::from_fn(|index| number ^ index as u8))
}

fn keys() -> ClusterKeys {
    ClusterKeys::only(key(1))
}

fn member(node: usize, boot: u64) -> MemberId {
    MemberId { node_id: NodeId::try_from(format!("ND_{node}")).unwrap(), boot_id: BootId::after(None, boot) }
}

fn encryptor(node: usize, boot: u64) -> Encryptor {
    Encryptor::starting_at(&keys(), NAME, &member(node, boot), 0)
}

fn encrypted(encryptor: &mut Encryptor, payload: &[u8]) -> Vec<u8> {
    let mut datagram = Vec::new();
    encryptor.encrypt(Kind::Foca, payload, &mut datagram).unwrap();
    datagram
}

fn some_instant() -> Instant {
    #[expect(clippy::disallowed_methods, reason = "an Instant has no other source; tests only add to it")]
    Instant::now()
}

fn decrypt(decryptor: &mut Decryptor, datagram: &[u8]) -> Result<Vec<u8>, DecryptError> {
    decryptor.decrypt(datagram, some_instant()).map(|decrypted| decrypted.payload.to_vec())
}

#[test]
fn datagrams_are_encrypted_as_released_nodes_expect() {
    assert_eq!(
        hex::encode(encrypted(&mut encryptor(1, 1), b"payload")),
        "01467a3ee0b9b14a57f24900000000000000010000000000000000421ccbe173cd630722fa5ecd8873deab3315187441b26c"
    );
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 128, ..ProptestConfig::default() })]

    #[test]
    fn decrypted_payloads_equal_the_encrypted(
        payloads in prop::collection::vec(prop::collection::vec(any::<u8>(), 0..1_500), 1..6),
        is_metadata in any::<bool>(),
        first in 0u64..u64::MAX - 10,
        boot in any::<u64>(),
    ) {
        let kind = if is_metadata { Kind::Chitchat } else { Kind::Foca };
        let mut encryptor = Encryptor::starting_at(&keys(), NAME, &member(1, boot), first);
        let mut decryptor = Decryptor::new(&keys(), NAME);
        let mut datagram = vec![7; 9];
        for payload in payloads {
            encryptor.encrypt(kind, &payload, &mut datagram).unwrap();
            prop_assert_eq!(datagram.len(), payload.len() + OVERHEAD_BYTES);
            let decrypted = decryptor.decrypt(&datagram, some_instant()).unwrap();
            prop_assert_eq!(decrypted, Decrypted { kind, sender: encryptor.sender(), payload: &payload });
        }
    }

    #[test]
    fn a_datagram_with_a_flipped_bit_is_refused(
        payload in prop::collection::vec(any::<u8>(), 0..100),
        place in any::<prop::sample::Index>(),
        known in any::<bool>(),
    ) {
        let mut encryptor = encryptor(1, 1);
        let mut decryptor = Decryptor::new(&keys(), NAME);
        if known {
            decrypt(&mut decryptor, &encrypted(&mut encryptor, b"before")).unwrap();
        }

        let mut datagram = encrypted(&mut encryptor, &payload);
        let bit = place.index(datagram.len() * 8);
        datagram[bit / 8] ^= 1 << (bit % 8);
        prop_assert!(decrypt(&mut decryptor, &datagram).is_err());

        datagram[bit / 8] ^= 1 << (bit % 8);
        prop_assert_eq!(decrypt(&mut decryptor, &datagram), Ok(payload));
    }

    #[test]
    fn random_bytes_are_refused_without_panic(bytes in prop::collection::vec(any::<u8>(), 0..200), like_ours in any::<bool>()) {
        let mut decryptor = Decryptor::new(&keys(), NAME);
        let mut bytes = bytes;
        if like_ours && bytes.len() > 3 {
            let ours = encrypted(&mut encryptor(1, 1), b"");
            bytes[..3].copy_from_slice(&ours[..3]);
        }
        prop_assert!(decrypt(&mut decryptor, &bytes).is_err());
        prop_assert_eq!(decryptor.senders(), 0);
    }

    #[test]
    fn reordered_datagrams_are_accepted_once_each(order in Just((0..200usize).collect::<Vec<_>>()).prop_shuffle()) {
        let mut encryptor = encryptor(1, 1);
        let datagrams: Vec<_> = (0..200u8).map(|number| encrypted(&mut encryptor, &[number])).collect();
        let mut decryptor = Decryptor::new(&keys(), NAME);
        for number in order {
            prop_assert_eq!(decrypt(&mut decryptor, &datagrams[number]), Ok(vec![number as u8]));
            prop_assert_eq!(decrypt(&mut decryptor, &datagrams[number]), Err(DecryptError::Replayed(encryptor.sender())));
        }
    }
}

#[test]
fn a_datagram_older_than_the_replay_window_is_refused() {
    let mut encryptor = encryptor(1, 1);
    let first = encrypted(&mut encryptor, b"first");
    let second = encrypted(&mut encryptor, b"second");
    let mut decryptor = Decryptor::new(&keys(), NAME);

    for _ in 2..REPLAY_WINDOW {
        encrypted(&mut encryptor, b"lost");
    }

    let newest = encrypted(&mut encryptor, b"newest");
    assert_eq!(decrypt(&mut decryptor, &newest), Ok(b"newest".to_vec()));
    assert_eq!(decrypt(&mut decryptor, &first), Err(DecryptError::TooOld(encryptor.sender())));
    assert_eq!(decrypt(&mut decryptor, &second), Ok(b"second".to_vec()));
}

#[test]
fn datagrams_of_two_processes_of_one_node_are_accepted() {
    let mut old = encryptor(1, 10);
    let mut new = encryptor(1, 11);
    let mut decryptor = Decryptor::new(&keys(), NAME);
    assert!(decrypt(&mut decryptor, &encrypted(&mut old, b"a")).is_ok());

    let forged_process = {
        let mut datagram = encrypted(&mut old, b"b");
        datagram[18] = 99;
        datagram
    };
    assert_eq!(decrypt(&mut decryptor, &forged_process), Err(DecryptError::Forged));
    assert_eq!(decrypt(&mut decryptor, &encrypted(&mut new, b"c")), Ok(b"c".to_vec()));

    let original = encrypted(&mut old, b"d");
    assert_eq!(
        decrypt(&mut decryptor, &original),
        Ok(b"d".to_vec()),
        "a duplicate process does not silence the original"
    );
    assert_eq!(decrypt(&mut decryptor, &original), Err(DecryptError::Replayed(old.sender())));
    assert_eq!(decryptor.senders(), 2);
}

#[test]
fn a_silent_sender_is_removed() {
    let now = some_instant();
    let mut decryptor = Decryptor::new(&keys(), NAME);
    let datagram = encrypted(&mut encryptor(1, 10), b"a");
    assert!(decryptor.decrypt(&datagram, now).is_ok());
    let almost = now + SENDER_SILENCE_MAX - Duration::from_secs(1);
    assert_eq!(decryptor.decrypt(&datagram, almost).unwrap_err().label(), "replayed");
    assert!(decryptor.decrypt(&datagram, now + SENDER_SILENCE_MAX).is_ok());
}

#[test]
fn another_key_or_cluster_and_own_datagrams_are_refused() {
    let datagram = encrypted(&mut encryptor(1, 1), b"secret words");
    let other_key = ClusterKeys::only(key(2));
    let refused = decrypt(&mut Decryptor::new(&other_key, NAME), &datagram).unwrap_err();
    assert!(matches!(refused, DecryptError::Key(_) | DecryptError::Forged), "{refused}");
    let refused = decrypt(&mut Decryptor::new(&keys(), "green"), &datagram).unwrap_err();
    assert!(matches!(refused, DecryptError::Key(_) | DecryptError::Forged), "{refused}");
    let mut own = Decryptor::new(&keys(), NAME).refusing(&member(1, 1));
    assert_eq!(decrypt(&mut own, &datagram), Err(DecryptError::Own));
    assert!(!datagram.windows(6).any(|window| window == b"secret"), "the payload is not encrypted");
}

#[test]
fn refused_datagrams_are_counted_by_reason() {
    let good = encrypted(&mut encryptor(1, 1), b"");
    let changed = |place: usize, byte: u8| {
        let mut datagram = good.clone();
        datagram[place] = byte;
        datagram
    };

    let mut decryptor = Decryptor::new(&keys(), NAME);
    assert_eq!(decrypt(&mut decryptor, &good[..OVERHEAD_BYTES - 1]), Err(DecryptError::TooShort(OVERHEAD_BYTES - 1)));
    let long = vec![1; DATAGRAM_BYTES_MAX + 1];
    assert_eq!(decrypt(&mut decryptor, &long), Err(DecryptError::TooLong(DATAGRAM_BYTES_MAX + 1)));
    assert_eq!(decrypt(&mut decryptor, &changed(0, 2)), Err(DecryptError::Version(2)));
    assert_eq!(decrypt(&mut decryptor, &changed(1, 0)), Err(DecryptError::Kind(0)));
    assert_eq!(decrypt(&mut decryptor, &changed(2, !good[2])), Err(DecryptError::Key(!good[2])));
    assert_eq!(decrypt(&mut decryptor, &changed(26, 9)), Err(DecryptError::Forged));
    assert_eq!(decrypt(&mut decryptor, &good), Ok(Vec::new()));
    assert_eq!(decrypt(&mut decryptor, &good).unwrap_err().label(), "replayed");

    let counts = decryptor.counts();
    assert_eq!(counts.decrypted, 1);
    let labels: Vec<_> = counts.refused.iter().map(|(label, count)| (*label, *count)).collect();
    let expected = ["forged", "key", "kind", "replayed", "too_long", "too_short", "version"].map(|label| (label, 1));
    assert_eq!(labels, expected);
}

#[test]
fn keys_are_rotated_without_an_interruption() {
    let old = key(1);
    let new = key(2);
    let steps = [
        ClusterKeys::only(old.clone()),
        ClusterKeys { primary: old.clone(), secondary: Some(new.clone()) },
        ClusterKeys { primary: new.clone(), secondary: Some(old) },
        ClusterKeys::only(new),
    ];

    for (behind, ahead) in steps.iter().zip(&steps[1..]) {
        for (sender, receiver) in [(behind, ahead), (ahead, behind), (ahead, ahead)] {
            let mut encryptor = Encryptor::starting_at(sender, NAME, &member(1, 1), 0);
            assert_eq!(
                decrypt(&mut Decryptor::new(receiver, NAME), &encrypted(&mut encryptor, b"x")),
                Ok(b"x".to_vec())
            );
        }
    }

    let first = encrypted(&mut Encryptor::starting_at(&steps[0], NAME, &member(1, 1), 0), b"x");
    assert!(decrypt(&mut Decryptor::new(&steps[3], NAME), &first).is_err());
}

#[test]
fn two_keys_with_the_same_id_are_both_tried() {
    let id = |key: &ClusterKey| GossipKey::new(key, NAME).id;
    let first = key(1);
    let twin = (2..=u8::MAX)
        .flat_map(|number| (0..=u8::MAX).map(move |other| (number, other)))
        .map(|(number, other)| ClusterKey::from_bytes(std::array::from_fn(|index| [number, other][index % 2])))
        .find(|key| id(key) == id(&first))
        .expect("one in 256 has the same id");

    let both = ClusterKeys { primary: first.clone(), secondary: Some(twin.clone()) };
    let mut decryptor = Decryptor::new(&both, NAME);
    for (node, key) in [(1, first), (2, twin)] {
        let mut encryptor = Encryptor::starting_at(&ClusterKeys::only(key), NAME, &member(node, 1), 0);
        assert!(decrypt(&mut decryptor, &encrypted(&mut encryptor, b"a")).is_ok());
        assert!(decrypt(&mut decryptor, &encrypted(&mut encryptor, b"b")).is_ok());
    }
}

#[test]
fn remembered_senders_are_limited() {
    let now = some_instant();
    let mut decryptor = Decryptor::new(&keys(), NAME);
    for node in 0..SENDERS_MAX + 5 {
        let at = now + Duration::from_millis(node as u64);
        assert!(decryptor.decrypt(&encrypted(&mut encryptor(node, 1), b""), at).is_ok());
    }
    assert_eq!(decryptor.senders(), SENDERS_MAX);

    // The five senders that were silent for longest have been removed: replays of their datagrams are accepted again,
    // replays of the others are not.
    assert!(decrypt(&mut decryptor, &encrypted(&mut encryptor(SENDERS_MAX + 4, 1), b"")).is_err());
    assert!(decrypt(&mut decryptor, &encrypted(&mut encryptor(0, 1), b"")).is_ok());
}

#[test]
fn a_flood_of_unknown_senders_does_not_affect_others() {
    let now = some_instant();
    let mut known = encryptor(1, 1);
    let mut decryptor = Decryptor::new(&keys(), NAME);
    assert!(decryptor.decrypt(&encrypted(&mut known, b""), now).is_ok());

    let mut forged = encrypted(&mut encryptor(2, 1), b"");
    let mut forge = |number: u64| {
        forged[3..11].copy_from_slice(&number.to_be_bytes());
        forged.clone()
    };
    for number in 1..u64::from(UNKNOWN_SENDERS_PER_SECOND_MAX) {
        assert_eq!(decryptor.decrypt(&forge(number), now), Err(DecryptError::Forged));
    }
    assert_eq!(decryptor.decrypt(&forge(0), now), Err(DecryptError::Busy));
    assert!(decryptor.decrypt(&encrypted(&mut known, b""), now).is_ok());
    assert_eq!(decryptor.senders(), 1);

    let later = now + Duration::from_secs(1);
    assert!(decryptor.decrypt(&encrypted(&mut encryptor(3, 1), b""), later).is_ok());
}

#[test]
fn too_large_payloads_and_exhausted_counters_are_refused() {
    let limit = DATAGRAM_BYTES_MAX - OVERHEAD_BYTES;
    let mut datagram = Vec::new();
    let too_large = encryptor(1, 1).encrypt(Kind::Chitchat, &vec![0; limit + 1], &mut datagram);
    assert_eq!(too_large, Err(EncryptError::TooLarge { bytes: limit + 1, limit }));
    assert!(datagram.is_empty());
    assert_eq!(encryptor(1, 1).encrypt(Kind::Chitchat, &vec![0; limit], &mut datagram), Ok(()));
    let mut last = Encryptor::starting_at(&keys(), NAME, &member(1, 1), u64::MAX);
    assert_eq!(last.encrypt(Kind::Foca, b"", &mut datagram), Err(EncryptError::Exhausted));
    assert!(datagram.is_empty());
}

#[test]
fn two_encryptors_of_one_process_start_at_different_counters() {
    let counter = || {
        let mut encryptor = Encryptor::new(&keys(), NAME, &member(1, 1)).unwrap();
        u64::from_be_bytes(encrypted(&mut encryptor, b"")[19..27].try_into().unwrap())
    };
    let counters: std::collections::BTreeSet<u64> = (0..4).map(|_| counter()).collect();
    assert_eq!(counters.len(), 4);
    assert!(counters.iter().all(|counter| *counter < 1 << 63));
}
