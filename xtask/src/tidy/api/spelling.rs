//! Prints types and signatures in one spelling, whichever imports, aliases and parameter names the source uses.

use std::{
    cell::RefCell,
    collections::{BTreeMap, BTreeSet},
};

use quote::ToTokens;
use syn::{
    Expr, FnArg, GenericArgument, GenericParam, Generics, Item, Lifetime, Path, PathArguments,
    ReceiverKind, ReturnType, Signature, Type, TypeParamBound, WherePredicate,
};

use super::{
    list::{CONST, Shape},
    names::{Target, steps},
    tree::{Id, Namespace, Tree},
};

/// Names that several modules of `std` or of a dependency define. Only these are printed with their module.
const AMBIGUOUS: &[&str] = &[
    "Entry", "Error", "IntoIter", "Iter", "Ordering", "Receiver", "Result", "Sender", "Write",
];

/// The place in which types are written.
#[derive(Clone)]
pub(super) struct Scope<'a> {
    tree: &'a Tree,
    /// The path under which the list knows each public item.
    paths: &'a BTreeMap<Id, String>,
    /// Collects the workspace's items that were printed, in order.
    mentioned: &'a RefCell<Vec<Id>>,
    module: Id,
    /// The spelling of each generic parameter.
    parameters: BTreeMap<String, String>,
    /// The spelling of the type that is printed as `Self`.
    own_type: Option<String>,
    /// Prints each lifetime but `'static` as `'_`.
    erases_lifetimes: bool,
}

impl<'a> Scope<'a> {
    pub(super) fn new(
        tree: &'a Tree,
        paths: &'a BTreeMap<Id, String>,
        mentioned: &'a RefCell<Vec<Id>>,
        module: Id,
    ) -> Self {
        Self {
            tree,
            paths,
            mentioned,
            module,
            parameters: BTreeMap::new(),
            own_type: None,
            erases_lifetimes: false,
        }
    }

    /// Adds the parameters of a type, a trait or an `impl` block: `'a`, `'b`, … and `A`, `B`, …
    pub(super) fn with_outer(&self, generics: &Generics) -> Self {
        self.with(generics, 'a')
    }

    /// Adds the parameters of a function or an associated type: `'p`, `'q`, … and `P`, `Q`, …
    pub(super) fn with_inner(&self, generics: &Generics) -> Self {
        self.with(generics, 'p')
    }

    fn with(&self, generics: &Generics, first: char) -> Self {
        let mut scope = self.clone();
        let (mut lifetimes, mut others) = (first.., first.to_ascii_uppercase()..);
        for parameter in &generics.params {
            let spelling = match parameter {
                GenericParam::Lifetime(_) => lifetimes.next().map(|letter| format!("'{letter}")),
                _ => others.next().map(String::from),
            };
            let spelling = spelling.unwrap_or_default();
            scope.parameters.insert(name_of(parameter), spelling);
        }
        scope
    }

    pub(super) fn with_own_type(mut self, spelling: String) -> Self {
        self.own_type = Some(spelling);
        self
    }

    pub(super) fn erasing_lifetimes(&self) -> Self {
        Self {
            erases_lifetimes: true,
            ..self.clone()
        }
    }

    /// The parameters as arguments, such as `<'a, A>`.
    pub(super) fn as_arguments(&self, generics: &Generics) -> String {
        let parameters = generics.params.iter();
        angled(parameters.map(|parameter| self.parameter(&name_of(parameter))))
    }

    /// The parameters with their defaults, such as `<'a, A=u8>`.
    pub(super) fn declared(&self, generics: &Generics) -> String {
        angled(generics.params.iter().map(|parameter| {
            let name = self.parameter(&name_of(parameter));
            match parameter {
                GenericParam::Type(syn::TypeParam {
                    default: Some((_, default)),
                    ..
                }) => format!("{name}={}", self.ty(default)),
                GenericParam::Const(constant) => format!("{name}: {}", self.ty(&constant.ty)),
                _ => name,
            }
        }))
    }

    /// One condition for each bound, whether it stands beside its parameter or in the `where` clause.
    pub(super) fn conditions(&self, generics: &Generics) -> BTreeSet<String> {
        let mut bounded: Vec<(String, Vec<String>)> = Vec::new();
        let mut conditions = BTreeSet::new();
        let lifetimes = |all: &mut dyn Iterator<Item = &Lifetime>| {
            all.map(|lifetime| self.lifetime(lifetime)).collect()
        };
        for parameter in &generics.params {
            let name = self.parameter(&name_of(parameter));
            match parameter {
                GenericParam::Lifetime(it) => {
                    bounded.push((name, lifetimes(&mut it.bounds.iter())))
                }
                GenericParam::Type(it) => bounded.push((name, self.each_bound(&it.bounds))),
                GenericParam::Const(_) => {}
            }
        }
        for predicate in generics.where_clause.iter().flat_map(|all| &all.predicates) {
            bounded.push(match predicate {
                WherePredicate::Lifetime(it) => (
                    self.lifetime(&it.lifetime),
                    lifetimes(&mut it.bounds.iter()),
                ),
                WherePredicate::Type(it) => (self.ty(&it.bounded_ty), self.each_bound(&it.bounds)),
                other => (verbatim(other), Vec::new()),
            });
        }
        for (name, bounds) in bounded {
            conditions.extend(bounds.iter().map(|bound| format!("{name}: {bound}")));
        }
        conditions
    }

