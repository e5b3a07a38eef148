//! Probation of a simulcast layer that its publisher has dropped. A publisher whose line barely carries a layer starts it again and
//! again for a second or two, and each time the viewers' picture would freeze twice: for the key frame, and at the stop.

use std::time::{Duration, Instant};

/// Time for which a dropped layer has to flow before viewers get it again. It doubles with each further drop.
const LENGTH_MIN: Duration = Duration::from_secs(5);
const LENGTH_MAX: Duration = Duration::from_secs(80);
/// Time after a drop and its probation at which both are forgotten.
const MEMORY: Duration = Duration::from_secs(120);

/// State of a layer at one look.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Flow {
    /// Packets arrive.
    Running,
    /// No packets arrive, perhaps because nobody wants them.
    Stopped,
    /// The layer has just stopped although a viewer was receiving it, and other layers go on.
    Dropped,
}

/// The latest drop of one layer.
#[derive(Clone, Copy, Debug, Default)]
pub struct Probation(Option<Term>);

#[derive(Clone, Copy, Debug)]
struct Term {
    dropped_at: Instant,
    length: Duration,
    running_since: Option<Instant>,
    /// Whether the layer has run for `length` since it last stopped.
    is_served: bool,
}

impl Probation {
    /// Records the state of the layer. Any number of viewers may report the same one.
    pub fn observe(&mut self, flow: Flow, now: Instant) {
        self.0.take_if(|term| now >= term.dropped_at + term.length + MEMORY);
        let Some(term) = &mut self.0 else {
            self.0 = (flow == Flow::Dropped).then(|| Term::new(LENGTH_MIN, now));
            return;
        };

        match flow {
            Flow::Running => term.is_served = now >= *term.running_since.get_or_insert(now) + term.length,
            Flow::Dropped if term.is_served => *term = Term::new((term.length * 2).min(LENGTH_MAX), now),
            // A layer that has proved itself may pause for dynacast.
            Flow::Stopped if term.is_served => {}
            Flow::Dropped | Flow::Stopped => term.running_since = None,
        }
    }

    /// Whether viewers should stay on a lower layer.
    #[must_use]
    pub fn is_running(&self) -> bool {
        self.0.is_some_and(|term| !term.is_served)
    }
}

impl Term {
    fn new(length: Duration, now: Instant) -> Self {
        Self { dropped_at: now, length, running_since: None, is_served: false }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    struct Layer(Probation, Instant);

    impl Layer {
        fn new() -> Self {
            Self(Probation::default(), crate::downtrack::testing::start())
        }

        /// Looks at the layer once a second. Returns the number of looks at which it was on probation.
        fn run(&mut self, flow: Flow, seconds: usize) -> usize {
            let look = |_: &usize| {
                self.1 += Duration::from_secs(1);
                self.0.observe(flow, self.1);
                self.0.is_running()
            };
            (0..seconds).filter(look).count()
        }
    }

    #[test]
    fn layer_that_nobody_wanted_has_no_probation() {
        let mut layer = Layer::new();
        layer.run(Flow::Stopped, 10);
        assert_eq!(layer.run(Flow::Running, 10), 0);
    }

    #[test]
    fn probation_doubles_with_each_drop_until_it_is_forgotten() {
        let mut layer = Layer::new();
        for length in [5, 10, 20, 40, 80, 80] {
            layer.run(Flow::Dropped, 2);
            assert_eq!(layer.run(Flow::Running, 100), length);
        }

        layer.run(Flow::Running, 100);
        layer.run(Flow::Dropped, 1);
        assert_eq!(layer.run(Flow::Running, 100), 5);
    }

    #[test]
    fn short_attempts_do_not_add_up() {
        let mut layer = Layer::new();
        layer.run(Flow::Dropped, 1);
        for _ in 0..10 {
            assert_eq!(layer.run(Flow::Running, 4), 4);
            layer.run(Flow::Stopped, 1);
        }
    }

    #[test]
    fn served_probation_does_not_return_after_a_pause() {
        let mut layer = Layer::new();
        layer.run(Flow::Dropped, 1);
        layer.run(Flow::Running, 10);
        layer.run(Flow::Stopped, 10);
        assert_eq!(layer.run(Flow::Running, 10), 0);
    }
}
