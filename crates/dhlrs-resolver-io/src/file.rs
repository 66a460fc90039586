//! The resolver that reads files below a root directory.

use std::io::{Error, ErrorKind, Read};
use std::path::PathBuf;

use dhlrs_bag::{Content, formats::TextEncoding};
use dhlrs_resolver::{Call, ResolveError};
use futures_util::future::BoxFuture;

use crate::code::code;
use crate::error::IoError;
use crate::format::{Format, ReadSettings};
use crate::parameter;
use crate::rooted::Rooted;

/// Default of [`FileConfig::bytes_max`]: 4 MiB.
pub const FILE_BYTES_MAX: u64 = 4 << 20;

/// The files that may be read, and their format.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FileConfig {
    /// The root directory. Paths cannot escape it.
    pub root: PathBuf,
    /// The path of the file, relative to the root. If `None`, the parameter `file` specifies the path.
    pub file: Option<String>,
    /// The format of the file.
    pub format: Format,
    /// The maximum file size in bytes.
    pub bytes_max: u64,
}

impl FileConfig {
    /// Allows reading files of up to [`FILE_BYTES_MAX`] below `root`. The format is inferred from the file name.
    pub fn new(root: impl Into<PathBuf>) -> Self {
        Self {
            root: root.into(),
            file: None,
            format: Format::ByName,
            bytes_max: FILE_BYTES_MAX,
        }
    }
}

/// Reads a file below the root. The path comes from the configuration, or else from the parameter `file`. Symlinks are
/// followed as long as they stay below the root. Anything but a regular file is refused.
#[derive(Clone, Debug)]
pub struct FileResolver {
    root: Rooted,
    config: FileConfig,
    settings: ReadSettings,
}

impl FileResolver {
    /// Opens the root.
    ///
    /// # Errors
    ///
    /// [`Config`](crate::IoErrorKind::Config) if the root is not a directory that can be opened.
    pub fn new(config: FileConfig) -> Result<Self, IoError> {
        Ok(Self {
            root: Rooted::open(&config.root)?,
            config,
            settings: ReadSettings::default(),
        })
    }

    /// Reads a file, on the runtime's blocking thread pool.
    ///
    /// # Errors
    ///
    /// [`NotAllowed`](crate::IoErrorKind::NotAllowed) for a path that escapes the root. See
    /// [`IoErrorKind`](crate::IoErrorKind) for the other errors.
    pub async fn resolve(&self, call: &Call) -> Result<Content, IoError> {
        let file = match &self.config.file {
            Some(file) => file.clone(),
            None => parameter::needed(call, "file")?,
        };
        let bytes_max = self.config.bytes_max;
        let read = self.root.run(&file, move |dir, file| {
            let too_large = |bytes: u64| {
                let message = format!("{bytes} bytes or more, limit {bytes_max}");
                Error::new(ErrorKind::FileTooLarge, message)
            };
            // Check the file type first: opening a pipe would block until it has a writer.
            let metadata = dir.metadata(file)?;
            if !metadata.is_file() {
                return Err(Error::new(ErrorKind::InvalidInput, "not a regular file"));
            }
            if metadata.len() > bytes_max {
                return Err(too_large(metadata.len()));
            }
            let mut bytes = Vec::new();
            // The file may grow while it is being read, so limit the read too.
            let opened = dir.open(file)?;
            opened
                .take(bytes_max.saturating_add(1))
                .read_to_end(&mut bytes)?;
            match bytes.len() as u64 {
                len if len > bytes_max => Err(too_large(len)),
                _ => Ok(bytes),
            }
        });
        let bytes = read.await?;
        let format = self.config.format.of_name(&file);
        format.read(&bytes, &file, self.settings)
    }

    /// Sets the encoding for text that has no byte order mark.
    #[must_use]
    pub fn encoded_in(mut self, encoding: TextEncoding) -> Self {
        self.settings.encoding = Some(encoding);
        self
    }

    /// Sets the ASCII character that separates the columns of tables.
    #[must_use]
    pub fn separated_by(mut self, separator: u8) -> Self {
        self.settings.separator = Some(separator);
        self
    }

    /// Converts this resolver into a callback that can be registered with a node.
    pub fn into_code(
        self,
    ) -> impl Fn(Call) -> BoxFuture<'static, Result<Content, ResolveError>> + Send + Sync + 'static
    {
        code(self, |own, call| async move { own.resolve(&call).await })
    }
}
