//! Describes the public interface: one entry for each path, member, trait implementation and cargo feature.

use std::{
    cell::RefCell,
    collections::{BTreeMap, BTreeSet},
    path::PathBuf,
};

use syn::{Fields, Generics, ImplItem, Item, ItemTrait, TraitItem};

use super::{
    Sources,
    attributes::{Attributes, Features},
    list::{EXHAUSTIVE, List, PROVIDED, Shape, TUPLE, UNIT},
    names::{Export, Target, is_public},
    spelling::{Scope, unnameable, verbatim},
    tree::{self, Id, Implementation, Tree},
};
use crate::XtaskError;

/// One fact that programs may rely on.
#[derive(Clone)]
pub(super) struct Entry {
    /// The path. A function ends in `()`, a macro in `!`, a field follows a dot, and a trait follows `as`.
    pub(super) key: String,
    pub(super) shape: Shape,
    /// For a variant, a field or a member of a trait: the key of the item that declares it.
    pub(super) parent: Option<String>,
    pub(super) hidden: bool,
    pub(super) file: PathBuf,
}

/// The interface of `sources`. An item with several paths is described under the one that `released` uses.
pub(super) fn of(sources: &Sources, released: &List) -> Result<Vec<Entry>, XtaskError> {
    let tree = Tree::of(sources)?;
    let exports = tree.exports();
    let mut main: BTreeMap<Id, Export> = BTreeMap::new();
    let rank = |id: Id, export: &Export| {
        let known = released.get(&key(&tree, export));
        (
            known.is_none_or(|shape| shape.kind() == "use"),
            export.root != tree.root(id),
            export.path.rsplit("::").next() != Some(&tree.definitions[id].name),
            export.path.len(),
        )
    };
    for export in &exports {
        if let Target::Own(id) = export.target {
            let best = main.entry(id).or_insert_with(|| export.clone());
            let hidden = best.hidden && export.hidden;
            if rank(id, export) < rank(id, best) {
                *best = export.clone();
            }
            best.hidden = hidden;
        }
    }
    let paths = main.iter().map(|(id, it)| (*id, it.path.clone())).collect();
    let mut lister = Lister {
        tree: &tree,
        paths: &paths,
        mentioned: &RefCell::default(),
        main,
        entries: cargo_features(sources)?,
    };
    exports.iter().for_each(|export| lister.re_export(export));
    lister.items();
    Ok(lister.entries)
}

fn key(tree: &Tree, export: &Export) -> String {
    let item = match export.target {
        Target::Own(id) => tree.definitions[id].item.as_ref(),
        Target::Foreign(_) => None,
    };
    match item {
        Some(Item::Fn(_)) => format!("{}()", export.path),
        Some(Item::Macro(_)) => format!("{}!", export.path),
        _ => export.path.clone(),
    }
}

/// Each feature, and each other feature of its crate that it enables, directly or not.
fn cargo_features(sources: &Sources) -> Result<Vec<Entry>, XtaskError> {
    let mut entries = Vec::new();
    for (folder, name) in tree::libraries(sources) {
        let file = folder.join("Cargo.toml");
        let manifest: toml::Table = (sources.get(&file).map_or("", String::as_str).parse())
            .map_err(|error| XtaskError::new(format!("{}: {error}", file.display())))?;
        let Some(features) = manifest.get("features").and_then(toml::Value::as_table) else {
            continue;
        };
        for feature in features.keys() {
            let (mut enabled, mut todo) = (BTreeSet::new(), vec![feature.as_str()]);
            while let Some(next) = todo.pop() {
                if let Some(toml::Value::Array(more)) = features.get(next)
                    && enabled.insert(next)
                {
                    todo.extend(more.iter().filter_map(toml::Value::as_str));
                }
            }
            entries.extend(enabled.into_iter().map(|other| Entry {
                key: match other == feature {
                    true => format!("{name} feature {feature}"),
                    false => format!("{name} feature {feature} enables {other}"),
                },
                shape: Shape::new("feature"),
                parent: None,
                hidden: false,
                file: file.clone(),
            }));
        }
    }
    Ok(entries)
}

