//! Inputs and effects of the autoscaler.

use crate::advice::Advice;
use starling_cluster_types::member::{NodeId, Role};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

/// The flags of `starling autoscale` that affect decisions.
#[derive(Clone, Copy, Debug)]
pub struct Options {
    /// Time between two requests for the advice. Retries and pauses are multiples of it.
    pub interval: Duration,
    /// Time after which a machine that has not joined, or a removed node that has not left, is reported.
    pub join_timeout: Duration,
    /// Period in which machines are billed. A removal starts only shortly before its end.
    pub billing_period: Option<Duration>,
    /// Report what would be done, and change nothing.
    pub is_dry_run: bool,
}

/// Something that has happened.
#[derive(Clone, Debug, PartialEq)]
pub enum Input {
    /// The answer or error of each URL, always in the same order.
    Advice(Vec<Result<Advice, String>>),
    /// Result of [`Effect::Drain`], [`Effect::InspectDrain`] or [`Effect::Undrain`].
    Drain {
        /// The node.
        node: NodeId,
        /// State of its drain, or why it is unknown.
        result: Result<DrainState, String>,
    },
    /// Result of [`Effect::Call`].
    Called {
        /// The call.
        call: Call,
        /// Why it failed.
        result: Result<(), String>,
    },
}

/// State of a node's drain.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DrainState {
    /// The node does not drain.
    Serving,
    /// An operator drains the node, or it is stopping.
    Foreign,
    /// Rooms or data are moving to other nodes.
    Moving,
    /// Rooms or data cannot leave, for this reason.
    Late(String),
    /// Rooms and data are on other nodes.
    Drained,
}

/// Something to do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Drain the node, marked as a scale-in.
    Drain(NodeId),
    /// Request the state of its drain.
    InspectDrain(NodeId),
    /// Cancel its drain.
    Undrain(NodeId),
    /// Remove a dead node from the list of members. The result does not matter: the list drops it later anyway.
    Forget(NodeId),
    /// Run the operator's command.
    Call(Call),
    /// Tell the operator.
    Report(Report),
}

/// A call of the operator's command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Call {
    /// Have at least `count` machines in the pool.
    Grow {
        /// Name of the pool.
        pool: String,
        /// Roles of its nodes.
        roles: BTreeSet<Role>,
        /// Number of machines.
        count: u32,
    },
    /// Stop a drained node and end its machine.
    Remove {
        /// Name of the node's pool.
        pool: String,
        /// Roles of the node.
        roles: BTreeSet<Role>,
        /// The node.
        node: NodeId,
        /// Its IP address.
        address: String,
    },
}

impl Call {
    /// Arguments of the command.
    #[must_use]
    pub fn arguments(&self) -> Vec<String> {
        match self {
            Self::Grow { pool, count, .. } => vec!["grow".to_owned(), pool.clone(), count.to_string()],
            Self::Remove { node, .. } => vec!["remove".to_owned(), node.to_string()],
        }
    }
}

impl fmt::Display for Call {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.arguments().join(" "))
    }
}

/// A line for the operator.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Report {
    /// Whether something has failed.
    pub is_problem: bool,
    /// The line.
    pub text: String,
}

/// The effects of one input, and what has been reported about each topic.
#[derive(Debug, Default)]
pub(super) struct Output {
    effects: Vec<Effect>,
    reported: BTreeMap<String, String>,
}

impl Output {
    pub(super) fn push(&mut self, effect: Effect) {
        self.effects.push(effect);
    }

    pub(super) fn take(&mut self) -> Vec<Effect> {
        std::mem::take(&mut self.effects)
    }

    pub(super) fn note(&mut self, text: String) {
        self.push(Effect::Report(Report { is_problem: false, text }));
    }

    pub(super) fn problem(&mut self, text: String) {
        self.push(Effect::Report(Report { is_problem: true, text }));
    }

    /// Stores the state of a topic, and returns whether it has changed.
    pub(super) fn is_news(&mut self, topic: &str, state: &str) -> bool {
        self.reported.insert(topic.to_owned(), state.to_owned()).as_deref() != Some(state)
    }

    /// Reports a state unless it was the last one of its topic.
    pub(super) fn note_once(&mut self, topic: &str, text: String) {
        if self.is_news(topic, &text) {
            self.note(text);
        }
    }

    /// Reports a problem unless it was the last one of its topic.
    pub(super) fn problem_once(&mut self, topic: &str, text: String) {
        if self.is_news(topic, &text) {
            self.problem(text);
        }
    }

    pub(super) fn clear(&mut self, topic: &str) {
        self.reported.remove(topic);
    }
}
