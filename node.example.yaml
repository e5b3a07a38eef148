# All settings of a Starling node with their defaults. Names are LiveKit's where LiveKit has the setting, so a LiveKit
# configuration file works too, with a warning for each setting that has no effect. `starling config check FILE` lists
# the errors and warnings of a file.
#
# Command-line flags override this file, and this file overrides environment variables. Every setting has a variable:
# rtc.tcp_port is LIVEKIT_RTC_TCP_PORT. docs/configure.md describes variables, durations and limits.

# HTTP and WebSocket port; 0 = chosen by the system.
port: 7880
# IP addresses on which HTTP and WebSocket listen; [] or [""] = all. Media has rtc.interfaces, rtc.ips and rtc.node_ip.
bind_addresses: []
# Proxies in front of this node, as addresses or blocks such as 10.0.0.0/8. They name the client to which limits apply, such as
# that of wrong passwords: with the X-Forwarded-For header, or by the PROXY protocol before the first byte of a connection. Logins
# without HTTPS work only through them, or from this machine.
trusted_proxies: []
# Path below which a proxy serves this node, such as /video: the meeting page is then https://meet.example.org/video/meet, and
# LiveKit's SDKs connect to wss://meet.example.org/video. The proxy may forward the path with or without it. Empty = none.
path_prefix: ""
# Region of this node; clients and other nodes receive it.
region: ""
# Rack or availability zone of this node. Standbys, witnesses and copies go to other zones.
zone: ""

# Development mode (--dev): HTTP listens on loopback and media also on one other address, unless bind_addresses is set. A node
# without keys accepts devkey with the secret `secret`, and issues tokens to anybody. With keys of its own, it checks access as usual.
development: false

# HTTPS and secure WebSockets, with a certificate from Let's Encrypt for `domain`, or with the one in `cert_file`. The HTTP port
# stays open for tokens, but takes no logins. These settings also have variables such as STARLING_TLS_DOMAIN.
tls:
  # DNS names of the cluster, such as [meet.example.org]. The nodes order one certificate for all of them, and renew it.
  # Ports 80 and 443 of these names have to lead to the nodes.
  domain: []
  # HTTPS port, for TCP. UDP with the same number takes media and TURN, for clients whose firewall passes no other port.
  # 0 = chosen by the system.
  port: 443
  # HTTP port that redirects to HTTPS and answers the challenges of the certificate authority; 0 = off.
  redirect_port: 80
  # Files in PEM format: the certificate followed by those of its issuers, and its private key, to which other users must
  # have no access. Changed files are used within seconds.
  cert_file: ""
  key_file: ""
  # Address to which the certificate authority may write about the certificate.
  email: ""
  # Directory of the ACME server that issues the certificate.
  acme_url: https://acme-v02.api.letsencrypt.org/directory
  # External account binding, which ZeroSSL and Google require: the id of the key, and the key in base64url or a file with it,
  # to which other users must have no access.
  eab_key_id: ""
  eab_hmac_key: ""
  eab_hmac_key_file: ""

# API keys and their secrets, which sign access tokens. A secret should have at least 32 characters.
keys: {}
# File with more "key: secret" lines, such as ~/keys.yaml or $FOLDER/keys.yaml; other users must have no access to it
# (chmod 600).
key_file: ""
# API key that signs new links to meetings and recordings; empty = the key of the request, or else the first one.
link_key: ""

# Id of this node: 1 to 64 letters, digits, '-', '_' and '.'; empty = the one stored in data_dir, or a random one.
node_id: ""
# Directory for the node's id, the known members, recordings, chat files and reports. With it, a node rejoins its
# cluster even if all seeds are dead. Empty = $XDG_STATE_HOME/starling if that variable is set, otherwise /var/lib/starling for root
# and ~/.local/state/starling for other users. `none` = the node records nothing, and a restart of all nodes forgets their meetings.
data_dir: ""
# Roles of this node: host rooms, capture recordings, compose recordings. Every node accepts WebSockets.
roles: [room, record, transcode]
# Capacity of this node: "4000m,1000Mbps" (thousandths of a core, outgoing network) or {cpu: 4, egress: 1Gbps}. Parts
# that are not set are detected: all cores, and the speed of the interface with the default route (1000 Mbps if it
# reports none).
capacity: ""

