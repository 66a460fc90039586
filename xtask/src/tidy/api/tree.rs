//! The modules of all libraries, with their items and imports. Macros are expanded, and test code is left out.

use std::{
    collections::BTreeMap,
    mem,
    path::{Path, PathBuf},
};

use proc_macro2::TokenStream;
use quote::quote;
use syn::{ImplItem, Item, ItemImpl, ItemMod, UseTree, Visibility};

use super::{
    Sources,
    attributes::{Attributes, Features},
    macros::Macro,
    outline::outline,
};
use crate::XtaskError;

/// How often the result of a macro may call another macro.
const EXPANSION_DEPTH_MAX: usize = 64;

/// An index into [`Tree::definitions`].
pub(super) type Id = usize;

#[derive(Default)]
pub(super) struct Tree {
    pub(super) definitions: Vec<Definition>,
    /// The root module of each crate, by the crate's name in Rust.
    pub(super) crates: BTreeMap<String, Id>,
    pub(super) implementations: Vec<Implementation>,
}

/// A module, or another item that has a name.
pub(super) struct Definition {
    pub(super) name: String,
    /// The enclosing module. The root of a crate encloses itself.
    pub(super) parent: Id,
    pub(super) file: PathBuf,
    /// The features include those of the enclosing modules.
    pub(super) attributes: Attributes,
    /// `None`: a module.
    pub(super) item: Option<Item>,
    /// A module's items and imports, by name.
    pub(super) names: BTreeMap<String, Vec<Binding>>,
    /// A module's imports that end in `*`.
    pub(super) globs: Vec<Binding>,
}

pub(super) struct Implementation {
    pub(super) module: Id,
    /// The features include those of the enclosing modules.
    pub(super) attributes: Attributes,
    pub(super) item: ItemImpl,
}

/// One meaning of a name in a module.
#[derive(Clone)]
pub(super) struct Binding {
    pub(super) origin: Origin,
    pub(super) reach: Reach,
    pub(super) hidden: bool,
    pub(super) features: Features,
}

#[derive(Clone)]
pub(super) enum Origin {
    Defined(Id, Namespace),
    Imported(Vec<String>),
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Reach {
    Private,
    Restricted,
    Public,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Namespace {
    Type,
    Value,
    Macro,
}

impl Tree {
    pub(super) fn of(sources: &Sources) -> Result<Self, XtaskError> {
        let mut tree = Self::default();
        for (folder, name) in libraries(sources) {
            let (root, file) = (tree.definitions.len(), folder.join("src/lib.rs"));
            tree.crates.insert(name.clone(), root);
            tree.define(name, root, file, Attributes::default(), None);
            let mut loader = Loader {
                tree: &mut tree,
                sources,
                root,
                folders: BTreeMap::from([(root, folder.join("src"))]),
                macros: Vec::new(),
                calls: Vec::new(),
            };
            loader.file(root)?;
            loader.expand_macros()?;
        }
        Ok(tree)
    }

    /// `id`, and then its enclosing modules up to the root of its crate.
    pub(super) fn ancestors(&self, id: Id) -> impl Iterator<Item = Id> {
        std::iter::successors(Some(id), |&id| {
            Some(self.definitions[id].parent).filter(|&parent| parent != id)
        })
    }

    pub(super) fn root(&self, id: Id) -> Id {
        self.ancestors(id).last().unwrap_or(id)
    }

    fn define(
        &mut self,
        name: String,
        parent: Id,
        file: PathBuf,
        attributes: Attributes,
        item: Option<Item>,
    ) -> Id {
        self.definitions.push(Definition {
            name,
            parent,
            file,
            attributes,
            item,
            names: BTreeMap::new(),
            globs: Vec::new(),
        });
        self.definitions.len() - 1
    }
}

/// The directory of each library, and its name in Rust.
pub(super) fn libraries(sources: &Sources) -> impl Iterator<Item = (&Path, String)> {
    sources.keys().filter_map(|file| {
        let folder = file.ancestors().nth(2)?;
        let name = folder.file_name()?.to_string_lossy().replace('-', "_");
        file.ends_with("src/lib.rs").then_some((folder, name))
    })
}

/// Adds one crate to the tree.
struct Loader<'a> {
    tree: &'a mut Tree,
    sources: &'a Sources,
    root: Id,
    /// For each module, the directory that holds the files of its submodules.
    folders: BTreeMap<Id, PathBuf>,
    /// Each macro, with its name and its module.
    macros: Vec<(String, Id, Macro)>,
    /// Macro calls wait until the whole crate is read, because a later module may define the macro.
    calls: Vec<Call>,
}

struct Call {
    module: Id,
    name: String,
    input: TokenStream,
    /// The header of the `impl` block around the call. `None`: the call stands in a module.
    header: Option<TokenStream>,
}

impl Loader<'_> {
    fn file(&mut self, module: Id) -> Result<(), XtaskError> {
        let file = &self.tree.definitions[module].file;
        let text = self.sources.get(file).ok_or("not found".to_owned());
        let parsed = text
            .and_then(|text| syn::parse_file(&outline(text)).map_err(|error| error.to_string()))
            .map_err(|error| XtaskError::new(format!("{}: {error}", file.display())))?;
        if Attributes::of(&parsed.attrs).test_only {
            return Ok(());
        }
        self.items(module, parsed.items)
    }

