//! One request to a store: its rights, and its handler.

use std::sync::Arc;

use axum::body::Body;
use axum::http::request::Parts;
use axum::http::{Method, StatusCode};
use axum::response::Response;
use dhlrs_node_core::StoreHandle;
use dhlrs_wire::WritePurpose;
use dhlrs_wire::access::{Principal, Right};

use crate::access;
use crate::read::evaluation::why;
use crate::read::{self, children, export, replicas, search};
use crate::request::body;
use crate::request::parameters::Parameters;
use crate::request::target::{Target, with_encoded_slashes};
use crate::response::failure::Failure;
use crate::response::json_answer;
use crate::state::Api;
use crate::stream;
use crate::write::{Writer, attachments, expiry, import, lock, rename, store_move};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Resource {
    Tree,
    Transaction,
}

pub(super) async fn execute(
    api: &Arc<Api>,
    (resource, principal, mut target): (Resource, &Arc<Principal>, Target),
    request: &Parts,
    body: Body,
) -> Result<Response, Failure> {
    let parameters = Parameters::parse(request.uri.query());
    // A move finds nothing in a new store.
    let is_move = parameters
        .as_ref()
        .is_ok_and(|all| all.text("move").is_some());
    let is_write = !request.method.is_safe() && !is_move;
    target.create_if_new(&api.node, principal, is_write).await?;
    if !target.is_settled() {
        Box::pin(target.settle(&api.node, principal)).await?;
    }
    if resource == Resource::Tree
        && let Err(unreadable) =
            access::check_place(principal, Right::Read, &target, &target.prefix())
    {
        // If the request is a write, report the missing write right instead of the missing read right.
        if !request.method.is_safe() {
            access::check_place(principal, Right::Write, &target, &target.prefix())?;
        }
        return Err(unreadable);
    }
    let mut parameters = parameters?;
    let is_history = parameters.text("at").is_some() || parameters.text("history").is_some();
    target.read_by(principal, is_history && request.method.is_safe());
    if let Some(token) = parameters.take("reach")? {
        api.node.handle(&target.store).reach(&token).await?;
    }
    match request.method {
        Method::GET | Method::HEAD => read(api, principal, target, request, &parameters).await,
        // Box the large future of a write, so that reads do not pay for moving it.
        _ => {
            let answer = Box::pin(write(
                api,
                (resource, principal, &target),
                request,
                &parameters,
                body,
            ))
            .await?;
            Ok(api.leaders.name_in(answer, &api.node, &target.store).await)
        }
    }
}

async fn read(
    api: &Arc<Api>,
    principal: &Arc<Principal>,
    target: Target,
    request: &Parts,
    parameters: &Parameters,
) -> Result<Response, Failure> {
    if parameters.flag("attachment")? {
        Box::pin(attachments::download(api, &target, request, parameters)).await
    } else if parameters.text("export").is_some() {
        Box::pin(export::export(api, &target, parameters)).await
    } else if parameters.flag("ttl")? {
        Box::pin(expiry::time_to_live(api, &target, parameters)).await
    } else if parameters.flag("children")? {
        Box::pin(children::children(api, &target, parameters)).await
    } else if parameters.flag("history")? {
        Box::pin(replicas::history(api, principal, &target, parameters)).await
    } else if parameters.flag("conflicts")? {
        Box::pin(replicas::conflicts(api, &target, parameters)).await
    } else if parameters.flag("token")? {
        Box::pin(replicas::token(api, &target, parameters)).await
    } else if parameters.flag("why")? {
        Box::pin(why(api, principal, &target, parameters)).await
    } else if stream::is_wanted(request) {
        Box::pin(stream::open(api, target, request, parameters)).await
    } else {
        read::get(api, &target, request, parameters).await
    }
}

async fn write(
    api: &Api,
    (resource, principal, target): (Resource, &Arc<Principal>, &Target),
    request: &Parts,
    parameters: &Parameters,
    body: Body,
) -> Result<Response, Failure> {
    if principal.scope(Right::Write, true).is_empty() {
        return Err(crate::access::lacking_right(
            "the token is for reading only",
            principal.permits(),
        ));
    }
    if WritePurpose::of(parameters.text("reason")) == WritePurpose::QuietRestore {
        let why =
            "this value of `reason` keeps rules from reacting, and is reserved for `dhlrs restore`";
        return Err(Failure::denied(why).hint("give another reason"));
    }
    // A trailing slash can come from an empty variable, or from a `#` that the client treated as a fragment. The write
    // would then affect the whole parent bag.
    if request.method != Method::POST && with_encoded_slashes(request.uri.path()).ends_with('/') {
        return Err(
            Failure::usage("the URL ends with a slash, so its last step is missing")
                .hint("write `#0` as `%230`; to write the bag itself, leave the slash out"),
        );
    }
    let writable = principal.scope(Right::Write, target.is_here);
    // The paths of a transaction are in its body.
    let path = (resource == Resource::Tree).then(|| target.prefix());
    access::check_places(writable, target, path.as_slice())?;
    if !principal.may_write_rules(target.store.store(), target.is_here) {
        api.rule_stores.check(&api.node, &target.store).await?;
    }
    let store = api.node.handle(&target.store);
    let mut writer = Writer {
        store: store.attributed_to(principal.clone()),
        principal,
        senders: &api.senders,
        target,
        request,
        parameters,
        body: String::new(),
    };
    match request.method {
        Method::PUT if parameters.flag("attachment")? => {
            return attachments::attach(api, &writer, body).await;
        }
        Method::POST if resource == Resource::Transaction && parameters.flag("upload")? => {
            return attachments::upload(api, &writer, body).await;
        }
        Method::POST if resource == Resource::Tree && parameters.flag("import")? => {
            return Box::pin(import::import(api, &writer, body)).await;
        }
        Method::DELETE => {}
        _ => writer.body = body::text(body).await?,
    }
    let _turn = api.large_bodies.turn(&api.node, writer.body.len()).await;
    match request.method {
        _ if resource == Resource::Transaction => writer.transaction().await,
        Method::PUT if parameters.flag("acquire")? => lock::acquire(api, &writer).await,
        Method::PUT if parameters.flag("typed")? => writer.put_typed().await,
        Method::PUT => writer.put().await,
        Method::PATCH => writer.patch().await,
        Method::DELETE
            if let Some(search) = search::of(&writer.store, target, parameters, &["reason"])? =>
        {
            writer.refuse_conditions(
                "omit the header: each matching record is already checked for changes before it is removed",
            )?;
            Ok(json_answer(
                StatusCode::OK,
                search::remove(search, parameters).await?,
            ))
        }
        Method::DELETE => writer.delete().await,
        _ if parameters.text("expire").is_some() => expiry::expire(&writer).await,
        _ if parameters.flag("move")?
            && let Some(to) = parameters.text("store") =>
        {
            store_move::execute(api, &writer, to).await
        }
        _ if parameters.flag("move")? => writer.shift().await,
        _ if parameters.text("rename").is_some() => rename::rename(&writer).await,
        _ if parameters.flag("restore")? => {
            writer.settle("restore", StoreHandle::restore_record).await
        }
        _ if parameters.flag("dismiss")? => {
            writer.settle("dismiss", StoreHandle::dismiss_records).await
        }
        _ if parameters.flag("add")? => writer.add().await,
        _ if parameters.flag("typed")? => writer.append_typed().await,
        _ => writer.insert().await,
    }
}