    pub(super) fn function(&self, signature: &Signature) -> Shape {
        let scope = self.with_inner(&signature.generics);
        let inputs = signature.inputs.iter().map(|input| match input {
            FnArg::Typed(input) => scope.ty(&input.ty),
            FnArg::Receiver(receiver) => match &receiver.kind {
                ReceiverKind::Reference(_, lifetime, mutable) => {
                    scope.reference(lifetime.as_ref(), mutable.is_some()) + "self"
                }
                ReceiverKind::Typed(_, ty) => format!("self: {}", scope.ty(ty)),
                _ => "self".to_owned(),
            },
        });
        let declaration = format!(
            "{}fn{}({}){}",
            signature.asyncness.as_ref().map_or("", |_| "async "),
            scope.declared(&signature.generics),
            listed(inputs),
            scope.output(&signature.output),
        );
        let shape = scope.bounded(declaration, &signature.generics);
        shape.promising(CONST, signature.constness.is_some())
    }

    /// A declaration with the bounds of `generics`.
    pub(super) fn bounded(&self, mut declaration: String, generics: &Generics) -> Shape {
        // `?Sized` lifts a condition, so losing it is a break.
        let (lifted, conditions): (BTreeSet<_>, _) = self
            .conditions(generics)
            .into_iter()
            .partition(|condition| condition.ends_with(": ?Sized"));
        for condition in lifted {
            declaration += &format!(" with {condition}");
        }
        Shape {
            conditions,
            ..Shape::new(declaration)
        }
    }

    pub(super) fn ty(&self, ty: &Type) -> String {
        let spelling = match ty {
            Type::Array(it) => format!("[{}; {}]", self.ty(&it.elem), self.constant(&it.len)),
            Type::FnPtr(it) => {
                let inputs = listed(it.inputs.iter().map(|input| self.ty(&input.ty)));
                format!("fn({inputs}){}", self.output(&it.output))
            }
            Type::Group(it) => self.ty(&it.elem),
            Type::ImplTrait(it) => format!("impl {}", self.bounds(&it.bounds)),
            Type::Paren(it) => self.ty(&it.elem),
            Type::Path(it) => match &it.qself {
                Some(own) => {
                    let name = steps(&it.path).pop().unwrap_or_default();
                    format!("{}::{name}", self.ty(&own.ty))
                }
                None => self.path(&it.path),
            },
            Type::Reference(it) => {
                self.reference(it.lifetime.as_ref(), it.mutability.is_some()) + &self.ty(&it.elem)
            }
            Type::Slice(it) => format!("[{}]", self.ty(&it.elem)),
            Type::TraitObject(it) => format!("dyn {}", self.bounds(&it.bounds)),
            Type::Tuple(it) if it.elems.len() == 1 => format!("({},)", self.ty(&it.elems[0])),
            Type::Tuple(it) => format!("({})", listed(it.elems.iter().map(|ty| self.ty(ty)))),
            other => verbatim(other),
        };
        match Some(&spelling) == self.own_type.as_ref() {
            true => "Self".to_owned(),
            false => spelling,
        }
    }

