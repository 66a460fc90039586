//! A caller and its access rights. The scope check in this module is shared by all kinds of caller.

use std::fmt;

use dhlrs_bag::marks;
use dhlrs_path::{Path, StoreName};
use serde::{Deserialize, Serialize};

use super::{Permit, PermitScope, Right, StorePrefix, StoreSelector};
use crate::text;

/// A caller's identity and rights, as known to the node that first receives its request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Principal {
    kind: PrincipalKind,
    name: String,
    #[serde(with = "text::list")]
    permits: Vec<Permit>,
}

/// The source of a principal's rights.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PrincipalKind {
    /// The lines of a key in the access file.
    Key,
    /// The lines of an access token.
    Token,
    /// The claims of a signed token.
    Jwt,
    /// A key passed with `--allow`.
    Allowed,
    /// A key passed with `--admin`. The option grants no access by itself. It allows control requests to the stores
    /// that the key can already write.
    Admin,
    /// The key of the node itself. The members of a cluster derive this key from the cluster secret.
    Own,
    /// The node's own user, at a node without an access file.
    Loopback,
    /// The key of the peer at a `--connect` URL. It has no permits, and may only sync replicated stores.
    Dialled,
    /// A caller of an HTTP server that does not require tokens.
    Anonymous,
}

/// The scopes in which a principal has a given right, either at this node or at the nodes reached through this node.
#[derive(Clone, Copy, Debug)]
pub struct AccessScope<'a> {
    permits: &'a [Permit],
    right: Right,
    is_here: bool,
}

impl Principal {
    /// The name of all access tokens that were given none.
    pub const UNNAMED: &str = "unnamed";

    /// Creates a principal. A principal without permits has no rights. The name appears in logs, so it must not be a
    /// secret.
    pub fn new(kind: PrincipalKind, name: impl Into<String>, permits: Vec<Permit>) -> Self {
        Self {
            kind,
            name: name.into(),
            permits,
        }
    }

    #[must_use]
    pub const fn kind(&self) -> PrincipalKind {
        self.kind
    }

    /// Returns the principal's name. Names are not unique: for example, all access tokens without `name=` share one
    /// name.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Whether the name stands for one user.
    #[must_use]
    pub fn is_named(&self) -> bool {
        use PrincipalKind::{Anonymous, Token};
        self.kind != Anonymous && (self.kind != Token || self.name != Self::UNNAMED)
    }

    #[must_use]
    pub fn permits(&self) -> &[Permit] {
        &self.permits
    }

    #[must_use]
    pub fn is_admin(&self) -> bool {
        !self.scope(Right::Admin, true).is_empty()
    }

    /// Whether the principal may read and write all stores of all nodes.
    #[must_use]
    pub fn is_unlimited(&self) -> bool {
        self.scope(Right::Write, false).has_all_stores()
    }

    /// Whether the principal may write all of a store.
    #[must_use]
    pub fn writes_whole(&self, store: &StoreName) -> bool {
        self.scope(Right::Write, true).covers(store, &Path::ROOT)
    }

    /// Whether the principal passes the extra check for writing a rule store. Rules can call programs, so an HTTP
    /// caller's permit must list the store explicitly.
    #[must_use]
    pub fn may_write_rules(&self, store: &StoreName, is_here: bool) -> bool {
        use PrincipalKind::{Anonymous, Jwt, Token};
        let permits = self.scope(Right::Write, is_here).permits();
        let mut places = permits.flat_map(|permit| &permit.places);
        !matches!(self.kind, Token | Jwt | Anonymous)
            || places.any(|place| place.store.name() == Some(store))
    }

    /// Whether the principal may fetch and settle the calls of a function, in a rule store of this node. A writer of the
    /// store's rules may too, because it can read and remove those calls anyway.
    #[must_use]
    pub fn may_work(&self, store: &StoreName, function: &Path<'_>) -> bool {
        let is_worker =
            |permit: &Permit| permit.right == Right::Work && permit.covers(store, function);
        self.kind == PrincipalKind::Anonymous
            || self.writes_whole(store) && self.may_write_rules(store, true)
            || self.permits.iter().any(is_worker)
    }

    /// Whether the principal has any right at other nodes.
    #[must_use]
    pub fn reaches_nodes(&self) -> bool {
        !self.scope(Right::Read, false).is_empty()
    }

    /// Returns the scopes in which the principal has `right`. `is_here` is whether this node is the request's
    /// destination.
    #[must_use]
    pub fn scope(&self, right: Right, is_here: bool) -> AccessScope<'_> {
        AccessScope {
            permits: &self.permits,
            right,
            is_here,
        }
    }
}

