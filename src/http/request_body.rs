//! Limits of time and memory for the bodies of all requests. Their sizes are limited by each route.

use axum::Router;
use axum::body::{Body, BodyDataStream, Bytes, HttpBody};
use axum::extract::Request;
use axum::http::{HeaderValue, StatusCode, Version, header};
use axum::response::Response;
use futures_util::{StreamExt, stream};
use hyper::body::Incoming;
use hyper::service::Service as _;
use hyper_util::service::TowerToHyperService;
use parking_lot::Mutex;
use starling_runtime::clock;
use std::convert::Infallible;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::timeout;

/// Time by which a body may fall behind [`BYTES_PER_SECOND_MIN`], and so its longest pause.
const DELAY_MAX: Duration = Duration::from_secs(30);
/// Slowest body. A limit for the whole body would end large uploads on thin links.
const BYTES_PER_SECOND_MIN: u32 = 1_000;
/// Handlers get a body in copies of at least this size. Each of hyper's frames, however short, would retain a read buffer.
const PIECE_BYTES_MIN: usize = 16 << 10;
/// Bytes of each body that need no share of [`MEMORY`], so that large bodies never delay ordinary requests.
const FREE_BYTES: usize = 64 << 10;
/// Time for which a body waits for memory.
const MEMORY_WAIT_MAX: Duration = Duration::from_secs(120);

/// Bytes of bodies that the handlers of this process may hold. Without a share, a body is not read, which slows its sender down.
static MEMORY: Semaphore = Semaphore::const_new(48 << 20);
/// Bodies that continue when [`MEMORY`] is used up. Otherwise incomplete bodies would wait for each other.
static OVERDRAFTS: Semaphore = Semaphore::const_new(4);

/// Reasons for which a body is not read to its end.
#[derive(Clone, Copy, Debug, thiserror::Error)]
enum BodyFailure {
    #[error("the body is too slow: it may pause for {DELAY_MAX:?}, and needs {BYTES_PER_SECOND_MIN} bytes per second")]
    TooSlow,
    #[error("the node is receiving too many large bodies, and this one has waited for {MEMORY_WAIT_MAX:?}")]
    NoMemory,
}

/// State of one request, which lasts until its response is ready and the handler has dropped the body.
#[derive(Debug, Default)]
struct Reception {
    failure: OnceLock<BodyFailure>,
    overdraft: OnceLock<SemaphorePermit<'static>>,
    /// `Some` once the body is complete. A handler that drops pieces then has joined or decoded them, so their shares stay here.
    retained: Mutex<Option<Vec<SemaphorePermit<'static>>>>,
}

/// Passes a request to the routes, with a body that keeps to the limits.
pub(super) fn serve(
    routes: &TowerToHyperService<Router>,
    request: Request<Incoming>,
) -> impl Future<Output = Result<Response, Infallible>> + use<> {
    let reception = Arc::new(Reception::default());
    let may_be_cut = request.version() <= Version::HTTP_11 && !request.body().is_end_stream();
    let response = routes.call(request.map(|body| limited(Body::new(body), &reception)));
    async move {
        let mut response = response.await?;
        // Hyper closes a connection whose body was not read. Without the header, the client would send its next request there.
        if may_be_cut && reception.retained.lock().is_none() && !response.status().is_informational() {
            response.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("close"));
        }
        Ok(match reception.failure.get() {
            Some(failure) => refusal(response, *failure),
            None => response,
        })
    }
}

fn limited(body: Body, reception: &Arc<Reception>) -> Body {
    if body.is_end_stream() {
        return body;
    }

    let reader = Reader {
        frames: body.into_data_stream(),
        has_ended: false,
        received: 0,
        time_left: DELAY_MAX,
        reception: Arc::clone(reception),
    };

    let pieces = stream::try_unfold(reader, |mut reader| async move {
        let piece = reader.next_piece().await?;
        Ok::<_, axum::Error>(piece.map(|piece| (piece, reader)))
    });
    Body::from_stream(pieces.fuse())
}

