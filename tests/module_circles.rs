//! Circles of modules that import each other, found in the tokens of each crate's source files.

use proc_macro2::{Delimiter, TokenStream, TokenTree};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

/// Files in the largest circle that is allowed. More cannot be understood one after the other.
const CIRCLE_FILES_MAX: usize = 5;

/// Re-exports that are followed from one name to its definition.
const REEXPORTS_MAX: usize = 8;

/// A path of a module, of an import or of an item: its segments.
type Segments = Vec<String>;

/// The names that one source file defines and uses.
#[derive(Default)]
struct Module {
    defines: BTreeSet<String>,
    /// Paths after `use`, with a glob as `*`, and whether they are re-exports.
    imports: Vec<(Segments, bool)>,
    /// Other paths with at least two segments, and single names.
    mentions: BTreeSet<Segments>,
}

impl Module {
    fn parse(code: &str) -> Self {
        let tokens: TokenStream = code.parse().expect("source of Rust");
        let mut module = Self::default();
        module.read(tokens, true);
        module
    }

    fn read(&mut self, tokens: TokenStream, is_top: bool) {
        let mut tokens = tokens.into_iter().peekable();
        let mut path = Segments::new();
        let mut is_public = false;
        while let Some(token) = tokens.next() {
            match token {
                TokenTree::Ident(name) if name == "use" => {
                    let tree = std::iter::from_fn(|| tokens.next_if(|token| !is_punct(token, ';'))).collect();
                    let mut found = Vec::new();
                    expand(tree, &[], &mut found);
                    self.imports.extend(found.into_iter().map(|path| (path, is_public)));
                }
                TokenTree::Ident(name) => {
                    let keyword = name.to_string();
                    is_public = keyword == "pub" || is_public && keyword != "fn";
                    let defines =
                        ["struct", "enum", "fn", "trait", "const", "static", "type"].contains(&keyword.as_str());
                    if let Some(TokenTree::Ident(defined)) = tokens.peek()
                        && is_top
                        && defines
                    {
                        self.defines.insert(defined.to_string());
                    }

                    path.push(keyword);
                    if tokens.peek().is_some_and(|token| is_punct(token, ':')) {
                        tokens.next();
                        if tokens.next_if(|token| is_punct(token, ':')).is_some() {
                            continue;
                        }
                    }

                    self.mentions.insert(std::mem::take(&mut path));
                }
                TokenTree::Group(group) => {
                    // `pub(crate)` stays public for the following `use`.
                    is_public &= group.delimiter() == Delimiter::Parenthesis;
                    self.read(group.stream(), false);
                    path.clear();
                }
                TokenTree::Punct(_) | TokenTree::Literal(_) => {
                    is_public = false;
                    path.clear();
                }
            }
        }
    }
}

fn is_punct(token: &TokenTree, sign: char) -> bool {
    matches!(token, TokenTree::Punct(punct) if punct.as_char() == sign)
}

/// Lists the paths of a `use` tree.
fn expand(tree: Vec<TokenTree>, prefix: &[String], found: &mut Vec<Segments>) {
    for branch in tree.split(|token| is_punct(token, ',')) {
        let mut path = prefix.to_vec();
        let mut is_group = false;
        for token in branch {
            match token {
                TokenTree::Ident(name) if name == "as" => break,
                TokenTree::Ident(name) => path.push(name.to_string()),
                TokenTree::Punct(star) if star.as_char() == '*' => path.push("*".into()),
                TokenTree::Group(group) => {
                    is_group = true;
                    expand(group.stream().into_iter().collect(), &path, found);
                }
                TokenTree::Punct(_) | TokenTree::Literal(_) => {}
            }
        }

        if !is_group && !branch.is_empty() {
            found.push(path);
        }
    }
}

/// The modules of one crate by their paths.
struct Crate(BTreeMap<Segments, Module>);

impl Crate {
    fn new(folder: &Path, files: Vec<(PathBuf, String)>) -> Self {
        let modules = files.into_iter().map(|(file, code)| {
            let inside = file.strip_prefix(folder).expect("a file of the crate").with_extension("");
            let mut path: Segments = inside.iter().map(|part| part.to_string_lossy().into_owned()).collect();
            path.pop_if(|name| ["mod", "lib", "main"].contains(&name.as_str()));
            (path, Module::parse(&code))
        });
        Self(modules.collect())
    }

