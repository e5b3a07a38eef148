//! Several generators in one test. The leader has the plan and the report; followers connect to it over TCP, and answer each line of
//! JSON with one. No token and no secret passes: a follower has its own URLs, and proves that it has the API secret.

use crate::api::Access;
use crate::error::Error;
use crate::generator::{Generator, Share};
use crate::plan::Plan;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use starling_crowd::Sample;
use starling_protocol::token::sign_claims;
use std::net::SocketAddr;
use std::num::NonZero;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{sleep, timeout};

/// Time in which all generators have to be started.
const GATHER_TIME: Duration = Duration::from_secs(120);
/// Time limit for a follower's answer, and a shorter one for the first.
const ANSWER_TIME: Duration = Duration::from_secs(20);
const PROOF_TIME: Duration = Duration::from_secs(3);
/// Time between two attempts to reach the leader.
const RETRY_INTERVAL: Duration = Duration::from_millis(300);
const LINE_BYTES_MAX: u64 = 1 << 20;

/// Message of the leader.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Order {
    Start(Plan, Share),
    Resize(usize),
    /// With the URLs that the cluster names.
    Sample(Vec<String>),
    Leave,
}

/// Message of a follower: a sample, which is empty for other orders, or an error.
type Answer = Result<Sample, String>;

/// Connection between the leader and a follower.
#[derive(Debug)]
pub(crate) struct Link {
    stream: BufReader<TcpStream>,
    peer: String,
}

impl Link {
    fn new(stream: TcpStream, peer: String) -> Self {
        // Without the option, messages only wait a little.
        let _ = stream.set_nodelay(true);
        Self { stream: BufReader::new(stream), peer }
    }

    fn failed(&self, why: impl std::fmt::Display) -> Error {
        Error::Sharing(format!("{}: {why}", self.peer))
    }

    async fn send(&mut self, message: &impl Serialize) -> Result<(), Error> {
        let line = serde_json::to_string(message).map_err(|error| self.failed(error))? + "\n";
        let written = timeout(ANSWER_TIME, self.stream.write_all(line.as_bytes())).await;
        written.map_err(|_| self.failed("it reads no messages"))?.map_err(|error| self.failed(error))
    }

    async fn receive<T: DeserializeOwned>(&mut self, limit: Duration) -> Result<T, Error> {
        let mut line = Vec::new();
        let read = timeout(limit, (&mut self.stream).take(LINE_BYTES_MAX).read_until(b'\n', &mut line)).await;
        match read.map_err(|_| self.failed(format!("no message within {limit:?}")))? {
            Ok(0) => Err(self.failed("the connection was closed")),
            Ok(_) => serde_json::from_slice(&line).map_err(|_| self.failed("a message is not one of this version")),
            Err(error) => Err(self.failed(error)),
        }
    }

    async fn ask(&mut self, order: &Order) -> Result<Sample, Error> {
        self.send(order).await?;
        self.receive::<Answer>(ANSWER_TIME).await?.map_err(|error| self.failed(error))
    }

    async fn admit(&mut self, access: &Access) -> Result<(), Error> {
        let challenge: u64 = rand::random();
        self.send(&challenge).await?;
        let is_proven = self.receive::<String>(PROOF_TIME).await? == proof(access, challenge)?;
        self.send(&is_proven).await?;
        if is_proven { Ok(()) } else { Err(self.failed("it has another API secret")) }
    }
}

/// A signature that is not an access token.
fn proof(access: &Access, challenge: u64) -> Result<String, Error> {
    Ok(sign_claims(&serde_json::json!({ "load_test_challenge": challenge }), &access.key, &access.secret)?)
}

/// Sends an order to all followers, and returns the sum of their samples.
pub(crate) async fn ask_all(followers: &mut [Link], order: &Order) -> Result<Sample, Error> {
    let mut sum = Sample::default();
    for sample in futures_util::future::join_all(followers.iter_mut().map(|link| link.ask(order))).await {
        sum.add(&sample?);
    }
    Ok(sum)
}

