//! Fields of the catalog that earlier versions lack.

use serde::{Deserialize, Serialize};
use std::hash::{Hash, Hasher};

/// A field whose default adds nothing to the hash of its entry. Nodes compare their catalogs by these hashes, so during an upgrade they
/// would otherwise find every entry different.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub(crate) struct Sparse<T>(pub T);

impl<T: Default + PartialEq + Hash> Hash for Sparse<T> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        if self.0 != T::default() {
            self.0.hash(state);
        }
    }
}
