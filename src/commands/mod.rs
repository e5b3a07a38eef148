//! The commands of the binary, with their flags and their client of the admin API.

mod admin_client;
mod audit;
mod autoscale;
mod backup;
mod cli;
mod config;
pub(crate) mod dispatch;
mod error;
mod flag_order;
mod integrations;
mod key_flags;
mod large_room_tables;
mod list_flags;
mod livekit_flags;
mod load_test;
mod meeting;
mod objects;
mod open_files;
mod operate;
mod operator_cli;
pub(crate) mod output;
mod priority;
#[cfg(test)]
mod public_names;
mod query;
mod recording;
mod reload;
mod secrets;
mod serve;
mod setup;
mod spreadsheet;
mod status;
mod storage_status;
mod stream;
mod telephone_status;
mod token;
mod user;
