//! The attribute that `cluster` exports as `boxed`.
//!
//! The crate `async-recursion` does the same for any function, but ties each reference's lifetime to that of the future
//! with a `where` clause. Such a function cannot be passed as `impl AsyncFn(&T)`. A function that borrows only one
//! argument needs no such clause, so this attribute writes its signature itself.

use proc_macro::{TokenStream, TokenTree};
use quote::{ToTokens, quote};
use syn::visit_mut::VisitMut;
use syn::{ItemFn, Lifetime, ReturnType, Signature, parse_macro_input, parse_quote};

/// See `cluster::boxed`.
#[proc_macro_attribute]
pub fn boxed(options: TokenStream, item: TokenStream) -> TokenStream {
    let mut function = parse_macro_input!(item as ItemFn);
    if !options.is_empty() || !borrows_one_argument(&function.sig) {
        tie_lifetimes(&mut function.sig);
        let options: proc_macro2::TokenStream = options.into();
        return quote!(#[::cluster::async_recursion(#options)] #function).into();
    }
    let output = match &function.sig.output {
        ReturnType::Default => quote!(()),
        ReturnType::Type(_, output) => quote!(#output),
    };
    function.sig.asyncness = None;
    function.sig.output = parse_quote! {
        -> ::core::pin::Pin<Box<dyn ::core::future::Future<Output = #output> + ::core::marker::Send + '_>>
    };
    // The outer braces keep their place in the source, which lints and coverage refer to.
    let body = &function.block;
    let boxed_body = parse_quote!(Box::pin(async move #body));
    function.block.stmts = vec![syn::Stmt::Expr(boxed_body, None)];
    quote!(#function).into()
}

/// Ties each `'_` in the arguments to the future. `async-recursion` does that only for references.
fn tie_lifetimes(signature: &mut Signature) {
    struct Namer(Vec<Lifetime>);

    impl VisitMut for Namer {
        fn visit_lifetime_mut(&mut self, lifetime: &mut Lifetime) {
            if lifetime.ident == "_" {
                *lifetime =
                    Lifetime::new(&format!("'elided{}", self.0.len()), proc_macro2::Span::call_site());
                self.0.push(lifetime.clone());
            }
        }
    }

    let mut namer = Namer(Vec::new());
    signature.inputs.iter_mut().for_each(|input| namer.visit_fn_arg_mut(input));
    for lifetime in namer.0 {
        signature.generics.params.insert(0, parse_quote!(#lifetime));
        signature.generics.make_where_clause().predicates.push(parse_quote!(#lifetime: 'async_recursion));
    }
}

/// Returns whether the arguments have exactly one reference or `'_`, and nothing else that could hold a lifetime.
fn borrows_one_argument(signature: &Signature) -> bool {
    let tokens = borrowing_tokens(signature.inputs.to_token_stream().into());
    signature.generics.params.is_empty()
        && (tokens == ["&"] || tokens == ["'"] && has_elided_lifetime(signature))
}

fn has_elided_lifetime(signature: &Signature) -> bool {
    signature.inputs.to_token_stream().to_string().contains("'_")
}

fn borrowing_tokens(tokens: TokenStream) -> Vec<String> {
    let mut found = Vec::new();
    for token in tokens {
        match token {
            TokenTree::Group(group) => found.extend(borrowing_tokens(group.stream())),
            token => found.push(token.to_string()),
        }
    }
    found.retain(|token| ["&", "'", "impl"].contains(&token.as_str()));
    found
}
