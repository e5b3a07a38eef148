//! Decides whether a bucket or a data directory belongs to this node's cluster. Each has a list of *marks*: hashes that only nodes of
//! its cluster can compute. Pure.

/// Marks in one list; the oldest go first.
const MARKS_MAX: usize = 16;
/// Beginning of the marks that come from a cluster key.
pub const KEY_MARK: &str = "key-";
/// Beginning of the entry that counts the adoptions. It is the first of a list.
const ADOPTIONS: &str = "adoptions-";
const CODE_LENGTH: usize = 8;

/// A node's claim to a bucket or a data directory.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Claimant {
    /// The marks that this node leaves.
    pub marks: Vec<String>,
    /// Further marks that it accepts, from the time before it had a cluster key.
    pub former_marks: Vec<String>,
    /// The codes of other clusters whose data the operator has given to this one.
    pub adopted: Vec<String>,
}

/// The data belong to another cluster.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "it belongs to another cluster, which has another cluster key or name. If this node is part of that cluster, give it that key and \
     name. For a test, use an empty place. If that cluster is gone for good, start once with --adopt {code}"
)]
pub struct ForeignData {
    /// The value for `cluster.adopt`. It names the owner and the number of adoptions, so it works once, even if this owner takes the data back.
    pub code: String,
}

impl Claimant {
    /// The marks to store in place of those that were found.
    ///
    /// # Errors
    /// [`ForeignData`] if none of them is this node's.
    pub fn claim(&self, found: &[String]) -> Result<Vec<String>, ForeignData> {
        let adoptions: Option<u32> = found.first().and_then(|first| first.strip_prefix(ADOPTIONS)?.parse().ok());
        let found = &found[usize::from(adoptions.is_some())..];
        let Some(latest) = found.last() else { return Ok(counted(adoptions, self.marks.clone())) };
        if !self.marks.iter().chain(&self.former_marks).any(|mark| found.contains(mark)) {
            let mut code: String = latest.rsplit('-').next().unwrap_or_default().chars().take(CODE_LENGTH).collect();
            code.extend(adoptions.map(|count| format!("-{count}")));
            if !self.adopted.contains(&code) {
                return Err(ForeignData { code });
            }
            return Ok(counted(Some(adoptions.unwrap_or(0).saturating_add(1)), self.marks.clone()));
        }

        // During a rotation, other nodes may have only an earlier key.
        let has_key = self.marks.iter().any(|mark| mark.starts_with(KEY_MARK));
        let kept = found.iter().filter(|mark| !has_key || mark.starts_with(KEY_MARK));
        let added = self.marks.iter().filter(|mark| !found.contains(mark));
        let mut marks: Vec<String> = kept.chain(added).cloned().collect();
        marks.drain(..marks.len().saturating_sub(MARKS_MAX));
        Ok(counted(adoptions, marks))
    }
}

fn counted(adoptions: Option<u32>, marks: Vec<String>) -> Vec<String> {
    adoptions.map(|count| format!("{ADOPTIONS}{count}")).into_iter().chain(marks).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn list(text: &str) -> Vec<String> {
        text.split_whitespace().map(str::to_owned).collect()
    }

    fn node(marks: &str) -> Claimant {
        Claimant { marks: list(marks), ..Claimant::default() }
    }

    #[test]
    fn data_follow_a_rotation_of_the_key() {
        let mut found = Vec::new();
        for marks in ["key-old", "key-old key-new", "key-old", "key-new key-old", "key-new"] {
            found = node(marks).claim(&found).unwrap();
        }
        assert_eq!(found, list("key-old key-new"));
    }

    #[test]
    fn code_adopts_the_data_of_one_cluster_only() {
        let live = list("key-0123456789");
        assert_eq!(node("key-staging").claim(&live), Err(ForeignData { code: "01234567".into() }));
        assert!(node("").claim(&live).is_err(), "a node without a key");

        let successor = Claimant { adopted: list("01234567"), ..node("key-abcdefghij") };
        let adopted = successor.claim(&live).unwrap();
        assert_eq!(adopted, list("adoptions-1 key-abcdefghij"));
        assert!(Claimant { marks: list("key-staging"), ..successor }.claim(&adopted).is_err());
    }

    #[test]
    fn code_does_not_work_again_after_the_owner_has_taken_its_data_back() {
        let staging = Claimant { adopted: list("live"), ..node("key-staging") };
        let live = Claimant { adopted: list("staging-1"), ..node("key-live") };
        let taken = staging.claim(&list("key-live")).unwrap();
        let returned = live.claim(&taken).unwrap();
        assert_eq!(staging.claim(&returned), Err(ForeignData { code: "live-2".into() }));
        assert_eq!(live.claim(&returned), Ok(returned));
    }

    #[test]
    fn single_node_keeps_its_data_when_it_gets_a_key() {
        let single = node("folder-a api-b").claim(&[]).unwrap();
        let grown = Claimant { former_marks: list("folder-a"), ..node("key-c") }.claim(&single).unwrap();
        assert_eq!(grown, list("key-c"));
    }
}
