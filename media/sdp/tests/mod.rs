//! Tests of SDP negotiation.

mod answers;
mod fixtures;
mod hostile_input;
mod large_offers;
mod offers;
mod resume;
mod section_model;