# These settings also have variables such as STARLING_CLUSTER_NAME.
cluster:
  # Name of the cluster; nodes of other clusters are refused.
  name: starling
  # UDP port (gossip) and TCP port (links) for other nodes; 0 = chosen by the system. Opened only with a cluster key.
  port: 7946
  # IP address on which that port listens; empty = all, in development mode loopback.
  bind: ""
  # Nodes to join, each as HOST:PORT, at most 64. A DNS name may have several addresses and is resolved regularly.
  seeds: []
  # The key that all nodes of a cluster share: a file that only its owner can read (`starling cluster-key >
  # cluster.key`), or the key itself (STARLING_CLUSTER_KEY). A second line in the file is the next key during a key
  # change. Without a key, the node stays alone.
  key_file: ""
  key: ""
  # HOST or HOST:PORT that other nodes use to reach this one; empty = the local address from which the seeds are
  # reached.
  advertise: ""
  # Time that a node waits for its seeds before it serves alone; it continues to contact them. At most 10m.
  join_wait: 5s
  # Time limit of a drain, which moves the rooms to other nodes after `starling node drain` or SIGTERM. Rooms that
  # have not moved by then are reported; after SIGTERM the node stops then. At most 24h.
  drain_deadline: 60s
  # Shortest time for which a stopping node keeps its WebSockets, so that load balancers notice that /ready fails.
  drain_notice: 2s
  # Difference between the loads of two nodes, in percent of their capacity (up to 100), above which rooms migrate after
  # 10 s, each at most once in ten minutes. 0 = only for `starling room rebalance`, and not even from an overloaded node.
  rebalance_percent: 15
  # Whether a migrating room takes the connections of its clients along. Chromium, Edge and the SDKs for Rust, Python,
  # Node and C++ then continue without an interruption. false = all clients resume at the new node.
  handover: true
  # Whether the SDKs for Swift, Android, Flutter and React Native keep their connections too. Not tried on a device.
  mobile_handover: false
  # Whether a standby stores checkpoints of a room's connections, including their keys, in memory. When the host dies,
  # the same clients continue after a short silence. Needs three nodes. false = all clients resume.
  takeover: true
  # Silence of a host after which other nodes take over its rooms, 200ms to 2s. A power loss interrupts media for this
  # long. Raise it on all nodes if short pauses of their machines should not move rooms.
  heartbeat_timeout: 300ms
  # Whether a node that clients cannot use gives up its rooms until it works again; see docs/operate.md#faults.
  # false = it only reports its fault.
  drain_on_fault: true
  # Codes from the errors with which the node has refused the data_dir or bucket of another cluster, or an outdated data_dir;
  # see docs/data.md#backups. Each code works once. Flag: --adopt.
  adopt: []

# How many nodes the cluster wants; see docs/capacity.md#autoscaling. Give all nodes the same policy.
scaling:
  # Time zone of the schedules, such as Europe/Berlin.
  time_zone: UTC
  # Pools by name. A pool is the nodes with exactly its roles. Only max is required. Without pools there is no advice.
  pools: {}
    # main:
    #   roles: [room, record, transcode]
    #   min: 3                    # 1 without the role room
    #   max: 10
    #   target_load: 0.6          # share of the CPU and of the network
    #   spare: 1                  # nodes beyond the load's; 0 without the role room
    #   free_recording_slots: 0   # needs recording.max_captures
    #   quiet_time: 10m           # a peak keeps its nodes for this time
    #   boot_time: 0s             # a rising load and the schedule are read so far ahead
    #   keep: []                  # ids of nodes that are never removed
    #   schedule: [{days: mon-fri, from: "08:00", to: "18:00", min: 6}]

