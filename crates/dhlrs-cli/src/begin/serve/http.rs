//! `serve --http`.

use std::convert::Infallible;
use std::io;
use std::path::{Component, Path, PathBuf};

use dhlrs::http::{CONNECTIONS_MAX, Listener, Options};
use dhlrs::{NodeErrorKind, NodeHandle};

use crate::begin::serve::reloading::Reloading;
use crate::client::tls_failure;
use crate::command::ServeArgs;
use crate::error::{Failure, FailureKind};
use crate::values::binding::Allowed;

/// An HTTP listener that is bound before its node starts. Without `--http`, it does nothing.
#[derive(Debug)]
pub(super) struct Server(Option<(Listener, Options, usize)>);

impl Server {
    pub(super) async fn open(args: &ServeArgs, files: &Reloading) -> Result<Self, Failure> {
        let Some(address) = args.web.http else {
            return Ok(Self(None));
        };
        let has_tls = args.tls_cert.is_some() && !args.web.http_plain;
        if !address.ip().is_loopback() {
            let exposed = |lacks| {
                let message =
                    format!("other machines can reach --http {address}, so it needs {lacks}");
                Failure::new(FailureKind::Usage, message)
            };
            if args.web.http_tokens.is_none() && args.web.http_jwt.is_none() {
                return Err(exposed("tokens")
                    .hint("add --http-tokens FILE or --http-jwt FILE, or use 127.0.0.1"));
            }
            if !has_tls && !args.web.http_plain {
                return Err(exposed("TLS").hint("add --tls-cert FILE and --tls-key FILE, or --http-plain behind a proxy with TLS"));
            }
        }
        if let (Some(keys), Some(tokens)) = (&args.access, &args.web.http_tokens)
            && resolved(keys) == resolved(tokens)
        {
            return Err(Failure::new(
                FailureKind::Usage,
                "--access and --http-tokens must be different files, or public keys would be accepted as access tokens",
            )
            .hint("put the access tokens in a separate file"));
        }
        let mut options = options(args, files);
        if args.access.is_some() || args.web.http_jwt.is_some() {
            options = options.links();
        }
        if let Some(folder) = &args.web.http_files {
            check_public(folder, args)?;
            options = options.files(folder);
        }
        let mut listener = Listener::bind(address).await.map_err(|cause| {
            let kind = match cause.kind() {
                io::ErrorKind::AddrInUse => NodeErrorKind::PortTaken,
                _ => NodeErrorKind::Listen,
            };
            Failure::new(
                FailureKind::Node(kind),
                format!("cannot serve HTTP at {address}: {cause}"),
            )
            .hint("choose a free port of this machine with --http; port 0 picks a free one")
        })?;
        if has_tls {
            listener = listener.tls(files.web_socket.acceptor().map_err(tls_failure)?);
        }
        let streams = files.capacity.streams;
        Ok(Self(Some((
            listener.connections_max(streams + CONNECTIONS_MAX),
            options.streams_max(streams),
            streams,
        ))))
    }

    pub(super) fn url(&self) -> Option<String> {
        self.0.as_ref().map(|(listener, ..)| listener.url())
    }

    /// Registers the server's callers with the node immediately, and returns the future that serves requests.
    pub(super) fn serve(self, node: NodeHandle) -> impl Future<Output = Infallible> {
        let server = self.0.map(|(listener, options, streams)| {
            (
                listener,
                dhlrs::http::router(node.clone(), options),
                streams,
            )
        });
        async move {
            match server {
                Some((listener, router, streams)) => {
                    node.report_streams_max(streams as u64).await;
                    listener.serve(router).await
                }
                None => std::future::pending().await,
            }
        }
    }
}

fn options(args: &ServeArgs, files: &Reloading) -> Options {
    let origins = args.web.http_origin.iter();
    let mut options = origins.fold(Options::new().sockets(), |options, origin| {
        options.origin(origin)
    });
    if let Some((jwt, _)) = &files.jwt {
        options = options.jwt(jwt.clone());
    }
    match &files.tokens {
        Some((tokens, _)) => options.tokens(tokens.clone()),
        None if args.allow.contains(&Allowed::Any) => options.trust_all_callers(),
        None => options,
    }
}

/// Rejects an `--http-files` directory that would expose data or a secret.
fn check_public(folder: &Path, args: &ServeArgs) -> Result<(), Failure> {
    let refusal = |why: &str| {
        Failure::new(
            FailureKind::Usage,
            format!("--http-files {} {why}", folder.display()),
        )
        .hint("everybody can read these files: specify a directory that contains only the application")
    };
    if !folder.is_dir() {
        return Err(refusal("is not a directory"));
    }
    let private = [
        ("--data", &args.data),
        ("--root-key", &args.root_key),
        ("--access", &args.access),
        ("--config", &args.config),
        ("--credentials", &args.credentials),
        ("--tls-key", &args.tls_key),
        ("--http-tokens", &args.web.http_tokens),
        ("--http-jwt", &args.web.http_jwt),
    ];
    let public = resolved(folder);
    for (option, path) in private {
        match path.as_deref().map(resolved) {
            // The server hides dotfiles, so an application may lie beside the default data.
            Some(path) if path.starts_with(public.join(".dhlrs")) => {}
            Some(path) if path.starts_with(&public) => {
                return Err(refusal(&format!("contains {option} {}", path.display())));
            }
            Some(path) if public.starts_with(&path) => {
                return Err(refusal(&format!("is inside {option} {}", path.display())));
            }
            _ => {}
        }
    }
    Ok(())
}

/// Returns the canonical path, even if the file does not exist yet.
fn resolved(path: &Path) -> PathBuf {
    let mut resolved = PathBuf::new();
    for component in std::path::absolute(path)
        .as_deref()
        .unwrap_or(path)
        .components()
    {
        match component {
            Component::ParentDir => _ = resolved.pop(),
            step => resolved.push(step),
        }
        resolved = resolved.canonicalize().unwrap_or(resolved);
    }
    resolved
}
