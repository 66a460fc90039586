//! A wrapper for the state of a store kind that is not available in browsers.
//!
//! In WebAssembly, the type is uninhabited, so the compiler drops all code for that kind and the module is smaller.

use std::ops::{Deref, DerefMut};

use dhlrs_store_core::error::StoreError;

#[derive(Debug)]
pub(crate) struct Native<T> {
    state: Box<T>,
    #[cfg(target_family = "wasm")]
    _never: std::convert::Infallible,
}

impl<T> Native<T> {
    #[cfg(not(target_family = "wasm"))]
    pub(crate) fn new(make: impl FnOnce() -> Box<T>) -> Result<Self, StoreError> {
        Ok(Self { state: make() })
    }

    #[cfg(target_family = "wasm")]
    pub(crate) fn new(_: impl FnOnce() -> Box<T>) -> Result<Self, StoreError> {
        Err(StoreError::new(
            dhlrs_store_core::error::StoreErrorKind::Config,
            "in WebAssembly, a store must be owned or replicated",
        ))
    }
}

impl<T> Deref for Native<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.state
    }
}

impl<T> DerefMut for Native<T> {
    fn deref_mut(&mut self) -> &mut T {
        &mut self.state
    }
}