rtc:
  # UDP port for media. All media workers serve it. With a range such as "7882-7885", each worker has a port of its own.
  udp_port: 7882
  # Range that replaces udp_port; 0 = no range.
  port_range_start: 0
  port_range_end: 0
  # ICE-TCP port for clients that cannot use UDP; 0 = off.
  tcp_port: 7881
  # Whether clients that cannot use UDP get ICE-TCP, on tcp_port and the HTTPS port, and TURN on the HTTPS port.
  allow_tcp_fallback: true
  # IP address that clients use for media, for nodes behind a NAT, or an IPv4 and an IPv6 address with a comma; empty = the
  # addresses of the network interfaces.
  node_ip: ""
  # Whether the node asks a STUN server for its public address, which clients then use. It does not start without one.
  use_external_ip: false
  # STUN servers, each as HOST or HOST:PORT, for use_external_ip and for clients; empty = LiveKit's public ones, for use_external_ip
  # only.
  stun_servers: []
  # TURN servers for clients, with username and credential, or with a secret that the server shares with the nodes (coturn's
  # static-auth-secret).
  turn_servers: []
    # - host: turn.example.org
    #   port: 443
    #   protocol: tls  # or udp, tcp
    #   secret: a-long-secret  # or secret_file
  # Whether session descriptions have a=ice-lite.
  use_ice_lite: false
  # Network interfaces for media, by name, and local addresses for media, by CIDR. With includes, only these are used;
  # excludes are never used, even if they are in includes too.
  interfaces:
    includes: []
    excludes: []
  ips:
    includes: []
    excludes: []
  # Whether clients also receive loopback addresses.
  enable_loopback_candidate: false
  # Accepted and ignored: packets kept for retransmission, per video layer and per audio track.
  # packet_buffer_size_video: 500
  # packet_buffer_size_audio: 200
  # Accepted and ignored: shortest time between two key-frame requests to a publisher, per simulcast layer. Starling
  # uses 500 ms, 1 s and 1 s.
  # pli_throttle:
  #   low_quality: 500ms
  #   mid_quality: 1s
  #   high_quality: 1s
  # Adaptation of video to the bandwidth of each subscriber.
  congestion_control:
    # Whether clients with little bandwidth receive lower layers.
    enabled: true
    # Whether videos pause when even their lowest layers exceed the bandwidth.
    allow_pause: false
  # A client that reads reliable data messages slowly slows their senders. Below this rate, in bit/s, it loses messages instead.
  # 0 = it loses none, and has to reconnect if it stays below 32 kbit/s while 4 MiB wait for it.
  datachannel_slow_threshold: 0
  # Media worker threads, at most 62, and not more than a range has ports; 0 = one per core of the CPU capacity.
  workers: 0
  # Peers of a room on its first media worker before further ones go to other workers; 0 = a room uses one worker.
  spread_peers: 100

# Ports of the built-in TURN server besides the HTTPS port, which serves TURN without these settings.
turn:
  # Whether the node opens these ports.
  enabled: false
  # Port of TURN over UDP, such as 3478; 0 = off. It needs no certificate.
  udp_port: 0
  # Port of TURN over TLS on a node without HTTPS, such as 5349; 0 = off. Clients connect to port 443 of `domain`, which has to
  # lead here.
  tls_port: 0
  domain: ""
  # Whether a proxy ends TLS in front of tls_port; otherwise the certificate of `domain` and its key, as in the section tls.
  external_tls: false
  cert_file: ""
  key_file: ""
  # IP addresses on which these ports listen; empty = all.
  bind_addresses: []
  # Relays reach only the media ports of the cluster, and none in these blocks, such as [10.0.0.0/8].
  deny_peer_cidrs: []

room:
  # Whether a join creates a missing room.
  auto_create: true
  # Seconds that a room waits for its first participant, and that it stays open after its last participant left.
  empty_timeout: 300
  departure_timeout: 20
  # Most participants at a time; 0 = no limit.
  max_participants: 0
  # Viewers that are listed to other clients; further ones are only counted. 0 = none, for lectures. See docs/capacity.md#large-rooms.
  listed_max: 1000
  # Microphones that automatic subscription covers: those that spoke or were unmuted last. 0 = all.
  microphones_max: 100
  # Participants from which a room grows onto further nodes, and that each of its subrooms takes. 0 = a room stays on one node.
  subroom_size: 250
  # Codecs that clients may publish, preferred ones first. fmtp_line is accepted and ignored.
  enabled_codecs:
    - mime: audio/opus
    - mime: audio/red
    - mime: audio/PCMU
    - mime: audio/PCMA
    - mime: video/VP8
    - mime: video/H264
    - mime: video/VP9
    - mime: video/AV1
    - mime: video/H265
  # Whether the server API may unmute tracks.
  enable_remote_unmute: false
  # Whether webhooks about tracks have the whole room, and not only its name and sid.
  enable_full_room_in_webhooks: false
  # All tracks of one publisher have the same stream id, by which clients synchronise them.
  sync_streams: false
  # Delay in milliseconds with which clients play videos.
  playout_delay:
    enabled: false
    min: 0
    max: 0
  # Settings that tokens (roomPreset) and CreateRoom (room_preset) select by name, with the fields of LiveKit's RoomConfiguration.
  room_configurations: {}
    # webinar:
    #   empty_timeout: 600
    #   max_participants: 500
    #   tags: {starling.entry: waiting}

