//! Packed bindings, packed assignments and conditions hidden in `filter`, found in the tokens of a source file.

use proc_macro2::{Delimiter, Group, TokenStream, TokenTree};

/// Last words of names that form one value together: a size and a position.
const ONE_VALUE: [[&str; 2]; 2] = [["width", "height"], ["x", "y"]];

/// Returns each offending piece of `code` with the way to write it instead.
pub(crate) fn offences(code: &str) -> Vec<String> {
    let mut found = Vec::new();
    search(code.parse().expect("source of Rust"), &mut found);
    found
}

fn search(stream: TokenStream, found: &mut Vec<String>) {
    let tokens: Vec<TokenTree> = stream.into_iter().collect();
    for (index, token) in tokens.iter().enumerate() {
        let TokenTree::Group(group) = token else { continue };
        let before = &tokens[..index];
        let after = &tokens[index + 1..];

        if starts_statement(before)
            && let Some(values) = assigned_list(after)
            && is_packed(group, values)
        {
            found.push(format!("{group} = {values}: give each value its own statement"));
        }

        if is_filter(before) && ignores_argument(group) {
            found.push(format!(".filter{group}: write the condition with `if`"));
        }
        search(group.stream(), found);
    }
}

fn is_punct(token: &TokenTree, any_of: &str) -> bool {
    matches!(token, TokenTree::Punct(punct) if any_of.contains(punct.as_char()))
}

fn is_word(token: &TokenTree, word: &str) -> bool {
    matches!(token, TokenTree::Ident(ident) if ident == word)
}

/// Whether a pattern of `let`, a statement, or the body of a closure or of a match arm follows these tokens.
fn starts_statement(before: &[TokenTree]) -> bool {
    match before.last() {
        None => true,
        Some(TokenTree::Group(group)) => group.delimiter() == Delimiter::Brace,
        Some(token) => is_word(token, "let") || is_punct(token, ";|>"),
    }
}

/// The group in `= (…);` or `: (…) = (…);`. With `else` or a block after it, the statement matches a pattern instead.
fn assigned_list(after: &[TokenTree]) -> Option<&Group> {
    let untyped = match after {
        [colon, _, rest @ ..] if is_punct(colon, ":") => rest,
        _ => after,
    };
    let [equals, TokenTree::Group(values), rest @ ..] = untyped else { return None };
    let ends = rest.first().is_none_or(|next| is_punct(next, ";,"));
    (is_punct(equals, "=") && values.delimiter() != Delimiter::Brace && ends).then_some(values)
}

/// The text between the commas of a group.
fn parts(group: &Group) -> Vec<String> {
    let tokens: Vec<TokenTree> = group.stream().into_iter().collect();
    let parts = tokens.split(|token| is_punct(token, ",")).filter(|part| !part.is_empty());
    parts.map(|part| part.iter().cloned().collect::<TokenStream>().to_string()).collect()
}

fn is_packed(places: &Group, values: &Group) -> bool {
    let places = parts(places);
    let values = parts(values);
    let last_words: Vec<&str> = places.iter().filter_map(|place| place.rsplit([' ', '.', '_']).next()).collect();

    let is_swap = places.iter().eq(values.iter().rev());
    let is_one_value = ONE_VALUE.iter().any(|words| last_words == words);
    places.len() > 1 && values.len() > 1 && !is_swap && !is_one_value
}

fn is_filter(before: &[TokenTree]) -> bool {
    matches!(before, [.., dot, method] if is_punct(dot, ".") && is_word(method, "filter"))
}

fn ignores_argument(arguments: &Group) -> bool {
    let tokens: Vec<TokenTree> = arguments.stream().into_iter().skip_while(|token| is_word(token, "move")).collect();
    matches!(&tokens[..], [open, name, close, ..] if is_punct(open, "|") && is_word(name, "_") && is_punct(close, "|"))
}

#[test]
fn packed_statements_and_hidden_conditions_are_found() {
    for code in [
        "let (a, mut b) = (1, 2);",
        "let (a, b): (u8, u8) = (1, 2);",
        "let ((reply, result), actor) = (channel(), new());",
        "let [a, b] = [1, 2];",
        "fn f() { if c {} (s.a, s.b) = (1, 2); }",
        "edit(|s| (s.a, s.b) = (1, 2))",
        "match c { _ => (a, b) = (1, 2), }",
        "select! { _ = tick => { let (a, b) = (1, 2); } }",
        "found.filter(|_| is_due)",
        "found.filter(move |_| is_due)",
    ] {
        assert_eq!(offences(code).len(), 1, "{code}");
    }
}

#[test]
fn tuples_that_are_one_value_and_pattern_matches_are_allowed() {
    for code in [
        "let (reply, result) = channel();",
        "let (width, height) = (16, 9);",
        "(self.from_x, self.from_y) = (0, 0);",
        "(s.a, s.b) = (s.b, s.a);",
        "let (Some(a), Some(b)) = (a, b) else { return };",
        "if let (Some(a), Some(b)) = (a, b) {}",
        "let (even, odd) = (0..9).partition(is_even);",
        "const RANGE: (u8, u8) = (1, 2);",
        "check(|| (a, b) == (1, 2));",
        "found.filter(|it| it.is_due)",
    ] {
        assert_eq!(offences(code), Vec::<String>::new(), "{code}");
    }
}
