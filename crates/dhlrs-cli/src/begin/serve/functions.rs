//! `--function`: programs and servers that rules call.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{Read, Seek};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use dhlrs::transport::TransportUrl;
use dhlrs::{FunctionCall, FunctionError, NodeBuilder};
use dhlrs_resolver_io::{HttpLogin, HttpPost};
use tokio::process::{Child, Command};

use crate::client::brokers::credentials;
use crate::command::ServeArgs;
use crate::error::{Failure, FailureKind};
use crate::process::children::{find_program, input_file};
use crate::process::systemd::NOTIFY_SOCKET;
use crate::values::binding::is_mqtt;

/// The maximum number of bytes read from a program's output, and from its error output.
const ANSWER_BYTES_MAX: u64 = 256 << 10;
/// The exit code for a permanent failure, which is not retried: `EX_DATAERR` in `sysexits.h`.
const BAD_DATA: i32 = 65;
/// The HTTP statuses for a permanent failure.
const BAD_REQUESTS: [u16; 3] = [400, 413, 422];
/// Reading a response body stops this many ms before the timeout, so that the status still decides the outcome.
const BODY_MARGIN_MS: u64 = 100;

struct Program {
    file: PathBuf,
    arguments: Vec<String>,
}

/// A running program. If its call is cancelled, it is killed together with its process group.
struct Running(Child);

/// Registers the functions of `--function`.
pub(super) fn with_functions(
    mut builder: NodeBuilder,
    args: &ServeArgs,
) -> Result<NodeBuilder, Failure> {
    check_names(args)?;
    for settings in &args.function_options {
        if args
            .function
            .iter()
            .all(|function| function.name != settings.name)
        {
            builder = builder.worker_function(&settings.name, settings.options);
        }
    }
    for function in &args.function {
        let target = &function.target;
        let settings = args
            .function_options
            .iter()
            .find(|settings| settings.name == function.name);
        let options = settings
            .map(|settings| settings.options)
            .unwrap_or_default();
        let arguments = args
            .function_arg
            .iter()
            .filter(|given| given.name == function.name);
        let arguments: Vec<String> = arguments.map(|given| given.argument.clone()).collect();
        if !target.contains("://") {
            let program = Arc::new(Program {
                file: program(target)?,
                arguments,
            });
            builder = builder.function_with(&function.name, options, move |call| {
                run(program.clone(), call)
            });
            continue;
        }
        if !arguments.is_empty() {
            let why = format!("the function {} is a URL", function.name);
            return Err(Failure::new(FailureKind::Usage, why)
                .hint("--function-arg applies only to programs"));
        }
        if target
            .split_once("://")
            .is_some_and(|(scheme, _)| is_mqtt(scheme))
        {
            builder = builder.command_function(&function.name, target, options);
            continue;
        }
        let usage = |why: String| {
            Failure::new(FailureKind::Usage, why)
                .hint("write http://HOST/PATH, https://HOST/PATH or mqtt://HOST/TOPIC")
        };
        let post = HttpPost::new(target, login(args, target)?);
        let post = post.map_err(|cause| usage(cause.to_string()))?;
        let post = Arc::new(match &args.tls_ca {
            Some(file) => trusting(post, file)?,
            None => post,
        });
        let timeout_ms = options.call_ms_max();
        let patience = Duration::from_millis(timeout_ms - BODY_MARGIN_MS.min(timeout_ms / 10));
        builder = builder.function_with(&function.name, options, move |call| {
            send(post.clone(), patience, call)
        });
    }
    Ok(builder)
}

fn check_names(args: &ServeArgs) -> Result<(), Failure> {
    let usage = |why: String, hint: &str| Err(Failure::new(FailureKind::Usage, why).hint(hint));
    let (mut known, mut set_up) = (BTreeSet::new(), BTreeSet::new());
    if let Some(twice) = args
        .function
        .iter()
        .find(|function| !known.insert(&function.name))
    {
        return usage(
            format!("--function specifies {} twice", twice.name),
            "give each function a different name",
        );
    }
    if let Some(twice) = args
        .function_options
        .iter()
        .find(|settings| !set_up.insert(&settings.name))
    {
        return usage(
            format!("--function-options specifies {} twice", twice.name),
            "list all options of the function in one flag, separated by commas",
        );
    }
    // Workers can fetch the calls of any function, but only over HTTP.
    if args.web.http.is_some() {
        set_up.clear();
    }
    set_up.extend(args.function_arg.iter().map(|given| &given.name));
    match set_up.difference(&known).next() {
        Some(name) => usage(
            format!("there is no function `{name}` to configure"),
            "define the function with --function NAME=PROGRAM",
        ),
        None => Ok(()),
    }
}

fn trusting(post: HttpPost, file: &Path) -> Result<HttpPost, Failure> {
    let unusable = |cause: &dyn std::fmt::Display| {
        Failure::new(
            FailureKind::File,
            format!("--tls-ca cannot be used: {cause}"),
        )
        .at(file.display())
        .hint("specify a PEM file with CA certificates")
    };
    let pem = std::fs::read(file).map_err(|cause| unusable(&cause))?;
    post.also_trusting(&pem).map_err(|cause| unusable(&cause))
}