# Whether participants who may publish data may publish data tracks, and store data blobs such as the schemas of these tracks.
enable_data_tracks: true
enable_participant_data_blob: true

# In this section, 0 = no limit.
limit:
  # Published and subscribed tracks on this node; beyond it no further participant can join.
  num_tracks: 0
  # Accepted and ignored: bytes per second of this node.
  # bytes_per_sec: 0
  # Subscriptions of one participant.
  subscription_limit_video: 0
  subscription_limit_audio: 0
  # Bytes. Attributes count with their keys.
  max_metadata_size: 524288
  max_attributes_size: 65536
  max_room_name_length: 256
  max_participant_identity_length: 256
  max_participant_name_length: 256
  # Bytes of all data blobs of a participant, at most 1 MiB, of the key of one, and of the name of a data track's custom encoding.
  max_data_blobs_size: 250000
  max_data_blob_key_length: 0
  max_data_track_custom_encoding_length: 0
  # Bytes of a client's and of an agent worker's message, at most 7 MiB, and of a call of the server API, at most 64 MiB.
  signal_message_size_limit: 2097152
  agent_signal_message_size_limit: 2097152
  max_api_request_body_size: 10485760
  # Tracks that one participant may publish at the same time.
  max_tracks_per_participant: 64
  # Average signalling messages per second of one session; up to ten times as many may arrive at once.
  max_messages_per_second: 100

# Storage for recordings, chat files and reports. Empty = data_dir, with a copy on one more node; s3://BUCKET/PREFIX =
# a bucket that all nodes share (AWS, MinIO, Garage …). AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_REGION and
# AWS_ENDPOINT_URL hold credentials, region and server.
storage: ""

recording:
  # Time for which finished recordings are stored; 0s = forever.
  keep: 0s
  # Time for which the captured data is stored after its file was composed, and the whole recording after its upload to a bucket that
  # the request names; 0s = as long as the file.
  keep_capture: 24h
  # Disk space for recordings on this node, megabytes; above it, the node gives up its copies of the oldest ones. 0 = no limit.
  # With a bucket, recordings leave the disk after keep_capture.
  max_disk_mb: 0
  # Recordings that this node captures at a time (0 = no limit), and free disk space that a new one needs, megabytes.
  # Further recordings go to another node, or wait.
  max_captures: 0
  min_free_mb: 100
  # Encode videos on spare cores while their meetings run, so that they are ready soon after the end.
  compose_early: true
  # Also capture the simulcast layer that fits each camera's tile. Composing is then faster, and the capture up to a third larger.
  tile_layers: true

# Transcripts of recordings and live captions, by an OpenAI-compatible endpoint.
transcription:
  # The URL before /audio/transcriptions, such as http://127.0.0.1:8000/v1. Empty = off: no sound leaves the cluster.
  # For Azure, add ?api-version=VERSION.
  url: ""
  # Sent as a bearer token, or to Azure as the header api-key; empty = none.
  api_key: ""
  # The endpoint's name of the model.
  model: whisper-1
  # The spoken language unless a host chooses one, such as en. Empty = the endpoint detects it for each request; whisper.cpp needs auto for that.
  language: ""
  # Requests of one node at a time. Recordings use at most half of them.
  requests_max: 4
  # Time for up to 25 s of speech, with all retries. Captions wait 15 s at most.
  timeout: 2m

# Streams into rooms. WHIP and WHEP use the HTTP ports.
ingress:
  # TCP port for RTMP senders, usually 1935. 0 keeps it closed; development mode then opens a free port on loopback.
  rtmp_port: 0
  # The addresses that senders are given. Without them, these follow from the name by which the API was called.
  rtmp_base_url: ""
  whip_base_url: ""