    fn items(&mut self, module: Id, items: Vec<Item>) -> Result<(), XtaskError> {
        items
            .into_iter()
            .try_for_each(|item| self.item(module, item))
    }

    fn item(&mut self, module: Id, item: Item) -> Result<(), XtaskError> {
        use Namespace::{Type, Value};
        let (attrs, visibility, name, namespace) = match &item {
            Item::Const(it) => (&it.attrs, Some(&it.vis), Some(&it.ident), Value),
            Item::Enum(it) => (&it.attrs, Some(&it.vis), Some(&it.ident), Type),
            Item::Fn(it) => (&it.attrs, Some(&it.vis), Some(&it.sig.ident), Value),
            Item::Impl(it) => (&it.attrs, None, None, Type),
            Item::Macro(it) => (&it.attrs, None, it.ident.as_ref(), Namespace::Macro),
            Item::Mod(it) => (&it.attrs, Some(&it.vis), Some(&it.ident), Type),
            Item::Static(it) => (&it.attrs, Some(&it.vis), Some(&it.ident), Value),
            Item::Struct(it) => (&it.attrs, Some(&it.vis), Some(&it.ident), Type),
            Item::Trait(it) => (&it.attrs, Some(&it.vis), Some(&it.ident), Type),
            Item::Type(it) => (&it.attrs, Some(&it.vis), Some(&it.ident), Type),
            Item::Use(it) => (&it.attrs, Some(&it.vis), None, Type),
            _ => return Ok(()),
        };
        let mut attributes = Attributes::of(attrs);
        if attributes.test_only {
            return Ok(());
        }
        let enclosing = &self.tree.definitions[module];
        let file = enclosing.file.clone();
        let inherited = enclosing.attributes.features.iter().cloned();
        attributes.features.extend(inherited);
        let name = name.map(ToString::to_string).unwrap_or_default();
        let binding = Binding {
            origin: Origin::Defined(self.tree.definitions.len(), namespace),
            reach: match visibility {
                Some(Visibility::Public(_)) | None => Reach::Public,
                Some(Visibility::Restricted(_)) => Reach::Restricted,
                Some(Visibility::Inherited) => Reach::Private,
            },
            hidden: attributes.hidden,
            features: attributes.features.clone(),
        };
        match item {
            Item::Use(item) => self.import(module, &item.tree, Vec::new(), &binding),
            Item::Impl(item) => self.implementation(module, attributes, item),
            Item::Mod(item) => {
                self.bind(module, &name, binding);
                let id = self.tree.define(name, module, file, attributes, None);
                self.submodule(id, item)?;
            }
            Item::Macro(call) if call.ident.is_none() => self.call(module, &call.mac, None),
            Item::Macro(ref rules) => {
                let rules = Macro::new(rules.mac.tokens.clone());
                self.macros.push((name.clone(), module, rules));
                if attributes.macro_export {
                    self.bind(self.root, &name, binding);
                    self.tree.define(name, module, file, attributes, Some(item));
                }
            }
            item => {
                self.bind(module, &name, binding);
                self.tree.define(name, module, file, attributes, Some(item));
            }
        }
        Ok(())
    }

