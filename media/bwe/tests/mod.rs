//! Tests of bandwidth estimation, allocation, probing and pacing in virtual time.

mod estimator;
mod goals;
mod line;
mod meeting;
mod receiver;
mod source;