# Telephone calls over SIP.
telephone:
  # UDP and TCP port, usually 5060. 0 keeps all these ports closed.
  port: 0
  # SIP over TLS with the certificate of HTTPS, usually 5061; 0 = closed.
  tls_port: 0
  # UDP ports for sound. Each call takes an even one.
  rtp_ports: "10000-11999"
  # The IP address of these ports. Empty = all of IPv4, or loopback in development mode.
  bind_address: ""
  # The IP address at which providers reach them. Empty = bind_address, or else the address of media.
  address: ""
  # Calls of this node at a time.
  calls_max: 500
  # Folder with WAV files that replace spoken prompts.
  prompts: ""
  # Accounts at providers or exchanges, the same on all nodes. docs/telephone.md lists their settings.
  providers: []

# Applications with a plugin for BigBlueButton or Jitsi, each as `name: secret`. `starling integrations` prints what to paste there.
integrations:
  # Shared secrets for BigBlueButton's API. An application sees only the meetings and recordings under its name.
  bigbluebutton: {}
  # Secrets of Jitsi's tokens, by application id. Without any, Jitsi's links are off.
  jitsi: {}
  # New and imported recordings of BigBlueButton's API start protected: a link from the application opens the player once, in one browser.
  protect_recordings: false
  # The player of those recordings offers no download.
  hide_downloads: false

# Uploads of recordings to the buckets of applications.
egress:
  # Private addresses, or blocks such as 10.0.0.0/8, that a bucket, stream, webhook or SIP trunk in a request may have.
  allowed_networks: []
  # Encoder of live streams: x264, nvenc, qsv or vaapi. A node on which it does not work uses x264.
  video_encoder: x264
  # Whether the id of an egress is enough to watch its HLS, at /w/ID and /hls/ID/index.m3u8. Otherwise viewers need a link.
  public_hls: false
  # The bucket for requests that name none, as in LiveKit's egress service. At most one provider has settings. Without credentials
  # the node uses those of its environment.
  storage:
    # Folder before the names of all uploads.
    prefix: ""
    # Whether locations are presigned URLs, valid for a week.
    generate_presigned_url: false
    # Amazon S3, or a compatible server; see docs/recording.md.
    s3:
      bucket: ""
      region: ""
      endpoint: ""
      force_path_style: false
      access_key: ""
      secret: ""
      session_token: ""
      metadata: {}
      tagging: ""
      content_disposition: ""
    # Google Cloud Storage, with the JSON key of a service account.
    gcp:
      bucket: ""
      credentials_json: ""
    # Azure Blob Storage.
    azure:
      account_name: ""
      account_key: ""
      container_name: ""

# Files that participants send in the chat of the meeting page.
upload:
  # Largest file, and largest total size of a meeting's files, megabytes; max_size_mb 0 = no files are accepted.
  max_size_mb: 50
  max_room_mb: 1000
  # Accepted file name extensions, such as [pdf, png]; empty = all.
  types: []
  # Time for which files are stored, and at least until their room closes; 0s = forever.
  keep: 24h

report:
  # Time for which the report of an ended room is stored, with its participants and their times; 0s = forever.
  keep: 2160h
  # Time for which the public chat, notes, whiteboard and polls of meetings that keep them are stored, at most report.keep; 0s = as long as the report.
  keep_content: 0s

audit:
  # Time for which an entry of the audit trail is stored, with its names and address; 0s = until the trail is full.
  keep: 2160h

signal:
  # Seconds between a client's pings (at least 1), and seconds without an answer after which the client resumes (more
  # than ping_interval). Clients on phones and tablets use at least 5 and 15, as with LiveKit; otherwise they would resume after
  # every short gap in their network.
  ping_interval: 2
  ping_timeout: 5

audio:
  # Quietest level that counts as speech, from 0 (loudest) to 127, and percentage of the time in which a speaker reaches it.
  active_level: 30
  min_percentile: 40
  # Accepted and ignored: the pace of speaker updates, and redundant audio for all subscribers.
  # update_interval: 500
  # smooth_intervals: 4
  # active_red_encoding: false

video:
  # Time for which a simulcast layer is still requested from its publisher after its last subscriber left.
  dynacast_pause_delay: 5s

