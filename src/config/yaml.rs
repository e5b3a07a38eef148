//! YAML texts as trees. Each value keeps its text as written, because a parser that converts values would turn the API
//! secret `1e10` into 10000000000. Each also keeps its place, which error messages name in place of its text.

use saphyr_parser::{Event, Parser, ScalarStyle, Span, StrInput};
use starling_protocol::text_file::without_mark;
use std::collections::BTreeMap;

/// Deepest nesting of sections and lists.
const DEPTH_MAX: usize = 32;
/// Most values of one text. Without a limit, a few aliases of aliases would fill the memory.
const VALUES_MAX: usize = 100_000;

/// Source of a value.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Place {
    /// A flag.
    #[default]
    Flag,
    /// A variable, a flag or a file.
    Source(String),
    /// A line of the configuration file, from 1.
    Line(usize),
}

impl std::fmt::Display for Place {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Flag => formatter.write_str("command line"),
            Self::Source(name) => formatter.write_str(name),
            Self::Line(line) => write!(formatter, "configuration line {line}"),
        }
    }
}

/// Keys and values of a section.
pub(super) type Section = BTreeMap<String, Node>;

/// A value and its place. It has no `Debug`, because it may be a secret.
#[derive(Clone)]
pub(super) struct Node {
    pub(super) place: Place,
    pub(super) value: Value,
}

/// Content of a value.
#[derive(Clone)]
pub(super) enum Value {
    /// A text without quotes, which may also be a number, `true` or nothing.
    Plain(String),
    /// A text in quotes.
    Quoted(String),
    List(Vec<Node>),
    Section(Section),
}

/// The text is not valid YAML. The message has no part of the text, which may be a secret.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct SyntaxError {
    /// Line, from 1.
    pub line: usize,
    /// Description by the parser.
    pub message: String,
}

impl SyntaxError {
    fn new(span: Span, message: impl Into<String>) -> Self {
        Self { line: span.start.line(), message: message.into() }
    }
}

impl Node {
    /// A text that is used as it is.
    pub(super) fn quoted(text: impl Into<String>, place: Place) -> Self {
        Self { place, value: Value::Quoted(text.into()) }
    }

    /// Whether nothing is written after the key, or one of YAML's words for nothing.
    pub(super) fn is_null(&self) -> bool {
        matches!(&self.value, Value::Plain(text) if ["", "~", "null", "Null", "NULL"].contains(&text.as_str()))
    }

    /// Gives a value and all values in it another place.
    pub(super) fn moved_to(mut self, place: &Place) -> Self {
        match &mut self.value {
            Value::Plain(_) | Value::Quoted(_) => {}
            Value::List(entries) => {
                *entries = std::mem::take(entries).into_iter().map(|entry| entry.moved_to(place)).collect();
            }
            Value::Section(section) => {
                let entries = std::mem::take(section).into_iter();
                *section = entries.map(|(key, value)| (key, value.moved_to(place))).collect();
            }
        }

        Self { place: place.clone(), ..self }
    }
}

/// Parses a text with one document. An empty text is a plain empty value.
///
/// # Errors
/// [`SyntaxError`].
pub(super) fn parse(text: &str) -> Result<Node, SyntaxError> {
    document(text).map_err(|mut error| {
        // Texts copied from web pages may have spaces that look like others and separate nothing.
        if let Some(index) = text.lines().position(|line| line.contains('\u{a0}')) {
            error.message = format!("{}; line {} has a no-break space", error.message, index + 1);
        }
        error
    })
}

fn document(text: &str) -> Result<Node, SyntaxError> {
    let mut reader = Reader { parser: Parser::new_from_str(without_mark(text)), anchors: BTreeMap::new(), values: 0 };
    let mut root = None;
    loop {
        match reader.next()? {
            (Event::StreamEnd, _) => break,
            (Event::StreamStart | Event::DocumentStart(_) | Event::DocumentEnd | Event::Nothing, _) => {}
            (_, span) if root.is_some() => return Err(SyntaxError::new(span, "a second YAML document")),
            (event, span) => root = Some(reader.node(event, span, 0)?),
        }
    }

    Ok(root.unwrap_or(Node { place: Place::Line(1), value: Value::Plain(String::new()) }))
}

