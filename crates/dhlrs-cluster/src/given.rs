//! The arguments that can stand for a key, a value or a message.

use serde::Serialize;

/// An argument that stands for a `T`: a `T`, a `&T`, or a `&str` for a `String`.
pub trait Given<T>: Serialize {}

impl<T: Serialize> Given<T> for T {}

impl<T: Serialize> Given<T> for &T {}

impl Given<String> for &str {}
