//! Rules of ARCHITECTURE.md: which crate and folder may use which, state machines without effects, the same files for every actor.

mod module_circles;
mod one_thing_per_line;

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

fn root() -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR"))
}

/// Names in a manifest's `[dependencies]` table.
fn dependencies(manifest: &str) -> BTreeSet<String> {
    let text = fs::read_to_string(root().join(manifest)).expect("manifest");
    let table = text.split("\n[").find(|table| table.starts_with("dependencies]")).unwrap_or_default();
    table
        .lines()
        .skip(1)
        .filter_map(|line| line.split(['.', '=', ' ']).next())
        .filter(|name| !name.is_empty() && !name.starts_with('#'))
        .map(str::to_owned)
        .collect()
}

fn rust_files(folder: &str) -> Vec<PathBuf> {
    let mut files = Vec::new();
    let mut folders = vec![root().join(folder)];
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(&folder).expect("folder").map(|entry| entry.expect("entry").path()) {
            let name = entry.file_name().expect("name of an entry").to_string_lossy().into_owned();
            if entry.is_dir() && name != "target" && name != "node_modules" && name != ".venv" {
                folders.push(entry);
            } else if name.ends_with(".rs") {
                files.push(entry);
            }
        }
    }

    files.sort();
    files
}

const CRATE_FOLDERS: [&str; 6] = ["protocol", "cluster", "media", "actors", "src", "chaos"];

/// Crates of a node, lowest first, each with those that it may use: only crates before it. All may use the first.
const CRATES: [(&str, &str); 50] = [
    ("protocol/backoff", ""),
    ("protocol/address", ""),
    ("protocol/slides", ""),
    ("protocol", ""),
    ("cluster/types", "protocol"),
    ("cluster/heartbeats", "cluster-types"),
    ("cluster", "cluster-types heartbeats protocol"),
    ("media/types", ""),
    ("media", "media-types"),
    ("media/recording", ""),
    ("media/live", "recording"),
    ("media/sip", "address"),
    ("media/voice", "live media sip"),
    ("media/speech", "recording voice"),
    ("media/rtmp", ""),
    ("media/turn", ""),
    ("actors/logic/types", "address cluster-types media-types protocol"),
    ("actors/logic/access", "actor-types protocol"),
    ("actors/logic/placement", "cluster-types protocol"),
    ("actors/logic/jobs", "cluster-types placement"),
    ("actors/logic/scaling", "cluster-types"),
    ("actors/logic/meeting", "actor-types protocol"),
    ("actors/logic/room", "actor-types cluster-types media-types meeting placement protocol recording"),
    ("actors/support/runtime", "actor-types cluster jobs protocol"),
    ("actors/support/http-client", ""),
    ("actors/support/office", ""),
    ("actors/services/certificates", "cluster http-client protocol runtime"),
    ("actors/support/storage", "actor-types http-client runtime"),
    ("actors/support/tables", "cluster runtime storage"),
    ("actors/services/objects", "actor-types cluster office placement protocol runtime storage tables"),
    ("actors/services/stored-meetings", "access cluster meeting protocol runtime storage tables"),
    ("actors/services/audit", "access cluster meeting protocol runtime storage tables"),
    ("actors/services/logins", "access cluster protocol runtime storage tables"),
    ("actors/services/openid", "access http-client protocol"),
    ("actors/services/revocation", "cluster protocol runtime storage tables"),
    ("actors/services/webhooks", "cluster http-client jobs media-types protocol room-logic runtime storage tables"),
    ("actors/services/backhaul", "cluster media runtime"),
    (
        "actors/rooms",
        "backhaul cluster jobs media meeting objects placement protocol revocation room-logic runtime storage webhooks",
    ),
    ("actors/services/streams", "http-client live recording runtime"),
    (
        "actors/egress",
        "cluster http-client jobs live media meeting objects placement protocol recording room-logic rooms runtime speech storage streams webhooks",
    ),
    ("actors/agents", "cluster media protocol room-logic rooms runtime"),
    (
        "actors/node",
        "agents backhaul cluster egress media meeting objects placement protocol revocation room-logic rooms runtime storage webhooks",
    ),
    ("media/client", "media protocol"),
    ("media/crowd", "client media protocol"),
    ("media/load", "crowd http-client protocol"),
    (
        "actors/gateways/integrations",
        "audit cluster egress jobs meeting node objects protocol recording room-logic runtime slides storage tables webhooks",
    ),
    (
        "actors/gateways/ingress",
        "client cluster jobs live media node protocol recording room-logic rooms rtmp runtime tables",
    ),
    (
        "actors/gateways/telephone",
        "certificates client cluster http-client jobs node protocol room-logic runtime sip tables voice",
    ),
    (
        "actors/erasure",
        "audit cluster ingress integrations meeting node objects protocol room-logic runtime storage stored-meetings tables telephone webhooks",
    ),
    (".", ANY),
];
const ANY: &str = "*";

