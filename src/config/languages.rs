//! The folder `meetings.languages`, whose files add languages to the pages or correct their texts.

use super::error::ConfigError;
use serde::{Deserialize, Serialize};
use starling_protocol::text_file;
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::Read;
use std::path::Path;

const FILE_BYTES_MAX: usize = 1_000_000;
const LANGUAGES_MAX: usize = 200;
/// The plural categories of Unicode's CLDR.
const CATEGORIES: [&str; 6] = ["zero", "one", "two", "few", "many", "other"];

/// A text of the pages.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
pub(crate) enum PageText {
    Plain(String),
    /// By plural category.
    Plural(BTreeMap<String, String>),
}

/// The texts of one language, by key.
pub(crate) type PageTexts = BTreeMap<String, PageText>;

/// Reads the files, by their language tags; none for an empty path. Files without the ending `.json`, and hidden ones, are not languages.
pub(crate) fn read_languages(folder: &str) -> Result<BTreeMap<String, PageTexts>, ConfigError> {
    let mut languages = BTreeMap::new();
    if folder.is_empty() {
        return Ok(languages);
    }

    let error = |problem: String| ConfigError::Bounds {
        name: "meetings.languages",
        value: format!("{folder:?} ({problem})"),
        bounds: "a folder with up to 200 files such as sv.json or pt-BR.json, each a JSON object of up to 1 MB",
    };

    for entry in fs::read_dir(folder).map_err(|cause| error(cause.to_string()))? {
        let path = entry.map_err(|cause| error(cause.to_string()))?.path();
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let Some(tag) = name.strip_suffix(".json").filter(|tag| !tag.starts_with('.')) else { continue };
        if !is_language_tag(tag) {
            return Err(error(format!("{name}: the name is not a language tag")));
        }
        if languages.len() == LANGUAGES_MAX {
            return Err(error("too many files".into()));
        }

        let texts = read_file(&path).map_err(|problem| error(format!("{name}: {problem}")))?;
        languages.insert(tag.to_owned(), texts);
    }

    Ok(languages)
}

/// A language, optionally with a script and a region, in the usual case: `sv`, `pt-BR`, `zh-Hant-TW`, `es-419`.
fn is_language_tag(tag: &str) -> bool {
    let mut parts = tag.split('-').map(str::as_bytes).peekable();
    let is_language = |part: &[u8]| matches!(part.len(), 2 | 3) && part.iter().all(u8::is_ascii_lowercase);
    let has_language = parts.next().is_some_and(is_language);

    parts.next_if(|part| matches!(part, [b'A'..=b'Z', b'a'..=b'z', b'a'..=b'z', b'a'..=b'z']));
    parts.next_if(|part| matches!(part, [b'A'..=b'Z', b'A'..=b'Z'] | [b'0'..=b'9', b'0'..=b'9', b'0'..=b'9']));
    has_language && parts.next().is_none()
}

fn read_file(path: &Path) -> Result<PageTexts, String> {
    let mut content = Vec::new();
    let read = File::open(path).and_then(|file| file.take(FILE_BYTES_MAX as u64 + 1).read_to_end(&mut content));
    if read.map_err(|cause| cause.to_string())? > FILE_BYTES_MAX {
        return Err("too large".into());
    }

    let json = text_file::decode(&content).map_err(|cause| cause.to_string())?;
    let values: BTreeMap<String, serde_json::Value> = serde_json::from_str(&json).map_err(|cause| cause.to_string())?;
    let text_of = |(key, value): (String, serde_json::Value)| match serde_json::from_value(value) {
        Ok(text) if is_complete(&text) => Ok((key, text)),
        _ => Err(format!("{key} is neither a text, nor an object with plural forms such as one and other")),
    };
    values.into_iter().map(text_of).collect()
}

fn is_complete(text: &PageText) -> bool {
    match text {
        PageText::Plain(_) => true,
        PageText::Plural(forms) => {
            forms.contains_key("other") && forms.keys().all(|category| CATEGORIES.contains(&category.as_str()))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(name: &str, content: &[u8]) -> Result<BTreeMap<String, PageTexts>, String> {
        let folder = std::env::temp_dir().join(format!("starling-languages-{}", rand::random::<u64>()));
        fs::create_dir(&folder).unwrap();
        fs::write(folder.join(name), content).unwrap();
        fs::write(folder.join("README.txt"), "Notes").unwrap();

        let languages = read_languages(folder.to_str().unwrap()).map_err(|error| error.to_string());
        fs::remove_dir_all(folder).unwrap();
        languages
    }

    #[test]
    fn files_of_windows_editors_are_read() {
        let json = "\u{feff}{\r\n\"join\": \"Gå med\"\r\n}\r\n";
        let utf16: Vec<u8> = json.encode_utf16().flat_map(u16::to_le_bytes).collect();
        for content in [json.as_bytes(), &utf16] {
            assert_eq!(read("sv.json", content).unwrap()["sv"]["join"], PageText::Plain("Gå med".into()));
        }
    }

    #[test]
    fn errors_name_the_file_and_the_place() {
        for (name, content, expected) in [
            ("sv.json", r#"{"join": "a",}"#, "sv.json: trailing comma at line 1"),
            ("sv.json", r#"{"people": {"one": "a"}}"#, "sv.json: people is neither"),
            ("sv.json", r#"{"join": 1}"#, "sv.json: join is neither"),
            ("swedish.json", "{}", "swedish.json: the name is not a language tag"),
            ("pt_BR.json", "{}", "pt_BR.json: the name is not a language tag"),
        ] {
            let error = read(name, content.as_bytes()).unwrap_err();
            assert!(error.contains(expected), "{error}");
        }
    }

    #[test]
    fn tags_may_have_a_script_and_a_region() {
        assert!(["sv", "fil", "pt-BR", "zh-Hant", "zh-Hant-TW", "es-419"].into_iter().all(is_language_tag));
        assert!(!["", "SV", "pt-br", "en-", "en-US-x", "e\"n"].into_iter().any(is_language_tag));
    }
}
