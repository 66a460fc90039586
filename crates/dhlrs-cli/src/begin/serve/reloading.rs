//! Reloads certificates and tokens when their files change, and on SIGHUP. SIGHUP also checks the configuration file.

use std::{
    convert::Infallible,
    future::pending,
    path::{Path, PathBuf},
};

use dhlrs::{
    FileWatch, NodeHandle,
    http::{Jwt, Tokens},
    websocket::{Pem, WebSocketTransport},
};

#[cfg(unix)]
use crate::arguments::config::changes::StartupConfig;
use crate::begin::serve::capacity::Capacity;
use crate::client::tls_failure;
use crate::command::ServeArgs;
use crate::error::{Failure, FailureKind};

pub(super) struct Reloading {
    pub(super) web_socket: WebSocketTransport,
    pub(super) capacity: Capacity,
    certificate_watch: FileWatch,
    pub(super) tokens: Option<(Tokens, PathBuf)>,
    tokens_watch: FileWatch,
    pub(super) jwt: Option<(Jwt, PathBuf)>,
    jwt_watch: FileWatch,
    #[cfg(unix)]
    hangups: tokio::signal::unix::Signal,
    #[cfg(unix)]
    config: Option<StartupConfig>,
}

impl Reloading {
    /// Reads the files. After this call, SIGHUP no longer terminates the process.
    pub(super) fn open(args: &ServeArgs) -> Result<Self, Failure> {
        let (file, capacity) = (&args.web.http_tokens, Capacity::claim(args));
        Ok(Self {
            #[cfg(unix)]
            hangups: crate::process::signals::listen_for(tokio::signal::unix::SignalKind::hangup())?,
            #[cfg(unix)]
            config: args
                .config
                .as_deref()
                .and_then(|path| StartupConfig::read(path, std::env::args_os().collect())),
            certificate_watch: FileWatch::new(
                args.tls_cert.iter().chain(&args.tls_key).cloned().collect(),
            ),
            tokens_watch: FileWatch::new(Vec::from_iter(file.clone())),
            tokens: file.as_deref().map(tokens).transpose()?.zip(file.clone()),
            jwt_watch: FileWatch::new(Vec::from_iter(args.web.http_jwt.clone())),
            jwt: jwt(args)?,
            web_socket: web_socket(args)?.for_links(Some(capacity.links)),
            capacity,
        })
    }

    pub(super) async fn follow(self, node: NodeHandle) -> Infallible {
        let certificate = self.certificate_watch.follow(node.clone(), |_| {
            self.web_socket
                .reload_certificate()
                .map_err(|cause| cause.to_string())
        });
        let tokens = self.tokens_watch.follow(node.clone(), |change| {
            self.tokens.iter().try_for_each(|(tokens, file)| {
                tokens
                    .reload(file, change)
                    .map_err(|cause| format!("{}: {cause}", file.display()))?;
                tokens.warn_of_lacking_stores(&node);
                if let Err(cause) = Tokens::read(file) {
                    tracing::warn!(
                        "{}: {cause}, so the next start will fail: add a new token",
                        file.display()
                    );
                }
                Ok(())
            })
        });
        let jwt = self.jwt_watch.follow(node.clone(), |change| {
            self.jwt.iter().try_for_each(|(jwt, file)| {
                jwt.reload(file, change)
                    .map_err(|cause| format!("{}: {cause}", file.display()))?;
                jwt.warn_of_lacking_stores(&node);
                Ok(())
            })
        });
        #[cfg(unix)]
        let mut hangups = self.hangups;
        let signals = async {
            #[cfg(unix)]
            while hangups.recv().await.is_some() {
                node.reload();
                if let Some(config) = self.config.clone() {
                    // The task only logs, so its failure must not stop the node.
                    let _ = tokio::task::spawn_blocking(move || config.log_changes()).await;
                }
            }
            pending::<()>().await;
        };
        futures_util::future::join4(certificate, tokens, jwt, signals)
            .await
            .0
    }
}

fn tokens(file: &Path) -> Result<Tokens, Failure> {
    Tokens::read(file).map_err(|cause| {
        Failure::new(FailureKind::BadConfig, cause.to_string())
            .at(file.display())
            .hint("the file must have mode 0600 (`chmod 600 FILE`; in Kubernetes, `defaultMode: 0440` with `fsGroup`), and lines `TOKEN [name=NAME] read|write [nodes] [STORE[/PATH]]...`")
    })
}

fn jwt(args: &ServeArgs) -> Result<Option<(Jwt, PathBuf)>, Failure> {
    let Some(file) = &args.web.http_jwt else {
        return Ok(None);
    };
    let mut jwt = Jwt::read(file).map_err(|cause| {
        Failure::new(FailureKind::BadConfig, cause.to_string())
            .at(file.display())
            .hint("the file must have mode 0600 (`chmod 600 FILE`; in Kubernetes, `defaultMode: 0440` with `fsGroup`), and the lines that `dhlrs serve --help` lists for --http-jwt")
    })?;
    // A pipe can be read only once. The transport reads it, and reports a file that is unusable.
    if let Some(authorities) = args.tls_ca.as_ref().filter(|path| path.is_file())
        && let Ok(pem) = std::fs::read(authorities)
    {
        jwt = jwt.also_trusting(&pem);
    }
    Ok(Some((jwt, file.clone())))
}

fn web_socket(args: &ServeArgs) -> Result<WebSocketTransport, Failure> {
    let mut transport = WebSocketTransport::builder();
    if let (Some(cert), Some(key)) = (&args.tls_cert, &args.tls_key) {
        transport = transport.tls_cert(Pem::file(cert)).tls_key(Pem::file(key));
    }
    if let Some(ca) = &args.tls_ca {
        transport = transport.tls_ca(Pem::file(ca));
    }
    transport.build().map_err(tls_failure)
}
