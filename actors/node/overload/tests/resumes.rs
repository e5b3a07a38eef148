//! The queue of resumes.

use crate::overload::admission::WAIT_MAX;
use crate::overload::resumes::{RUNNING_MAX, Resumes};
use futures_util::future::join_all;
use starling_runtime::clock;
use tokio::time::sleep;

#[tokio::test(start_paused = true)]
async fn a_crowd_resumes_in_turns_until_its_clients_would_give_up() {
    let resumes = Resumes::default();
    let began = clock::now();
    let answer_time = WAIT_MAX * 2 / 5;
    let resume = async |_| {
        let _place = resumes.enter().await?;
        let waited = clock::now() - began;
        sleep(answer_time).await;
        Some(waited)
    };

    let waits = join_all((0..4 * RUNNING_MAX).map(resume)).await;
    let turns = [0, 1, 2].map(|turn| Some(answer_time * turn)).into_iter().chain([None]);
    assert_eq!(waits, turns.flat_map(|wait| [wait; RUNNING_MAX]).collect::<Vec<_>>());
}