logging:
  # Whether each line is a JSON object.
  json: false
  # error, warn, info, debug, trace, off, or a filter such as info,starling_media=debug.
  level: info
# LiveKit's older name of logging.level; overrides it when set.
log_level: ""

admin:
  # Users who may log in at /admin with a password. Tokens of an API key with the claim admin need no user.
  # `starling password-hash` prints the hash; the role is monitor, viewer (the default) or operator.
  users: []
    # - name: ada
    #   password_hash: $argon2id$v=19$...
    #   role: operator
  # Validity of a login, seconds; at most 30 days.
  session: 43200
  # URL that browsers use for this node, such as https://n1.example.org, if it is behind TLS, a proxy or a NAT; empty
  # = its address and port over HTTP. If a node dies, its open admin pages continue at the URLs of the other nodes.
  url: ""

# Meetings at /meet without a token from an application. These settings also have variables such as
# STARLING_MEETINGS_ACCESS.
meetings:
  # off: everybody needs a token. open: everybody joins meetings by their names. link: guests need a link, and users log in.
  # login: everybody logs in.
  access: off
  # Whether only the owner and the co-owners of a meeting are its hosts by their login.
  private: true
  # Whether applications' tokens also enter rooms that a user or a Jitsi application has opened by name. A user who guesses
  # the name of an application's room then hears its participants.
  admit_applications: false
  # Users who may log in with a password. `starling password-hash` prints the hash.
  users: []
    # - name: ada
    #   password_hash: $argon2id$v=19$...
  # Validity of a login, seconds; at most 30 days.
  session: 604800
  # Login at an OpenID Connect provider, such as Keycloak, Entra ID or Google. Its redirect URI is
  # https://HOST/meet/login/callback.
  openid:
    # URL of the provider, without /.well-known/openid-configuration; empty = no such login.
    issuer: ""
    # Id of the client that is registered at the provider.
    client_id: ""
    # The secret, or a file with it to which other users must have no access; both empty for public clients.
    client_secret: ""
    client_secret_file: ""
    # Scopes that a login requests.
    scopes: [openid, profile, email]
    # Only users with a verified email address at these domains, such as [example.org]; ["*"] = every account at the provider. A
    # provider needs `domains` or `groups`.
    domains: []
    # `domains` also accepts addresses that the provider has not verified, as authentik needs, and personal accounts at Google and
    # Microsoft. See docs/logins.md#providers before setting it.
    trust_email: false
    # Only users with one of these groups in the claim `groups`; empty = all.
    groups: []
  # Sites that may show the meeting page in a frame and control it, such as [https://app.example.org, "https://*.example.com"];
  # ["*"] = all. Empty = any site may show it and none may control it; with `development`, pages on this machine may.
  embed_origins: []
  # Name of the service on the meeting page and in its title; up to 64 characters.
  name: Starling
  # PNG, JPEG, WebP or SVG file of up to 1 MB that the meeting page shows; empty = none.
  logo: ""
  # Accent colour of the meeting page, such as "#1a73e8"; empty = the built-in one. Without the quotes, # begins a comment.
  color: ""
  # Addresses of your privacy notice, imprint and help, to which the pages link: https://… or mailto:…; empty = no link.
  privacy_url: ""
  imprint_url: ""
  help_url: ""
  # Folder with files such as sv.json, which add languages to the pages or correct their texts; empty = none.
  languages: ""
  # Whether the page /meet/check may send test media, for which its visitors need no link or login. Always on with the development key.
  connection_check: false
  # Whether anybody can open the start page as the user "demo", as long as there is no other login. Only with the development key.
  demo: false

# Port of /metrics; 0 = off. LiveKit's older name of prometheus.port, which overrides it when set.
prometheus_port: 0
prometheus:
  # Port of /metrics; 0 = off.
  port: 0
  # Basic authentication for /metrics; empty = none.
  username: ""
  password: ""

# Events about rooms and recordings for your application, signed like LiveKit's.
webhook:
  # Receivers, such as ["https://app.example.org/livekit"]; empty = no webhooks.
  urls: []
  # One of `keys`; its secret signs the events. Empty = the only key.
  api_key: ""
  # Events to send, such as [room_started, room_finished] (empty = all), or to leave out.
  filter_params:
    include_events: []
    exclude_events: []
