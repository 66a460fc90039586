//! The requests of the table, as a key makes them. `None`: the row is for HTTP alone.

use std::time::Duration;

use dhlrs::{Error, Identity, PastPoint, RevisionFrom, StoreHandle};
use dhlrs_identity::{Ed25519Signer, SecretKey};
use dhlrs_wire::ReadTree;
use dhlrs_wire::access::{AccessEdit, AdminRequest, Holder};

const TIMEOUT: Duration = Duration::from_secs(60);
const FUTURE: PastPoint = PastPoint::Time(4_102_444_800_000);

pub(super) async fn at_bag(
    store: &StoreHandle,
    request: &str,
    bag: &str,
) -> Option<Result<(), Error>> {
    let at = |rest: &str| format!("{bag}.{rest}");
    let transaction = || store.transaction(Vec::new()).add(at("n"), 1);
    let path = bag.parse().unwrap();
    Some(match request {
        "get" => store.get(at("n")).await.map(drop),
        "read" => store.read(bag).await.map(drop),
        "children" => store.read(bag).depth(1).await.map(drop),
        "pattern" => store.query(at("*")).await.map(drop),
        "search" => store.search(at("*")).limit(1).ask().await.map(drop),
        "watch" => store.watch(bag).await.map(drop),
        "ttl" => store.time_to_live(at("n")).await.map(drop),
        "root" => store.read("").await.map(drop),
        "wide pattern" => store.query("*.n").await.map(drop),
        "parent" => store.get(at("#parent")).await.map(drop),
        "history" => store.history(at("n")).await.map(drop),
        "wide history" => store.history("").await.map(drop),
        "changes" => store.change_log(bag).await.map(drop),
        "past" => store.get(at("n")).at(FUTURE).await.map(drop),
        "wide past" => store.get("").at(FUTURE).await.map(drop),
        "revision" => store.get(bag).at(RevisionFrom::from(1)).await.map(drop),
        "undo" => store
            .read(bag)
            .of_tree(ReadTree::Restorable(None))
            .await
            .map(drop),
        "set" => store.set(at("new"), 1).await.map(drop),
        "patch" => store.merge(bag, Default::default()).await.map(drop),
        "add" => store.add(at("n"), 1).await.map(drop),
        "append" => store.append(at("list"), 1).await.map(drop),
        "expire" => store
            .expire(at("new"), Duration::from_secs(3_600))
            .await
            .map(drop),
        "lock" => async { store.lock(at("door")).await?.release().await }.await,
        "transaction" => transaction().await.map(drop),
        "wide transaction" => transaction().add("top", 1).await.map(drop),
        "move out" => store
            .move_to(at("list"), format!("list-of-{bag}"))
            .await
            .map(drop),
        "attach" => store
            .attach(at("file"), std::io::Cursor::new(b"bytes"))
            .await
            .map(drop),
        "remove" => store.remove(at("new")).await.map(drop),
        "rename" => store.rename(at("n"), "n").await.map(drop),
        "rename out" => store.rename(bag, "top").await.map(drop),
        "live query" => store.search(at("*")).follow().await.map(drop),
        "wide live query" => store.search("*").follow().await.map(drop),
        "download" => store.fetch(at("file"), tokio::io::sink()).await.map(drop),
        "siblings" => store.history(at("n")).siblings().await.map(drop),
        "conflicts" => store.conflicts(bag).await.map(drop),
        "refresh" => store.refresh(at("n")).await.map(drop),
        "is resolved" => store.is_resolved(path, TIMEOUT).await.map(drop),
        "expiring paths" => store.expiring_paths(path, false, TIMEOUT).await.map(drop),
        "drafts" => store.drafts().await.map(drop),
        "policies" => store.policies().await.map(drop),
        "grants" => store.control().await.map(drop),
        "checkpoint" => store.checkpoint().await.map(drop),
        "drop drafts" => store.drop_drafts().await.map(drop),
        "prune" => store.prune_attachments().await.map(drop),
        "set outside" => store.set(at("#parent.top"), 1).await.map(drop),
        "shared stream"
        | "shared query"
        | "wide shared stream"
        | "items"
        | "replica token"
        | "evaluate"
        | "export"
        | "wide export"
        | "import"
        | "remove matches"
        | "batched read"
        | "batched set"
        | "batched set outside" => return None,
        _ => unreachable!("{request}"),
    })
}

pub(super) async fn at_node(store: &StoreHandle, request: &str) -> Option<Result<(), Error>> {
    let caller = store.node();
    let node = store.address().node();
    Some(match request {
        "stores" => caller.status_of(Some(node)).await.map(drop),
        "report" => caller.report_of(Some(node), true).await.map(drop),
        "topics" => caller.topics_of(Some(node)).await.map(drop),
        "roster" => store.roster().await.map(drop),
        "drain" => store.drain(false, TIMEOUT).await,
        "repair" => store.repair_gaps().await.map(drop),
        "whole status" | "metrics" | "why" => return None,
        _ => caller
            .administer(node, admin_request(request), TIMEOUT)
            .await
            .map(drop),
    })
}

fn admin_request(name: &str) -> AdminRequest {
    let holder = Holder::Key(Identity::from_seed([3; 32]).key(), None);
    let permits = vec!["read main".parse().unwrap()];
    let edit = AdminRequest::Edit;
    match name {
        "welcome" => AdminRequest::Welcome,
        "list" => AdminRequest::List,
        "principals" => AdminRequest::Principals { name: None },
        "rights" => AdminRequest::Rights,
        "add line" => edit(AccessEdit::Add { holder, permits }),
        "remove line" => edit(AccessEdit::Remove {
            holder,
            places: Vec::new(),
        }),
        "add replica" => AdminRequest::AddReplica {
            name: "fourth".parse().unwrap(),
            root: None,
            fetches_attachments: true,
            retains_all: false,
        },
        "add store" => AdminRequest::AddStore {
            name: "third".parse().unwrap(),
        },
        "remove store" => AdminRequest::RemoveStore {
            name: "third".parse().unwrap(),
        },
        "invite" => AdminRequest::Invite {
            key: Identity::from_seed([4; 32]).key(),
            name: "guest/main".parse().unwrap(),
            permits,
            valid_ms: 60_000,
        },
        "enrol again" => {
            let signer = |byte| Ed25519Signer::new(SecretKey::from_bytes([byte; 32]));
            AdminRequest::enrol_again(&signer(4), &signer(1), &super::user().key())
        }
        "own file" => AdminRequest::OwnFile,
        "await rights" => AdminRequest::AwaitRights { version: 1 },
        _ => unreachable!("{name}"),
    }
}
