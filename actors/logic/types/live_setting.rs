//! Settings that change while the node runs.

use std::sync::{Arc, PoisonError, RwLock};

/// A setting that all of its clones share. A reload of the node's configuration replaces its value.
#[derive(Debug, Default)]
pub struct LiveSetting<T>(Arc<RwLock<Arc<T>>>);

impl<T> Clone for LiveSetting<T> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

impl<T> LiveSetting<T> {
    /// A setting with its first value.
    pub fn new(value: T) -> Self {
        Self(Arc::new(RwLock::new(Arc::new(value))))
    }

    /// The current value. Take it once for each decision, so that all parts of the decision see the same one.
    #[must_use]
    pub fn get(&self) -> Arc<T> {
        Arc::clone(&self.0.read().unwrap_or_else(PoisonError::into_inner))
    }

    /// Replaces the value.
    pub fn set(&self, value: T) {
        *self.0.write().unwrap_or_else(PoisonError::into_inner) = Arc::new(value);
    }

    /// Changes parts of the value.
    pub fn change(&self, change: impl FnOnce(&mut T))
    where
        T: Clone,
    {
        change(Arc::make_mut(&mut self.0.write().unwrap_or_else(PoisonError::into_inner)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clones_see_a_new_value_and_readers_keep_theirs() {
        let setting = LiveSetting::new(vec![1]);
        let clone = setting.clone();
        let read = setting.get();
        setting.change(|value| value.push(2));
        assert_eq!((&*read, &*clone.get()), (&vec![1], &vec![1, 2]));
        clone.set(vec![]);
        assert!(setting.get().is_empty());
    }
}