struct Reader<'a> {
    parser: Parser<'a, StrInput<'a>>,
    /// Values with an anchor such as `&name`, by the parser's number.
    anchors: BTreeMap<usize, Node>,
    values: usize,
}

impl<'a> Reader<'a> {
    fn next(&mut self) -> Result<(Event<'a>, Span), SyntaxError> {
        match self.parser.next_event() {
            Some(Ok(event)) => Ok(event),
            // The parser quotes a character that cannot begin a value. It could be the first one of a secret.
            Some(Err(error)) => Err(SyntaxError {
                line: error.marker().line(),
                message: match error.info().split_once(": `") {
                    Some((message, _)) => format!("{message}; a value that begins with it needs quotes"),
                    None => error.info().to_owned(),
                },
            }),
            None => Ok((Event::StreamEnd, Span::default())),
        }
    }

    fn node(&mut self, event: Event<'a>, span: Span, depth: usize) -> Result<Node, SyntaxError> {
        if depth > DEPTH_MAX {
            return Err(SyntaxError::new(span, format!("more than {DEPTH_MAX} levels")));
        }

        let (anchor, value) = match event {
            Event::Scalar(text, ScalarStyle::Plain, anchor, _) => (anchor, Value::Plain(text.into_owned())),
            Event::Scalar(text, _, anchor, _) => (anchor, Value::Quoted(text.into_owned())),
            Event::SequenceStart(anchor, _) => (anchor, Value::List(self.list(depth)?)),
            Event::MappingStart(anchor, _) => (anchor, Value::Section(self.section(depth)?)),
            Event::Alias(anchor) => {
                let node = self.anchors.get(&anchor).cloned();
                let node = node.ok_or_else(|| SyntaxError::new(span, "an alias of a value that contains it"))?;
                self.count(size(&node), span)?;
                return Ok(node);
            }
            _ => return Err(SyntaxError::new(span, "a value is missing")),
        };

        self.count(1, span)?;
        let node = Node { place: Place::Line(span.start.line()), value };
        if anchor != 0 {
            self.anchors.insert(anchor, node.clone());
        }
        Ok(node)
    }

    fn count(&mut self, more: usize, span: Span) -> Result<(), SyntaxError> {
        self.values += more;
        let error = || SyntaxError::new(span, format!("more than {VALUES_MAX} values"));
        (self.values <= VALUES_MAX).then_some(()).ok_or_else(error)
    }

    fn list(&mut self, depth: usize) -> Result<Vec<Node>, SyntaxError> {
        let mut entries = Vec::new();
        loop {
            match self.next()? {
                (Event::SequenceEnd, _) => return Ok(entries),
                (event, span) => entries.push(self.node(event, span, depth + 1)?),
            }
        }
    }

    fn section(&mut self, depth: usize) -> Result<Section, SyntaxError> {
        let mut section = Section::new();
        let mut merged = Vec::new();
        loop {
            let (event, span) = self.next()?;
            if matches!(event, Event::MappingEnd) {
                break;
            }
            let (Value::Plain(key) | Value::Quoted(key)) = self.node(event, span, depth + 1)?.value else {
                return Err(SyntaxError::new(span, "a key that is a list or a section"));
            };

            let (event, value_span) = self.next()?;
            let value = self.node(event, value_span, depth + 1)?;

            // YAML 1.1's merge key, which Go's parser supports.
            if key == "<<" {
                merged.push(value);
                continue;
            }

            // An empty value has the place of what follows it.
            let value = Node { place: Place::Line(span.start.line()), ..value };
            if section.insert(key.clone(), value).is_some() {
                return Err(SyntaxError::new(span, format!("key {:?} occurs twice in its section", shown_key(&key))));
            }
        }

        for (key, value) in merged.into_iter().flat_map(sections).flatten() {
            section.entry(key).or_insert(value);
        }
        Ok(section)
    }
}

