//! Stories of faults, with whole nodes in virtual time. `STARLING_TEST_LOG=info` prints the nodes' log, and `STARLING_TEST_SEED`
//! chooses another order of threads and packets.
#![cfg(test)]

mod calls;
mod command;
mod membership;
mod phone;
mod rooms;
mod site;
mod telephone;
mod unusable_nodes;
mod webhooks;
