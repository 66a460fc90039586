//! Credentials and HTTP requests for the tests of access.

use std::fs::{self, Permissions};
use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;
use std::os::unix::fs::PermissionsExt;

use super::words;
use crate::world::{Done, World};

pub(super) const TOKEN: &str = "dG9rZW4tb2YtdGVzdHM=";
const SECRET: &str = "a-secret-of-the-tests-0123456789abcdef";

pub(super) fn private_file(world: &World, name: &str, text: &str) {
    fs::set_permissions(world.file(name, text), Permissions::from_mode(0o600)).unwrap();
}

/// Writes the file `jwt`, with these lines of rights.
pub(super) fn jwt_file(world: &World, lines: &str) {
    private_file(
        world,
        "jwt",
        &format!("issuer login\naudience app\nsecret {SECRET}\n{lines}"),
    );
}

/// A JWT of the subject `ida`, which OpenSSL signs.
pub(super) fn jwt(world: &World) -> String {
    jwt_of(world, "ida")
}

pub(super) fn jwt_of(world: &World, subject: &str) -> String {
    signed(world, subject, "$(($(date +%s) + 3600))")
}

/// `expiry` is a word of the shell.
fn signed(world: &World, subject: &str, expiry: &str) -> String {
    let script = r#"
        encode() { openssl base64 -A | tr '+/' '-_' | tr -d '=\n'; }
        head=$(printf '{"alg":"HS256"}' | encode)
        body=$(printf '{"iss":"login","aud":"app","sub":%s,"roles":["cook"],"scope":"mail orders","staff":true,"level":"3","exp":%s}' "$SUBJECT" EXPIRY | encode)
        printf %s "$head.$body.$(printf %s "$head.$body" | openssl dgst -sha256 -binary -hmac "$SECRET" | encode)""#;
    let script = script.replace("EXPIRY", expiry);
    let subject = serde_json::json!(subject).to_string();
    let variables = [("SECRET", SECRET), ("SUBJECT", &subject)];
    Done::of(world.shell(&script).envs(variables).spawn().unwrap()).ok()
}

/// The status of the answer to `METHOD URL [BODY]`. An empty token is left out.
///
/// `WATCH` opens an event stream. `SHARE` follows the URL in a shared stream, whose first event stands for the status.
/// `BATCH` before the method sends the request in a batch, unless it is for another node.
pub(super) fn status(address: &str, token: &str, request: &str) -> u16 {
    let batched = request.strip_prefix("BATCH ");
    let (method, rest) = batched.unwrap_or(request).split_once(' ').unwrap();
    let (url, body) = rest.split_once(' ').unwrap_or((rest, ""));
    let is_shared = method == "SHARE";
    let urls = format!(r#"[{{"url":"{url}"}}]"#);
    let batch = batched.and_then(|_| {
        let (store, rest) = url.strip_prefix("/v2/stores/")?.split_once('/')?;
        let call =
            serde_json::json!({"method": method, "url": rest, "body": body.parse::<u8>().ok()});
        Some((format!("/v2/batches/{store}"), format!("[{call}]")))
    });
    let (method, url, body, accepted) = match method {
        _ if let Some((url, body)) = &batch => ("POST", &**url, &**body, "*/*"),
        "WATCH" => ("GET", url, body, "text/event-stream"),
        "SHARE" => ("POST", "/v2/streams", &*urls, "text/event-stream"),
        _ => (method, url, body, "*/*"),
    };
    let mut text = format!("{method} {url} HTTP/1.1\r\nHost: localhost\r\nAccept: {accepted}\r\n");
    if !token.is_empty() {
        text += &format!("Authorization: Bearer {token}\r\n");
    }
    text += &format!("Content-Length: {}\r\n\r\n{body}", body.len());
    let mut stream = TcpStream::connect(address).unwrap();
    stream.write_all(text.as_bytes()).unwrap();
    let mut lines = BufReader::new(stream).lines().map(Result::unwrap);
    let head = lines.next().unwrap();
    let status = head.split(' ').nth(1).unwrap().parse().unwrap();
    if batch.is_some() && status == 200 {
        let answers: serde_json::Value = lines
            .find(|line| line.starts_with('['))
            .unwrap()
            .parse()
            .unwrap();
        return answers[0]["status"].as_u64().unwrap() as u16;
    }
    if !is_shared || status != 200 {
        return status;
    }
    match &*lines.find(|line| line.starts_with("data:")).unwrap() {
        "data: null" => 200,
        data if data.contains(r#""kind":"denied""#) => 403,
        data => panic!("{request}: {data}"),
    }
}

#[test]
fn a_jwt_must_give_its_expiry_in_seconds() {
    let world = World::new();
    jwt_file(&world, "read main\n");
    let node = world.serve(&words("--http 127.0.0.1:0 --http-jwt jwt"));
    let check = |expiry| {
        let caller = format!("jwt:{}", signed(&world, "ida", expiry));
        node.dhlrs(&world, &["access", "check", &caller, "//main"])
    };
    // The end of the year 9999.
    check("253402300799").ok();
    for expiry in ["1000000000001", "$(date +%s)999", "$(date +%s)000000"] {
        let refused = check(expiry);
        assert!(refused.err.contains("in milliseconds"), "{refused:?}");
    }
}

#[test]
fn an_address_counts_only_if_it_is_verified_or_trusted() {
    const RIGHTS: &str = r#"read main/{email}
read main/{phone_number}
if email == "x": read main/x
"#;
    let world = World::new();
    let nodes = ["", "trust email\n"].map(|trust| {
        jwt_file(&world, &format!("{trust}{RIGHTS}"));
        fs::rename(
            world.path("jwt"),
            world.path(&format!("jwt{}", trust.len())),
        )
        .unwrap();
        let line = format!("--http 127.0.0.1:0 --http-jwt jwt{}", trust.len());
        world.serve(&words(&line))
    });
    for (claims, expected) in [
        (r#""email":"x""#, [false, true]),
        (r#""email":"x","email_verified":true"#, [true; 2]),
        (r#""email":"x","email_verified":"true""#, [true; 2]),
        (r#""email":"x","xms_edov":1"#, [true; 2]),
        (r#""email":"x","email_verified":false"#, [false; 2]),
        (r#""email":"x","email_verified":null"#, [false; 2]),
        (
            r#""email":"x","email_verified":true,"xms_edov":false"#,
            [false; 2],
        ),
        (r#""phone_number":"x","email_verified":true"#, [false; 2]),
        (
            r#""phone_number":"x","phone_number_verified":true"#,
            [true; 2],
        ),
    ] {
        let caller = format!(r#"jwt:{{"sub":"uma",{claims}}}"#);
        let reads = nodes.each_ref().map(|node| {
            let done = node.dhlrs(&world, &["access", "check", &caller, "//main/x"]);
            done.ok().starts_with("read")
        });
        assert_eq!(reads, expected, "{claims}");
    }
}