impl<'a> AccessScope<'a> {
    /// The first permit that applies to the bag node at the path, and so to all its descendants.
    #[must_use]
    pub fn permit_for(self, store: &StoreName, path: &Path<'_>) -> Option<&'a Permit> {
        self.permits().find(|permit| permit.covers(store, path))
    }

    #[must_use]
    pub fn covers(self, store: &StoreName, path: &Path<'_>) -> bool {
        self.permit_for(store, path).is_some()
    }

    /// Returns the widest scope that admits a path, if the store must know it. A number in the scope must not select a list
    /// item by position, and the refusal of dotted text must not reveal a label outside the scope.
    #[must_use]
    pub fn for_store(self, store: &StoreName, path: &Path<'_>) -> Option<Path<'static>> {
        if self.has_all_stores() {
            return None;
        }
        let admitting = self
            .places_in(store.as_str())
            .filter(|place| path.starts_with(place));
        let widest = admitting.min_by_key(|place| place.depth())?;
        let is_needed = path.is_dotted() || widest.step_texts().any(marks::is_number);
        (is_needed && !widest.is_root()).then(|| widest.clone())
    }

    /// Returns the widest scope that admits a read of the history at these paths. `None`: the principal has the whole
    /// store.
    #[must_use]
    pub fn for_history(self, store: &StoreName, paths: &[Path<'_>]) -> Option<Path<'static>> {
        if self.covers(store, &Path::ROOT) {
            return None;
        }
        let misses = |place: &Path<'_>| !paths.iter().all(|path| path.starts_with(place));
        let places = self.places_in(store.as_str());
        places
            .min_by_key(|place| (misses(place), place.depth()))
            .cloned()
    }

    /// Checks the paths of a request. A request without paths needs access to some part of the store.
    ///
    /// # Errors
    ///
    /// The error string completes the sentence "The caller may not".
    pub fn check(self, store: &StoreName, paths: &[Path<'_>]) -> Result<(), String> {
        let right = self.right;
        if !self.enters(store.as_str()) {
            return Err(format!("{right} {store}"));
        }
        match paths.iter().find(|path| !self.covers(store, path)) {
            Some(path) if path.is_root() => {
                Err(format!("{right} all of {store}, which this request needs"))
            }
            Some(path) if !path.labels_only() => Err(format!(
                "{right} {store}/{path}: a `#` step needs access to the whole store"
            )),
            Some(path) => Err(format!("{right} {store}/{path}")),
            None => Ok(()),
        }
    }

    /// Like [`check`](Self::check), for all stores that can have a prefix.
    ///
    /// # Errors
    ///
    /// As [`check`](Self::check).
    pub fn check_all(self, prefix: &StorePrefix, path: &Path<'_>) -> Result<(), String> {
        let wanted = PermitScope {
            store: StoreSelector::Prefix(prefix.clone()),
            path: path.without_query().into_owned(),
        };
        let mut places = self.permits().flat_map(|permit| &permit.places);
        if self.has_all_stores() || places.any(|place| place.includes(&wanted)) {
            return Ok(());
        }
        Err(format!(
            "{} {wanted}: that needs a scope with this prefix",
            self.right
        ))
    }

    #[must_use]
    pub fn is_empty(self) -> bool {
        self.permits().next().is_none()
    }

    /// Returns the permits of the principal, for any right.
    #[must_use]
    pub const fn all_permits(self) -> &'a [Permit] {
        self.permits
    }

    /// Whether the principal has a permit that is not restricted to scopes.
    #[must_use]
    pub fn has_all_stores(self) -> bool {
        self.permits().any(|permit| !permit.has_scopes())
    }

    /// Whether the principal has access to some part of this store.
    #[must_use]
    pub fn enters(self, store: &str) -> bool {
        self.permits().any(|permit| permit.enters(store))
    }

    /// Returns the paths in `store` that the principal's permits list.
    pub fn places_in(self, store: &str) -> impl Iterator<Item = &'a Path<'static>> {
        self.permits()
            .flat_map(move |permit| permit.places_in(store))
    }

    fn permits(self) -> impl Iterator<Item = &'a Permit> {
        self.permits.iter().filter(move |permit| {
            permit.right >= self.right
                && (self.is_here || permit.reaches_nodes || permit.right == Right::Admin)
        })
    }
}

impl PrincipalKind {
    /// All kinds. A check must know them, so that no subject of a JWT reads as a caller of another kind.
    pub const ALL: [Self; 9] = [
        Self::Key,
        Self::Token,
        Self::Jwt,
        Self::Allowed,
        Self::Admin,
        Self::Own,
        Self::Loopback,
        Self::Dialled,
        Self::Anonymous,
    ];

    /// Returns the name of this kind in logs and in JSON.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Key => "key",
            Self::Token => "token",
            Self::Jwt => "jwt",
            Self::Allowed => "allowed",
            Self::Admin => "admin",
            Self::Own => "own",
            Self::Loopback => "loopback",
            Self::Dialled => "dialled",
            Self::Anonymous => "anonymous",
        }
    }
}

impl fmt::Display for Principal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Escape the name, because a JWT claim can contain line breaks.
        write!(f, "{} {}", self.kind.as_str(), self.name.escape_debug())
    }
}
