//! Writes the XML of answers.

use std::fmt::Display;

/// A sequence of elements.
#[derive(Debug, Default)]
pub(super) struct Xml(String);

impl Xml {
    /// Adds an element with a text. Characters that XML cannot represent are left out.
    pub(super) fn text(self, name: &str, text: impl Display) -> Self {
        self.child(name, Self(escaped(text)))
    }

    /// Adds an element with attributes and a text.
    pub(super) fn described(mut self, name: &str, attributes: &[(&str, &dyn Display)], text: impl Display) -> Self {
        self.0.extend(["<", name]);
        for (attribute, value) in attributes {
            self.0.extend([" ", attribute, "=\"", &escaped(value), "\""]);
        }
        self.0.extend([">", &escaped(text), "</", name, ">"]);
        self
    }

    pub(super) fn child(mut self, name: &str, content: Self) -> Self {
        self.0.extend(["<", name, ">", &content.0, "</", name, ">"]);
        self
    }

    /// Adds an element with one child called `item` for each item.
    pub(super) fn list(self, name: &str, item: &str, items: impl IntoIterator<Item = Self>) -> Self {
        self.child(name, items.into_iter().fold(Self::default(), |list, content| list.child(item, content)))
    }

    pub(super) fn message(self, key: &str, message: &str) -> Self {
        self.text("messageKey", key).text("message", message)
    }

    /// The document with these elements.
    pub(super) fn response(self, code: &str) -> String {
        format!("<response><returncode>{code}</returncode>{}</response>\n", self.0)
    }
}

fn escaped(text: impl Display) -> String {
    let is_forbidden =
        |letter: char| letter < ' ' && !"\t\n\r".contains(letter) || matches!(letter, '\u{fffe}' | '\u{ffff}');
    quick_xml::escape::escape(text.to_string().replace(is_forbidden, "")).into_owned()
}