/// Sockets, clocks, files and tasks, which state machines leave to their shells.
const EFFECTS: &[&str] = &[
    "tokio::net",
    "tokio::spawn",
    "tokio::time",
    "std::fs",
    "UdpSocket",
    "TcpStream",
    "Instant::now()",
    "SystemTime::now()",
];

/// State machines in files that are not called `state.rs`.
const STATE_MACHINES: [&str; 11] = [
    "overload/refusals.rs",
    "overload/admission.rs",
    "overload/governor.rs",
    "overload/relief.rs",
    "live/composer.rs",
    "streams/attempts.rs",
    "relay/frame_batcher.rs",
    "relay/join_route.rs",
    "relay/retry_queue.rs",
    "relay/session_table.rs",
    "relay/silent_hosts.rs",
];

/// The code map's column "what it must not know", as paths that do not occur in the folder's code.
const MUST_NOT_KNOW: [(&str, &[&str]); 80] = [
    ("protocol", &["starling_"]),
    ("protocol/address", EFFECTS),
    ("protocol/backoff", EFFECTS),
    ("protocol/slides", EFFECTS),
    ("cluster/types", EFFECTS),
    ("cluster/heartbeats", EFFECTS),
    ("media/types", EFFECTS),
    ("actors/logic/types", EFFECTS),
    ("actors/logic/access", EFFECTS),
    ("actors/logic/room", EFFECTS),
    ("actors/logic/room/subjects", &["RoomState", "crate::room", "subroom"]),
    ("actors/logic/jobs", EFFECTS),
    ("actors/logic/scaling", EFFECTS),
    ("actors/support/tables", &["axum", "starling_rooms::"]),
    ("actors/services/objects", &["axum", "starling_rooms::"]),
    ("actors/services/audit", &["axum", "starling_rooms::"]),
    ("actors/services/logins", &["axum", "starling_rooms::"]),
    ("actors/erasure", &["axum"]),
    ("actors/services/openid", &["axum", "starling_rooms::"]),
    ("actors/services/revocation", &["axum", "starling_rooms::"]),
    ("actors/services/stored-meetings", &["axum", "starling_rooms::"]),
    ("actors/services/webhooks", &["axum", "starling_rooms::"]),
    ("actors/services/backhaul", &["starling_media::packet", "starling_rooms::"]),
    ("media/backhaul", EFFECTS),
    ("cluster/membership", EFFECTS),
    ("cluster/encryption", EFFECTS),
    ("cluster/node_metadata", &["crate::membership", "foca"]),
    ("cluster/roster", ROOMS),
    ("cluster/link", ROOMS),
    ("cluster/gateway", ROOMS),
    ("cluster/node", ROOMS),
    ("media/packet", EFFECTS),
    ("media/sdp", EFFECTS),
    ("media/transport", &["crate::worker", "crate::forward", "crate::uptrack", "crate::downtrack"]),
    ("media/uptrack", &["crate::downtrack"]),
    ("media/downtrack", &["crate::uptrack"]),
    ("media/forward", &["bytes::"]),
    ("media/bwe", &["bytes::"]),
    ("media/worker/core", EFFECTS),
    ("media/worker", &["crate::forward::", "crate::bwe::"]),
    ("media/recording", &["starling_"]),
    ("media/live", &["tokio", "std::net"]),
    // Its metrics begin with the name of the program.
    ("media/turn", &["starling_media", "starling_cluster", "starling_protocol", "starling_rooms", "starling_node"]),
    ("actors/support/runtime", &["starling_placement", "starling_rooms"]),
    ("actors/logic/placement", &["ractor", "tokio::", "Instant::now()", "SystemTime::now()"]),
    ("actors/support/http-client", &["axum", "starling_cluster"]),
    ("actors/support/office", &["starling_"]),
    ("actors/support/storage", &["starling_recording", "starling_media"]),
    ("actors/logic/meeting", &["axum", "ractor", "tokio::", "Instant::now()", "SystemTime::now()"]),
    ("actors/rooms", &["axum", "tokio::net", "UdpSocket", "TcpStream"]),
    ("actors/egress", &["axum", "starling_recording::depacketize"]),
    ("actors/services/streams", &["axum", "starling_cluster"]),
    ("actors/agents", &["axum"]),
    ("actors/gateways/ingress", &["axum"]),
    ("actors/gateways/integrations", &["axum"]),
    ("media/rtmp", EFFECTS),
    ("media/speech", EFFECTS),
    ("media/sip", EFFECTS),
    ("media/voice", EFFECTS),
    ("actors/gateways/telephone", &["axum"]),
    ("actors/services/certificates", &["axum", "starling_rooms"]),
    ("actors/node", &["axum"]),
    ("src", &["HostedRoom", "starling_media::transport"]),
    ("src/http", &["HostedRoom", "starling_media::transport"]),
    ("media/client", &["starling_rooms", "starling_node"]),
    ("media/crowd", &["starling_rooms", "starling_node", "starling_media::transport"]),
    ("media/load", &["starling_rooms", "starling_node", "starling_media"]),
    ("chaos/bot", &["crate::fault"]),
    ("chaos/testbed", &["crate::invariant"]),
    ("chaos/fault", &["crate::invariant"]),
    ("chaos/scenario", &["crate::invariant"]),
    ("chaos/invariant", &["std::process", "tokio::process"]),
    ("chaos/report", &["std::process", "tokio::process"]),
    ("chaos/kernel", &["starling_"]),
    ("chaos/nodes", &["starling_rooms", "starling_node::", "starling_placement"]),
    ("chaos/sim", &[]),
    ("chaos/days", &[]),
    ("chaos/disks", &[]),
    ("chaos/bench", &[]),
    ("deploy", &[]),
];

