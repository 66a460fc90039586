//! Each request, by a key, an access token and a JWT, with each right. The oracle is a table that is written by hand.
//!
//! The tests `rights` of `dhlrs-engine` send each variant of the wire, also those for grants, mirrors and further pages.

mod groups;
mod history;
mod links;
mod templates;
mod unlisted;
mod workers;

use std::io::Cursor;
use std::time::Duration;

use dhlrs::{Error, Identity, Node, RefusalKind};
use dhlrs_broker_testkit::skip_without;

use super::callers::{TOKEN, jwt, jwt_file, private_file, status};
use super::proxy::Nginx;
use super::{sockets, words};
use crate::world::World;

/// Machine, store and bag.
const PLACES: [(&str, &str, &str); 5] = [
    ("near", "main", "ida"),
    ("near", "main", "idaho"),
    ("near", "other", "ida"),
    ("far", "main", "ida"),
    ("far", "other", "ida"),
];

/// A caller's access lines, and one letter per scope: `r` for read, `w` for write. A capital letter means that the right covers
/// the whole store. `m` means write in the scope and read in the whole store. The last letter is the node-level access: limited
/// to scopes (`p`), all stores (`s`), unlimited (`u`), or admin (`a`).
const RIGHTS: &[(&str, &str, char)] = &[
    ("read", "RRR--", 's'),
    ("write", "WWW--", 's'),
    ("read nodes", "RRRRR", 's'),
    ("write nodes", "WWWWW", 'u'),
    ("admin", "WWWWW", 'a'),
    ("read main", "RR---", 'p'),
    ("write other", "--W--", 'p'),
    ("write oth*, read m*/{sub}", "r-W--", 'p'),
    ("read main/{sub}", "r----", 'p'),
    ("write main/{sub} other/{sub}", "w-w--", 'p'),
    ("write main/{sub} other/{sub}, read nodes", "mRmRR", 's'),
    ("write main/{sub}, read main/idaho other", "wrR--", 'p'),
    ("write main, read nodes main/ida other", "WWRrR", 'p'),
    ("write nodes main/ida, read other/{sub}", "w-rw-", 'p'),
];

