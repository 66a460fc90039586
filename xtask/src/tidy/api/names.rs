//! Resolves paths, and finds every public path of every item.

use std::collections::{BTreeMap, BTreeSet};

use syn::{Fields, Item, Type};

use super::{
    attributes::Features,
    tree::{Binding, Id, Namespace, Origin, Reach, Tree},
};

/// The item that a path names.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Target {
    Own(Id),
    /// A path to something other than an item of the workspace's modules.
    Foreign(Vec<String>),
}

/// One public path.
#[derive(Clone)]
pub(super) struct Export {
    pub(super) path: String,
    /// The root module of the crate in which the path begins.
    pub(super) root: Id,
    pub(super) target: Target,
    pub(super) hidden: bool,
    pub(super) features: Features,
}

impl Tree {
    /// Resolves `path` as it is written in `module`.
    pub(super) fn resolve(&self, module: Id, path: &[String], namespace: Namespace) -> Target {
        self.follow(module, path, namespace, &mut Vec::new())
            .unwrap_or_else(|| Target::Foreign(path.to_vec()))
    }

    /// Every public path. The paths below a re-exported crate are left out, because that crate lists them.
    pub(super) fn exports(&self) -> Vec<Export> {
        let mut all = Vec::new();
        for (name, &root) in &self.crates {
            let export = Export {
                path: name.clone(),
                root,
                target: Target::Own(root),
                hidden: false,
                features: Features::new(),
            };
            self.descend(root, &export, &mut vec![root], &mut all);
            all.push(export);
        }
        all
    }

    fn descend(&self, module: Id, at: &Export, open: &mut Vec<Id>, all: &mut Vec<Export>) {
        for ((name, _), mut export) in self.public_names(module, at, &mut BTreeSet::new()) {
            export.path = format!("{}::{name}", at.path);
            if let Target::Own(id) = export.target {
                let definition = &self.definitions[id];
                export.hidden |= definition.attributes.hidden;
                if definition.item.is_none() && definition.parent != id && !open.contains(&id) {
                    open.push(id);
                    self.descend(id, &export, open, all);
                    open.pop();
                }
            }
            all.push(export);
        }
    }

    /// The public names of a module. They inherit the features of `at`, and are hidden if it is.
    fn public_names(
        &self,
        module: Id,
        at: &Export,
        seen: &mut BTreeSet<Id>,
    ) -> BTreeMap<(String, Namespace), Export> {
        let mut names = BTreeMap::new();
        if !seen.insert(module) {
            return names;
        }
        let through = |binding: &Binding, target| Export {
            target,
            hidden: at.hidden || binding.hidden,
            features: &at.features | &binding.features,
            ..at.clone()
        };
        let own = &self.definitions[module];
        for glob in own.globs.iter().filter(|glob| glob.reach == Reach::Public) {
            if let Some(Target::Own(id)) = self.meaning(module, glob, Namespace::Type, &mut vec![])
            {
                names.extend(self.public_names(id, &through(glob, Target::Own(id)), seen));
            }
        }
        for (name, bindings) in own.names.iter().filter(|(name, _)| *name != "_") {
            for namespace in [Namespace::Type, Namespace::Value, Namespace::Macro] {
                let key = (name.clone(), namespace);
                for binding in bindings {
                    // Resolving is slow, and a private name matters only if it shadows one from a glob.
                    if binding.reach != Reach::Public && !names.contains_key(&key) {
                        continue;
                    }
                    match self.meaning(module, binding, namespace, &mut Vec::new()) {
                        Some(Target::Foreign(_)) if namespace != Namespace::Type => continue,
                        Some(target) if binding.reach == Reach::Public => {
                            names.insert(key, through(binding, self.behind_alias(target)));
                        }
                        Some(_) => drop(names.remove(&key)),
                        None => continue,
                    }
                    break;
                }
            }
        }
        names
    }

