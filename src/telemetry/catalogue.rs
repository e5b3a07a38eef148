//! All metrics of a node, with their meaning, which `/metrics` shows. A test compares the list with the code. Labels
//! have few values from fixed lists, and never ids.

use Kind::{Counter, Gauge, Histogram};

/// Type of a metric.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// Only increases, until the node restarts.
    Counter,
    /// Current value.
    Gauge,
    /// Buckets if it is in [`BUCKETS`](super::BUCKETS), otherwise quantiles; and sum and count.
    Histogram,
}

/// Name, kind, labels and meaning of a metric.
pub type Metric = (&'static str, Kind, &'static [&'static str], &'static str);

/// All metrics.
pub const METRICS: &[Metric] = &[
    (
        "livekit_fir_total",
        Counter,
        &["direction"],
        "Full intra requests for media to subscribers (outgoing). Publishers get picture loss indications instead",
    ),
    (
        "livekit_nack_total",
        Counter,
        &["direction"],
        "Packets requested again, in media from publishers (incoming) and to subscribers (outgoing)",
    ),
    (
        "livekit_node_messages",
        Counter,
        &["type", "status", "direction"],
        "Signalling messages from clients (request) and to clients (response)",
    ),
    (
        "livekit_packet_total",
        Counter,
        &["direction", "transmission"],
        "RTP packets from publishers (incoming) and to subscribers (outgoing)",
    ),
    (
        "livekit_participant_join_total",
        Counter,
        &["state"],
        "Clients that connected for signalling, or were refused before or after the check of their request",
    ),
    ("livekit_participant_total", Gauge, &[], "Participants in rooms of this node, as LiveKit counts them"),
    (
        "livekit_pli_total",
        Counter,
        &["direction"],
        "Picture loss indications for media from publishers (incoming) and to subscribers (outgoing)",
    ),
    ("livekit_room_duration_seconds", Histogram, &[], "Age of rooms at their end"),
    ("livekit_room_total", Gauge, &[], "Rooms of this node, as LiveKit counts them"),
    ("livekit_track_published_total", Gauge, &["kind"], "Published tracks in rooms of this node: AUDIO, VIDEO"),
    ("livekit_track_subscribed_total", Gauge, &["kind"], "Subscriptions in rooms of this node: AUDIO, VIDEO"),
    ("starling_actors_answers_stale_total", Counter, &[], "SDP answers ignored because a newer offer exists"),
    ("starling_actors_candidates_refused_total", Counter, &[], "Invalid ICE candidates from clients"),
    ("starling_actors_data_dropped_total", Counter, &["reason"], "Data messages that were not forwarded"),
    (
        "starling_actors_failures_total",
        Counter,
        &["kind"],
        "Actors that panicked: rooms, participants, recorders. Any increase is a bug",
    ),
    (
        "starling_actors_inbox_dropped_total",
        Counter,
        &[],
        "Messages from other nodes dropped because the inbox was full",
    ),
    (
        "starling_actors_media_commands_refused_total",
        Counter,
        &[],
        "Commands dropped because the queue of a media worker was full",
    ),
    ("starling_actors_negotiations_failed_total", Counter, &[], "Session descriptions from clients that were refused"),
    (
        "starling_actors_resumes_unseeded_total",
        Counter,
        &[],
        "Clients that had to rejoin because a resume could not continue their session description",
    ),
    ("starling_actors_settings_refused_total", Counter, &[], "Track settings from clients that were refused"),
    (
        "starling_actors_sinks_overflowed_total",
        Counter,
        &[],
        "Sessions ended because their client did not read its messages",
    ),
    ("starling_actors_subscriptions_refused_total", Counter, &[], "Subscriptions refused because of a limit"),
    ("starling_actors_sync_states_missed_total", Counter, &[], "Resumed clients that sent no SyncState in time"),
    ("starling_actors_tracks_not_rebuilt_total", Counter, &[], "Tracks that were not restored after a resume"),
    (
        "starling_actors_transports_left_total",
        Counter,
        &[],
        "Resumed clients whose last session description belongs to a transport that no longer exists",
    ),
    ("starling_admin_logins_total", Counter, &["result"], "Logins to the admin page: ok, refused, limited"),
    ("starling_admin_orders_total", Counter, &[], "Changes made by operators"),
    ("starling_admin_pages", Gauge, &[], "Open admin pages at this node"),
    (
        "starling_admission_refused_resumes_total",
        Counter,
        &[],
        "Resumes that had to try again because too many ran at this host",
    ),
    ("starling_admission_refused_total", Counter, &[], "Joins for which this host had no capacity"),
    ("starling_admission_waiting_joins", Gauge, &[], "Joins that wait for capacity at this host"),
    ("starling_admission_waiting_resumes", Gauge, &[], "Resumes that wait for their turn at this host"),
    (
        "starling_agents_jobs_assigned_total",
        Counter,
        &[],
        "Jobs given to agent workers that are connected to this node",
    ),
    (
        "starling_agents_jobs_restarted_total",
        Counter,
        &[],
        "Jobs of agents that were given to another worker, or started again after a failure",
    ),
    ("starling_agents_workers", Gauge, &[], "Agent workers that are connected to this node"),
    (
        "starling_audit_mismatch",
        Gauge,
        &["of"],
        "1 while the self-audit finds a difference: in participants, sessions, rooms (one on two nodes), metrics",
    ),
    (
        "starling_audit_trail_dropped_total",
        Counter,
        &["reason"],
        "Events that the audit trail only counts in a summary (rate), and entries that it dropped before their time (full)",
    ),
    ("starling_audit_trail_entries", Gauge, &[], "Entries in this node's copy of the audit trail"),
    ("starling_audit_mismatches_total", Counter, &["of"], "Differences that the self-audit found"),
    ("starling_cluster_call_duration_seconds", Histogram, &[], "Duration of calls to other nodes, in buckets"),
    ("starling_cluster_call_seconds", Histogram, &[], "Duration of calls to other nodes"),
    ("starling_cluster_calls_total", Counter, &["outcome"], "Calls to other nodes"),
    ("starling_cluster_casts_total", Counter, &[], "Messages sent to other nodes without waiting for an answer"),
    (
        "starling_cluster_datagrams_dropped_total",
        Counter,
        &["reason"],
        "Gossip datagrams dropped on receipt or before sending; the sender of `forged` and `key` lacks the cluster key",
    ),
    (
        "starling_cluster_down_hints_total",
        Counter,
        &[],
        "Members declared dead because their machine refused a connection",
    ),
    (
        "starling_cluster_facts_unreadable_total",
        Counter,
        &[],
        "Node metadata that could not be decoded: another version, or a bug",
    ),
    ("starling_cluster_generation", Gauge, &[], "Version of this node's list of members; increases with every change"),
    ("starling_cluster_gossip_bytes_total", Counter, &["direction", "kind"], "Encrypted gossip, bytes"),
    ("starling_cluster_gossip_datagrams_total", Counter, &["direction", "kind"], "Gossip datagrams"),
    ("starling_cluster_handshakes_refused_total", Counter, &["reason"], "Refused connections to the cluster port"),
    ("starling_cluster_join_refused_total", Counter, &["reason"], "Join attempts that a seed or saved member refused"),
    (
        "starling_cluster_life_changes_total",
        Counter,
        &["change"],
        "Changes of members, as reported by the failure detector",
    ),
    ("starling_cluster_links", Gauge, &[], "Open links to other nodes"),
    ("starling_cluster_links_closed_total", Counter, &["reason"], "Links that this node closed"),
    (
        "starling_cluster_lonely_announcements_total",
        Counter,
        &[],
        "Join attempts at all seeds while this node was alone",
    ),
    ("starling_cluster_members", Gauge, &["state"], "Members by state, as this node sees them"),
    ("starling_cluster_membership_faults_total", Counter, &[], "Inputs that the membership library refused"),
    (
        "starling_cluster_membership_sends_dropped_total",
        Counter,
        &[],
        "Membership messages dropped because they were too long",
    ),
    (
        "starling_cluster_messages_dropped_total",
        Counter,
        &["reason"],
        "Messages from other nodes that were not delivered",
    ),
    ("starling_cluster_ready", Gauge, &[], "1 while this node takes new rooms: it has joined and is not cordoned"),
    (
        "starling_cluster_rejoins_total",
        Counter,
        &[],
        "Times that other nodes declared this node dead; should not increase",
    ),
    ("starling_cluster_seed_lookups_failed_total", Counter, &[], "Failed DNS lookups of seeds"),
    (
        "starling_cluster_suspicions_guarded_total",
        Counter,
        &[],
        "Suspicions that were refuted in time; increases with packet loss",
    ),
    ("starling_cluster_unreadable_total", Counter, &[], "Messages from other nodes that could not be decoded"),
    (
        "starling_cluster_window_refusals_total",
        Counter,
        &[],
        "Messages not sent because the flow-control window of the other node was full",
    ),
    ("starling_documents_total", Counter, &["result"], "Conversions of Office documents to PDF: converted, failed"),
    ("starling_drain_ended_total", Counter, &["result"], "Drains that ended: empty, late, cancelled"),
    ("starling_drain_started_total", Counter, &[], "Drains that started"),
    ("starling_files_total", Counter, &["result"], "Uploaded chat files: kept, refused"),
    (
        "starling_handover_datagrams_lost_total",
        Counter,
        &[],
        "Relayed datagrams between the old and the new host of a room that were dropped, without a link or credit",
    ),
    (
        "starling_handover_peers_total",
        Counter,
        &["result"],
        "Transports that moved with their room: the client followed, or had to resume",
    ),
    (
        "starling_http_bad_frames_total",
        Counter,
        &[],
        "WebSockets closed because of an invalid message or too many messages",
    ),
    ("starling_http_joins_refused_total", Counter, &[], "Refused joins"),
    ("starling_http_websockets", Gauge, &[], "WebSockets of clients at this node"),
    (
        "starling_http_websockets_returned_total",
        Counter,
        &["result"],
        "WebSockets inherited from the node's previous process: continued, or their client had to resume",
    ),
    ("starling_machine_memory_available_bytes", Gauge, &[], "Memory of the machine that programs can still get"),
    ("starling_machine_memory_bytes", Gauge, &[], "Memory of the machine"),
    ("starling_media_buffer_drops_total", Counter, &["direction"], "Datagrams dropped at a full UDP buffer: in, out"),
    (
        "starling_media_handed_over_datagrams_total",
        Counter,
        &[],
        "Received datagrams that one media worker passed to another, because the kernel did not steer them",
    ),
    ("starling_media_received_bytes_total", Counter, &[], "Bytes received by media workers, in datagrams of all kinds"),
    ("starling_media_received_datagrams_total", Counter, &[], "Datagrams received by media workers, of all kinds"),
    ("starling_media_sent_bytes_total", Counter, &[], "Bytes sent by media workers, in datagrams of all kinds"),
    ("starling_media_worker_panics_total", Counter, &[], "Panics caught in media workers. Any increase is a bug"),
    (
        "starling_meetings_logins_total",
        Counter,
        &["result"],
        "Logins to the meeting page: ok, refused, limited, failed",
    ),
    (
        "starling_bigbluebutton_calls_total",
        Counter,
        &["result"],
        "Calls of BigBlueButton's API: success, refused, unavailable",
    ),
    (
        "starling_meetings_tokens_total",
        Counter,
        &["role"],
        "Tokens for guests and hosts that joined without an application",
    ),
    ("starling_node_capacity_cpu_millicores", Gauge, &[], "CPU capacity of this node, thousandths of a core"),
    ("starling_node_capacity_egress_mbps", Gauge, &[], "Outgoing network capacity of this node, megabits per second"),
    ("starling_log_lines_dropped_total", Counter, &[], "Log lines that standard error did not accept in time"),
    (
        "starling_node_probe_rounds_total",
        Counter,
        &[],
        "Rounds in which other nodes have probed this node's address and clock",
    ),
    ("starling_node_fault", Gauge, &["fault"], "1 while this fault keeps clients from using the node"),
    ("starling_node_out_of_service", Gauge, &[], "1 while the node gives up its rooms because of a fault"),
    ("starling_node_problem", Gauge, &["problem"], "1 while the node has this problem, which an operator has to solve"),
    ("starling_node_cordoned", Gauge, &[], "1 while an operator keeps new rooms away from this node"),
    ("starling_node_cpu_millicores", Gauge, &[], "CPU usage of this process, thousandths of a core"),
    ("starling_node_disk_bytes", Gauge, &[], "Size of the file system with the data directory"),
    ("starling_node_disk_free_bytes", Gauge, &[], "Free space in the file system with the data directory"),
    ("starling_node_egress_mbps", Gauge, &[], "Outgoing media of this node, megabits per second"),
    (
        "starling_node_ffmpeg_cpu_millicores",
        Gauge,
        &[],
        "CPU usage of this node's ffmpeg processes, thousandths of a core",
    ),
    ("starling_node_info", Gauge, &["version", "commit"], "Always 1; the labels have the version and the commit"),
    (
        "starling_node_lag_distribution_seconds",
        Histogram,
        &["of"],
        "Longest delay of work in each second, in buckets; in the control plane and in media workers",
    ),
    (
        "starling_node_lag_seconds",
        Gauge,
        &["of"],
        "Longest delay of work in the last second, in the control plane and in media workers",
    ),
    ("starling_node_memory_bytes", Gauge, &[], "Memory of this process"),
    (
        "starling_node_overload_moves_total",
        Counter,
        &[],
        "Rooms that this node passed to others while it was overloaded",
    ),
    (
        "starling_node_overloads_total",
        Counter,
        &["lacks"],
        "Overloads, by the scarce resource: cpu, receive_buffer, link",
    ),
    ("starling_node_participants", Gauge, &[], "Participants in rooms of this node"),
    ("starling_node_rooms", Gauge, &[], "Rooms of this node, without subrooms"),
    ("starling_node_shedding_level", Gauge, &[], "Extent to which the node reduces video: 0 not at all, 7 completely"),
    ("starling_node_subrooms", Gauge, &[], "Subrooms of large rooms on this node"),
    (
        "starling_nodes_needed",
        Gauge,
        &["pool"],
        "Nodes for the present load, regardless of minimum, maximum and quiet time",
    ),
    ("starling_nodes_running", Gauge, &["pool"], "Living nodes of a pool that are neither cordoned nor draining"),
    ("starling_nodes_wanted", Gauge, &["pool"], "Nodes that a pool should have; take the maximum over all nodes"),
    ("starling_placement_events_total", Counter, &["event"], "Decisions of this node as the directory node of rooms"),
    (
        "starling_placement_messages_unsent_total",
        Counter,
        &[],
        "Placement messages that were not sent, without a link or credit",
    ),
    (
        "starling_placement_moves_aborted_total",
        Counter,
        &["reason"],
        "Room migrations that were cancelled; the room stayed",
    ),
    (
        "starling_placement_rescue_duration_seconds",
        Histogram,
        &["copy"],
        "Time from the report that a room lost its host until the room ran again, in buckets",
    ),
    (
        "starling_placement_rescue_seconds",
        Histogram,
        &["copy"],
        "Time from the report that a room lost its host until the room ran again",
    ),
    (
        "starling_recorder_packets_lost_total",
        Counter,
        &[],
        "Packets that a recorder did not read in time; they are missing in the recording",
    ),
    ("starling_recorder_write_failures_total", Counter, &[], "Failed writes of recordings to the disk"),
    ("starling_recordings", Gauge, &["stage"], "Recordings on this node: recording, waiting to be composed, composing"),
    ("starling_recordings_composed_total", Counter, &["result"], "Finished compositions: done, failed"),
    ("starling_recordings_copied_bytes_total", Counter, &[], "Bytes of recordings replicated to other nodes"),
    (
        "starling_recordings_parts_reused_total",
        Counter,
        &[],
        "Parts of compositions that were encoded earlier or by another node",
    ),
    (
        "starling_recordings_parts_assisted_total",
        Counter,
        &["kind"],
        "Parts encoded as an assistant: early, for_other_node",
    ),
    (
        "starling_recordings_work_seconds",
        Gauge,
        &[],
        "Estimated time of one core for the recordings that wait or are being composed",
    ),
    ("starling_transcripts_total", Counter, &["result"], "Finished transcripts of recordings: complete, partial"),
    ("starling_transcripts_pending", Gauge, &[], "Recordings of the cluster that wait for their transcripts"),
    (
        "starling_transcription_requests_total",
        Counter,
        &["result"],
        "Requests to transcription.url: done, unavailable, timeout, refused, invalid",
    ),
    ("starling_transcription_sound_milliseconds_total", Counter, &[], "Sound that transcription.url has accepted"),
    ("starling_node_telephone_calls", Gauge, &[], "Telephone calls at this node"),
    (
        "starling_telephone_calls_total",
        Counter,
        &["direction", "result"],
        "Telephone calls that have ended: answered, unanswered",
    ),
    ("starling_telephone_refusals_total", Counter, &["status"], "INVITEs that did not become a call, by SIP status"),
    ("starling_telephone_registered", Gauge, &["provider"], "1 at the node that has registered the account"),
    (
        "starling_telephone_takeovers_total",
        Counter,
        &["cause"],
        "Attempts to continue the call of another node: drain, failure",
    ),
    ("starling_captions_total", Counter, &["result"], "Live captions: done, lost"),
    ("starling_captions_rooms", Gauge, &[], "Rooms whose captions this node makes"),
    ("starling_recordings_uploads_total", Counter, &["result"], "Uploads to the buckets of applications: done, failed"),
    (
        "starling_ingress_senders_total",
        Counter,
        &["protocol", "result"],
        "Senders that have given a stream key over rtmp or whip: accepted, refused",
    ),
    (
        "starling_stream_output_failures_total",
        Counter,
        &[],
        "Connections to the destinations of live streams that have failed",
    ),
    (
        "starling_relay_messages_dropped_total",
        Counter,
        &["reason"],
        "Messages from other nodes that were ignored or rejected",
    ),
    (
        "starling_relay_resumes_sent_total",
        Counter,
        &["reason"],
        "Clients that had to resume because their room is on another node",
    ),
    ("starling_relay_sessions_ended_total", Counter, &["side", "reason"], "Relayed sessions that ended unexpectedly"),
    (
        "starling_relay_sessions_followed_total",
        Counter,
        &[],
        "WebSockets whose session continued at the standby after its host was lost",
    ),
    ("starling_relay_window_full_total", Counter, &[], "Times that a relayed session had to wait for flow control"),
    (
        "starling_rooms_acknowledged_unreplicated_total",
        Counter,
        &[],
        "Changes sent to clients before the standby had acknowledged them",
    ),
    ("starling_rooms_copies", Gauge, &[], "Replicas of other nodes' rooms on this node"),
    ("starling_rooms_copies_bytes", Gauge, &[], "Size of the replicas of other nodes' rooms on this node"),
    ("starling_rooms_document_messages_dropped_total", Counter, &["reason"], "Replication messages that were ignored"),
    (
        "starling_rooms_document_sessions_dropped_total",
        Counter,
        &[],
        "Session records that were too large to replicate",
    ),
    (
        "starling_rooms_late_messages_lost_total",
        Counter,
        &[],
        "Data messages that arrived after a migration and could not be forwarded to the new host",
    ),
    (
        "starling_rooms_listings_refused_total",
        Counter,
        &[],
        "Messages and changes from an audience whose participant stayed unlisted, because too many others were active",
    ),
    (
        "starling_rooms_subrooms_detached_total",
        Counter,
        &[],
        "Attachments between a root and a subroom that ended, counted at each side",
    ),
    ("starling_rooms_reported_total", Counter, &[], "Reports of rooms that ended on this node"),
    ("starling_rooms_restored_total", Counter, &[], "Rooms started from a replica"),
    ("starling_rooms_revocations_dropped_total", Counter, &[], "Token revocations dropped because there were too many"),
    ("starling_rooms_sessions_not_restored_total", Counter, &[], "Sessions in a replica that could not be restored"),
    ("starling_rooms_track_sids_refused_total", Counter, &[], "Track sids of resumed clients that were already in use"),
    ("starling_scaling_held", Gauge, &["pool"], "1 while a fault or a drain keeps a pool from shrinking"),
    (
        "starling_session_limits_reached_total",
        Counter,
        &["limit"],
        "Requests refused because of a limit of the session",
    ),
    ("starling_spares_kept", Gauge, &[], "Checkpoints of other nodes' sessions on this node, with their connections"),
    ("starling_spares_sent_bytes_total", Counter, &[], "Bytes of session checkpoints sent to standbys"),
    ("starling_spares_sent_total", Counter, &[], "Session checkpoints sent to standbys"),
    (
        "starling_spares_used_total",
        Counter,
        &[],
        "Sessions whose connections continued on this node after their host was lost",
    ),
    ("starling_storage_bad_copies_total", Counter, &[], "Copies on this node that were found missing or damaged"),
    (
        "starling_storage_copied_bytes_total",
        Counter,
        &[],
        "Bytes copied from other nodes, and bytes of recordings uploaded to the shared storage",
    ),
    (
        "starling_storage_deletions_total",
        Counter,
        &["reason"],
        "Objects that this node has deleted from the cluster: request, retention, disk_limit, replaced",
    ),
    (
        "starling_storage_failures_total",
        Counter,
        &["operation"],
        "Failed storage operations, which are retried: read, write, list, copy, delete",
    ),
    (
        "starling_storage_objects_at_risk",
        Gauge,
        &["copies"],
        "Recordings, chat files and reports of the cluster that have too few copies: 0, 1",
    ),
    ("starling_storage_retention_rounds_total", Counter, &[], "Passes over all objects that apply the retention"),
    (
        "starling_tls_certificate_expiry_seconds",
        Gauge,
        &[],
        "End of the HTTPS certificate's validity, seconds of Unix time",
    ),
    ("starling_tls_certificate_lifetime_seconds", Gauge, &[], "Length of the HTTPS certificate's whole validity"),
    (
        "starling_tls_orders_total",
        Counter,
        &["result"],
        "Certificates that this node has ordered by ACME: issued, failed",
    ),
    (
        "starling_trunk_bytes_total",
        Counter,
        &["direction"],
        "Bytes of datagrams that carry media from (incoming) and to (outgoing) other nodes",
    ),
    (
        "starling_trunk_layers",
        Gauge,
        &["direction"],
        "Layers that cross trunks now, counted once for each other node. An audio track has one",
    ),
    (
        "starling_trunk_lost_packets_total",
        Counter,
        &["direction", "outcome"],
        "Media packets lost between nodes, which were repaired or stayed unrepaired",
    ),
    ("starling_trunk_nodes", Gauge, &["state"], "Other nodes with which trunks are up or down"),
    (
        "starling_trunk_packets_total",
        Counter,
        &["direction"],
        "Media packets from and to other nodes, without repetitions",
    ),
    ("starling_trunk_tracks", Gauge, &["direction"], "Tracks that cross trunks now, counted once for each other node"),
    ("starling_trunk_withheld_layers", Gauge, &["direction"], "Video layers that congested trunks do not carry"),
    (
        "starling_turn_refused_total",
        Counter,
        &["code"],
        "Requests that the TURN server has refused, by error code. Each client gets 401 once, before it authenticates",
    ),
    ("starling_turn_relays", Gauge, &[], "Open relays of the TURN server. Most clients open them and then use UDP"),
    (
        "starling_webhooks_dropped_total",
        Counter,
        &[],
        "Webhook events that were not sent, because too many waited for their receiver",
    ),
    (
        "starling_webhooks_sent_total",
        Counter,
        &["result"],
        "Webhook events by result: delivered, refused by the receiver, or expired after an hour",
    ),
];

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::{BTreeMap, BTreeSet};
    use std::fs;
    use std::path::{Path, PathBuf};

    /// Names and kinds of the metrics that a file exports.
    fn exported(text: &str) -> Vec<(String, Kind)> {
        let mut found = Vec::new();
        for (macro_name, kind) in [("counter!(", Counter), ("gauge!(", Gauge), ("histogram!(", Histogram)] {
            for (at, _) in text.match_indices(macro_name) {
                let rest = text[at + macro_name.len()..].trim_start();
                let name = rest.strip_prefix('"').and_then(|rest| rest.split('"').next());
                let is_described = text[..at].ends_with("describe_");
                if let Some(name) = name
                    && !is_described
                {
                    found.push((name.to_owned(), kind));
                }
            }
        }

        found
    }

    fn rust_files(folder: &Path, files: &mut Vec<PathBuf>) {
        for entry in fs::read_dir(folder).expect("folder").map(|entry| entry.expect("entry").path()) {
            if entry.is_dir() {
                rust_files(&entry, files);
            } else if entry.extension().is_some_and(|extension| extension == "rs") {
                files.push(entry);
            }
        }
    }

    fn root() -> PathBuf {
        PathBuf::from(env!("CARGO_MANIFEST_DIR"))
    }

    #[test]
    fn metric_list_equals_the_metrics_in_the_code() {
        let mut files = Vec::new();
        for folder in ["src", "actors", "cluster", "media", "protocol"] {
            rust_files(&root().join(folder), &mut files);
        }

        let mut code = BTreeMap::new();
        for file in files.iter().filter(|file| !file.to_string_lossy().contains("/tests")) {
            let text = fs::read_to_string(file).expect("file");
            code.extend(exported(text.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default()));
        }

        let listed: BTreeMap<_, _> = METRICS.iter().map(|(name, kind, _, _)| ((*name).to_owned(), *kind)).collect();
        assert_eq!(listed.len(), METRICS.len(), "a name is listed twice");
        let missing: Vec<_> = code.iter().filter(|(name, kind)| listed.get(*name) != Some(kind)).collect();
        let stale: Vec<_> = listed.keys().filter(|name| !code.contains_key(*name)).collect();
        assert!(missing.is_empty() && stale.is_empty(), "not listed: {missing:?}; not exported: {stale:?}");
    }

    #[test]
    fn metric_names_have_a_prefix_and_counters_end_in_total() {
        for (name, kind, labels, meaning) in METRICS {
            assert!(name.starts_with("starling_") || name.starts_with("livekit_"), "{name}");
            // LiveKit's name has no suffix.
            let is_counter_name = name.ends_with("_total") || *name == "livekit_node_messages";
            assert!(*kind != Counter || is_counter_name, "{name}");
            assert!(!meaning.is_empty() && labels.iter().all(|label| !label.ends_with("id")), "{name}");
        }
    }

    #[test]
    fn dashboard_and_alerts_use_existing_metrics() {
        let known: BTreeSet<&str> = METRICS.iter().map(|(name, ..)| *name).collect();
        for file in ["deploy/grafana.json", "deploy/alerts.yml"] {
            let text = fs::read_to_string(root().join(file)).expect(file);
            let is_part = |letter: char| letter.is_ascii_alphanumeric() || letter == '_';
            let words = text
                .split(|letter| !is_part(letter))
                .filter(|word| word.starts_with("starling_") || word.starts_with("livekit_"));

            let mut count = 0;
            for word in words {
                let suffixes = ["_sum", "_count", "_bucket"];
                let plain = suffixes.iter().find_map(|suffix| word.strip_suffix(suffix)).unwrap_or(word);
                assert!(known.contains(plain) || known.contains(word), "{file} uses the unknown metric {word}");
                count += 1;
            }

            assert!(count > 5, "{file}");
        }
    }
}