/// Crates that know rooms or media.
const ROOMS: &[&str] = &["starling_rooms", "starling_node", "starling_placement", "starling_media"];

/// A file's code without comments and test modules.
fn code(file: &Path) -> String {
    let text = fs::read_to_string(file).expect("source file");
    let mut code = String::new();
    let mut is_test = false;
    let mut after_cfg = false;
    for line in text.lines() {
        if is_test {
            is_test = line != "}";
            continue;
        }

        is_test = after_cfg && line.trim_start_matches("pub(crate) ").starts_with("mod ") && line.ends_with('{');
        after_cfg = line == "#[cfg(test)]";
        if !is_test && !line.trim_start().starts_with("//") {
            code.push_str(line);
            code.push('\n');
        }
    }

    code
}

fn is_test(file: &Path) -> bool {
    let inside = file.strip_prefix(root()).unwrap_or(file).with_extension("");
    inside.iter().any(|part| ["tests", "testing", "test_client"].iter().any(|name| part == *name))
}

fn sources(folder: &str) -> Vec<(PathBuf, String)> {
    let files = rust_files(folder).into_iter().filter(|file| !is_test(file));
    files.map(|file| (file.clone(), code(&file))).collect()
}

#[test]
fn crates_depend_only_on_lower_crates() {
    for (folder, allowed) in CRATES {
        for name in
            dependencies(&format!("{folder}/Cargo.toml")).into_iter().filter(|name| name.starts_with("starling"))
        {
            let is_allowed = allowed == ANY
                || allowed.split(' ').chain(["backoff"]).any(|short| name == format!("starling-{short}"));
            assert!(is_allowed, "{folder} must not depend on {name}");
        }
    }
}

#[test]
fn only_the_door_and_the_logins_verify_tokens() {
    let allowed =
        ["door/mod.rs", "admin/authentication.rs", "admin/login.rs", "meetings/login.rs", "meetings/openid.rs"];
    for (file, code) in sources("src/http") {
        let verifies = code.contains("token::verify") || code.contains("verify_signature(");
        assert!(!verifies || allowed.iter().any(|name| file.ends_with(name)), "{} verifies a token", file.display());
    }
}