    /// `type Old = New;` keeps the name `Old` working, unless programs call `Old(…)` or use `Old` as a value.
    fn behind_alias(&self, target: Target) -> Target {
        if let Target::Own(id) = target
            && let Some(Item::Type(alias)) = &self.definitions[id].item
            && let Type::Path(named) = &*alias.ty
            && named.path.segments.iter().all(|s| s.arguments.is_none())
            && let module = self.definitions[id].parent
            && let Target::Own(real) = self.resolve(module, &steps(&named.path), Namespace::Type)
        {
            let has_constructor = matches!(&self.definitions[real].item, Some(Item::Struct(it))
                if !matches!(it.fields, Fields::Named(_)) && it.fields.iter().all(|field| is_public(&field.vis)));
            if !has_constructor {
                return Target::Own(real);
            }
        }
        target
    }

    /// `None`: the path names nothing in this namespace. `trail` holds the imports that are being followed.
    fn follow<'a>(
        &'a self,
        module: Id,
        path: &[String],
        namespace: Namespace,
        trail: &mut Vec<&'a Binding>,
    ) -> Option<Target> {
        let mut target = Target::Own(module);
        for (at, step) in path.iter().enumerate() {
            let is_last = at + 1 == path.len();
            let wanted = if is_last { namespace } else { Namespace::Type };
            target = match (target, step.as_str()) {
                (Target::Foreign(mut path), _) => {
                    path.push(step.clone());
                    Target::Foreign(path)
                }
                (Target::Own(id), "crate") => Target::Own(self.root(id)),
                (Target::Own(id), "super") => Target::Own(self.definitions[id].parent),
                (Target::Own(id), "self") => Target::Own(id),
                // A variant, or an associated item.
                (Target::Own(id), _) if self.definitions[id].item.is_some() => {
                    Target::Foreign(vec![self.definitions[id].name.clone(), step.clone()])
                }
                (Target::Own(id), _) => match self.find(id, step, wanted, Reach::Private, trail) {
                    Some(found) => found,
                    None if at > 0 || wanted != Namespace::Type => return None,
                    None => match self.crates.get(step) {
                        Some(&root) => Target::Own(root),
                        None => Target::Foreign(vec![step.clone()]),
                    },
                },
            };
        }
        Some(target)
    }

    /// Looks `name` up among the bindings of `module` that have at least this `reach`.
    fn find<'a>(
        &'a self,
        module: Id,
        name: &str,
        namespace: Namespace,
        reach: Reach,
        trail: &mut Vec<&'a Binding>,
    ) -> Option<Target> {
        let own = &self.definitions[module];
        let bindings = own.names.get(name).into_iter().flatten();
        let direct = bindings
            .filter(|binding| binding.reach >= reach)
            .find_map(|binding| self.meaning(module, binding, namespace, trail));
        if direct.is_some() {
            return direct;
        }
        // Globs whose paths begin with names from each other would be tried in every order.
        let is_open = |glob: &Binding| trail.last().is_some_and(|last| std::ptr::eq(*last, glob));
        if own.globs.iter().any(is_open) {
            return None;
        }
        let mut globs = own.globs.iter().filter(|glob| glob.reach >= reach);
        globs.find_map(|glob| {
            let Target::Own(from) = self.meaning(module, glob, Namespace::Type, trail)? else {
                return None;
            };
            let reach = match self.ancestors(module).any(|id| id == from) {
                true => Reach::Private,
                false => Reach::Restricted,
            };
            trail.push(glob);
            let found = self.find(from, name, namespace, reach, trail);
            trail.pop();
            found
        })
    }

    fn meaning<'a>(
        &'a self,
        module: Id,
        binding: &'a Binding,
        namespace: Namespace,
        trail: &mut Vec<&'a Binding>,
    ) -> Option<Target> {
        match &binding.origin {
            Origin::Defined(id, own) => (*own == namespace).then_some(Target::Own(*id)),
            Origin::Imported(_) if trail.iter().any(|open| std::ptr::eq(*open, binding)) => None,
            Origin::Imported(path) => {
                trail.push(binding);
                let found = self.follow(module, path, namespace, trail);
                trail.pop();
                found
            }
        }
    }
}

/// The names in a path, without generic arguments.
pub(super) fn steps(path: &syn::Path) -> Vec<String> {
    let segments = path.segments.iter();
    segments.map(|step| step.ident.to_string()).collect()
}

pub(super) fn is_public(visibility: &syn::Visibility) -> bool {
    matches!(visibility, syn::Visibility::Public(_))
}
