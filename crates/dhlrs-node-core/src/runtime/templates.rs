//! Creates the stores of templates, and closes stores that are removed.

use dhlrs_engine::Input;
use dhlrs_path::StoreName;
use dhlrs_wire::{Refusal, RefusalKind};
use futures_util::future::BoxFuture;

use crate::config::store_options::StoreOptions;
use crate::runtime::driver::NodeDriver;

impl NodeDriver {
    pub(super) fn create_store(&mut self, store: StoreName) {
        let options = match self.options_of_new(&store) {
            Ok(options) => options,
            Err(refusal) => {
                let result = Err(refusal);
                return self
                    .state
                    .results
                    .push_back(Input::StoreCreated { store, result });
            }
        };
        let opening = self.open_store(options);
        self.state.results.push_back(Input::Tick);
        self.state.work.spawn(async move {
            let result = match opening {
                Ok(Some(opening)) => opening.wait().await,
                opened => opened.map(drop),
            };
            let result = result.map_err(|error| {
                tracing::warn!("the store {store} cannot be created: {error}");
                let message =
                    format!("the store {store} cannot be created: the node's log has the cause");
                Refusal::new(RefusalKind::Unavailable, message)
            });
            Some(Input::StoreCreated { store, result })
        });
    }

    fn options_of_new(&mut self, store: &StoreName) -> Result<StoreOptions, Refusal> {
        let refusal =
            |why: &str| Refusal::new(RefusalKind::NoStore, format!("the store {store} {why}"));
        let templates = &self.opener.templates;
        if self.commands.is_closed() {
            return Err(Refusal::new(
                RefusalKind::Unavailable,
                "the node is stopping",
            ));
        }
        if templates.ledger().is_removed(store) {
            return Err(refusal(
                "was removed: an admin can allow it again with `dhlrs store add`",
            ));
        }
        let template = templates.of(store);
        let template = template
            .ok_or_else(|| refusal("does not exist, and the node runs without its template"))?;
        let (prefix, stores_max) = (&template.prefix, template.stores_max());
        if self.engine.count_stores(prefix) >= stores_max {
            let why = format!("has reached its limit of {stores_max} stores");
            self.state.log.warn(&format!(
                "the template {prefix} {why}: raise its option max="
            ));
            return Err(refusal(&format!(
                "cannot be created, because the template {prefix} {why}"
            )));
        }
        Ok(template.options(store))
    }

    /// Returns a future that ends when the files of the store are closed. They also close if it is dropped.
    pub(super) fn close_store(&mut self, store: &StoreName) -> BoxFuture<'static, ()> {
        self.handle(Input::CloseStore(store.clone()));
        self.opening.remove(store);
        self.published.remove(store);
        self.opener.readers.remove(store);
        let (disk, blobs) = (self.disks.remove(store), self.blobs.remove(store.clone()));
        Box::pin(async move {
            if let Some(disk) = disk {
                disk.close().await;
            }
            blobs.await;
        })
    }
}
