//! Checks that a method can be called from another process.

use proc_macro2::{TokenStream, TokenTree};
use quote::{ToTokens, format_ident, quote};
use syn::{Attribute, Error, FnArg, Ident, ImplItemFn, Pat, ReturnType, Type, Visibility};

/// A method that the proxy has too.
pub(crate) struct Method {
    pub(crate) name: Ident,
    pub(crate) visibility: Visibility,
    pub(crate) docs: Vec<Attribute>,
    /// The attributes `cfg`.
    pub(crate) conditions: Vec<Attribute>,
    pub(crate) is_async: bool,
    pub(crate) is_read_only: bool,
    /// Whether it takes `&mut self`.
    pub(crate) is_changing: bool,
    /// The type of its context. `None`: it takes none.
    pub(crate) context: Option<TokenStream>,
    pub(crate) names: Vec<Ident>,
    pub(crate) types: Vec<TokenStream>,
    pub(crate) result: TokenStream,
}

impl Method {
    /// `None`: the function has no `self`. `own` is the type that `Self` stands for.
    pub(crate) fn of(function: &ImplItemFn, own: &TokenStream) -> Result<Option<Self>, Error> {
        let signature = &function.sig;
        let marker = function
            .attrs
            .iter()
            .find(|attribute| is_read_only(attribute));
        let can_change = |receiver: &syn::Receiver| {
            receiver
                .to_token_stream()
                .into_iter()
                .any(|token| token.to_string() == "mut")
        };
        if marker.is_some() && signature.receiver().is_none_or(can_change) {
            return Err(Error::new_spanned(
                marker,
                "a method with `#[read_only]` must take `&self`",
            ));
        }
        let Some(receiver) = signature.receiver() else {
            return Ok(None);
        };
        let refuse = |at: &dyn ToTokens, why: &str| {
            let name = &signature.ident;
            Err(Error::new_spanned(
                at,
                format!("`{name}` cannot be called from another process: {why}"),
            ))
        };
        let first = receiver.to_token_stream().into_iter().next();
        if !matches!(first, Some(TokenTree::Punct(sign)) if sign.as_char() == '&') {
            return refuse(
                receiver,
                "the actor lives on after the call, so take `&self` or `&mut self`",
            );
        }
        if !signature.generics.params.is_empty() {
            return refuse(
                &signature.generics,
                "the host must know the method's types, so the method cannot be generic",
            );
        }
        if signature.ident == "call" {
            return refuse(
                &signature.ident,
                "the proxy has a method `call` of its own, so choose another name",
            );
        }
        let (mut names, mut types, mut context) = (Vec::new(), Vec::new(), None);
        for (place, argument) in signature.inputs.iter().enumerate() {
            let FnArg::Typed(argument) = argument else {
                continue;
            };
            if let Type::Reference(reference) = &*argument.ty
                && is_context(&reference.elem)
            {
                if place != 1 || reference.mutability.is_some() {
                    return refuse(
                        &argument.ty,
                        "the context must be the first argument, as `&ActorContext`",
                    );
                }
                context = Some(reference.elem.to_token_stream());
                continue;
            }
            if let Some(why) = obstacle(argument.ty.to_token_stream()) {
                return refuse(
                    &argument.ty,
                    &format!("its arguments are sent as JSON, and {why}"),
                );
            }
            names.push(match &*argument.pat {
                Pat::Ident(pattern) => pattern.ident.clone(),
                _ => format_ident!("argument_{place}"),
            });
            types.push(without_self(argument.ty.to_token_stream(), own));
        }
        let result = match &signature.output {
            ReturnType::Default => quote!(()),
            ReturnType::Type(_, result) => result.to_token_stream(),
        };
        if let Some(why) = obstacle(result.clone()) {
            return refuse(&result, &format!("its result is sent as JSON, and {why}"));
        }
        let named = |name| {
            function
                .attrs
                .iter()
                .filter(|own| own.path().is_ident(name))
                .cloned()
                .collect()
        };
        Ok(Some(Self {
            name: signature.ident.clone(),
            visibility: function.vis.clone(),
            docs: named("doc"),
            conditions: named("cfg"),
            is_async: signature.asyncness.is_some(),
            is_read_only: marker.is_some(),
            is_changing: can_change(receiver),
            context,
            names,
            types,
            result: without_self(result, own),
        }))
    }
}

pub(crate) fn is_read_only(attribute: &Attribute) -> bool {
    attribute.path().is_ident("read_only")
}

fn is_context(of: &Type) -> bool {
    matches!(of, Type::Path(path) if path.path.segments.last().is_some_and(|last| last.ident == "ActorContext"))
}

/// Why a value of this type cannot travel. `None`: its spelling shows no reason.
fn obstacle(of: TokenStream) -> Option<&'static str> {
    of.into_iter().find_map(|token| match token {
        TokenTree::Punct(sign) if matches!(sign.as_char(), '&' | '\'') => {
            Some("a reference cannot be sent: use an owned type, such as `String` or `Vec`")
        }
        TokenTree::Ident(word) if word == "impl" || word == "dyn" || word == "fn" => {
            Some("a trait or a function cannot be sent: specify a type that has `Serialize` and `Deserialize`")
        }
        TokenTree::Group(group) => obstacle(group.stream()),
        _ => None,
    })
}

/// Replaces `Self`, which means another type in the proxy.
fn without_self(tokens: TokenStream, own: &TokenStream) -> TokenStream {
    let replaced = tokens.into_iter().map(|token| match token {
        TokenTree::Ident(word) if word == "Self" => own.clone(),
        TokenTree::Group(group) => {
            proc_macro2::Group::new(group.delimiter(), without_self(group.stream(), own))
                .into_token_stream()
        }
        other => other.into_token_stream(),
    });
    replaced.collect()
}
