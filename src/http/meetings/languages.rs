//! The texts of the pages in each language: the built-in ones, with those of `meetings.languages` in their place.

use crate::config::{PageText, PageTexts, read_languages};
use crate::http::embedded;
use std::collections::{BTreeMap, BTreeSet};

/// The operator's texts, by language tag.
#[derive(Debug, Default)]
pub(crate) struct Languages(BTreeMap<String, PageTexts>);

impl Languages {
    /// Reads the folder. Returns also a line for each text that does not fit: an upgrade may have removed its key, which must not stop the node.
    pub(crate) fn read(folder: &str) -> (Self, Vec<String>) {
        // The check at the start refuses a folder that cannot be read.
        let mut languages = read_languages(folder).unwrap_or_default();
        let english = if languages.is_empty() { PageTexts::new() } else { built_in("en").unwrap_or_default() };

        let mut skipped = Vec::new();
        for (tag, texts) in &mut languages {
            texts.retain(|key, text| {
                let Some(problem) = problem(text, english.get(key)) else { return true };
                skipped.push(format!("{tag}.json: {key} is not used, because {problem}"));
                false
            });
        }
        (Self(languages), skipped)
    }

    /// The tags of the operator's languages, separated by spaces.
    pub(crate) fn tags(&self) -> String {
        self.0.keys().map(String::as_str).collect::<Vec<_>>().join(" ")
    }

    /// All texts of a language. Those that `pt-BR` lacks come from `pt`, and then from English.
    pub(super) fn texts(&self, tag: &str) -> Option<PageTexts> {
        if !self.0.contains_key(tag) && built_in(tag).is_none() {
            return None;
        }

        let base = tag.split('-').next().unwrap_or(tag);
        let layers = ["en", base, tag].into_iter().flat_map(|layer| [built_in(layer), self.0.get(layer).cloned()]);
        Some(layers.flatten().flatten().collect())
    }
}

fn built_in(tag: &str) -> Option<PageTexts> {
    serde_json::from_slice(&embedded::uncompressed(&format!("meet/languages/{tag}.json"))?).ok()
}

/// The reason why the pages cannot show a text in place of the English one.
fn problem(text: &PageText, english: Option<&PageText>) -> Option<String> {
    let Some(english) = english else { return Some("the pages have no such key".into()) };
    if forms(text).iter().any(|form| form.trim().is_empty()) {
        return Some("it is empty".into());
    }

    let known = placeholders(english);
    let used = placeholders(text);
    if let Some(unknown) = used.difference(&known).next() {
        return Some(format!("the English text has no placeholder {{{unknown}}}"));
    }
    known.difference(&used).next().map(|missing| format!("it lacks the placeholder {{{missing}}}"))
}

fn forms(text: &PageText) -> Vec<&String> {
    match text {
        PageText::Plain(text) => vec![text],
        PageText::Plural(forms) => forms.values().collect(),
    }
}

fn placeholders(text: &PageText) -> BTreeSet<&str> {
    let after_braces = forms(text).into_iter().flat_map(|form| form.split('{').skip(1));
    after_braces.filter_map(|rest| Some(rest.split_once('}')?.0)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn plain(text: &str) -> PageText {
        PageText::Plain(text.into())
    }

    #[test]
    fn texts_that_do_not_fit_fall_back_to_the_language_and_to_english() {
        let folder = std::env::temp_dir().join(format!("starling-texts-{}", std::process::id()));
        std::fs::create_dir_all(&folder).unwrap();
        let texts =
            r#"{"join": "Iitrete", "nameYou": "{Name} (du)", "noSuchKey": "a", "admitName": "Ine", "save": ""}"#;
        for file in ["de-CH.json", "sv.json"] {
            std::fs::write(folder.join(file), texts).unwrap();
        }
        let (languages, skipped) = Languages::read(folder.to_str().unwrap());
        std::fs::remove_dir_all(folder).unwrap();
        let swiss = languages.texts("de-CH").unwrap();

        assert_eq!(languages.tags(), "de-CH sv");
        assert_eq!(skipped.len(), 8, "{skipped:?}");
        assert_eq!(skipped[0], "de-CH.json: admitName is not used, because it lacks the placeholder {name}");
        assert_eq!(swiss["join"], plain("Iitrete"));
        assert_eq!(swiss["camera"], plain("Kamera"));
        assert!(!swiss.contains_key("noSuchKey"));
        assert_eq!(languages.texts("sv").unwrap()["nameYou"], plain("{name} (you)"));
        assert_eq!(languages.texts("fi"), None);
    }
}