    fn submodule(&mut self, id: Id, item: ItemMod) -> Result<(), XtaskError> {
        let module = &mut self.tree.definitions[id];
        let folder = self.folders[&module.parent].join(&module.name);
        self.folders.insert(id, folder.clone());
        if let Some((_, items)) = item.content {
            return self.items(id, items);
        }
        module.file = Some(folder.join("mod.rs"))
            .filter(|file| self.sources.contains_key(file))
            .unwrap_or_else(|| folder.with_extension("rs"));
        self.file(id)
    }

    fn implementation(&mut self, module: Id, attributes: Attributes, item: ItemImpl) {
        for member in &item.items {
            // The members of a trait's implementation are listed with the trait.
            if let (ImplItem::Macro(call), None) = (member, &item.trait_) {
                let (attrs, generics, own) = (&item.attrs, &item.generics, &item.self_ty);
                let bounds = &generics.where_clause;
                let header = quote!(#(#attrs)* impl #generics #own #bounds);
                self.call(module, &call.mac, Some(header));
            }
        }
        self.tree.implementations.push(Implementation {
            module,
            attributes,
            item,
        });
    }

    fn call(&mut self, module: Id, call: &syn::Macro, header: Option<TokenStream>) {
        if let Some(last) = call.path.segments.last() {
            self.calls.push(Call {
                module,
                name: last.ident.to_string(),
                input: call.tokens.clone(),
                header,
            });
        }
    }

    fn import(&mut self, module: Id, tree: &UseTree, mut path: Vec<String>, like: &Binding) {
        let imported = |path| Binding {
            origin: Origin::Imported(path),
            ..like.clone()
        };
        let (last, rename) = match tree {
            UseTree::Path(step) => {
                path.push(step.ident.to_string());
                return self.import(module, &step.tree, path, like);
            }
            UseTree::Group(group) => {
                for tree in &group.items {
                    self.import(module, tree, path.clone(), like);
                }
                return;
            }
            UseTree::Glob(_) => return self.tree.definitions[module].globs.push(imported(path)),
            UseTree::Name(last) => (&last.ident, None),
            UseTree::Rename(last) => (&last.ident, Some(last.rename.to_string())),
        };
        if last != "self" {
            path.push(last.to_string());
        }
        if let Some(name) = rename.or_else(|| path.last().cloned()) {
            self.bind(module, &name, imported(path));
        }
    }

    fn bind(&mut self, module: Id, name: &str, binding: Binding) {
        let names = &mut self.tree.definitions[module].names;
        names.entry(name.to_owned()).or_default().push(binding);
    }

    fn expand_macros(&mut self) -> Result<(), XtaskError> {
        for depth in 0.. {
            let calls = mem::take(&mut self.calls);
            if calls.is_empty() {
                break;
            }
            for call in calls {
                // Of two macros with one name, the one in the caller's module applies. Macros of other crates stay unexpanded.
                let known = self.macros.iter().filter(|(name, ..)| *name == call.name);
                let Some((.., rules)) = known.max_by_key(|(_, module, _)| *module == call.module)
                else {
                    continue;
                };
                let items = rules
                    .expand(&call.input)
                    .filter(|_| depth < EXPANSION_DEPTH_MAX)
                    .map(|tokens| match &call.header {
                        Some(header) => quote!(#header { #tokens }),
                        None => tokens,
                    })
                    .and_then(|tokens| syn::parse2::<syn::File>(tokens).ok())
                    .ok_or_else(|| {
                        XtaskError::new(format!(
                            "{}: tidy cannot expand `{}!`; simplify the macro, or extend {}",
                            self.tree.definitions[call.module].file.display(),
                            call.name,
                            "xtask/src/tidy/api/macros.rs",
                        ))
                    })?;
                self.items(call.module, items.items)?;
            }
        }
        Ok(())
    }
}
