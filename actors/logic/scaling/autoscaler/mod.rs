//! The decisions of `starling autoscale`: from the advice of some nodes to drains and calls of the operator's command.
//!
//! The caller requests the advice once in each interval, passes it as [`Input::Advice`], performs the returned
//! [`Effect`]s, and passes their results when they arrive. Nothing is stored: a restarted autoscaler recognises its drain
//! by a mark that the draining node keeps.

mod growth;
mod io;
mod removal;
mod round;

pub use io::{Call, DrainState, Effect, Input, Options, Report};

use crate::advice::Advice;
use growth::Growth;
use io::Output;
use removal::Removals;
use round::Round;
use starling_cluster_types::member::NodeId;
use std::collections::BTreeMap;
use std::time::Instant;

/// Grows pools at once, and removes one drained node at a time.
#[derive(Debug)]
pub struct Autoscaler {
    options: Options,
    /// The node that answered last at each URL. It is never removed, or the advice would go with it.
    sources: BTreeMap<usize, NodeId>,
    growth: BTreeMap<String, Growth>,
    removals: Removals,
    output: Output,
}

impl Autoscaler {
    /// An autoscaler that has seen no advice yet.
    #[must_use]
    pub fn new(options: Options) -> Self {
        Self {
            options,
            sources: BTreeMap::new(),
            growth: BTreeMap::new(),
            removals: Removals::default(),
            output: Output::default(),
        }
    }

    /// Handles one input.
    pub fn handle(&mut self, input: Input, now: Instant) -> Vec<Effect> {
        let options = &self.options;
        let output = &mut self.output;
        match input {
            Input::Advice(answers) => self.advise(answers, now),
            Input::Drain { node, result } => self.removals.drain_answered(&node, result, options, output, now),
            Input::Called { call: Call::Grow { pool, count, .. }, result } => {
                self.growth.entry(pool.clone()).or_default().called(&pool, count, result, options, output, now);
            }
            Input::Called { call: Call::Remove { pool, .. }, result } => {
                self.removals.called(result, output, now);
                // A `grow` during the removal has counted the machine that is now gone.
                self.growth.entry(pool).or_default().repeat_at_once();
            }
        }

        self.output.take()
    }

    fn advise(&mut self, answers: Vec<Result<Advice, String>>, now: Instant) {
        let mut received = Vec::new();
        for (source, answer) in answers.into_iter().enumerate() {
            let topic = format!("source {source}");
            match answer {
                Ok(advice) if advice.pools.is_empty() => {
                    let text = format!("{} gives no advice: its configuration has no scaling.pools", advice.node_id);
                    self.output.problem_once(&topic, text);
                    self.sources.insert(source, advice.node_id);
                }
                Ok(advice) => {
                    self.output.clear(&topic);
                    self.sources.insert(source, advice.node_id.clone());
                    received.push(advice);
                }
                Err(error) => self.output.problem_once(&topic, format!("no advice: {error}")),
            }
        }

        let Some(round) = Round::of(received, self.sources.values().cloned().collect()) else { return };
        round.report(&mut self.output);
        self.removals.advise(&round, &self.options, &mut self.output, now);
        self.growth.retain(|name, _| round.pool(name).is_some());

        for pool in &round.pools {
            let growth = self.growth.entry(pool.name.clone()).or_default();
            growth.advise(pool, &self.removals.returning(), &self.options, &mut self.output, now);
        }
    }
}
