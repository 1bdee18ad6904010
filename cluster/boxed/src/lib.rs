//! The attribute that `cluster` exports as `boxed`.
//!
//! The crate `async-recursion` does the same for any function, but ties each reference's lifetime to that of the future
//! with a `where` clause. Such a function cannot be passed as `impl AsyncFn(&T)`. A function that borrows only one
//! argument needs no such clause, so this attribute writes its signature itself.

use proc_macro::{TokenStream, TokenTree};
use quote::{ToTokens, quote};
use syn::{ItemFn, ReturnType, Signature, parse_macro_input, parse_quote};

/// See `cluster::boxed`.
#[proc_macro_attribute]
pub fn boxed(options: TokenStream, item: TokenStream) -> TokenStream {
    let mut function = parse_macro_input!(item as ItemFn);
    if !options.is_empty() || !borrows_one_argument(&function.sig) {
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

/// Returns whether the arguments have exactly one reference, and nothing else that could hold a lifetime.
fn borrows_one_argument(signature: &Signature) -> bool {
    signature.generics.params.is_empty()
        && borrowing_tokens(signature.inputs.to_token_stream().into()) == ["&"]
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