    pub(super) fn bounds<'b>(&self, all: impl IntoIterator<Item = &'b TypeParamBound>) -> String {
        self.each_bound(all).join(" + ")
    }

    fn each_bound<'b>(&self, all: impl IntoIterator<Item = &'b TypeParamBound>) -> Vec<String> {
        let bounds = all.into_iter().map(|bound| match bound {
            TypeParamBound::Trait(it) if it.maybe.is_some() => format!("?{}", self.path(&it.path)),
            TypeParamBound::Trait(it) => self.path(&it.path),
            TypeParamBound::Lifetime(it) => self.lifetime(it),
            TypeParamBound::PreciseCapture(it) => {
                let captured = it.params.iter().map(|name| self.parameter(&verbatim(name)));
                format!("use<{}>", listed(captured))
            }
            other => verbatim(other),
        });
        bounds.collect::<BTreeSet<_>>().into_iter().collect()
    }

    pub(super) fn path(&self, path: &Path) -> String {
        let mut steps = steps(path);
        if steps[0] == "Self" || self.parameters.contains_key(&steps[0]) {
            steps[0] = self.parameter(&steps[0]);
            return steps.join("::");
        }
        let target = self.tree.resolve(self.module, &steps, Namespace::Type);
        let own_place = self.mentioned.borrow().len();
        let arguments = match path.segments.last().map(|last| &last.arguments) {
            Some(PathArguments::AngleBracketed(all)) => {
                all.args.iter().map(|one| self.argument(one)).collect()
            }
            Some(PathArguments::Parenthesized(call)) => {
                let inputs = listed(call.inputs.iter().map(|input| self.ty(&input.ty)));
                return format!(
                    "{}({inputs}){}",
                    self.name(&target),
                    self.output(&call.output)
                );
            }
            _ => Vec::new(),
        };
        if let Target::Own(id) = target {
            if let Some(Item::Type(alias)) = &self.tree.definitions[id].item {
                return self.expand(id, alias, arguments);
            }
            self.mentioned.borrow_mut().insert(own_place, id);
        }
        self.name(&target) + &angled(arguments.into_iter())
    }

    /// An item of the workspace is named by its public path, another by its crate and its last name.
    pub(super) fn name(&self, target: &Target) -> String {
        let path = match target {
            Target::Own(id) => {
                let known = self.paths.get(id).cloned();
                return known.unwrap_or_else(|| unnameable(self.tree, *id));
            }
            Target::Foreign(path) => path,
        };
        let [first, between @ .., last] = path.as_slice() else {
            return path.join("::");
        };
        let is_std = ["std", "core", "alloc"].contains(&first.as_str());
        let module = between
            .last()
            .filter(|module| AMBIGUOUS.contains(&last.as_str()) && *module != "result");
        match (is_std, module) {
            (true, None) => last.clone(),
            (true, Some(module)) => format!("{module}::{last}"),
            (false, None) => format!("{first}::{last}"),
            (false, Some(module)) => format!("{first}::{module}::{last}"),
        }
    }

    /// The type behind an alias.
    fn expand(&self, id: Id, alias: &syn::ItemType, arguments: Vec<String>) -> String {
        let mut scope = Self {
            module: self.tree.definitions[id].parent,
            parameters: BTreeMap::new(),
            ..self.clone()
        };
        let mut arguments = arguments.into_iter();
        for parameter in &alias.generics.params {
            let argument = arguments.next().unwrap_or_else(|| match parameter {
                GenericParam::Type(syn::TypeParam {
                    default: Some((_, default)),
                    ..
                }) => scope.ty(default),
                _ => "'_".to_owned(),
            });
            scope.parameters.insert(name_of(parameter), argument);
        }
        scope.ty(&alias.ty)
    }

    fn argument(&self, argument: &GenericArgument) -> String {
        match argument {
            GenericArgument::Lifetime(it) => self.lifetime(it),
            GenericArgument::Type(it) => self.ty(it),
            GenericArgument::Const(it) => self.constant(it),
            GenericArgument::AssocType(it) => format!("{}={}", it.ident, self.ty(&it.ty)),
            GenericArgument::Constraint(it) => format!("{}: {}", it.ident, self.bounds(&it.bounds)),
            other => verbatim(other),
        }
    }

    /// The length of an array, with the value in place of a named constant.
    fn constant(&self, value: &Expr) -> String {
        let Expr::Path(named) = value else {
            return verbatim(value);
        };
        let steps = steps(&named.path);
        if let Target::Own(id) = self.tree.resolve(self.module, &steps, Namespace::Value)
            && let Some(Item::Const(constant)) = &self.tree.definitions[id].item
        {
            return verbatim(&constant.expr);
        }
        self.parameter(&steps.join("::"))
    }

    fn output(&self, output: &ReturnType) -> String {
        match output {
            ReturnType::Type(_, ty) => Some(self.ty(ty)),
            ReturnType::Default => None,
        }
        .filter(|ty| ty != "()")
        .map_or(String::new(), |ty| format!(" -> {ty}"))
    }

    fn reference(&self, lifetime: Option<&Lifetime>, mutable: bool) -> String {
        let lifetime = lifetime
            .map(|lifetime| self.lifetime(lifetime) + " ")
            .filter(|lifetime| lifetime != "'_ ");
        let mutable = if mutable { "mut " } else { "" };
        format!("&{}{mutable}", lifetime.unwrap_or_default())
    }

    fn lifetime(&self, lifetime: &Lifetime) -> String {
        self.parameter(&lifetime.to_string())
    }

    fn parameter(&self, name: &str) -> String {
        let spelling = self.parameters.get(name).map_or(name, String::as_str);
        match self.erases_lifetimes && spelling.starts_with('\'') && spelling != "'static" {
            true => "'_".to_owned(),
            false => spelling.to_owned(),
        }
    }
}

/// The name of an item that no public path leads to.
pub(super) fn unnameable(tree: &Tree, id: Id) -> String {
    let (root, own) = (&tree.definitions[tree.root(id)], &tree.definitions[id]);
    format!("{}::_::{}", root.name, own.name)
}

fn name_of(parameter: &GenericParam) -> String {
    match parameter {
        GenericParam::Lifetime(it) => it.lifetime.to_string(),
        GenericParam::Type(it) => it.ident.to_string(),
        GenericParam::Const(it) => it.ident.to_string(),
    }
}

fn listed(all: impl Iterator<Item = String>) -> String {
    all.collect::<Vec<_>>().join(", ")
}

fn angled(all: impl Iterator<Item = String>) -> String {
    match listed(all) {
        none if none.is_empty() => none,
        some => format!("<{some}>"),
    }
}

pub(super) fn verbatim(tokens: &impl ToTokens) -> String {
    tokens.to_token_stream().to_string().replace(' ', "")
}
