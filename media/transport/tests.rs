//! Whole connections between a transport and a client, without sockets.

mod continuation;
mod export;
mod replaced_server;
mod session;
mod takeover;