// Looked up at startup, so that a typo is reported before the first call.
fn program(name: &str) -> Result<PathBuf, Failure> {
    find_program(name.as_ref()).ok_or_else(|| {
        Failure::new(FailureKind::File, "there is no such program")
            .at(name)
            .hint(
                "--function NAME=PROGRAM needs a program in PATH, or a path with a slash: ./sms.sh; --function-arg gives it arguments",
            )
    })
}

async fn run(program: Arc<Program>, call: FunctionCall) -> Result<String, FunctionError> {
    let (name, traceparent) = (program.file.display().to_string(), call.traceparent());
    let failed = |cause: std::io::Error| FunctionError::passing(format!("{name}: {cause}"));
    // Files, because a process that the program starts in the background would keep a pipe open.
    let files = tokio::task::spawn_blocking(move || {
        let input = input_file(&call.to_json())?;
        let (output, errors) = (tempfile::tempfile()?, tempfile::tempfile()?);
        let written = (output.try_clone()?, errors.try_clone()?);
        Ok((input, (output, errors), written))
    });
    let files = files.await.unwrap_or_else(|cause| Err(cause.into()));
    let (input, (output, errors), written) = files.map_err(failed)?;
    let mut command = Command::new(&program.file);
    #[cfg(unix)]
    command.process_group(0);
    let child = command
        .args(&program.arguments)
        .env("TRACEPARENT", traceparent)
        // The inherited trace state belongs to the trace that started the node.
        .env_remove("TRACESTATE")
        // systemd would attribute the program's notifications to the node.
        .env_remove(NOTIFY_SOCKET)
        .stdin(input)
        .stdout(written.0)
        .stderr(written.1)
        .kill_on_drop(true)
        .spawn()
        .map_err(failed)?;
    let mut running = Running(child);
    let status = running.0.wait().await.map_err(failed)?;
    if status.success() {
        let is_cut = output
            .metadata()
            .is_ok_and(|file| file.len() > ANSWER_BYTES_MAX);
        if is_cut {
            tracing::warn!("the answer of {name} was truncated at {ANSWER_BYTES_MAX} bytes");
        }
        return Ok(text(output).await.map_err(failed)?.trim_end().to_owned());
    }
    let errors = text(errors).await.unwrap_or_default();
    let why = format!("{name}: {status}: {}", errors.trim_end());
    Err(match status.code() {
        Some(BAD_DATA) => FunctionError::last(why),
        _ => FunctionError::passing(why),
    })
}

#[cfg(unix)]
impl Drop for Running {
    fn drop(&mut self) {
        use rustix::process::{Pid, Signal, kill_process_group};

        // The child keeps its process id until it is reaped, so the id cannot belong to another group.
        let id = self.0.id();
        if let Some(group) = id.and_then(|id| Pid::from_raw(id.try_into().ok()?)) {
            // The process group may have exited already.
            let _ = kill_process_group(group, Signal::KILL);
        }
    }
}

async fn text(mut file: File) -> std::io::Result<String> {
    let read = tokio::task::spawn_blocking(move || {
        let mut bytes = Vec::new();
        file.rewind()?;
        file.take(ANSWER_BYTES_MAX).read_to_end(&mut bytes)?;
        Ok(String::from_utf8_lossy(&bytes).into_owned())
    });
    read.await.unwrap_or_else(|cause| Err(cause.into()))
}

async fn send(
    post: Arc<HttpPost>,
    patience: Duration,
    call: FunctionCall,
) -> Result<String, FunctionError> {
    let delivery = post
        .deliver_traced(call.to_json(), patience, &call.traceparent())
        .await;
    let delivery = delivery.map_err(|cause| FunctionError::passing(explained(&cause)))?;
    let answer = delivery.answer;
    let why = || format!("the server answered {}: {}", answer.status, answer.body);
    match answer.status {
        200..300 => {
            if delivery.is_cut {
                tracing::warn!(
                    "the call {} has succeeded, but its answer was truncated after {} bytes: it is \
                     too large, too slow or interrupted",
                    call.key,
                    answer.body.len()
                );
            }
            Ok(answer.body)
        }
        status if BAD_REQUESTS.contains(&status) => Err(FunctionError::last(why())),
        _ => Err(match delivery.retry_after {
            Some(pause) => FunctionError::retry_after(why(), pause),
            None => FunctionError::passing(why()),
        }),
    }
}

fn explained(error: &(dyn std::error::Error + 'static)) -> String {
    let causes = std::iter::successors(Some(error), |error| error.source());
    let texts: Vec<String> = causes.map(ToString::to_string).collect();
    texts.join(": ")
}

/// Looks up the server in the file of `--credentials`.
fn login(args: &ServeArgs, target: &str) -> Result<Option<HttpLogin>, Failure> {
    let server = target.split('/').take(3).collect::<Vec<_>>().join("/");
    let Ok(url) = server.parse::<TransportUrl>() else {
        return Ok(None);
    };
    let port = if url.scheme() == "https" { 443 } else { 80 };
    let own = credentials(args.credentials.as_deref())?.of(&url, port);
    own.only(&url, &["user", "password", "token"])
        .map_err(|cause| Failure::new(FailureKind::BadConfig, cause.to_string()))?;
    Ok(match (own.get("token"), own.get("user")) {
        (Some(token), _) => Some(HttpLogin::Token(token.to_owned())),
        (None, Some(user)) => {
            let password = own.get("password").unwrap_or_default();
            Some(HttpLogin::User(user.to_owned(), password.to_owned()))
        }
        (None, None) => None,
    })
}
