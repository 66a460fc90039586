//! Expands `macro_rules!` macros, which declare public builders and trait implementations in this workspace.

use std::collections::BTreeMap;

use proc_macro2::{Delimiter, Group, TokenStream, TokenTree};
use quote::ToTokens;
use syn::parse::{Parse, ParseStream, Parser, discouraged::Speculative};

/// The rules of one macro: a pattern and a template each.
pub(super) struct Macro(Vec<(Vec<Part>, Vec<Part>)>);

/// A piece of a pattern or of a template.
enum Part {
    Token(TokenTree),
    Group(Delimiter, Vec<Part>),
    /// `$name:fragment`. The fragment is empty in a template.
    Variable(String, String),
    /// `$(…)` with its separator.
    Repetition(Vec<Part>, Vec<Part>),
}

/// The input that a variable has matched: its tokens, or one binding for each round of a repetition.
#[derive(Clone)]
enum Binding {
    Tokens(TokenStream),
    Rounds(Vec<Binding>),
}

type Bindings = BTreeMap<String, Binding>;

impl Macro {
    /// Reads the text between the outer braces of `macro_rules!`.
    pub(super) fn new(rules: TokenStream) -> Self {
        let groups: Vec<TokenStream> = rules
            .into_iter()
            .filter_map(|token| match token {
                TokenTree::Group(group) => Some(group.stream()),
                _ => None,
            })
            .collect();
        let rule = |rule: &[TokenStream]| (parts(&rule[0], true), parts(&rule[1], false));
        Self(groups.chunks_exact(2).map(rule).collect())
    }

    /// `None`: no rule matches the input.
    pub(super) fn expand(&self, input: &TokenStream) -> Option<TokenStream> {
        self.0.iter().find_map(|(pattern, template)| {
            let bindings = bind_all(pattern, input.clone()).ok()?;
            Some(fill(template, &bindings))
        })
    }
}

fn parts(tokens: &TokenStream, is_pattern: bool) -> Vec<Part> {
    let mut all = Vec::new();
    let mut tokens = tokens.clone().into_iter();
    while let Some(token) = tokens.next() {
        all.push(match token {
            TokenTree::Group(group) => {
                Part::Group(group.delimiter(), parts(&group.stream(), is_pattern))
            }
            TokenTree::Punct(ref dollar) if dollar.as_char() == '$' => match tokens.next() {
                Some(TokenTree::Group(group)) => {
                    let separator = tokens
                        .by_ref()
                        .take_while(|token| !matches!(&*token.to_string(), "*" | "+" | "?"));
                    let separator = separator.map(Part::Token).collect();
                    Part::Repetition(parts(&group.stream(), is_pattern), separator)
                }
                Some(name) if name.to_string() == "crate" => Part::Token(name),
                Some(name) => {
                    let fragment = is_pattern.then(|| tokens.nth(1)).flatten();
                    let fragment = fragment.map(|word| word.to_string()).unwrap_or_default();
                    Part::Variable(name.to_string(), fragment)
                }
                None => Part::Token(token),
            },
            token => Part::Token(token),
        });
    }
    all
}

fn bind_all(pattern: &[Part], input: TokenStream) -> syn::Result<Bindings> {
    (|input: ParseStream<'_>| bind(pattern, input)).parse2(input)
}

fn bind(pattern: &[Part], input: ParseStream<'_>) -> syn::Result<Bindings> {
    let mut bindings = Bindings::new();
    for part in pattern {
        match part {
            Part::Token(token) => {
                if input.parse::<TokenTree>()?.to_string() != token.to_string() {
                    return Err(input.error("another token"));
                }
            }
            Part::Group(delimiter, inner) => match input.parse()? {
                TokenTree::Group(group) if group.delimiter() == *delimiter => {
                    bindings.extend(bind_all(inner, group.stream())?);
                }
                _ => return Err(input.error("another group")),
            },
            Part::Variable(name, kind) => {
                bindings.insert(name.clone(), Binding::Tokens(fragment(kind, input)?));
            }
            Part::Repetition(inner, separator) => {
                let mut rounds = Vec::new();
                while !input.is_empty() {
                    let ahead = input.fork();
                    let separated = rounds.is_empty() || bind(separator, &ahead).is_ok();
                    match bind(inner, &ahead) {
                        Ok(round) if separated && ahead.cursor() != input.cursor() => {
                            rounds.push(round);
                        }
                        _ => break,
                    }
                    input.advance_to(&ahead);
                }
                for name in variables(inner) {
                    let each = rounds.iter_mut().filter_map(|round| round.remove(name));
                    bindings.insert(name.to_owned(), Binding::Rounds(each.collect()));
                }
            }
        }
    }
    Ok(bindings)
}

fn fragment(kind: &str, input: ParseStream<'_>) -> syn::Result<TokenStream> {
    fn tokens<T: Parse + ToTokens>(input: ParseStream<'_>) -> syn::Result<TokenStream> {
        Ok(input.parse::<T>()?.into_token_stream())
    }
    match kind {
        "block" => tokens::<syn::Block>(input),
        "expr" => tokens::<syn::Expr>(input),
        "ident" => tokens::<proc_macro2::Ident>(input),
        "item" => tokens::<syn::Item>(input),
        "lifetime" => tokens::<syn::Lifetime>(input),
        "literal" => tokens::<syn::Lit>(input),
        "meta" => tokens::<syn::Meta>(input),
        "pat" => Ok(syn::Pat::parse_multi(input)?.into_token_stream()),
        "path" => tokens::<syn::Path>(input),
        "ty" => tokens::<syn::Type>(input),
        "vis" => tokens::<syn::Visibility>(input),
        _ => tokens::<TokenTree>(input),
    }
}

fn variables(parts: &[Part]) -> Vec<&str> {
    let mut names = Vec::new();
    for part in parts {
        match part {
            Part::Token(_) => {}
            Part::Variable(name, _) => names.push(name.as_str()),
            Part::Group(_, inner) | Part::Repetition(inner, _) => names.extend(variables(inner)),
        }
    }
    names
}

fn fill(template: &[Part], bindings: &Bindings) -> TokenStream {
    let mut out = TokenStream::new();
    for part in template {
        match part {
            Part::Token(token) => token.to_tokens(&mut out),
            Part::Group(delimiter, inner) => {
                Group::new(*delimiter, fill(inner, bindings)).to_tokens(&mut out);
            }
            Part::Variable(name, _) => {
                if let Some(Binding::Tokens(tokens)) = bindings.get(name) {
                    tokens.to_tokens(&mut out);
                }
            }
            Part::Repetition(inner, separator) => {
                let repeated = repeated(inner, bindings);
                let count = repeated.iter().map(|(_, rounds)| rounds.len()).min();
                for round in 0..count.unwrap_or(0) {
                    let mut bindings = bindings.clone();
                    for (name, rounds) in &repeated {
                        bindings.insert((*name).to_owned(), rounds[round].clone());
                    }
                    if round > 0 {
                        out.extend(fill(separator, &bindings));
                    }
                    out.extend(fill(inner, &bindings));
                }
            }
        }
    }
    out
}

/// The variables of `parts` that repeat, with their rounds.
fn repeated<'a>(parts: &'a [Part], bindings: &'a Bindings) -> Vec<(&'a str, &'a [Binding])> {
    let rounds = |name| match bindings.get(name)? {
        Binding::Rounds(rounds) => Some((name, rounds.as_slice())),
        Binding::Tokens(_) => None,
    };
    variables(parts).into_iter().filter_map(rounds).collect()
}
