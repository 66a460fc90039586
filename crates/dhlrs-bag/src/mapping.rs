//! Map-style convenience methods of a bag.

use dhlrs_path::Path;

use crate::{
    Bag, Branch, BranchBuilder, Content, Edit, EditError, EditErrorKind, GuardedEdit, Precondition,
    Row,
};

impl Bag {
    /// Writes to a path only if it does not exist. Returns whether it wrote.
    ///
    /// # Errors
    /// `BadPath` for an invalid path, and the errors of [`order`](Self::order).
    pub fn set_default(
        &mut self,
        path: &str,
        content: impl Into<Content>,
    ) -> Result<bool, EditError> {
        let path = Path::parse(path).map_err(EditError::from_path)?;
        if let Some(query) = path.query() {
            let mut names = query.names();
            let node = self.node(&path);
            let has = |name: &str| node.is_some_and(|node| node.attribute(name).is_some());
            if names.next().is_some_and(|name| has(&name)) && names.next().is_none() {
                return Ok(false);
            }
            return self
                .edit(Edit::set(path.into_owned(), content))
                .map(|_| true);
        }
        let edit = GuardedEdit {
            edit: Edit::set(path.into_owned(), content),
            precondition: Some(Precondition::Missing),
        };
        match self.edit(edit) {
            Ok(_) => Ok(true),
            Err(error) if error.kind() == EditErrorKind::PreconditionFailed => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// Removes a node, and returns it with its descendants as a branch. `None` if it is missing.
    ///
    /// # Errors
    /// `BadPath` for a path that is invalid, has a query or is the root, and the errors of [`order`](Self::order).
    pub fn pop_node(&mut self, path: &str) -> Result<Option<Branch>, EditError> {
        let path = Path::parse(path).map_err(EditError::from_path)?;
        if path.query().is_some() {
            let path = path.into_owned();
            return Err(EditError::new(EditErrorKind::BadPath, path));
        }
        let popped = self.node(&path).map(|node| {
            let mut builder = BranchBuilder::new();
            let inside = node.rows().map(|mut row| {
                row.depth += 1;
                row
            });
            let own = Row {
                depth: 0,
                label: node.label().clone(),
                value: node.stored_value().cloned(),
                attributes: node.attributes().clone(),
                resolver: node.resolver().cloned(),
            };
            // Nodes from a tree already satisfy the rules of a branch, except for its size limit.
            let pushed = std::iter::once(own)
                .chain(inside)
                .try_for_each(|row| builder.push(row));
            (pushed.is_ok(), builder.finish())
        });
        let path = path.into_owned();
        if let Some((false, _)) = popped {
            return Err(EditError::new(EditErrorKind::Limit, path));
        }
        self.edit(Edit::Remove { path })?;
        Ok(popped.map(|(_, branch)| branch))
    }

    /// Removes all children of a bag. The empty path clears the root.
    ///
    /// # Errors
    /// `BadPath` for an invalid path, and the errors of [`order`](Self::order).
    pub fn clear(&mut self, path: &str) -> Result<(), EditError> {
        let path = Path::parse(path)
            .map_err(EditError::from_path)?
            .into_owned();
        self.edit(Edit::Clear { path }).map(drop)
    }

    /// Merges a branch into a bag: existing bag nodes are overwritten, and missing ones are created.
    ///
    /// # Errors
    /// `BadPath` for an invalid path, and the errors of [`order`](Self::order). On error, the bag is unchanged.
    pub fn merge(&mut self, path: &str, branch: Branch) -> Result<(), EditError> {
        let path = Path::parse(path)
            .map_err(EditError::from_path)?
            .into_owned();
        self.edit(Edit::Merge { path, branch }).map(drop)
    }
}
