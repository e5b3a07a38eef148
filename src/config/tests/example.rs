//! The examples in `node.example.yaml` and in the manual are valid configurations.

use crate::config::{Config, ConfigError, LoadError, Loaded, Sources, load};
use std::path::{Path, PathBuf};

/// Examples abbreviate password hashes.
const ABBREVIATED_HASH: &str = "$argon2id$v=19$...";
const HASH: &str = "$argon2id$v=19$m=19456,t=2,p=1$c2FsdHNhbHRzYWx0$ZGlnZXN0ZGlnZXN0ZGlnZXN0ZGlnZXN0ZGlnZXN0ISE";
/// Languages of the other code blocks. A block without a language, or with another one, could be a configuration.
const OTHER_LANGUAGES: [&str; 6] = ["sh", "text", "python", "js", "html", "json"];

/// Loads an example, which needs no API keys.
fn loaded(place: &str, yaml: &str) -> Loaded {
    let loaded = load(&Sources { yaml: Some(yaml.replace(ABBREVIATED_HASH, HASH)), ..Sources::default() });
    // Files with secrets exist only on the reader's machine.
    let is_missing_file =
        |error: &LoadError| matches!(error, LoadError::Read { path, .. } if path.starts_with("/etc/starling/"));
    assert!(loaded.errors.iter().all(is_missing_file), "{place}: {:?}", loaded.errors);
    let invalid = loaded.config.errors();
    assert!(invalid.iter().all(|error| *error == ConfigError::NoKeys), "{place}: {invalid:?}");
    assert!(loaded.warnings.is_empty(), "{place}: {:?}", loaded.warnings);
    loaded
}

/// The line without its comment sign, if it is a commented key or entry of a list. Prose starts with a capital letter, or has
/// several words before a colon or after it.
fn uncommented(line: &str) -> Option<String> {
    let (indent, text) = line.split_once("# ").filter(|(indent, _)| indent.trim().is_empty())?;
    let (key, value) = text.trim_start().trim_start_matches("- ").split_once(':')?;
    let is_key = key.chars().all(|letter| letter.is_ascii_lowercase() || letter == '_') && !value.starts_with("//");
    let value = value.split(" #").next().unwrap_or_default().trim();
    (is_key && (value.starts_with(['{', '[']) || !value.contains(' '))).then(|| format!("{indent}{text}"))
}

/// For each commented example its first line's number, and the file in which it is enabled. An example that is indented below
/// an empty list or section replaces that value.
fn with_each_example(file: &str) -> Vec<(usize, String)> {
    let lines: Vec<&str> = file.lines().collect();
    let is_start = |at: &usize| uncommented(lines[*at]).is_some() && uncommented(lines[at - 1]).is_none();
    let enabled = |start: usize| {
        let mut changed: Vec<String> = lines.iter().map(ToString::to_string).collect();
        for (at, line) in (start..).zip(lines[start..].iter().map_while(|line| uncommented(line))) {
            changed[at] = line;
        }
        changed[start - 1] = lines[start - 1].trim_end_matches(" []").trim_end_matches(" {}").to_owned();
        (start + 1, changed.join("\n"))
    };
    (1..lines.len()).filter(is_start).map(enabled).collect()
}

#[test]
fn commented_examples_of_the_example_file_load() {
    let file = include_str!("../../../node.example.yaml");
    let examples = with_each_example(file);
    let changed =
        examples.iter().filter(|(line, yaml)| loaded(&format!("line {line}"), yaml).config != Config::default());
    // The others show settings without effect, with the values that describe Starling.
    assert_eq!((changed.count(), examples.len()), (5, 9), "an example was added, or is not recognised");
}

fn pages(folder: &Path) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(folder).expect("a folder").map(|entry| entry.expect("an entry").path());
    let paths = entries.flat_map(|path| if path.is_dir() { pages(&path) } else { vec![path] });
    paths.filter(|path| path.extension().is_some_and(|extension| extension == "md")).collect()
}

/// The language and the text of each code block.
fn code_blocks(page: &str) -> Vec<(&str, &str)> {
    page.split("```").skip(1).step_by(2).map(|block| block.split_once('\n').unwrap_or((block, ""))).collect()
}

#[test]
fn yaml_blocks_of_the_manual_load() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let mut count = 0;
    for path in pages(&root.join("docs")).into_iter().chain([root.join("README.md")]) {
        let page = std::fs::read_to_string(&path).expect("a page");
        for (language, text) in code_blocks(&page) {
            let place = format!("{}: {text}", path.display());
            if language == "yaml" {
                assert_ne!(loaded(&place, text).config, Config::default(), "{place}");
                count += 1;
            } else {
                assert!(OTHER_LANGUAGES.contains(&language), "unknown language {language:?} in {place}");
            }
        }
    }

    assert!(count >= 7, "only {count} blocks were found");
}
