//! `#[boxed]` makes an async function return a boxed future.
//!
//! An async function is compiled again in every crate that awaits it. One that returns a boxed future is compiled once.
//!
//! `async-recursion` and `async-trait` also box futures, but they add a bound `'argument: 'future` for each reference. Under
//! such a bound, rustc does not cache its proofs of `Send`, which then take most of a crate's build. Here all references
//! share one lifetime, which needs no bound.

use proc_macro::TokenStream;
use quote::quote;
use syn::{
    ItemFn, Receiver, ReceiverKind, ReturnType, TypeReference, parse_macro_input, parse_quote,
    visit_mut::VisitMut,
};

/// The future is `Send`. `#[boxed(Sync)]` makes it `Sync` too, and `#[boxed(?Send)]` neither.
///
/// Arguments must be references or `'static`.
#[proc_macro_attribute]
pub fn boxed(option: TokenStream, item: TokenStream) -> TokenStream {
    let bounds = match option.to_string().replace(' ', "").as_str() {
        "" => quote!(+ Send),
        "Sync" => quote!(+ Send + Sync),
        "?Send" => quote!(),
        _ => return quote!(compile_error!("the options of #[boxed] are Sync and ?Send");).into(),
    };
    let mut function = parse_macro_input!(item as ItemFn);
    let signature = &mut function.sig;
    let mut references = References { found: false };
    signature.inputs.iter_mut().for_each(|input| references.visit_fn_arg_mut(input));
    if references.found {
        signature.generics.params.insert(0, parse_quote!('boxed));
    }
    let lifetime = references.found.then(|| quote!(+ 'boxed));
    let output = match &signature.output {
        ReturnType::Default => quote!(()),
        ReturnType::Type(_, output) => quote!(#output),
    };
    signature.asyncness = None;
    signature.output = parse_quote!(-> ::core::pin::Pin<Box<dyn Future<Output = #output> #bounds #lifetime>>);
    let body = &function.block;
    function.block.stmts = parse_quote!(Box::pin(async move #body));
    quote!(#function).into()
}

/// Gives the future's lifetime to the outermost references of the arguments. What they point to outlives them anyway.
struct References {
    found: bool,
}

impl References {
    fn name(&mut self, lifetime: &mut Option<syn::Lifetime>) {
        self.found |= lifetime.is_none();
        lifetime.get_or_insert_with(|| parse_quote!('boxed));
    }
}

impl VisitMut for References {
    fn visit_receiver_mut(&mut self, receiver: &mut Receiver) {
        if let ReceiverKind::Reference(_, lifetime, _) = &mut receiver.kind {
            self.name(lifetime);
        }
    }

    fn visit_type_reference_mut(&mut self, reference: &mut TypeReference) {
        self.name(&mut reference.lifetime);
    }
}
