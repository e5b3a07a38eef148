//! HTTP/2 on the HTTPS port, without which Apple's players do not use low-latency HLS. WebSockets stay with HTTP/1.1.

use axum::Router;
use axum::extract::{ConnectInfo, Request};
use axum::http::{HeaderValue, Uri, header};
use hyper::body::Incoming;
use hyper::server::conn::http2;
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use std::net::SocketAddr;
use std::pin::pin;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::watch;
use tokio::time::timeout;

/// Requests of one connection at a time.
const STREAMS_MAX: u32 = 32;
/// Size of a request's headers and address, about as with HTTP/1.1: tokens may be large.
const HEAD_BYTES_MAX: u32 = 400 << 10;

/// Serves requests until `stop`, or until none has begun for `request_time`. Running requests are completed.
pub(super) async fn serve(
    connection: impl AsyncRead + AsyncWrite + Unpin,
    remote: SocketAddr,
    routes: Router,
    request_time: Duration,
    stop: impl Future<Output = ()>,
) -> hyper::Result<()> {
    let mut http = http2::Builder::new(TokioExecutor::new());
    http.timer(TokioTimer::new())
        .keep_alive_interval(request_time)
        .max_concurrent_streams(STREAMS_MAX)
        .max_header_list_size(HEAD_BYTES_MAX);

    let routes = TowerToHyperService::new(routes);
    let (requested, mut requests) = watch::channel(false);
    let service = service_fn(move |mut request: Request<Incoming>| {
        requested.send_replace(true);
        request.extensions_mut().insert(ConnectInfo(remote));
        // Routes expect the form of HTTP/1.1.
        if let Some(host) = request.uri().authority().and_then(|it| HeaderValue::from_str(it.as_str()).ok()) {
            request.headers_mut().insert(header::HOST, host);
        }
        *request.uri_mut() = request.uri().path_and_query().cloned().map(Uri::from).unwrap_or_default();
        super::dot_names::restore(request.uri_mut());
        super::request_body::serve(&routes, request)
    });

    let mut connection = pin!(http.serve_connection(TokioIo::new(connection), service));
    tokio::select! {
        ended = connection.as_mut() => return ended,
        () = stop => {}
        () = async { while let Ok(Ok(())) = timeout(request_time, requests.changed()).await {} } => {}
    }

    // A graceful end would wait for the client's preface without a limit.
    if !*requests.borrow() {
        return Ok(());
    }
    connection.as_mut().graceful_shutdown();
    connection.await
}
