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

/// Reads the files, by their language tags; none for an empty path. Other kinds of files are skipped, except Notepad's `.json.txt`.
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
        let lower_case = name.to_lowercase();
        if name.starts_with('.') || !(lower_case.ends_with(".json") || lower_case.ends_with(".json.txt")) {
            continue;
        }

        let tag = lower_case.strip_suffix(".json").and_then(language_tag);
        let tag = tag.ok_or_else(|| error(format!("{name}: the name is not a language tag followed by .json")))?;
        if languages.contains_key(&tag) {
            return Err(error(format!("{name}: another file has the language {tag}")));
        }
        if languages.len() == LANGUAGES_MAX {
            return Err(error("too many files".into()));
        }

        let texts = read_file(&path).map_err(|problem| error(format!("{name}: {problem}")))?;
        languages.insert(tag, texts);
    }

    Ok(languages)
}

/// The usual spelling of a language with an optional script and region, such as `sv`, `pt-BR`, `zh-Hant-TW` or `es-419`.
fn language_tag(lower_case: &str) -> Option<String> {
    let has_letters = |part: &str, lengths: &[usize]| {
        lengths.contains(&part.len()) && part.bytes().all(|letter| letter.is_ascii_lowercase())
    };
    let is_area = |part: &str| part.len() == 3 && part.bytes().all(|digit| digit.is_ascii_digit());

    let mut parts = lower_case.split(['-', '_']).peekable();
    let mut tag = parts.next().filter(|part| has_letters(part, &[2, 3]))?.to_owned();
    if let Some((first, rest)) = parts.next_if(|part| has_letters(part, &[4])).map(|script| script.split_at(1)) {
        tag = format!("{tag}-{}{rest}", first.to_ascii_uppercase());
    }
    if let Some(region) = parts.next_if(|part| has_letters(part, &[2]) || is_area(part)) {
        tag = format!("{tag}-{}", region.to_ascii_uppercase());
    }
    parts.next().is_none().then_some(tag)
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
        _ => Err(format!(
            "{key} is neither a text, nor an object with the plural form other and any of zero, one, two, few and many"
        )),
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

    fn folder_with(name: &str, content: &[u8]) -> std::path::PathBuf {
        let folder = std::env::temp_dir().join(format!("starling-languages-{}", rand::random::<u64>()));
        fs::create_dir(&folder).unwrap();
        fs::write(folder.join(name), content).unwrap();
        fs::write(folder.join("README.txt"), "Notes").unwrap();
        folder
    }

    fn read(name: &str, content: &[u8]) -> Result<BTreeMap<String, PageTexts>, String> {
        let folder = folder_with(name, content);
        let languages = read_languages(&folder.to_string_lossy()).map_err(|error| error.to_string());
        fs::remove_dir_all(folder).map_err(|error| error.to_string())?;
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
            ("fi.json.txt", "{}", "fi.json.txt: the name is not a language tag followed by .json"),
        ] {
            let error = read(name, content.as_bytes()).unwrap_err();
            assert!(error.contains(expected), "{error}");
        }
    }

    #[test]
    fn tags_may_have_a_script_and_a_region_in_any_case() {
        for (name, tag) in
            [("CS.JSON", "cs"), ("pt_br.json", "pt-BR"), ("zh-hant-tw.json", "zh-Hant-TW"), ("es-419.json", "es-419")]
        {
            assert!(read(name, b"{}").unwrap().contains_key(tag), "{name}");
        }
        assert_eq!(["", "en-", "en-us-x", "e\"n"].map(language_tag), [None, None, None, None]);
    }
}
