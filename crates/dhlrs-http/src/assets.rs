//! Static content: the inspector, the description of the API, and the files of an application.

pub(crate) mod files;
pub(crate) mod openapi;
pub(crate) mod page;
