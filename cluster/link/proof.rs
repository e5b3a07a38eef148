//! Proof of the cluster key, bound to one TLS session and one direction. A relayed proof is invalid, because the relay
//! has a TLS session of its own. Pure.

use crate::key::{ClusterKey, ClusterKeys};
use aws_lc_rs::{constant_time, hkdf, hmac};

/// Bytes of the secret that TLS exports for the proof.
pub(crate) const EXPORTED_BYTES: usize = 32;
/// TLS exporter label of that secret.
pub(crate) const EXPORT_LABEL: &[u8] = b"EXPORTER-starling-link-proof";
/// TLS exporter label of the link's number.
pub(crate) const NUMBER_LABEL: &[u8] = b"EXPORTER-starling-link-number";
/// Length of one proof, bytes.
pub(crate) const PROOF_BYTES: usize = 32;
/// Length of the dialling side's proofs, bytes: one for each of its two keys, because the other side may accept only
/// one of them.
pub(crate) const DIALLER_BYTES: usize = 2 * PROOF_BYTES;

/// The side that makes a proof.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Side {
    Dialler = 1,
    Acceptor = 2,
}

/// The exported secret of one TLS session, the same at both ends.
pub(crate) type Exported = [u8; EXPORTED_BYTES];

/// The proofs that the dialling side sends first.
pub(crate) fn dialler_proofs(keys: &ClusterKeys, exported: &Exported) -> [u8; DIALLER_BYTES] {
    let secondary = keys.secondary.as_ref().unwrap_or(&keys.primary);
    let mut proofs = [0; DIALLER_BYTES];
    proofs[..PROOF_BYTES].copy_from_slice(&prove(&keys.primary, Side::Dialler, exported));
    proofs[PROOF_BYTES..].copy_from_slice(&prove(secondary, Side::Dialler, exported));
    proofs
}

/// Verifies the dialling side's proofs. Returns the accepting side's proof under the common key, or `None` without a
/// common key.
pub(crate) fn acceptor_proof(
    keys: &ClusterKeys,
    exported: &Exported,
    proofs: &[u8; DIALLER_BYTES],
) -> Option<[u8; PROOF_BYTES]> {
    let shared = accepted_keys(keys).find(|key| {
        let expected = prove(key, Side::Dialler, exported);
        proofs.as_chunks::<PROOF_BYTES>().0.iter().any(|proof| is_equal(proof, &expected))
    })?;
    Some(prove(shared, Side::Acceptor, exported))
}

/// Verifies the accepting side's proof.
pub(crate) fn is_valid_acceptor_proof(keys: &ClusterKeys, exported: &Exported, proof: &[u8; PROOF_BYTES]) -> bool {
    accepted_keys(keys).any(|key| is_equal(proof, &prove(key, Side::Acceptor, exported)))
}

fn accepted_keys(keys: &ClusterKeys) -> impl Iterator<Item = &ClusterKey> {
    std::iter::once(&keys.primary).chain(&keys.secondary)
}

fn is_equal(left: &[u8], right: &[u8]) -> bool {
    constant_time::verify_slices_are_equal(left, right).is_ok()
}

fn prove(key: &ClusterKey, side: Side, exported: &Exported) -> [u8; PROOF_BYTES] {
    let mut derived = [0; PROOF_BYTES];
    hkdf::Salt::new(hkdf::HKDF_SHA256, b"starling")
        .extract(key.bytes())
        .expand(&[b"link proof"], hkdf::HKDF_SHA256)
        .and_then(|expanded| expanded.fill(&mut derived))
        .expect("HKDF can always expand to one hash length");

    let mut context = hmac::Context::with_key(&hmac::Key::new(hmac::HMAC_SHA256, &derived));
    context.update(exported);
    context.update(&[side as u8]);

    let mut proof = [0; PROOF_BYTES];
    proof.copy_from_slice(context.sign().as_ref());
    proof
}

#[cfg(test)]
mod tests {
    use super::*;

    fn keys(primary: u8, secondary: Option<u8>) -> ClusterKeys {
        let key = |byte| ClusterKey::from_bytes([byte; 32]);
        ClusterKeys { primary: key(primary), secondary: secondary.map(key) }
    }

    /// Runs both directions. The results are true if the acceptor accepts the dialler's proofs, and if the dialler
    /// accepts the acceptor's.
    fn prove_both(dialling: &ClusterKeys, accepting: &ClusterKeys) -> (bool, bool) {
        let exported = [7; EXPORTED_BYTES];
        let answer = acceptor_proof(accepting, &exported, &dialler_proofs(dialling, &exported));
        (answer.is_some(), answer.is_some_and(|answer| is_valid_acceptor_proof(dialling, &exported, &answer)))
    }

    #[test]
    fn nodes_accept_each_other_in_every_step_of_a_rotation() {
        for (left, right) in [
            (keys(1, None), keys(1, None)),
            (keys(1, None), keys(1, Some(2))),
            (keys(1, Some(2)), keys(2, Some(1))),
            (keys(2, Some(1)), keys(2, None)),
        ] {
            assert_eq!(prove_both(&left, &right), (true, true));
            assert_eq!(prove_both(&right, &left), (true, true));
        }
    }

    #[test]
    fn a_proof_of_another_key_is_refused() {
        assert_eq!(prove_both(&keys(1, None), &keys(2, None)), (false, false));
        assert_eq!(prove_both(&keys(1, Some(3)), &keys(2, Some(4))), (false, false));
    }

    #[test]
    fn a_proof_of_another_session_or_direction_is_refused() {
        let keys = keys(1, None);
        let proofs = dialler_proofs(&keys, &[7; EXPORTED_BYTES]);
        assert!(acceptor_proof(&keys, &[8; EXPORTED_BYTES], &proofs).is_none());
        let reflected = proofs[..PROOF_BYTES].try_into().expect("one proof");
        assert!(!is_valid_acceptor_proof(&keys, &[7; EXPORTED_BYTES], &reflected));
    }
}
