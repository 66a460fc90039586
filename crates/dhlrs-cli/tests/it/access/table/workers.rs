//! The right `work`, for access tokens and JWTs. A key cannot have it.

use dhlrs_broker_testkit::skip_without;

use super::super::callers::{TOKEN, jwt, jwt_file, private_file, status};
use super::super::words;
use crate::world::World;

/// The lines of a caller, and whether it may work on `jobs/ida`, `jobs/mail` and `work/mail`.
const RIGHTS: &[(&str, [bool; 3])] = &[
    ("work jobs/{sub}", [true, false, false]),
    ("work jobs/mail work", [false, true, true]),
    ("work", [true, true, true]),
    ("read", [false, false, false]),
    ("write", [false, false, false]),
    ("write jobs/mail", [false, false, false]),
    ("write jobs work", [true, true, true]),
];
/// Requests that `work` does not allow.
const OTHERS: [&str; 6] = [
    "GET /v2/stores/jobs/pending",
    "GET /v2/stores/jobs/mail",
    "GET /v2/stores/main",
    r#"PUT /v2/stores/jobs/rules """#,
    "POST /v2/rules/jobs/evaluate {}",
    "GET /status",
];

#[test]
fn work_allows_the_calls_of_its_functions_and_nothing_else() {
    if skip_without(&["openssl"]) {
        return;
    }
    for &(line, allowed) in RIGHTS {
        let world = World::new();
        world.file("r", r#"fact Job(n) at "main/jobs.{id}""#);
        jwt_file(&world, &format!("if staff: {line}\n"));
        private_file(
            &world,
            "tokens",
            &format!("{TOKEN} {}\n", line.replace("{sub}", "ida")),
        );
        let mut node = world.serve(&words(
            "--store main --store jobs=rules:r --store work=rules:r --http 127.0.0.1:0 --http-tokens tokens --http-jwt jwt",
        ));
        let address = node.http_address();
        for token in [TOKEN, &jwt(&world)] {
            let functions = ["jobs/workers/ida", "jobs/workers/mail", "work/workers/mail"];
            for (function, is_allowed) in functions.into_iter().zip(allowed) {
                for rest in [
                    r#" {"worker":"a","at_once":0,"running":[]}"#,
                    r#"/1 {"done":null}"#,
                ] {
                    let seen = status(&address, token, &format!("POST /v2/rules/{function}{rest}"));
                    assert_eq!(
                        seen,
                        if is_allowed { 200 } else { 403 },
                        "`{line}`: {function}{rest}"
                    );
                }
            }
            for request in OTHERS.into_iter().filter(|_| line.starts_with("work")) {
                assert_eq!(status(&address, token, request), 403, "`{line}`: {request}");
            }
        }
    }
}

#[test]
fn a_key_is_refused_the_right_work() {
    let world = World::new();
    world.file("keys", format!("{} work jobs/mail\n", super::user().key()));
    let served = world.dhlrs(&words(
        "serve --data d --access keys --listen ws://127.0.0.1:0",
    ));
    assert!(
        served.code != 0 && served.err.contains("workers use HTTP"),
        "{served:?}"
    );
}
