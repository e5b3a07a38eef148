//! LiveKit's settings that Starling accepts and does not use, with what follows from it for the operator.

use super::yaml::{Node, Section, Value};

/// A setting without effect. Its keys below it are accepted too.
#[derive(Clone, Copy, Debug)]
pub struct WithoutEffect {
    /// Dotted path of the setting.
    pub setting: &'static str,
    /// Values that describe what Starling does anyway, besides 0, nothing, and `false` unless `true` is among them.
    same: &'static [&'static str],
    /// What follows from other values; empty = nothing.
    consequence: &'static str,
}

/// Says for a setting that is present what follows from its having no effect.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Warning {
    /// Dotted path of the setting.
    pub setting: String,
    /// The consequence.
    pub consequence: String,
}

impl std::fmt::Display for Warning {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "{}: {}", self.setting, self.consequence)
    }
}

const fn row(setting: &'static str, same: &'static [&'static str], consequence: &'static str) -> WithoutEffect {
    WithoutEffect { setting, same, consequence }
}

const OWN_BANDWIDTH_ESTIMATION: &str = "no effect, because Starling has its own bandwidth estimation";
const NO_SAMPLING: &str = "no effect, because every log line is written";
const OWN_DATA_BUFFERS: &str = "no effect, because Starling has its own limits for data channels";
const OWN_ICE: &str = "no effect, because Starling has its own ICE timing";
const OWN_SCTP: &str = "no effect, because Starling has its own congestion control for data channels";
const RECONNECTS: &str = "no effect, because Starling decides itself when clients reconnect";
const OWN_WEBHOOK_QUEUES: &str = "no effect, because Starling has its own queues for webhooks";
const DIRECT_LINKS: &str = "not needed, because nodes are connected directly";

/// All settings without effect. A key belongs to the row with the longest matching path.
pub const WITHOUT_EFFECT: &[WithoutEffect] = &[
    row("agents", &["0.7"], "agent workers receive jobs until they report that they are full"),
    row("api", &["2s", "100ms", "300s", "5m", "5m0s"], "API requests have Starling's own time limits"),
    row("audio", &[], "no effect, because Starling has its own handling of audio"),
    row(
        "audio.active_red_encoding",
        &[],
        "subscribers receive redundant audio only while their connection loses packets",
    ),
    row("audio.smooth_intervals", &["4"], "speaker levels are averaged over 4 intervals"),
    row("audio.update_interval", &["500"], "clients receive speaker updates every 500 ms"),
    row("debug_handler", &[], "there is no port for profiles; /debug/rooms is on the HTTP port"),
    row("debug_handler_port", &[], "there is no port for profiles; /debug/rooms is on the HTTP port"),
    row("environment", &[], "no effect, because nothing in Starling depends on it"),
    row("ingress", &[], "no effect, because the nodes receive RTMP and WHIP themselves"),
    row(
        "limit.bytes_per_sec",
        &["1_000_000_000", "1000000000"],
        "set capacity; nodes without free bandwidth receive no further rooms",
    ),
    row(
        "logging.component_levels",
        &[],
        "all parts log at logging.level, which may be a filter such as info,starling_media=debug",
    ),
    row("logging.item_sample_initial", &[], NO_SAMPLING),
    row("logging.item_sample_interval", &[], NO_SAMPLING),
    row("logging.item_sample_seconds", &[], NO_SAMPLING),
    row("logging.pion_level", &["error"], "the media transport logs at logging.level"),
    row("logging.sample", &[], NO_SAMPLING),
    row("logging.sample_initial", &[], NO_SAMPLING),
    row("logging.sample_interval", &[], NO_SAMPLING),
    row("metric", &[], "clients' own measurements are not collected"),
    row(
        "node_selector",
        &["any", "random", "lowest", "0.9"],
        "rooms go to nodes with free capacity, if possible in the client's region",
    ),
    row(
        "node_selector.regions",
        &[],
        "distances between regions are not considered; only the same region is preferred",
    ),
    row("node_stats", &["2s", "10s", "30s"], "the load of nodes is measured at Starling's own intervals"),
    row("psrpc", &[], DIRECT_LINKS),
    row("redis", &[], "not needed, because the nodes of a cluster find each other through cluster.seeds"),
    row("room.create_room_attempts", &["3"], "rooms are placed within Starling's own time limits"),
    row("room.create_room_enabled", &["true"], "only the grants of a token decide who may create rooms"),
    row("room.create_room_timeout", &["10s"], "rooms are placed within Starling's own time limits"),
    row("room.participant_disconnect_timeout", &[], "participants leave after Starling's own time limits"),
    row(
        "room.update_batch_target_size",
        &["131072"],
        "no effect, because Starling has its own size for participant updates",
    ),
    row("room.update_room_metadata_timeout", &[], "metadata are updated within Starling's own time limits"),
    row("room.user_data_processing", &[], "data messages are forwarded as they are"),
    row("rtc.advertise_internal_ip", &["true"], ""),
    row(
        "rtc.allow_timestamp_adjustment",
        &["true"],
        "no effect, because Starling has its own rules for RTP timestamps",
    ),
    row("rtc.allow_udp_unstable_fallback", &[], "clients with an unstable UDP connection do not change to TCP"),
    row("rtc.batch_io", &[], ""),
    row("rtc.congestion_control.channel_observer_non_probe_config", &[], OWN_BANDWIDTH_ESTIMATION),
    row("rtc.congestion_control.channel_observer_probe_config", &[], OWN_BANDWIDTH_ESTIMATION),
    row("rtc.congestion_control.disable_etimation_unmanaged_tracks", &[], OWN_BANDWIDTH_ESTIMATION),
    row("rtc.congestion_control.expected_usage_threshold", &[], OWN_BANDWIDTH_ESTIMATION),
    row("rtc.congestion_control.min_channel_capacity", &[], OWN_BANDWIDTH_ESTIMATION),
    row("rtc.congestion_control.nack_ratio_attenuator", &[], OWN_BANDWIDTH_ESTIMATION),
    row("rtc.congestion_control.probe_config", &[], OWN_BANDWIDTH_ESTIMATION),
    row("rtc.congestion_control.probe_mode", &[], OWN_BANDWIDTH_ESTIMATION),
    row("rtc.congestion_control.remote_bwe", &[], OWN_BANDWIDTH_ESTIMATION),
    row("rtc.congestion_control.send_side_bandwidth_estimation", &[], OWN_BANDWIDTH_ESTIMATION),
    row("rtc.congestion_control.send_side_bwe", &[], OWN_BANDWIDTH_ESTIMATION),
    row("rtc.congestion_control.send_side_bwe_interceptor", &[], OWN_BANDWIDTH_ESTIMATION),
    row("rtc.congestion_control.send_side_bwe_pacer", &[], OWN_BANDWIDTH_ESTIMATION),
    row("rtc.congestion_control.stream_allocator", &[], OWN_BANDWIDTH_ESTIMATION),
    row("rtc.congestion_control.use_send_side_bandwidth_estimator", &[], OWN_BANDWIDTH_ESTIMATION),
    row("rtc.congestion_control.use_send_side_bwe", &[], OWN_BANDWIDTH_ESTIMATION),
    row("rtc.congestion_control.use_send_side_bwe_interceptor", &[], OWN_BANDWIDTH_ESTIMATION),
    row("rtc.data_channel_max_buffered_amount", &[], OWN_DATA_BUFFERS),
    row("rtc.datachannel_data_track_target_latency", &["100ms"], OWN_DATA_BUFFERS),
    row("rtc.datachannel_lossy_target_latency", &[], OWN_DATA_BUFFERS),
    row("rtc.datachannel_max_buffered_amount", &[], OWN_DATA_BUFFERS),
    row("rtc.datachannel_slow_tracker_window", &[], OWN_DATA_BUFFERS),
    row(
        "rtc.enable_rtp_stream_restart_detection",
        &[],
        "no effect, because Starling has its own detection of restarted streams",
    ),
    row("rtc.enable_warp", &[], "clients connect with the usual number of round trips"),
    row("rtc.external_ip_only", &[], "clients also receive the node's local addresses; rtc.node_ip replaces them"),
    row("rtc.force_tcp", &[], "clients use UDP where they can"),
    row("rtc.forward_stats", &[], "there are no metrics about the delay of forwarding"),
    row("rtc.host_acceptance_min_wait", &[], OWN_ICE),
    row("rtc.ice_port_range_end", &[], "set rtc.port_range_end"),
    row("rtc.ice_port_range_start", &[], "set rtc.port_range_start"),
    row("rtc.limit_dc_subscription", &[], OWN_DATA_BUFFERS),
    row("rtc.node_ip_auto_generated", &[], ""),
    row(
        "rtc.packet_buffer_size",
        &["500"],
        "1,024 packets of a video and 128 of an audio track are kept for retransmission",
    ),
    row("rtc.packet_buffer_size_audio", &["200"], "128 packets of an audio track are kept for retransmission"),
    row("rtc.packet_buffer_size_video", &["500"], "1,024 packets of a video track are kept for retransmission"),
    row("rtc.pli_throttle", &["500ms", "1s"], "publishers receive key-frame requests at Starling's own intervals"),
    row("rtc.prflx_acceptance_min_wait", &[], OWN_ICE),
    row("rtc.reconnect_on_data_channel_error", &[], RECONNECTS),
    row("rtc.reconnect_on_publication_error", &[], RECONNECTS),
    row("rtc.reconnect_on_subscription_error", &[], RECONNECTS),
    row("rtc.relay_acceptance_min_wait", &[], OWN_ICE),
    row("rtc.require_ipv4", &[], "clients also receive IPv6 addresses; rtc.ips selects addresses"),
    row("rtc.sctp_cwnd_ca_step", &[], OWN_SCTP),
    row("rtc.sctp_fast_rtx_wnd", &[], OWN_SCTP),
    row("rtc.sctp_min_cwnd", &[], OWN_SCTP),
    row("rtc.skip_external_ip_validation", &["true"], ""),
    row("rtc.srflx_acceptance_min_wait", &[], OWN_ICE),
    row("rtc.strict_acks", &["true"], ""),
    row("rtc.tcp_fallback_rtt_threshold", &[], "clients without UDP try ICE-TCP at any round-trip time"),
    row("rtc.use_mdns", &[], "clients receive IP addresses in place of mDNS names"),
    row("rtc.use_stun_port_as_ice", &[], "clients receive the ports of this node, which its NAT has to keep"),
    row("signal_relay", &[], DIRECT_LINKS),
    row("sip", &[], "no effect, because the nodes take calls themselves: see the section telephone"),
    row("trace", &[], "no traces are sent to Jaeger"),
    row("turn", &[], "no effect, because it is no setting of LiveKit's TURN server"),
    row(
        "turn.allow_restricted_peer_cidrs",
        &[],
        "not needed, because relays reach the media ports of the cluster and nothing else",
    ),
    // LiveKit's Helm chart writes three values of its own into the section.
    row("turn.loadBalancerAnnotations", &[], ""),
    row("turn.per_user_relay_allocation_limit", &["16"], "a participant may have 16 relays"),
    row("turn.relay_range_end", &[], ""),
    row("turn.relay_range_start", &[], "relays use ports that the system chooses; only nodes send to them"),
    row("turn.secretName", &[], ""),
    row("turn.serviceType", &[], ""),
    row("turn.ttl_seconds", &["86400"], "clients can open relays with their credentials for 24 hours"),
    row("video.codec_regression_threshold", &["5"], "no effect, because Starling has its own rules for backup codecs"),
    row("video.stream_tracker", &[], "inactive layers are detected by Starling's own rules"),
    row("video.stream_tracker_manager", &[], "inactive layers are detected by Starling's own rules"),
    row("webhook.resource_url_notifier", &["30s", "200"], OWN_WEBHOOK_QUEUES),
    row("webhook.url_notifier", &["10", "100"], OWN_WEBHOOK_QUEUES),
];

/// The row to which a path belongs: the one with the longest path that is equal or above.
pub(super) fn row_of(path: &str) -> Option<&'static WithoutEffect> {
    let is_above = |row: &&WithoutEffect| path == row.setting || is_below(path, row.setting);
    WITHOUT_EFFECT.iter().filter(is_above).max_by_key(|row| row.setting.len())
}

