//! A node behind nginx with the shipped configuration, where every caller comes from loopback.

use std::fs;
use std::net::TcpStream;
use std::process::Command;

use dhlrs_broker_testkit::{find_program, free_ports, skip_without};
use dhlrs_process_testkit::until;
use dhlrs_transport_testkit::TlsMaterial;

use super::callers::{TOKEN, private_file, status};
use super::words;
use crate::cluster::member::Member;
use crate::deployments::files::repository_file;
use crate::world::{Done, Running, Server, World};

const CONFIGURATION: &str = "
daemon off; master_process off; pid nginx.pid; lock_file nginx.lock; error_log stderr;
events {}
http {
    access_log off;
    client_body_temp_path body; proxy_temp_path proxy; fastcgi_temp_path fastcgi; uwsgi_temp_path uwsgi; scgi_temp_path scgi;
    include site.conf;
}";

/// Added to the shipped server. `/silent` and `/visible` lead to the listener for links, and `/silent` hides the proxy.
const ADDITIONS: &str = "
    listen PLAIN;
    location /visible { proxy_pass http://LINKS/; }
    location /silent {
        proxy_pass http://LINKS/;
        proxy_set_header Upgrade $http_upgrade;
        proxy_set_header Connection upgrade;
    }
    location /db/ { proxy_pass http://dhlrs/; }";

/// The options that the shipped file recommends.
const RECOMMENDED: &str = "--access keys --http-tokens tokens";

/// nginx with the shipped configuration.
pub(super) struct Nginx {
    process: Running,
    /// The listener without TLS.
    pub(super) address: String,
    tls_port: u16,
}

impl Nginx {
    pub(super) fn start(world: &World, node: &Server, http: &str, server_name: &str) -> Self {
        let [port, tls_port] = free_ports().unwrap();
        let address = format!("127.0.0.1:{port}");
        let additions = ADDITIONS
            .replace("PLAIN", &address)
            .replace("LINKS", node.url.trim_start_matches("ws://"));
        let site = repository_file("packaging/nginx.conf")
            .replace("127.0.0.1:7480", http)
            .replace("db.example.org", server_name)
            .replace(
                "listen 443",
                &format!("{additions} listen 127.0.0.1:{tls_port}"),
            );
        world.file("site.conf", site);
        let tls = TlsMaterial::new();
        world.file("dhlrs-cert.pem", tls.cert);
        world.file("dhlrs-key.pem", tls.key);
        world.file("ca.pem", tls.ca);
        let mut nginx = world.program(find_program("nginx").unwrap().to_str().unwrap());
        nginx.arg("-p").arg(world.path(""));
        nginx.arg("-c").arg(world.file("nginx.conf", CONFIGURATION));
        let nginx = Running::of(nginx.spawn().unwrap());
        until("nginx listens", || {
            [port, tls_port]
                .iter()
                .all(|port| TcpStream::connect(("127.0.0.1", *port)).is_ok())
        });
        Self {
            process: nginx,
            address,
            tls_port,
        }
    }
}

struct Proxied {
    _processes: (Running, Server),
    /// The listener without TLS.
    address: String,
    tls_port: u16,
    world: World,
}

impl Proxied {
    fn start(options: &str) -> Self {
        Self::named("localhost", options)
    }

    fn named(server_name: &str, options: &str) -> Self {
        let world = World::new();
        private_file(&world, "tokens", &format!("{TOKEN} write\n"));
        let mut node = world.serve(&words(&format!("--http 127.0.0.1:0 {options}")));
        let http = node.http_address();
        let nginx = Nginx::start(&world, &node, &http, server_name);
        Self {
            _processes: (nginx.process, node),
            address: nginx.address,
            tls_port: nginx.tls_port,
            world,
        }
    }

    /// Sends a request over TLS, as a page of the site would.
    fn curl(&self, path: &str, options: &str) -> Command {
        let origin = format!("https://localhost:{}", self.tls_port);
        let line = format!(
            "-q -4fsSN --noproxy * --max-time 60 --cacert ca.pem --oauth2-bearer {TOKEN} -H Origin:{origin} {options} {origin}{path}"
        );
        let mut curl = self.world.program("curl");
        curl.args(words(&line));
        curl
    }

    fn admits(&self, identity: &str, route: &str) -> bool {
        let line = format!(
            "set //main/a 1 --identity {identity} --via ws://{}/{route}",
            self.address
        );
        let done = self.world.dhlrs(&words(&line));
        assert!(
            done.code == 0 || done.err.contains("not listed"),
            "{done:?}"
        );
        done.code == 0
    }
}

#[test]
fn with_an_access_file_a_stranger_gets_nothing() {
    if skip_without(&["nginx"]) {
        return;
    }
    for (tokens, with_token) in [("", 401), ("--http-tokens tokens", 200)] {
        let site = Proxied::start(&format!("--access keys {tokens}"));
        for route in ["silent", "visible", "link"] {
            assert!(site.admits("identity", route), "{route}");
            assert!(!site.admits("stranger", route), "{route}");
        }
        for request in [
            "GET /status",
            "GET /metrics",
            "GET /v2/stores",
            "GET /v2/stores/main",
            "WATCH /v2/stores/main",
            "PUT /v2/stores/main/a 2",
        ] {
            let seen = ["", "the-token-of-a-stranger", TOKEN]
                .map(|token| status(&site.address, token, request));
            assert_eq!(seen, [401, 401, with_token], "{request}");
        }
    }
}

#[test]
fn only_a_silent_proxy_of_the_own_user_passes_and_only_without_an_access_file() {
    if skip_without(&["nginx"]) {
        return;
    }
    for (options, expected) in [("--access keys", [false, false]), ("", [true, false])] {
        let site = Proxied::start(options);
        assert_eq!(
            ["silent", "visible"].map(|route| site.admits("stranger", route)),
            expected
        );
    }
}

#[test]
fn a_write_over_a_link_arrives_in_an_open_event_stream() {
    if skip_without(&["nginx", "curl"]) {
        return;
    }
    for prefix in ["", "/db"] {
        let site = Proxied::start(RECOMMENDED);
        let path = format!("{prefix}/v2/stores/main/a");
        let stream = Member::of(&mut site.curl(&path, "-H Accept:text/event-stream"));
        stream.says("data:");
        let set = format!(
            "set //main/a paid --tls-ca ca.pem --via wss://127.0.0.1:{}{prefix}/link",
            site.tls_port
        );
        site.world.dhlrs(&words(&set)).ok();
        stream.says("paid");
    }
}

#[test]
fn uploads_and_headers_may_exceed_the_defaults_of_nginx() {
    if skip_without(&["nginx", "curl"]) {
        return;
    }
    let site = Proxied::start(RECOMMENDED);
    let content = vec![7; 8 << 20];
    site.world.file("sent", &content);
    let path = "/v2/stores/main/film?attachment";
    Done::of(
        site.curl(&format!("{path}&name=film"), "-T sent")
            .spawn()
            .unwrap(),
    )
    .ok();
    let options = format!("-o received -H Padding:{}", "x".repeat(30_000));
    Done::of(site.curl(path, &options).spawn().unwrap()).ok();
    assert!(fs::read(site.world.path("received")).unwrap() == content);
}

#[test]
fn a_node_without_tokens_is_not_exposed() {
    if skip_without(&["nginx"]) {
        return;
    }
    let site = Proxied::named("db.example.org", "");
    // The request has `Host: localhost`.
    assert_eq!(status(&site.address, "", "PUT /v2/stores/main/a 1"), 403);
}
