//! `invite`: creates a single-use invitation for a new node or browser.

use std::{
    collections::BTreeSet,
    io::{self, IsTerminal, Write},
    net::{IpAddr, SocketAddr},
};

use dhlrs::{Identity, transport::TransportUrl};
use dhlrs_path::{NodeName, Path, StoreName};
use dhlrs_wire::RefusalKind;
use dhlrs_wire::access::{
    AdminReply, AdminRequest, INVITATION_URLS_MAX, Invitation, Permit, Right, writable_paths,
};
use qrcode::{EcLevel, QrCode, render::unicode::Dense1x2};
use serde_json::json;

use crate::client::reports::status_of;
use crate::client::{Client, is_on_loopback, random_bytes};
use crate::command::InviteArgs;
use crate::error::refusal::unexpected_reply;
use crate::error::{Exit, Failure, FailureKind};
use crate::output::notes::{note, remark};
use crate::output::{Output, terminal};
use crate::values::target::StoreTarget;

pub(crate) async fn invite(
    client: &Client,
    args: InviteArgs,
    json: bool,
    out: &mut Output,
) -> Result<Exit, Failure> {
    let status = status_of(client, client.via().clone()).await?;
    let urls = if args.app.is_some() {
        Vec::new()
    } else {
        urls(&args, &status.listen, json)?
    };
    if status
        .stores
        .iter()
        .any(|store| store.authority == "strong")
    {
        remark(
            "one_member",
            "the new node connects only to this member",
            "start the new node with --connect URL for each other member",
            json,
        );
    }
    let replicated = status.stores.iter();
    let replicated = replicated.filter(|store| store.authority == "replicated");
    let replicated = Vec::from_iter(replicated.map(|store| store.name.as_str()));
    if args.app.is_some()
        && !args.read.iter().chain(&args.write).any(|place| {
            place.path.is_root() && replicated.iter().any(|name| place.store.matches(name))
        })
    {
        return Err(Failure::new(
            FailureKind::Usage,
            "a browser replica needs access to a whole replicated store",
        )
        .hint("specify a store with --write STORE; `dhlrs ls` lists the stores"));
    }
    let permits =
        [(Right::Read, args.read), (Right::Write, args.write)].map(|(right, places)| Permit {
            right,
            reaches_nodes: args.nodes,
            places,
        });
    let permits = Vec::from_iter(permits.into_iter().filter(Permit::has_scopes));
    let places = permits.iter().flat_map(|permit| &permit.places);
    for store in BTreeSet::from_iter(places.filter_map(|place| place.store.name())) {
        if replicated.contains(&store.as_str()) {
            note_limits_of_copy(client, store, &permits, json).await?;
        }
    }
    let seed = random_bytes("an invitation")?;
    let request = AdminRequest::Invite {
        key: Identity::from_seed(seed).key(),
        name: args.name.clone(),
        permits,
        valid_ms: args.expires.as_millis().try_into().unwrap_or(u64::MAX),
    };
    let AdminReply::Invited { until } = client.administer(request).await? else {
        return Err(unexpected_reply());
    };
    note_listed_name(client, &args.name, json).await?;
    let invitation = Invitation {
        seed,
        inviter: status.key,
        until,
        urls,
    };
    let text = invitation.to_string();
    let link = args.app.map(|app| format!("{app}#{text}"));
    if json {
        out.line(&json!({ "invitation": text, "link": link, "name": args.name.as_str(), "until": until.to_string(), "urls": invitation.urls }).to_string())?;
        return Ok(Exit::Done);
    }
    if io::stdout().is_terminal() {
        draw(link.as_ref().unwrap_or(&text));
    }
    if let Some(link) = link {
        note(&format!(
            "this link works for one browser, and is valid until {until}"
        ));
        out.line(&link)?;
        return Ok(Exit::Done);
    }
    note(&format!(
        "the invitation is valid until {until}, for one machine that can reach {}. On that machine, run: dhlrs serve \
         --data DIR --join INVITATION",
        invitation.urls.join(" or ")
    ));
    out.line(&text)?;
    Ok(Exit::Done)
}