/// Waits until the test has `count` generators, and sends the plan to the followers.
pub(crate) async fn gather(
    address: SocketAddr,
    count: NonZero<usize>,
    access: &Access,
    plan: &Plan,
    progress: &mut impl FnMut(&str),
) -> Result<Vec<Link>, Error> {
    let failed = |error| Error::Sharing(format!("cannot listen on {address}: {error}"));
    let listener = TcpListener::bind(address).await.map_err(failed)?;
    let mut followers = Vec::new();
    progress(&format!("waiting for the other generators on {}", listener.local_addr().map_err(failed)?));

    let all = async {
        while followers.len() + 1 < count.get() {
            let (stream, from) = listener.accept().await.map_err(failed)?;
            let mut link = Link::new(stream, format!("the generator at {from}"));
            match link.admit(access).await {
                Ok(()) => followers.push(link),
                Err(error) => progress(&format!("refused {error}")),
            }
        }
        Ok::<_, Error>(())
    };

    let gathered = timeout(GATHER_TIME, all).await;
    gathered.map_err(|_| {
        Error::Sharing(format!("{} of {count} generators started within {GATHER_TIME:?}", followers.len() + 1))
    })??;

    for (link, index) in followers.iter_mut().zip(1..) {
        link.ask(&Order::Start(plan.clone(), Share { index, count })).await?;
    }
    Ok(followers)
}

/// Generates a share of the people of the test that the generator at `leader` runs, until that ends or `stop` completes.
///
/// # Errors
/// [`Error`] if the leader cannot be reached or is lost, or this generator fails. Its people have left by then.
pub async fn follow(
    access: Access,
    leader: &str,
    threads: Option<usize>,
    stop: impl Future<Output = ()>,
) -> Result<(), Error> {
    let mut generator = None;
    let result = tokio::select! {
        result = obey(&access, leader, threads, &mut generator) => result,
        () = stop => Err(Error::Stopped),
    };
    if let Some(generator) = generator {
        generator.leave().await;
    }
    result
}

async fn connect(leader: &str) -> Result<Link, Error> {
    let mut cause = String::from("no answer");
    let attempts = async {
        loop {
            match TcpStream::connect(leader).await {
                Err(error) if error.kind() == std::io::ErrorKind::ConnectionRefused => cause = error.to_string(),
                result => break result.map_err(|error| error.to_string()),
            }
            sleep(RETRY_INTERVAL).await;
        }
    };

    let stream = timeout(GATHER_TIME, attempts).await.unwrap_or(Err(cause));
    let stream = stream.map_err(|why| Error::Sharing(format!("cannot connect to --follow {leader}: {why}")))?;
    Ok(Link::new(stream, format!("the leader at {leader}")))
}

async fn obey(
    access: &Access,
    leader: &str,
    threads: Option<usize>,
    generator: &mut Option<Generator>,
) -> Result<(), Error> {
    let mut link = connect(leader).await?;
    let challenge = link.receive(GATHER_TIME).await?;
    link.send(&proof(access, challenge)?).await?;
    if !link.receive::<bool>(ANSWER_TIME).await? {
        return Err(link.failed("it has another API secret"));
    }

    loop {
        let order = link.receive(if generator.is_some() { 2 * ANSWER_TIME } else { 2 * GATHER_TIME }).await?;
        let is_last = matches!(order, Order::Leave);
        let done = |()| Sample::default();
        let result = match (order, generator.as_mut()) {
            (Order::Start(plan, share), None) => Generator::start(access.clone(), plan, share, threads)
                .map(|started| *generator = Some(started))
                .map(done),
            (Order::Resize(people), Some(generator)) => generator.resize(people).map(done),
            (Order::Sample(named), Some(generator)) => {
                access.entrances.set_named(named);
                generator.sample().await
            }
            (Order::Leave, _) => {
                if let Some(generator) = generator.take() {
                    generator.leave().await;
                }
                Ok(Sample::default())
            }
            _ => Err(link.failed("its orders are out of sequence")),
        };
        link.send(&result.as_ref().map_err(ToString::to_string)).await?;

        if result.map(|_| is_last)? {
            return Ok(());
        }
    }
}
