//! `starling-chaos cameras`: a class in which everybody has a camera, for a browser to join. Its bots receive
//! nothing, so that hundreds of them fit beside the browser.
#![expect(clippy::disallowed_methods, reason = "the main thread only paces the joins")]

use clap::Args;
use starling_chaos::bot::{BotOptions, BotPool, Clock, LoadBalancer, MediaKind};
use std::error::Error;
use std::io::Read as _;
use std::sync::Arc;
use std::time::Duration;

/// Time between two joins.
const JOIN_INTERVAL: Duration = Duration::from_millis(50);
/// Longer than a test, so that the bots do not chat.
const CHAT_INTERVAL: Duration = Duration::from_secs(1_000_000);

#[derive(Args)]
pub(crate) struct Cameras {
    /// Nodes in development mode, as `ws://HOST:PORT`, separated by commas.
    #[arg(long, value_delimiter = ',', required = true)]
    url: Vec<String>,
    /// Name of the room.
    #[arg(long)]
    room: String,
    /// Number of participants.
    #[arg(long)]
    people: usize,
    /// Number of participants who also send sound.
    #[arg(long, default_value_t = 0)]
    microphones: usize,
}

pub(crate) fn run(arguments: &Cameras) -> Result<(), Box<dyn Error>> {
    let nodes = LoadBalancer::new(arguments.url.iter().map(|url| (url.clone(), url.clone())));
    let mut bots = BotPool::start(Clock::start(), Arc::new(nodes))?;
    bots.skip_subscriptions();
    bots.skip_updates_above(0);
    bots.set_chat_interval(CHAT_INTERVAL);

    for number in 1..=arguments.people {
        bots.join(BotOptions {
            identity: format!("pupil-{number}"),
            room: arguments.room.clone(),
            tracks: if number <= arguments.microphones {
                &[MediaKind::Audio, MediaKind::Video]
            } else {
                &[MediaKind::Video]
            },
            is_migratable: true,
        });
        std::thread::sleep(JOIN_INTERVAL);
    }

    std::io::stdin().read_to_end(&mut Vec::new())?;
    Ok(())
}