#[test]
fn the_room_core_cannot_reach_a_runtime() {
    let mut seen = BTreeSet::new();
    let mut open = vec!["starling-room-logic".to_owned()];
    while let Some(name) = open.pop() {
        let manifest = CRATES.iter().map(|(folder, _)| format!("{folder}/Cargo.toml")).find(|manifest| {
            fs::read_to_string(root().join(manifest)).unwrap().contains(&format!("[package]\nname = \"{name}\""))
        });
        if seen.insert(name) {
            open.extend(manifest.iter().flat_map(|manifest| dependencies(manifest)));
        }
    }

    assert!(seen.contains("yrs"), "dependencies of dependencies are followed: {seen:?}");
    assert!(!seen.iter().any(|name| name.starts_with("tokio") || name.starts_with("ractor")), "{seen:?}");
}

#[test]
fn no_circle_of_modules_exceeds_five_files() {
    let manifests = [
        "Cargo.toml",
        "chaos/Cargo.toml",
        "chaos/kernel/Cargo.toml",
        "chaos/nodes/Cargo.toml",
        "chaos/sim/Cargo.toml",
        "chaos/days/Cargo.toml",
        "chaos/disks/Cargo.toml",
        "chaos/bench/Cargo.toml",
    ];
    let others = CRATES.iter().filter(|(folder, _)| *folder != ".").map(|(folder, _)| format!("{folder}/Cargo.toml"));
    let crates: Vec<PathBuf> =
        manifests.into_iter().map(str::to_owned).chain(others).map(|path| root().join(path)).collect();
    for manifest in &crates {
        let folder = manifest.parent().expect("folder of a manifest");
        let sources_folder = if folder == root() { folder.join("src") } else { folder.to_owned() };
        let is_other = |file: &Path| {
            crates
                .iter()
                .filter_map(|other| other.parent())
                .any(|other| other.starts_with(folder) && other != folder && file.starts_with(other))
        };

        let files =
            sources(&sources_folder.to_string_lossy()).into_iter().filter(|(file, _)| !is_other(file)).collect();
        let circles = module_circles::large_circles(&sources_folder, files);
        assert!(circles.is_empty(), "modules of {} import each other: {circles:#?}", folder.display());
    }
}

#[test]
fn third_party_crates_stay_in_their_layer() {
    let fences: [(&str, &[&str]); 8] = [
        ("rtc-", &["media", "media/turn"]),
        ("axum", &["."]),
        (
            "ractor",
            &["actors/support/runtime", "actors/rooms", "actors/egress", "actors/agents", "actors/node", "cluster"],
        ),
        ("ractor_cluster", &["cluster"]),
        ("foca", &["cluster"]),
        ("chitchat", &["cluster"]),
        ("object_store", &["actors/support/storage"]),
        ("redb", &["actors/support/storage"]),
    ];

    for (folder, _) in CRATES {
        for name in dependencies(&format!("{folder}/Cargo.toml")) {
            for (prefix, allowed) in fences {
                let is_fenced = if prefix.ends_with('-') { name.starts_with(prefix) } else { name == prefix };
                assert!(!is_fenced || allowed.contains(&folder), "{folder} must not depend on {name}");
            }
        }
    }
}

#[test]
fn state_machines_have_no_effects() {
    let folders = ["media/uptrack", "media/forward", "media/downtrack", "media/bwe", "media/transport", "protocol"];
    let recording = ["media/recording/clock", "media/recording/depacketize", "media/recording/matroska"];
    let folders =
        folders.into_iter().chain(recording).chain(["cluster/roster", "actors/logic/placement", "actors/logic/room"]);
    let mut pure: Vec<(PathBuf, String)> = folders.flat_map(sources).collect();
    let is_state = |file: &Path| {
        let is_named = file.ends_with("state.rs") || file.parent().is_some_and(|folder| folder.ends_with("state"));
        is_named || STATE_MACHINES.iter().any(|name| file.ends_with(name))
    };

    pure.extend(["actors", "cluster", "media/live"].into_iter().flat_map(sources).filter(|(file, _)| is_state(file)));
    assert!(pure.len() > 40, "the list of pure folders has lost its files: {}", pure.len());
    for (file, code) in pure {
        for effect in EFFECTS {
            assert!(!code.contains(effect), "{} is a state machine and must not use {effect}", file.display());
        }
    }
}

