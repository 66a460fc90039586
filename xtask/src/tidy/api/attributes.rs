//! The attributes that affect the interface.

use std::collections::BTreeSet;

use syn::{Attribute, Expr, Lit, Meta, Path, Token, punctuated::Punctuated};

/// Cargo features that must all be enabled.
pub(super) type Features = BTreeSet<String>;

/// The meaning of an item's attributes.
#[derive(Default)]
pub(super) struct Attributes {
    /// The item exists only in tests or documentation.
    pub(super) test_only: bool,
    pub(super) hidden: bool,
    pub(super) non_exhaustive: bool,
    pub(super) macro_export: bool,
    pub(super) async_trait: bool,
    pub(super) features: Features,
    /// Each derived trait, with the features that its `cfg_attr` needs.
    pub(super) derives: Vec<(Path, Features)>,
}

impl Attributes {
    pub(super) fn of(attributes: &[Attribute]) -> Self {
        let mut this = Self::default();
        for attribute in attributes {
            this.add(&attribute.meta, &Features::new());
        }
        this
    }

    fn add(&mut self, meta: &Meta, features: &Features) {
        match name(meta).as_str() {
            "non_exhaustive" => self.non_exhaustive = true,
            "macro_export" => self.macro_export = true,
            "async_trait" => self.async_trait = true,
            "doc" => self.hidden |= arguments(meta).iter().any(|word| name(word) == "hidden"),
            "cfg" | "all" => arguments(meta).iter().for_each(|one| self.require(one)),
            "derive" => {
                for derived in arguments(meta) {
                    if let Meta::Path(path) = derived {
                        self.derives.push((path, features.clone()));
                    }
                }
            }
            "cfg_attr" => {
                let mut arguments = arguments(meta).into_iter();
                let mut condition = Self::default();
                if let Some(first) = arguments.next() {
                    condition.require(&first);
                }
                if !condition.test_only {
                    arguments.for_each(|meta| self.add(&meta, &condition.features));
                }
            }
            _ => {}
        }
    }

    /// Notes a condition of `cfg`. Platforms, `any` and `not` count as true.
    fn require(&mut self, condition: &Meta) {
        match (name(condition).as_str(), condition) {
            ("test" | "doctest" | "doc", _) => self.test_only = true,
            ("all", _) => self.add(condition, &Features::new()),
            ("feature", Meta::NameValue(pair)) => {
                if let Expr::Lit(literal) = &pair.value
                    && let Lit::Str(feature) = &literal.lit
                {
                    self.features.insert(feature.value());
                }
            }
            _ => {}
        }
    }
}

fn name(meta: &Meta) -> String {
    let last = meta.path().segments.last();
    last.map(|last| last.ident.to_string()).unwrap_or_default()
}

fn arguments(meta: &Meta) -> Punctuated<Meta, Token![,]> {
    match meta {
        Meta::List(list) => list
            .parse_args_with(Punctuated::parse_terminated)
            .unwrap_or_default(),
        _ => Punctuated::new(),
    }
}