/// Replaces the handler's response, which can only report a broken body. Its headers stay, for pages of other sites.
fn refusal(mut response: Response, failure: BodyFailure) -> Response {
    *response.status_mut() = match failure {
        BodyFailure::TooSlow => StatusCode::REQUEST_TIMEOUT,
        BodyFailure::NoMemory => StatusCode::SERVICE_UNAVAILABLE,
    };
    *response.body_mut() = Body::from(failure.to_string());

    let headers = response.headers_mut();
    headers.remove(header::CONTENT_LENGTH);
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static("text/plain; charset=utf-8"));
    response
}

struct Reader {
    frames: BodyDataStream,
    has_ended: bool,
    received: usize,
    /// Time for which the next frame is awaited. It runs only while the handler waits for the client.
    time_left: Duration,
    reception: Arc<Reception>,
}

impl Reader {
    async fn next_piece(&mut self) -> Result<Option<Bytes>, axum::Error> {
        let mut bytes = Vec::new();
        while bytes.len() < PIECE_BYTES_MIN && !self.has_ended {
            match self.next_frame().await? {
                Some(frame) => bytes.extend_from_slice(&frame),
                None => self.has_ended = true,
            }
        }

        if bytes.is_empty() {
            *self.reception.retained.lock() = Some(Vec::new());
            return Ok(None);
        }

        self.received = self.received.saturating_add(bytes.len());
        if self.received <= FREE_BYTES || self.reception.overdraft.get().is_some() {
            return Ok(Some(bytes.into()));
        }

        let share = timeout(MEMORY_WAIT_MAX, self.await_memory(bytes.capacity())).await;
        let share = share.map_err(|_| self.fail(BodyFailure::NoMemory))?;
        Ok(Some(Bytes::from_owner(Piece { bytes, share, reception: Arc::clone(&self.reception) })))
    }

    async fn next_frame(&mut self) -> Result<Option<Bytes>, axum::Error> {
        let start = clock::now();
        let frame = timeout(self.time_left, self.frames.next()).await;
        let frame = frame.map_err(|_| self.fail(BodyFailure::TooSlow))?.transpose()?;
        self.time_left = time_left(self.time_left, clock::now() - start, frame.as_ref().map_or(0, Bytes::len));
        Ok(frame)
    }

    /// Waits for a share of the memory; `None` if the body gets an overdraft first.
    fn await_memory(&self, bytes: usize) -> impl Future<Output = Option<SemaphorePermit<'static>>> + use<> {
        let reception = Arc::clone(&self.reception);
        async move {
            tokio::select! {
                biased;
                share = MEMORY.acquire_many(u32::try_from(bytes).unwrap_or(u32::MAX)) => share.ok(),
                Ok(overdraft) = OVERDRAFTS.acquire() => {
                    reception.overdraft.get_or_init(|| overdraft);
                    None
                }
            }
        }
    }

    fn fail(&self, failure: BodyFailure) -> axum::Error {
        axum::Error::new(*self.reception.failure.get_or_init(|| failure))
    }
}

/// The time for the next frame, after one of so many bytes has taken `waited`.
fn time_left(before: Duration, waited: Duration, bytes: usize) -> Duration {
    let earned = Duration::from_secs(bytes as u64) / BYTES_PER_SECOND_MIN;
    (before.saturating_sub(waited) + earned).min(DELAY_MAX)
}

/// Bytes of a body, with their share of the memory. A handler that streams the body to the storage frees it as it goes.
struct Piece {
    bytes: Vec<u8>,
    share: Option<SemaphorePermit<'static>>,
    reception: Arc<Reception>,
}

impl AsRef<[u8]> for Piece {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

impl Drop for Piece {
    fn drop(&mut self) {
        if let Some(retained) = self.reception.retained.lock().as_mut() {
            retained.extend(self.share.take());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The second in which a body with this rate runs out of time, within an hour.
    fn end_s(bytes_per_second: usize) -> Option<u32> {
        let second = Duration::from_secs(1);
        let mut left = time_left(DELAY_MAX, Duration::ZERO, 10_000_000);
        (1..3_600).find(|_| {
            left = time_left(left, second, bytes_per_second);
            left < second
        })
    }

    #[test]
    fn fast_start_earns_no_time_and_a_steady_body_has_no_deadline() {
        assert_eq!([0, 1, 500, 1_000].map(end_s), [Some(30), Some(30), Some(59), None]);
    }
}