#[test]
fn folders_do_not_know_what_the_code_map_excludes() {
    for (folder, unknown) in MUST_NOT_KNOW {
        let files = sources(folder);
        assert!(unknown.is_empty() || !files.is_empty(), "{folder} has no source files");
        for (file, code) in files {
            // A folder with a line of its own in the map has rules of its own.
            let inside = file.strip_prefix(root()).expect("file of the repository");
            let is_own = |(other, _): &(&str, &[&str])| other.len() > folder.len() && inside.starts_with(other);
            if MUST_NOT_KNOW.iter().any(is_own) {
                continue;
            }
            for path in unknown {
                assert!(!code.contains(path), "{} must not know {path}", inside.display());
            }
        }
    }
}

#[test]
fn every_folder_of_the_code_map_has_a_rule() {
    let page = fs::read_to_string(root().join("ARCHITECTURE.md")).expect("ARCHITECTURE.md");
    let map = page.split("## Code map").nth(1).and_then(|rest| rest.split("\n## ").next()).expect("a code map");
    let known: BTreeSet<&str> = MUST_NOT_KNOW.iter().map(|(folder, _)| *folder).chain(["admin-ui", "tests"]).collect();
    for row in map.lines().filter(|line| line.starts_with("| `")) {
        let mut parent = "";
        for name in row.split('|').nth(1).unwrap_or_default().split('`').skip(1).step_by(2) {
            let name = name.trim_end_matches('/');
            if let Some((folder, _)) = name.rsplit_once('/') {
                parent = folder;
            }
            let folder =
                if name.contains('/') || parent.is_empty() { name.to_owned() } else { format!("{parent}/{name}") };
            assert!(root().join(&folder).exists(), "{folder} does not exist");
            assert!(known.contains(folder.as_str()), "{folder} has no rule in MUST_NOT_KNOW");
        }
    }
}

#[test]
fn every_file_says_what_it_is() {
    for folder in CRATE_FOLDERS {
        for file in rust_files(folder) {
            let text = fs::read_to_string(&file).unwrap();
            assert!(text.starts_with("//!"), "{} does not begin with //!", file.display());
        }
    }
}

#[test]
fn unit_tests_are_in_their_file_or_in_a_module_named_tests() {
    // These write checked-in files, and test that those are up to date.
    let is_generator = |file: &PathBuf| file.ends_with("typescript.rs") || file.ends_with("public_names.rs");
    for file in CRATE_FOLDERS.into_iter().flat_map(rust_files).filter(|file| !is_generator(file)) {
        let text = fs::read_to_string(&file).unwrap();
        let has_inline_module =
            text.contains("#[cfg(test)]\nmod tests {") || text.contains("#[cfg(test)]\npub(crate) mod tests {");
        let has_tests = text.contains("#[test]") || text.contains("#[tokio::test");
        assert!(!has_tests || has_inline_module || is_test(&file), "{} has tests in a third place", file.display());
        assert!(!text.contains("\n#[path"), "{} includes a module by its path", file.display());
    }
}

#[test]
fn statements_do_one_thing_each() {
    let mut files: Vec<PathBuf> = CRATE_FOLDERS.into_iter().chain(["tests"]).flat_map(rust_files).collect();
    files.push(root().join("build.rs"));

    let mut offences = Vec::new();
    for file in files {
        let found = one_thing_per_line::offences(&fs::read_to_string(&file).unwrap());
        offences.extend(found.iter().map(|offence| format!("{}: {offence}", file.display())));
    }
    assert!(offences.is_empty(), "{}", offences.join("\n"));
}

#[test]
fn every_actor_has_the_same_four_files() {
    let mut seen = 0;
    for actor in rust_files("actors").into_iter().filter(|file| file.ends_with("actor.rs")) {
        seen += 1;
        let has = |file: &str| actor.with_file_name(file).exists();
        assert!(has("message.rs"), "{} has no message.rs beside it", actor.display());
        assert!(has("state.rs") || has("state/mod.rs"), "{} has no state.rs or state/ beside it", actor.display());
        assert!(has("mod.rs") || has("lib.rs"), "{} has no mod.rs beside it", actor.display());
    }
    assert!(seen >= 3, "room, participant and supervisor are actors; found {seen}");
}