/// The part of a key that errors may name: in `{key:secret}`, the missing space makes the secret a part of the key.
pub(super) fn shown_key(key: &str) -> &str {
    key.split(':').next().unwrap_or_default()
}

/// The sections that a merge key adds: one, or a list of them.
fn sections(node: Node) -> Vec<Section> {
    match node.value {
        Value::Section(section) => vec![section],
        Value::List(entries) => entries.into_iter().flat_map(sections).collect(),
        Value::Plain(_) | Value::Quoted(_) => Vec::new(),
    }
}

fn size(node: &Node) -> usize {
    match &node.value {
        Value::Plain(_) | Value::Quoted(_) => 1,
        Value::List(entries) => 1 + entries.iter().map(size).sum::<usize>(),
        Value::Section(section) => 1 + section.values().map(size).sum::<usize>(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The tree in one line, with quoted texts in quotes.
    fn written(node: &Node) -> String {
        match &node.value {
            Value::Plain(text) => text.clone(),
            Value::Quoted(text) => format!("{text:?}"),
            Value::List(entries) => format!("[{}]", entries.iter().map(written).collect::<Vec<_>>().join(", ")),
            Value::Section(section) => {
                let entry = |(key, value): (&String, &Node)| format!("{key}: {}", written(value));
                format!("{{{}}}", section.iter().map(entry).collect::<Vec<_>>().join(", "))
            }
        }
    }

    #[test]
    fn values_keep_their_text() {
        let cases = [
            ("", ""),
            ("# nothing", ""),
            ("a: 1e10\r\nb: 0x1f\r\nc: 007\r\nd: yes\r\ne:\r\n", "{a: 1e10, b: 0x1f, c: 007, d: yes, e: }"),
            ("\u{feff}a: '1'\nb: [x, \"y\"]", "{a: \"1\", b: [x, \"y\"]}"),
            ("a: &one {x: 1, y: 2}\nb:\n  <<: *one\n  y: 3", "{a: {x: 1, y: 2}, b: {x: 1, y: 3}}"),
        ];

        for (text, expected) in cases {
            assert_eq!(parse(text).map(|node| written(&node)), Ok(expected.to_owned()), "{text}");
        }
    }

    #[test]
    fn errors_have_the_line_and_no_value() {
        let deep = "[".repeat(DEPTH_MAX + 2);
        let mut bomb = "a0: &a0 [x, x, x, x, x, x, x, x, x, x]\n".to_owned();
        for level in 1..9 {
            let aliases = vec![format!("*a{}", level - 1); 10].join(", ");
            bomb += &format!("a{level}: &a{level} [{aliases}]\n");
        }

        let cases = [
            ("a: 1\nkeys:\n  k: hush\n  k: hush", 4, "key \"k\" occurs twice"),
            ("keys:\n  k: @hush", 2, "needs quotes"),
            ("keys:\n  k: *hush", 2, ""),
            ("keys:\n  k: \"hush\n", 2, ""),
            ("keys:\n  hush\n  a: b", 3, ""),
            ("a: 1\n---\nb: hush", 3, "second YAML document"),
            ("a:\u{a0}1\nb: 2", 2, "line 1 has a no-break space"),
            (&deep, 1, "more than 32 levels"),
            (&bomb, 5, "more than 100000 values"),
        ];

        for (text, line, part) in cases {
            let error = parse(text).map(|node| written(&node)).expect_err(text);
            assert!(error.line == line && error.message.contains(part), "{text}: line {}: {error}", error.line);
            assert!(!format!("{error:?}").contains("hush"), "{error}");
        }
    }
}