/// Prints a note if the invited node will get no replica of a replicated store, or only a read-only one.
async fn note_limits_of_copy(
    client: &Client,
    store: &StoreName,
    permits: &[Permit],
    json: bool,
) -> Result<(), Failure> {
    if !permits
        .iter()
        .any(|permit| permit.covers(store, &Path::ROOT))
    {
        let message = format!("the rights in {store} apply only while the new node is connected");
        let hint = format!("a local replica needs the whole store: add --read {store}");
        remark("no_copy", &message, &hint, json);
        return Ok(());
    }
    let paths = writable_paths(permits, store);
    if paths.is_empty() {
        return Ok(());
    }
    let target = StoreTarget {
        node: None,
        store: store.clone(),
    };
    let has_root_key = match client
        .store(&target)
        .control()
        .timeout(client.timeout())
        .await
    {
        Err(error) if error.refusal() == Some(RefusalKind::Unsupported) => None,
        control => Some(control?.is_keeper),
    };
    let hint = match (has_root_key, &paths[..]) {
        (Some(true), [_]) => return Ok(()),
        (None, [path]) if path.is_root() => return Ok(()),
        (None, _) => "a replica can be limited to a path only in a store with a root key",
        (Some(false), [_]) => {
            "to let the new node write, run `dhlrs grant` for the same scope at the node with the root key"
        }
        (Some(_), _) => "a grant covers a single path, so specify only one with --write",
    };
    let message = format!("the new replica of {store} will be read-only");
    remark("read_only_copy", &message, hint, json);
    Ok(())
}

/// Chooses the URLs for the invitation. In order of preference: `--url`, a non-loopback `--via`, the node's listeners.
fn urls(args: &InviteArgs, listeners: &[String], json: bool) -> Result<Vec<String>, Failure> {
    let parsed = |texts: &[String]| {
        Vec::from_iter(
            texts
                .iter()
                .filter_map(|text| text.parse::<TransportUrl>().ok()),
        )
    };
    let far = |texts| Vec::from_iter(parsed(texts).into_iter().filter(|url| !is_on_loopback(url)));
    let choices = [
        args.url.clone(),
        far(&args.client.via),
        far(listeners),
        parsed(listeners),
    ];
    let chosen = choices
        .into_iter()
        .find(|urls| !urls.is_empty())
        .unwrap_or_default();
    let is_guess = |url: &TransportUrl| {
        url.scheme() == "wss"
            && url
                .host()
                .parse()
                .is_ok_and(|host: IpAddr| host.is_unspecified())
    };
    let urls = Vec::from_iter(
        chosen
            .iter()
            .filter(|url| !is_guess(url))
            .flat_map(dialled)
            .take(INVITATION_URLS_MAX),
    );
    if urls.is_empty() {
        return Err(Failure::new(
            FailureKind::Usage,
            "cannot determine which host name other machines should use for this node",
        )
        .hint("add --url URL; for wss://, use a host name that the certificate lists"));
    }
    if args.url.is_empty() && chosen.iter().all(is_on_loopback) {
        remark(
            "loopback",
            "the node listens only on loopback, so no other machine can join",
            "start the node with an additional --listen ws://0.0.0.0:7412",
            json,
        );
    }
    Ok(urls)
}

/// Returns the URLs that a peer can use to connect to this listener.
fn dialled(url: &TransportUrl) -> Vec<String> {
    let (Ok(host), Some(port), "") = (url.host().parse::<IpAddr>(), url.port(), url.path()) else {
        let text = url.clone().without_key().to_string();
        // Strip the URL options `mesh` and `budget`, which apply only to the listener.
        return vec![
            text.split_once('?')
                .filter(|_| url.scheme() == "rns")
                .map_or(&*text, |(bare, _)| bare)
                .to_owned(),
        ];
    };
    let mut addresses = vec![host];
    if host.is_unspecified() {
        let mut interfaces = if_addrs::get_if_addrs().unwrap_or_default();
        interfaces.retain(|interface| {
            !interface.is_loopback()
                && !interface.is_link_local()
                && (host.is_ipv6() || interface.ip().is_ipv4())
        });
        addresses = interfaces.iter().map(if_addrs::Interface::ip).collect();
    }
    addresses
        .into_iter()
        .map(|address| format!("{}://{}", url.scheme(), SocketAddr::new(address, port)))
        .collect()
}

/// Draws a QR code in black on white, because some scanners cannot read an inverted code.
fn draw(text: &str) {
    let Ok(code) = QrCode::with_error_correction_level(text, EcLevel::L) else {
        return;
    };
    let (on, off) = if terminal::has_colours() {
        ("\x1b[30;107m", "\x1b[0m")
    } else {
        ("", "")
    };
    for line in code.render::<Dense1x2>().build().lines() {
        // Ignore errors: a closed terminal is reported when the invitation is printed next.
        let _ = writeln!(io::stdout(), "{on}{line}{off}");
    }
}

/// If the name is already in the access file, prints a note that the invitation serves only to let that replica rejoin.
async fn note_listed_name(client: &Client, name: &NodeName, json: bool) -> Result<(), Failure> {
    let lines = client.access_lines().await?;
    let mut listed = lines.iter().filter(|line| line.invited_until.is_none());
    if let Some(line) = listed.find(|line| line.name.as_ref() == Some(name)) {
        let message = format!(
            "{name} is already listed: the invitation lets that replica rejoin, and replaces its rights"
        );
        let hint = format!(
            "to use the invitation on another device, first run: dhlrs access rm {}",
            line.key
        );
        remark("listed_name", &message, &hint, json);
    }
    Ok(())
}
