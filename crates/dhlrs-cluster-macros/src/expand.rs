//! Generates the proxy of an actor, and its implementation of `Actor`.

use proc_macro2::{Span, TokenStream};
use quote::{ToTokens, format_ident, quote};
use syn::ext::IdentExt;
use syn::parse::{ParseStream, Parser};
use syn::{Error, Ident, ImplItem, ItemImpl, LitStr, Path, Token, Type};

use crate::method::{Method, is_read_only};

/// The maximum size of a stored name.
const NAME_BYTES_MAX: usize = 200;

/// The item stays also after an error, so that its uses cause no further ones.
pub(crate) fn actor(options: TokenStream, item: TokenStream) -> TokenStream {
    let generated = generate(options, item.clone()).unwrap_or_else(Error::into_compile_error);
    let item = without_markers(item);
    quote!(#item #generated)
}

/// Removes `#[read_only]`, which the compiler does not know.
fn without_markers(item: TokenStream) -> TokenStream {
    let Ok(mut block) = syn::parse2::<ItemImpl>(item.clone()) else {
        return item;
    };
    for item in &mut block.items {
        if let ImplItem::Fn(function) = item {
            function.attrs.retain(|attribute| !is_read_only(attribute));
        }
    }
    block.into_token_stream()
}

fn generate(options: TokenStream, item: TokenStream) -> Result<TokenStream, Error> {
    let Options {
        cluster,
        name: stored_name,
    } = Options::parse.parse2(options)?;
    let block: ItemImpl = syn::parse2(item).map_err(|_| {
        let message = "`#[actor]` belongs on the `impl` block with the methods; give the type \
                       `#[derive(Default, Serialize, Deserialize)]`";
        Error::new(Span::call_site(), message)
    })?;
    let own = block.self_ty.to_token_stream();
    let last = match &*block.self_ty {
        Type::Path(path) if block.trait_.is_none() => path.path.segments.last(),
        _ => None,
    };
    let Some(last) =
        last.filter(|last| last.arguments.is_none() && block.generics.params.is_empty())
    else {
        let message = "`#[actor]` needs `impl Type`, without a trait and without generics: hosts find an actor by the name \
                       of its type";
        return Err(Error::new_spanned(&own, message));
    };
    let functions = block.items.iter().filter_map(|item| match item {
        ImplItem::Fn(function) => Method::of(function, &own).transpose(),
        _ => None,
    });
    let methods = functions.collect::<Result<Vec<_>, _>>()?;
    let (name, proxy) = (last.ident.to_string(), format_ident!("{}Proxy", last.ident));
    let stored_name = stored_name.unwrap_or_else(|| name.clone());
    let is_named = |method: &Method| {
        let (conditions, text) = (&method.conditions, method.name.to_string());
        quote!(#(#conditions)* #text => true,)
    };
    let reads = methods
        .iter()
        .filter(|method| method.is_read_only)
        .map(is_named);
    let changes = methods
        .iter()
        .filter(|method| method.is_changing)
        .map(is_named);
    let docs = format!("Calls the methods of a `{name}` at its host.");
    let calls = methods.iter().map(|method| call(method, &cluster));
    let json = Ident::new("json", Span::mixed_site());
    let arms = methods.iter().map(|method| arm(method, &cluster, &json));
    let checks = methods.iter().filter_map(|method| {
        let (conditions, context) = (&method.conditions, method.context.as_ref()?);
        Some(quote!(#(#conditions)* let _ = <#context>::value_in(options)?;))
    });
    Ok(quote! {
        #[doc = #docs]
        #[derive(Clone, Debug)]
        #[allow(unreachable_pub, reason = "the actor may be private")]
        pub struct #proxy(#cluster::ActorRef);

        #[allow(dead_code, private_interfaces, unreachable_pub, missing_docs, clippy::all, reason = "generated")]
        impl #proxy {
            #(#calls)*

            /// Calls the method that `method` picks: `actor.call(|actor| actor.method())`.
            pub fn call<'a, R>(&'a self, method: impl ::core::ops::FnOnce(&'a Self) -> R) -> R {
                method(self)
            }
        }

        #[allow(unused_variables, clippy::all, reason = "generated")]
        impl #cluster::Actor for #own {
            const NAME: &'static str = #stored_name;
            type Proxy = #proxy;

            fn proxy(actor: #cluster::ActorRef) -> #proxy {
                #proxy(actor)
            }

            fn check(options: &#cluster::HostOptions) -> ::core::result::Result<(), #cluster::ClusterError> {
                #(#checks)*
                ::core::result::Result::Ok(())
            }

            fn is_read_only(method: &str) -> bool {
                match method {
                    #(#reads)*
                    _ => false,
                }
            }

            fn is_changing(method: &str) -> bool {
                match method {
                    #(#changes)*
                    _ => false,
                }
            }

            fn dispatch<'a>(&'a mut self, method: &str, #json: &'a str) -> ::core::option::Option<#cluster::Dispatched<'a>> {
                match method {
                    #(#arms)*
                    _ => ::core::option::Option::None,
                }
            }
        }
    })
}

/// The options in `#[actor(…)]`.
struct Options {
    cluster: TokenStream,
    /// The name in the store. `None`: the name of the type.
    name: Option<String>,
}

impl Options {
    fn parse(input: ParseStream<'_>) -> Result<Self, Error> {
        let mut options = Self {
            cluster: quote!(::dhlrs::cluster),
            name: None,
        };
        while !input.is_empty() {
            let option = input.call(Ident::parse_any)?;
            if option != "crate" && option != "name" {
                return Err(Error::new_spanned(
                    option,
                    "`#[actor]` takes only `name = \"…\"` and `crate = PATH`",
                ));
            }
            input.parse::<Token![=]>()?;
            if option == "crate" {
                options.cluster = input.parse::<Path>()?.into_token_stream();
            } else {
                options.name = Some(stored_name(&input.parse()?)?);
            }
            if !input.is_empty() {
                input.parse::<Token![,]>()?;
            }
        }
        Ok(options)
    }
}

/// The name is one label, and stands before a colon in the name of each actor's lock.
fn stored_name(literal: &LitStr) -> Result<String, Error> {
    let name = literal.value();
    if (1..=NAME_BYTES_MAX).contains(&name.len())
        && name
            .chars()
            .all(|own| own.is_alphanumeric() || "_-".contains(own))
    {
        return Ok(name);
    }
    let message = format!(
        "the name must have 1 to {NAME_BYTES_MAX} bytes, and only letters, digits, `_` and `-`"
    );
    Err(Error::new_spanned(literal, message))
}

/// The method of the proxy.
fn call(method: &Method, cluster: &TokenStream) -> TokenStream {
    let Method {
        name,
        visibility,
        docs,
        conditions,
        names,
        types,
        result,
        ..
    } = method;
    let (text, json) = (name.to_string(), Ident::new("json", Span::mixed_site()));
    quote! {
        #(#docs)*
        #(#conditions)*
        #visibility async fn #name(&self, #(#names: #types),*) -> ::core::result::Result<#result, #cluster::ClusterError> {
            let #json = #cluster::result_to(&(#(#names,)*))?;
            self.0.call(#text, #json).await
        }
    }
}

/// The arm of `dispatch` that runs the method.
fn arm(method: &Method, cluster: &TokenStream, json: &Ident) -> TokenStream {
    let Method {
        name,
        conditions,
        names,
        types,
        ..
    } = method;
    let (text, awaited) = (name.to_string(), method.is_async.then(|| quote!(.await)));
    let count = names.len();
    let context = method
        .context
        .as_ref()
        .map(|context| quote!(&<#context>::present()?,));
    quote! {
        #(#conditions)*
        #text => ::core::option::Option::Some(::std::boxed::Box::pin(async move {
            let (#(#names,)*): (#(#types,)*) = #cluster::arguments_from(#json, #count)?;
            #cluster::result_to(&Self::#name(self, #context #(#names),*) #awaited)
        })),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn refuses(item: &str, reason: &str) {
        let error = generate(TokenStream::new(), item.parse().unwrap())
            .unwrap_err()
            .to_string();
        assert!(error.contains(reason), "{item}: {error}");
    }

    #[test]
    fn a_method_that_cannot_be_called_remotely_is_refused_with_the_reason() {
        refuses(
            "impl A { fn f(self) {} }",
            "`f` cannot be called from another process: the actor lives on",
        );
        refuses(
            "impl A { fn f(self: Box<Self>) {} }",
            "take `&self` or `&mut self`",
        );
        refuses("impl A { fn f<T>(&self, t: T) {} }", "cannot be generic");
        refuses(
            "impl A { async fn f(&self, s: &str) {} }",
            "its arguments are sent as JSON, and a reference cannot",
        );
        refuses(
            "impl A { fn f(&self) -> Option<(u8, &str)> {} }",
            "its result is sent as JSON, and a reference",
        );
        refuses(
            "impl A { fn f(&self, s: impl Into<String>) {} }",
            "a trait or a function cannot",
        );
        refuses(
            "impl A { fn f(&self, n: u8, c: &ActorContext) {} }",
            "the context must be the first argument",
        );
        refuses("impl A { fn call(&self) {} }", "choose another name");
        refuses(
            "impl A { #[read_only] fn f(&mut self) {} }",
            "must take `&self`",
        );
        refuses("impl A { #[read_only] fn f() {} }", "must take `&self`");
    }

    #[test]
    fn invalid_options_are_refused() {
        for (options, reason) in [
            ("nme = \"a\"", "takes only"),
            ("name = \"a:b\"", "only letters"),
            ("name = \"\"", "1 to 200"),
        ] {
            let error =
                generate(options.parse().unwrap(), "impl A {}".parse().unwrap()).unwrap_err();
            assert!(error.to_string().contains(reason), "{error}");
        }
    }

    #[test]
    fn the_attribute_says_where_it_belongs() {
        refuses("struct A { n: i32 }", "belongs on the `impl` block");
        refuses("impl<T> A<T> {}", "without generics");
        refuses("impl Clone for A {}", "without a trait");
    }
}
