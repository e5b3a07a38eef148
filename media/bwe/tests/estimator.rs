//! Tests of the estimator alone.

use crate::bwe::{BandwidthEstimator, ESTIMATE_MIN_BPS, ESTIMATE_START_BPS};
use std::time::Duration;

#[test]
fn report_loss_reduces_the_estimate_only_if_heavy() {
    let start = crate::downtrack::testing::start();
    let mut bwe = BandwidthEstimator::new(start);
    for second in 0..10 {
        bwe.on_report_loss(0.05, start + Duration::from_secs(second));
    }
    assert_eq!(bwe.estimate_bps(), ESTIMATE_START_BPS);
    bwe.on_report_loss(0.5, start + Duration::from_secs(11));
    assert_eq!(bwe.estimate_bps(), 750_000);
}

#[test]
fn remb_limits_the_estimate_until_the_receiver_stops_repeating_it() {
    let start = crate::downtrack::testing::start();
    let mut bwe = BandwidthEstimator::new(start);
    bwe.on_remb(200_000, start);
    bwe.on_remb(300_000, start + Duration::from_secs(5));
    bwe.expire_remb(start + Duration::from_secs(13));
    assert_eq!(bwe.estimate_bps(), 300_000);
    bwe.expire_remb(start + Duration::from_secs(14));
    assert_eq!(bwe.estimate_bps(), ESTIMATE_START_BPS);
}

#[test]
fn forged_feedback_does_not_panic() {
    let start = crate::downtrack::testing::start();
    let mut bwe = BandwidthEstimator::new(start);
    bwe.on_feedback([(1, Some(5)), (2, None)], start);
    bwe.on_sent(7, 70_000, None, start);
    bwe.on_feedback([(7, Some(i64::MAX)), (7, Some(i64::MIN)), (9, None)], start);
    bwe.on_sent(8, 1000, None, start);
    bwe.on_feedback([(8, Some(i64::MIN))], start);
    assert!(bwe.estimate_bps() >= ESTIMATE_MIN_BPS);
}

#[test]
fn estimator_size_is_limited() {
    assert!(std::mem::size_of::<BandwidthEstimator>() <= 1280, "{}", std::mem::size_of::<BandwidthEstimator>());
}