    /// The module that defines `path`, as written in the module `from`.
    fn resolve(&self, from: &Segments, path: &[String], reexports: usize) -> Option<Segments> {
        let (first, mut rest) = path.split_first()?;
        let mut module = match first.as_str() {
            "crate" => Segments::new(),
            "self" => from.clone(),
            "super" => from[..from.len().checked_sub(1)?].to_vec(),
            _ => {
                rest = path;
                let child = [from.as_slice(), &path[..1]].concat();
                self.0.contains_key(&child).then(|| from.clone())?
            }
        };

        while let Some((name, further)) = rest.split_first() {
            let child = [module.as_slice(), std::slice::from_ref(name)].concat();
            match name.as_str() {
                "super" => module.truncate(module.len().checked_sub(1)?),
                _ if self.0.contains_key(&child) => module = child,
                _ => break,
            }
            rest = further;
        }

        let Some(name) = rest.first().filter(|name| !["self", "*"].contains(&name.as_str())) else {
            return Some(module);
        };

        let here = self.0.get(&module)?;
        let import = here.imports.iter().find(|(path, _)| path.last() == Some(name));
        match import {
            Some((path, _)) if !here.defines.contains(name) && reexports < REEXPORTS_MAX => {
                self.resolve(&module, path, reexports + 1)
            }
            _ => Some(module),
        }
    }

    /// Modules that `from` uses. What it only re-exports does not count.
    fn uses(&self, from: &Segments, module: &Module) -> BTreeSet<Segments> {
        let is_mentioned = |name: &String| module.mentions.iter().any(|path| path.first() == Some(name));
        let imports =
            module.imports.iter().filter(|(path, is_reexport)| !is_reexport || path.last().is_some_and(is_mentioned));
        let imports = imports.map(|(path, _)| path);
        let inline = module.mentions.iter().filter(|path| path.len() > 1);
        let used: BTreeSet<Segments> = imports.chain(inline).filter_map(|path| self.resolve(from, path, 0)).collect();
        used.into_iter().filter(|to| to != from).collect()
    }

    /// Circles with more files than allowed, each once.
    fn large_circles(&self) -> BTreeSet<BTreeSet<Segments>> {
        let uses: BTreeMap<&Segments, BTreeSet<Segments>> =
            self.0.iter().map(|(path, module)| (path, self.uses(path, module))).collect();
        let reachable = |from: &Segments| {
            let mut seen = BTreeSet::new();
            let mut open = vec![from.clone()];
            while let Some(module) = open.pop() {
                open.extend(
                    uses.get(&module).into_iter().flatten().filter(|next| seen.insert((*next).clone())).cloned(),
                );
            }
            seen
        };

        let reachable: BTreeMap<&Segments, BTreeSet<Segments>> =
            uses.keys().map(|from| (*from, reachable(from))).collect();
        let circle = |from: &Segments| -> BTreeSet<Segments> {
            reachable[from].iter().filter(|to| reachable[*to].contains(from)).cloned().collect()
        };
        self.0.keys().map(circle).filter(|circle| circle.len() > CIRCLE_FILES_MAX).collect()
    }
}

/// Names the circles of a crate that have too many files.
pub(crate) fn large_circles(folder: &Path, files: Vec<(PathBuf, String)>) -> Vec<String> {
    let name = |path: &Segments| path.join("/");
    let circles = Crate::new(folder, files).large_circles().into_iter();
    circles.map(|circle| circle.iter().map(name).collect::<Vec<_>>().join(", ")).collect()
}

#[test]
fn circle_is_found_through_reexport() {
    let file = |name: &str, code: &str| (PathBuf::from(name), code.to_owned());
    let mut files = vec![file("lib.rs", "mod a; pub use a::First; fn unused() {}")];
    for (name, next) in [("a", "b"), ("b", "c"), ("c", "d"), ("d", "e"), ("e", "f")] {
        files
            .push(file(&format!("{name}.rs"), &format!("use crate::{next}::Next; pub struct First; pub struct Next;")));
    }

    files.push(file("f.rs", "pub struct Next;"));
    assert!(large_circles(Path::new(""), files.clone()).is_empty());
    files.pop();
    files.push(file("f.rs", "pub struct Next(crate::First);"));
    assert_eq!(large_circles(Path::new(""), files), ["a, b, c, d, e, f"]);
}