/// Conditions, and whether each holds for the JWT. It has the roles `["cook"]`, the scope `mail orders`, `staff` as true, and
/// `level` as the text `3`.
const CONDITIONS: &[(&str, bool)] = &[
    (r#""cook" in roles"#, true),
    (r#""boss" in roles"#, false),
    (r#"not "boss" in roles"#, true),
    (r#""orders" in scope"#, true),
    (r#""order" in scope"#, false),
    ("staff", true),
    ("not staff", false),
    (r#"sub != "a: write main""#, true),
    ("staff or banned", true),
    ("banned or staff", true),
    ("not (banned and not staff)", true),
    ("staff and not banned", false),
    ("not banned", false),
    ("banned != true", false),
    ("banned == null", false),
    ("not or_else(banned, false)", false),
    (r#"not "cook" in groups"#, false),
    ("level > 1", false),
    ("not level > 1", false),
    ("level != 1", false),
    ("int(level) > 1", true),
    (r#"roles != "boss""#, false),
    (r#"not "4" in level"#, false),
    ("not level", false),
];

const READS: &str = "rwmRW";
const READS_STORE: &str = "mRW";
const WRITES: &str = "wmW";
const WRITES_STORE: &str = "W";

/// The name of a request, its form in HTTP, and the letters that allow it. `@` is the bag, `~` its store, `^` the URL of
/// transactions, and `!` that of rules. Without a form in HTTP, only a key can make it.
const REQUESTS: &[(&str, &str, &str)] = &[
    ("get", "GET ~/@/n", READS),
    ("read", "GET ~/@", READS),
    ("children", "GET ~/@?children", READS),
    ("pattern", "GET ~/@/*", READS),
    ("search", "GET ~/@/*?limit=1", READS),
    ("watch", "WATCH ~/@", READS),
    ("live query", "WATCH ~/@/*?limit=1", READS),
    ("shared stream", "SHARE ~/@", READS),
    ("shared query", "SHARE ~/@/*?limit=1", READS),
    ("batched read", "BATCH GET ~/@/n", READS),
    ("items", "GET ~/@/none?items", READS),
    ("download", "GET ~/@/file?attachment", READS),
    ("export", "GET ~/@?export=csv", READS),
    ("wide export", "GET ~?export=json", READS_STORE),
    ("siblings", "GET ~/@/n?history&siblings", READS),
    ("history", "GET ~/@/n?history", READS),
    ("past", "GET ~/@/n?at=2100-01-01T00:00:00Z", READS),
    ("changes", "", READS),
    ("revision", "", READS),
    ("conflicts", "GET ~/@?conflicts", READS),
    ("replica token", "GET ~/@?token", READS),
    ("refresh", "", READS),
    ("is resolved", "", READS),
    ("expiring paths", "", READS),
    ("ttl", "GET ~/@/n?ttl", READS),
    ("root", "GET ~", READS_STORE),
    ("wide pattern", "GET ~/*/n", READS_STORE),
    ("parent", "GET ~/@.%23parent", READS_STORE),
    ("wide live query", "WATCH ~/*?limit=1", READS_STORE),
    ("wide shared stream", "SHARE ~", READS_STORE),
    ("wide history", "GET ~?history", READS_STORE),
    ("wide past", "GET ~?at=2100-01-01T00:00:00Z", READS_STORE),
    ("undo", "", READS_STORE),
    ("evaluate", "POST !/evaluate {}", READS_STORE),
    ("drafts", "", READS_STORE),
    ("policies", "", READS_STORE),
    ("grants", "", READS_STORE),
    ("checkpoint", "", WRITES_STORE),
    ("drop drafts", "", WRITES_STORE),
    ("prune", "", WRITES_STORE),
    ("set outside", "PUT ~/@.%23parent.top 1", WRITES_STORE),
    ("set", "PUT ~/@/new 1", WRITES),
    ("batched set", "BATCH PUT ~/@/new 1", WRITES),
    ("batched set outside", "BATCH PUT ~/top 1", WRITES_STORE),
    ("patch", r#"PATCH ~/@ {"new":2}"#, WRITES),
    ("add", "POST ~/@/n?add 1", WRITES),
    ("append", "POST ~/@/list 1", WRITES),
    ("expire", "POST ~/@/new?expire=1h", WRITES),
    (
        "lock",
        r#"PUT ~/@/gate?acquire&ttl=1h {"holder-1":""}"#,
        WRITES,
    ),
    (
        "transaction",
        r#"POST ^ [{"op":"set","path":"@.n","value":1}]"#,
        WRITES,
    ),
    (
        "wide transaction",
        r#"POST ^ [{"op":"set","path":"@.n","value":1},{"op":"add","path":"top","value":1}]"#,
        WRITES_STORE,
    ),
    ("move out", "POST ~/@/list/%230?move&to=moved", WRITES_STORE),
    ("attach", "PUT ~/@/file?attachment bytes", WRITES),
    ("rename", "POST ~/@/n?rename=n", WRITES),
    ("rename out", "POST ~/@?rename=top", WRITES_STORE),
    ("import", r#"POST ~/@?import&name=a.json {"n":1}"#, "mW"),
    ("remove", "DELETE ~/@/new", WRITES),
    ("remove matches", "DELETE ~/@/*?where=false", WRITES),
];

/// Like [`REQUESTS`], with the letters for the node.
const NODE_REQUESTS: &[(&str, &str, &str)] = &[
    ("stores", "GET /v2/stores", "psua"),
    ("whole status", "GET /status", "sua"),
    ("metrics", "GET /metrics", "sua"),
    ("why", "GET /v2/stores/main/ida?why", "sua"),
    ("report", "", "psua"),
    ("topics", "", "psua"),
    ("roster", "", "psua"),
    ("welcome", "", "psua"),
    ("drain", "", "ua"),
    ("repair", "", "a"),
    ("list", "", "a"),
    ("principals", "", "a"),
    ("rights", "", "a"),
    ("add line", "", "a"),
    ("remove line", "", "a"),
    ("add store", "", "a"),
    ("add replica", "", "a"),
    ("remove store", "", "a"),
    ("invite", "", "a"),
    ("enrol again", "", ""),
    ("own file", "", "a"),
    ("await rights", "", "a"),
];

const OF_REPLICAS: &[&str] = &[
    "history",
    "siblings",
    "conflicts",
    "replica token",
    "past",
    "wide history",
    "wide past",
    "drafts",
    "policies",
    "grants",
    "checkpoint",
    "drop drafts",
];
const OF_OWNED_STORES: &[&str] = &["ttl", "expire", "expiring paths", "lock"];
/// These requests may fail behind the check of rights, because the nodes have no disk, rules, resolver, root key, forward or cluster,
/// or because the label is taken.
const FUTILE: &[&str] = &[
    "rename out",
    "changes",
    "revision",
    "undo",
    "checkpoint",
    "evaluate",
    "why",
    "grants",
    "refresh",
    "drain",
    "repair",
    "own file",
    "await rights",
];

#[tokio::test]
async fn keys_tokens_and_jwts_get_the_rights_of_their_lines() {
    if skip_without(&["openssl", "nginx"]) {
        return;
    }
    let mut wrong = Vec::new();
    for &(lines, letters, node_letter) in RIGHTS {
        wrong.extend(differences(lines, letters, node_letter).await);
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn a_line_with_a_condition_grants_only_if_the_condition_is_true() {
    if skip_without(&["openssl"]) {
        return;
    }
    let world = World::new();
    let line = |(n, (condition, _)): (usize, &(&str, bool))| {
        format!("if {condition}: write main/p{n}.{{sub}}\n")
    };
    jwt_file(
        &world,
        &String::from_iter(CONDITIONS.iter().enumerate().map(line)),
    );
    let mut node = world.serve(&words("--http 127.0.0.1:0 --http-jwt jwt"));
    let (address, jwt) = (node.http_address(), jwt(&world));
    let explained = node.dhlrs(
        &world,
        &["access", "check", &format!("jwt:{jwt}"), "//main/p0.ida"],
    );
    assert!(explained.out.starts_with("write: "), "{explained:?}");
    for (n, (condition, holds)) in CONDITIONS.iter().enumerate() {
        let seen = status(&address, &jwt, &format!("PUT /v2/stores/main/p{n}/ida 1"));
        assert_eq!(seen == 403, !holds, "{condition}: {seen}");
        let is_explained = explained
            .err
            .contains(&format!("main/p{n}.{{sub}}` grants nothing: "));
        assert_eq!(is_explained, !holds, "{condition}: {explained:?}");
    }
    for why in [
        "`banned` is missing",
        "`level` has the wrong type",
        "its condition is false",
    ] {
        assert!(explained.err.contains(why), "{explained:?}");
    }
}

/// Returns the status for an address, a token and a request.
type Way = fn(&str, &str, &str) -> u16;

async fn differences(lines: &str, letters: &str, node_letter: char) -> Vec<String> {
    let world = World::new();
    let user = user();
    let admin = Identity::load_or_create(world.path("identity")).unwrap();
    // Only a key can be an admin.
    let http_lines = lines.replace("admin", "write nodes");
    let after = |start: &str, lines: &str| {
        String::from_iter(lines.split(", ").map(|line| format!("{start} {line}\n")))
    };
    jwt_file(&world, &after("", &http_lines));
    private_file(
        &world,
        "tokens",
        &after(TOKEN, &http_lines).replace("{sub}", "ida"),
    );
    world.file(
        "keys",
        after(&user.key().to_string(), lines).replace("{sub}", "ida"),
    );
    let far = world.serve(&words(
        "--name far/main --store main --store other=replicated",
    ));
    let mut near = world.serve(&words(&format!(
        "--name near/main --store main=replicated --store other --require-auth --access keys --http 127.0.0.1:0 \
         --http-tokens tokens --http-jwt jwt --connect {} --allow {} --allow {}", far.url, far.key, admin.key())));
    let address = near.http_address();
    let nginx = Nginx::start(&world, &near, &address, "localhost");
    near.dhlrs(&world, &["wait", "far/main/main"]).ok();
    let (user, admin) = (
        client(&near.url, user).await,
        client(&near.url, admin).await,
    );
    let jwt = jwt(&world);
    let over_http = |name: &str, http: &str| {
        let (request, call): (Way, Way) = (status, sockets::status);
        let callers = [
            ("token", request, &address, TOKEN),
            ("JWT", request, &address, &jwt),
            ("token over a socket", call, &address, TOKEN),
            (
                "JWT over a socket through nginx",
                call,
                &nginx.address,
                &jwt,
            ),
        ];
        let callers = callers.into_iter().filter(|_| !http.is_empty());
        Vec::from_iter(callers.map(|(caller, way, address, token)| {
            let seen = match way(address, token, http) {
                200 | 201 => Ok(true),
                403 => Ok(false),
                400 | 404 | 409 if FUTILE.contains(&name) => Ok(true),
                other => Err(other.to_string()),
            };
            (caller, seen)
        }))
    };
    let mut wrong = Vec::new();
    let mut compare = |caller: &str, request: &str, is_allowed, seen: Result<bool, String>| {
        if seen != Ok(is_allowed) {
            wrong.push(format!("{caller} with `{lines}`: {request}: {seen:?}"));
        }
    };
    for ((machine, store, bag), letter) in PLACES.into_iter().zip(letters.chars()) {
        let at = format!("{machine}/main/{store}").parse().unwrap();
        admin.remote(&at).set(format!("{bag}.n"), 1).await.unwrap();
        let file = Cursor::new(b"bytes");
        admin
            .remote(&at)
            .attach(format!("{bag}.file"), file)
            .await
            .unwrap();
        let is_replicated = (machine == "near") == (store == "main");
        let unsupported = if is_replicated {
            OF_OWNED_STORES
        } else {
            OF_REPLICAS
        };
        let node = format!("/v2/nodes/{machine}/main");
        for &(name, http, allowing) in REQUESTS {
            if unsupported.contains(&name) {
                continue;
            }
            let request = format!("{name} at {at}/{bag}");
            let http = http
                .replace('@', bag)
                .replace('~', &format!("{node}/stores/{store}"))
                .replace('!', &format!("{node}/rules/{store}"))
                .replace('^', &format!("{node}/transactions/{store}"));
            for (caller, seen) in over_http(name, &http) {
                compare(caller, &request, allowing.contains(letter), seen);
            }
            // These requests wait for a route, and a key without `nodes` learns none.
            let has_route = machine == "near" || http_lines.contains("nodes");
            if matches!(name, "append" | "attach" | "download") && !has_route {
                continue;
            }
            // Over a link, these requests name no path, or ask for a view of the store.
            let allowing = match name {
                "attach" => WRITES_STORE,
                "download" | "siblings" | "conflicts" => READS_STORE,
                _ => allowing,
            };
            if let Some(outcome) = links::at_bag(&user.remote(&at), name, bag).await {
                compare(
                    "key",
                    &request,
                    allowing.contains(letter),
                    verdict(name, outcome),
                );
            }
        }
    }
    let store = user.remote(&"near/main/main".parse().unwrap());
    for &(name, http, allowing) in NODE_REQUESTS {
        let mut seen = over_http(name, http);
        if let Some(outcome) = links::at_node(&store, name).await {
            seen.push(("key", verdict(name, outcome)));
        }
        for (caller, seen) in seen {
            compare(caller, name, allowing.contains(node_letter), seen);
        }
    }
    wrong
}

/// Whether the request was allowed.
fn verdict(request: &str, outcome: Result<(), Error>) -> Result<bool, String> {
    let Err(error) = outcome else {
        return Ok(true);
    };
    match error.refusal() {
        Some(RefusalKind::Denied | RefusalKind::NoRoute) => Ok(false),
        Some(_) if FUTILE.contains(&request) => Ok(true),
        _ => Err(error.to_string()),
    }
}

fn user() -> Identity {
    Identity::from_seed([1; 32])
}

async fn client(url: &str, identity: Identity) -> Node {
    let node = Node::client(url)
        .unwrap()
        .identity(identity)
        .start()
        .await
        .unwrap();
    node.connected(Duration::from_secs(60)).await.unwrap();
    node
}