fn is_below(path: &str, section: &str) -> bool {
    path.strip_prefix(section).is_some_and(|rest| rest.starts_with('.'))
}

/// Warnings about a setting without effect: one for each row to which its values belong.
pub(super) fn warnings(start: &str, node: &Node) -> Vec<Warning> {
    let mut found: Vec<Warning> = Vec::new();
    for_each_value(start, node, &mut |path, text| {
        let Some(row) = row_of(path) else { return };
        // In a section that has settings with an effect, the warning names the key.
        let setting = if is_below(start, row.setting) { start } else { row.setting };
        let is_known = found.iter().any(|warning| warning.setting == setting);
        let is_same =
            row.same.contains(&text) || (is_nothing(text) && !(text == "false" && row.same.contains(&"true")));
        if !is_known && !row.consequence.is_empty() && !is_same {
            found.push(Warning { setting: setting.to_owned(), consequence: row.consequence.to_owned() });
        }
    });

    found
}

/// Whether a value switches something off, or sets no limit.
fn is_nothing(text: &str) -> bool {
    ["", "~", "null", "0", "0s", "-1", "false"].contains(&text)
}

fn for_each_value(path: &str, node: &Node, visit: &mut dyn FnMut(&str, &str)) {
    match &node.value {
        Value::Plain(text) | Value::Quoted(text) => visit(path, text),
        Value::List(entries) => entries.iter().for_each(|entry| for_each_value(path, entry, visit)),
        Value::Section(section) => for_each_entry(path, section, visit),
    }
}

fn for_each_entry(path: &str, section: &Section, visit: &mut dyn FnMut(&str, &str)) {
    for (key, value) in section {
        for_each_value(&format!("{path}.{key}"), value, visit);
    }
}