struct Lister<'a> {
    tree: &'a Tree,
    paths: &'a BTreeMap<Id, String>,
    /// The items that the entries so far have named.
    mentioned: &'a RefCell<Vec<Id>>,
    /// The path under which each public item is described. It counts as hidden if all the item's paths are.
    main: BTreeMap<Id, Export>,
    entries: Vec<Entry>,
}

impl<'a> Lister<'a> {
    fn scope(&self, module: Id) -> Scope<'a> {
        Scope::new(self.tree, self.paths, self.mentioned, module)
    }

    fn re_export(&mut self, export: &Export) {
        let target = self.scope(export.root).name(&export.target);
        if target != export.path {
            self.entries.push(Entry {
                key: key(self.tree, export),
                shape: gated(Shape::new(format!("use {target}")), &export.features),
                parent: None,
                hidden: export.hidden,
                file: self.tree.definitions[export.root].file.clone(),
            });
        }
    }

    /// Describes the items that have a public path, and then those that programs reach only through a signature.
    fn items(&mut self) {
        let mut todo: Vec<Id> = self.main.keys().copied().collect();
        let mut waiting: Vec<_> = self.tree.implementations.iter().collect();
        while !todo.is_empty() {
            todo.drain(..).for_each(|id| self.item(id));
            waiting.retain(|block| !self.implementation(block));
            for id in self.mentioned.take() {
                self.main.entry(id).or_insert_with(|| {
                    todo.push(id);
                    Export {
                        path: unnameable(self.tree, id),
                        root: self.tree.root(id),
                        target: Target::Own(id),
                        hidden: false,
                        features: Features::new(),
                    }
                });
            }
        }
    }

    fn item(&mut self, id: Id) {
        let (definition, export) = (&self.tree.definitions[id], self.main[&id].clone());
        let attributes = &definition.attributes;
        let mut entry = Entry {
            key: key(self.tree, &export),
            shape: Shape::default(),
            parent: None,
            hidden: export.hidden,
            file: definition.file.clone(),
        };
        let scope = self.scope(definition.parent);
        let generic = |kind: &str, generics: &Generics| {
            let scope = scope.with_outer(generics);
            let shape = scope.bounded(kind.to_owned() + &scope.declared(generics), generics);
            let own_type = export.path.clone() + &scope.as_arguments(generics);
            (scope.with_own_type(own_type), shape)
        };
        let shape = match &definition.item {
            Some(Item::Const(it)) => Shape::new(format!("constant {}", scope.ty(&it.ty))),
            Some(Item::Static(it)) => Shape::new(format!("static {}", scope.ty(&it.ty))),
            Some(Item::Fn(it)) => scope.function(&it.sig),
            Some(Item::Type(it)) => {
                let (scope, mut shape) = generic("type", &it.generics);
                shape.declaration += &format!(" {}", scope.ty(&it.ty));
                shape
            }
            Some(Item::Struct(it)) => {
                let (scope, shape) = generic("struct", &it.generics);
                self.derives(&entry, &scope, attributes, &it.generics);
                self.fields(&entry, &scope, shape, attributes, &it.fields)
            }
            Some(Item::Enum(it)) => {
                let (scope, shape) = generic("enum", &it.generics);
                self.derives(&entry, &scope, attributes, &it.generics);
                for variant in &it.variants {
                    self.variant(&entry, &scope, variant);
                }
                shape.promising(EXHAUSTIVE, !attributes.non_exhaustive)
            }
            Some(Item::Trait(it)) => {
                let (scope, mut shape) = generic("trait", &it.generics);
                if !it.supertraits.is_empty() {
                    shape.declaration += &format!(": {}", scope.bounds(&it.supertraits));
                }
                if attributes.async_trait {
                    shape.declaration += " with async_trait";
                }
                self.trait_members(&entry, &scope, it);
                shape
            }
            Some(_) => Shape::new("macro"),
            None => Shape::new("mod"),
        };
        entry.shape = gated(shape, &export.features);
        self.entries.push(entry);
    }

    fn derives(&mut self, owner: &Entry, scope: &Scope<'_>, of: &Attributes, generics: &Generics) {
        for (derived, features) in &of.derives {
            let mut name = scope.path(derived);
            if name == "serde::Deserialize" {
                name += "<'_>";
            }
            let mut shape = scope.bounded("impl".to_owned(), generics);
            for parameter in generics.type_params() {
                let parameter = scope.path(&parameter.ident.clone().into());
                shape.conditions.insert(format!("{parameter}: {name}"));
            }
            self.entries.push(Entry {
                key: format!("{} as {name}", owner.key),
                shape: gated(shape, &(features - &of.features)),
                ..owner.clone()
            });
        }
    }

    fn variant(&mut self, owner: &Entry, scope: &Scope<'_>, variant: &syn::Variant) {
        let attributes = Attributes::of(&variant.attrs);
        if attributes.test_only {
            return;
        }
        let shape = Shape::new(match &variant.discriminant {
            Some((_, number)) => format!("variant {}", verbatim(number)),
            None => "variant".to_owned(),
        });
        let mut entry = member(owner, &format!("::{}", variant.ident), shape, &attributes);
        let shape = entry.shape.clone();
        entry.shape = self.fields(&entry, scope, shape, &attributes, &variant.fields);
        self.entries.push(entry);
    }

    /// Lists the public fields of a struct or variant, and adds to its `shape` how programs can construct it.
    fn fields(
        &mut self,
        owner: &Entry,
        scope: &Scope<'_>,
        shape: Shape,
        attributes: &Attributes,
        fields: &Fields,
    ) -> Shape {
        let mut exhaustive = !attributes.non_exhaustive;
        for (at, field) in fields.iter().enumerate() {
            let attributes = Attributes::of(&field.attrs);
            if attributes.test_only {
                continue;
            }
            if shape.kind() == "struct" && !is_public(&field.vis) {
                exhaustive = false;
                continue;
            }
            let name = field.ident.as_ref().map_or(at.to_string(), verbatim);
            let shape = Shape::new(format!("field {}", scope.ty(&field.ty)));
            let entry = member(owner, &format!(".{name}"), shape, &attributes);
            self.entries.push(entry);
        }
        shape
            .promising(EXHAUSTIVE, exhaustive)
            .promising(TUPLE, exhaustive && matches!(fields, Fields::Unnamed(_)))
            .promising(UNIT, exhaustive && matches!(fields, Fields::Unit))
    }

    fn trait_members(&mut self, owner: &Entry, scope: &Scope<'_>, item: &ItemTrait) {
        for item in &item.items {
            let (attrs, name, mut shape, provided) = match item {
                TraitItem::Const(it) => {
                    let shape = Shape::new(format!("constant {}", scope.ty(&it.ty)));
                    (&it.attrs, it.ident.to_string(), shape, it.default.is_some())
                }
                TraitItem::Fn(it) => {
                    let name = format!("{}()", it.sig.ident);
                    (
                        &it.attrs,
                        name,
                        scope.function(&it.sig),
                        it.default.is_some(),
                    )
                }
                TraitItem::Type(it) => {
                    let scope = scope.with_inner(&it.generics);
                    let mut declaration = format!("type{}", scope.declared(&it.generics));
                    if !it.bounds.is_empty() {
                        declaration += &format!(": {}", scope.bounds(&it.bounds));
                    }
                    let shape = scope.bounded(declaration, &it.generics);
                    (&it.attrs, it.ident.to_string(), shape, false)
                }
                _ => continue,
            };
            // Implementations repeat the bounds, so a member of a trait may not lose one either.
            for bound in std::mem::take(&mut shape.conditions) {
                shape.declaration += &format!(" with {bound}");
            }
            let (shape, attributes) = (shape.promising(PROVIDED, provided), Attributes::of(attrs));
            if !attributes.test_only {
                let entry = member(owner, &format!("::{name}"), shape, &attributes);
                self.entries.push(entry);
            }
        }
    }

    /// Lists an `impl` block under the first item of the workspace in its header. `false`: the header names a private item.
    fn implementation(&mut self, block: &Implementation) -> bool {
        let (item, generics) = (&block.item, &block.item.generics);
        let scope = self.scope(block.module).with_outer(generics);
        let before = self.mentioned.borrow().len();
        let own_type = scope.erasing_lifetimes().ty(&item.self_ty);
        let header = scope.erasing_lifetimes().with_own_type(own_type.clone());
        let implemented = item.trait_.as_ref().map(|(path, _)| header.path(path));
        let named = self.mentioned.borrow_mut().split_off(before);
        let named: Option<Vec<_>> = named.iter().map(|id| self.main.get(id)).collect();
        let Some(named @ [owner, ..]) = named.as_deref() else {
            return false;
        };
        // The type as its definition declares it, with no argument fixed.
        let arguments = own_type.strip_prefix(&owner.path);
        let is_general = arguments.is_some_and(|arguments| {
            let mut each = arguments.split(['<', ',', ' ', '>']);
            each.all(|argument| argument.len() <= 1 || argument == "'_")
        });
        let features = &block.attributes.features - &owner.features;
        let mut entry = Entry {
            key: owner.path.clone(),
            shape: gated(scope.bounded("impl".to_owned(), generics), &features),
            parent: None,
            hidden: block.attributes.hidden || named.iter().any(|export| export.hidden),
            file: self.tree.definitions[block.module].file.clone(),
        };
        let scope = scope.clone().with_own_type(scope.ty(&item.self_ty));
        let Some(implemented) = implemented else {
            let only_for = (!is_general).then(|| format!("Self is {own_type}"));
            entry.shape.conditions.extend(only_for);
            self.inherent_members(&entry, &scope, &item.items);
            return true;
        };
        // `Self` is the default argument of the comparisons, and a derive leaves it out.
        let implemented = (implemented.strip_suffix("<Self>"))
            .filter(|name| matches!(*name, "PartialEq" | "PartialOrd"))
            .unwrap_or(&implemented);
        entry.key += &match is_general {
            true => format!(" as {implemented}"),
            false => format!(" in {own_type} as {implemented}"),
        };
        for member in &item.items {
            if let ImplItem::Type(it) = member {
                entry.shape.declaration += &format!(" {}={}", it.ident, scope.ty(&it.ty));
            }
        }
        self.entries.push(entry);
        true
    }

    fn inherent_members(&mut self, block: &Entry, scope: &Scope<'_>, items: &[ImplItem]) {
        for item in items {
            let attributes = match item {
                ImplItem::Const(it) if is_public(&it.vis) => Attributes::of(&it.attrs),
                ImplItem::Fn(it) if is_public(&it.vis) => Attributes::of(&it.attrs),
                _ => continue,
            };
            let (name, mut shape) = match item {
                _ if attributes.test_only => continue,
                ImplItem::Const(it) => {
                    let shape = Shape::new(format!("constant {}", scope.ty(&it.ty)));
                    (format!("::{}", it.ident), shape)
                }
                ImplItem::Fn(it) => (format!("::{}()", it.sig.ident), scope.function(&it.sig)),
                _ => continue,
            };
            shape.conditions.extend(block.shape.conditions.clone());
            self.entries.push(Entry {
                parent: None,
                hidden: block.hidden || attributes.hidden,
                ..member(block, &name, shape, &attributes)
            });
        }
    }
}

/// A hidden variant, field or trait member still shapes its owner, so it counts as hidden only if the owner is.
fn member(owner: &Entry, suffix: &str, shape: Shape, attributes: &Attributes) -> Entry {
    Entry {
        key: format!("{}{suffix}", owner.key),
        shape: gated(shape, &attributes.features),
        parent: Some(owner.key.clone()),
        hidden: owner.hidden,
        file: owner.file.clone(),
    }
}

fn gated(mut shape: Shape, features: &Features) -> Shape {
    let conditions = features.iter().map(|name| format!("feature {name}"));
    shape.conditions.extend(conditions);
    shape
}
