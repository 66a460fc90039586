//! `--require-auth`, the lines of tokens, and the commands that explain who gets in.

use dhlrs_process_testkit::until;

use super::callers::{TOKEN, jwt_file, private_file, status};
use super::{Office, words};
use crate::cluster::member::Site;
use crate::desk::says;
use crate::status::problems;
use crate::world::{Done, Server, World};

fn run(world: &World, node: &Server, line: &str) -> Done {
    world.dhlrs(&words(&format!("{line} --via {}", node.url)))
}

#[track_caller]
fn is_unlisted(done: &Done) {
    assert!(
        done.code != 0 && done.err.contains("not listed"),
        "{done:?}"
    );
}

#[test]
fn a_removed_key_stays_out_until_it_is_added_again() {
    let office = Office::new();
    let add = format!("access add {}=ida read main", office.key("ida"));
    office.run(&add).ok();
    office.run("access rm ida").ok();
    is_unlisted(&office.run("status --identity ida"));
    let office = office.crashed();
    is_unlisted(&office.run("status --identity ida"));
    let check = format!("access check {} //main", office.key("ida"));
    assert!(office.run(&check).ok().starts_with("none: "));
    office.run(&add).ok();
    office.run("status --identity ida").ok();
}

#[test]
fn only_a_missing_file_gets_a_first_admin() {
    let world = World::new();
    world.file("node.toml", "access = 'keys'\ndata = 'data'");
    let start = || world.serve(&["--config", "node.toml"]);
    let key = world.dhlrs(&["key"]).ok();
    assert_eq!(
        run(&world, &start(), "access list").ok(),
        format!("{} admin\n", key.trim())
    );
    world.file("keys", "");
    let node = start();
    assert_eq!(run(&world, &node, "access list").ok(), "");
    run(&world, &node, "access list --identity data/identity").ok();
}

#[test]
fn a_start_needs_no_writable_home() {
    let world = World::new();
    let mut command = world.command(&words(
        "serve --require-auth --access keys --data data --listen ws://127.0.0.1:0",
    ));
    // Unlike a file mode, a file in place of the directory blocks root too.
    command
        .env_remove("DHLRS_IDENTITY")
        .env("HOME", world.file("home", ""));
    let node = world.serve_by(&mut command);
    assert_eq!(
        run(&world, &node, "access list --identity data/identity").ok(),
        ""
    );
    assert!(node.terminate().err.contains("add a first admin"));
}

#[test]
fn a_key_waits_for_a_member_that_has_no_rights_yet() {
    let site = Site::new();
    let start = || {
        let mut command = site.serve(&words("--size 2 --require-auth --access keys"));
        command.env("DHLRS_SECRET", "s".repeat(32));
        site.spawn(command)
    };
    let first = start();
    first.says("start 1 more");
    let kim = site.world.dhlrs(&words("key --identity kim")).ok();
    let wait = |timeout| {
        [
            "wait",
            "shop/any/shop",
            "--identity",
            "kim",
            "--timeout",
            timeout,
        ]
        .map(str::to_owned)
    };
    let waiting = |timeout| {
        site.world
            .command(&wait(timeout))
            .env("DHLRS_URL", site.url(0))
            .spawn()
            .unwrap()
    };
    let patient = waiting("60s");
    until("the reason is given", || {
        Done::of(waiting("500ms"))
            .err
            .contains("has not caught up with the rights")
    });
    site.world
        .file("keys", format!("{} read shop\n", kim.trim()));
    let _second = start();
    Done::of(patient).ok();
}

#[test]
fn require_auth_refuses_options_that_admit_all() {
    let site = Site::new();
    let cluster = format!("--cluster shop --peer {}", site.peers()[0]);
    for (options, said) in [
        ("--allow any", "cannot be combined with"),
        (&cluster, "DHLRS_SECRET"),
    ] {
        let line = format!("serve --require-auth --listen {} {options}", site.url(0));
        says(&site.world.dhlrs(&words(&line)), 2, &[said]);
    }
}

#[test]
fn with_require_auth_a_cluster_admits_only_its_secret() {
    let site = Site::new();
    let secret = [("DHLRS_SECRET", "0123456789abcdef0123456789abcdef")];
    let members = [(); 2].map(|()| {
        let mut serve = site.serve(&["--require-auth", "--size", "2"]);
        serve.envs(secret);
        site.spawn(serve)
    });
    let url = members[1].ready().1;
    let mut set = site.world.command(&["set", "//shop/a", "1", "--via", &url]);
    set.env("DHLRS_IDENTITY", "stranger");
    is_unlisted(&Done::of(set.spawn().unwrap()));
    set.args(["--timeout", "60s"])
        .env_remove("DHLRS_IDENTITY")
        .envs(secret);
    Done::of(set.spawn().unwrap()).ok();
    set.env("DHLRS_SECRET", "f".repeat(32));
    let wrong = Done::of(set.spawn().unwrap());
    assert_ne!(wrong.code, 0);
    assert!(wrong.err.contains("from $DHLRS_SECRET"), "{wrong:?}");
}

#[test]
fn with_require_auth_a_dialled_url_gives_no_right() {
    let world = World::new();
    let hub = world.serve(&["--name", "hub/main"]);
    let key = world.dhlrs(&["key"]).ok();
    let pump = world.serve(&words(&format!(
        "--require-auth --allow {key} --connect {}",
        hub.url
    )));
    until("the link is refused", || {
        run(&world, &pump, "status").ok().contains("not listed")
    });
}

#[test]
fn the_start_and_the_status_name_callers_without_a_line() {
    let world = World::new();
    let key = world.dhlrs(&words("key --identity pump")).ok();
    let node = world.serve(&words(&format!(
        "--access keys --http 127.0.0.1:0 --allow {key}"
    )));
    let status = run(&world, &node, "status").ok();
    for text in [status, node.terminate().err] {
        assert!(
            text.contains(&format!("--allow {}, to read and write", key.trim())),
            "{text}"
        );
        assert!(
            !text.contains("own user") && !text.contains("HTTP caller"),
            "{text}"
        );
    }
}

#[test]
fn check_names_the_right_and_its_line() {
    let world = World::new();
    let [ida, pump] = ["ida", "pump"].map(|file| world.dhlrs(&["key", "--identity", file]).ok());
    world.file("keys", format!("{}=ida write main/a\n", ida.trim()));
    private_file(
        &world,
        "tokens",
        &format!("{TOKEN} read main\n{TOKEN} name=till write main/a\n{TOKEN}2 write\n"),
    );
    world.file("a.rules", r#"fact A(x) at "main/a.*""#);
    jwt_file(&world, "write main/{sub}\nread main/{teams}\n");
    let node = world.serve(&words(&format!(
        "--store main --store alarms=rules:a.rules \
         --access keys --allow {}=pump/main --http 127.0.0.1:0 --http-tokens tokens --http-jwt jwt",
        pump.trim()
    )));
    for (question, answer) in [
        ("ida //main/a.x", "write: key ida/main has `write main/a`"),
        ("ida //main", "none: key ida/main has only `write main/a`"),
        ("till //main/a", "write: token till has `write main/a`"),
        ("till //main/b", "read: token till has `read main`"),
        (
            "unnamed //alarms",
            "read: token unnamed has `write`, and a write to a rule store",
        ),
        ("jwt:ole //main/ole", "write: jwt ole has `write main/ole`"),
        (
            r#"jwt:{"sub":"ole","teams":["b"]} //main/b"#,
            "read: jwt ole",
        ),
        ("pump //main", "write: --allow"),
    ] {
        let said = run(&world, &node, &format!("access check {question}")).ok();
        assert!(said.starts_with(answer), "{question}: {said}");
    }
    let plain = world.serve(&["--name", "plain/main", "--connect", &node.url]);
    for (name, answer) in [
        ("loopback", "admin: the node's own user at ws://"),
        ("dialled", "may only sync"),
    ] {
        let said = run(&world, &plain, &format!("access check {name} //main")).ok();
        assert!(said.contains(answer), "{said}");
    }
    run(&world, &node, "access check anonymous //main").fails(1);
    run(&world, &node, "access check till //main --identity ida").fails(3);
}

#[test]
fn a_second_right_in_the_line_of_a_token_is_refused() {
    let world = World::new();
    let options = "--listen ws://127.0.0.1:0 --store main --store admin --http 127.0.0.1:0 --http-tokens tokens";
    private_file(&world, "tokens", &format!("{TOKEN} write main/a admin\n"));
    says(
        &world.dhlrs(&words(&format!("serve {options}"))),
        2,
        &["line 1", "one right"],
    );
    private_file(&world, "tokens", &format!("{TOKEN} write main/a admin/\n"));
    let mut node = world.serve(&words(options));
    let address = node.http_address();
    assert_eq!(status(&address, TOKEN, "PUT /v2/stores/admin/a 1"), 200);
    private_file(
        &world,
        "draft",
        &format!("{TOKEN} write admin/ read main\n"),
    );
    std::fs::rename(world.path("draft"), world.path("tokens")).unwrap();
    until("the file is refused", || {
        problems(&world, &node) == ["file_refused"]
    });
    assert_eq!(status(&address, TOKEN, "PUT /v2/stores/main/b 1"), 403);
}

#[test]
fn only_a_first_install_of_the_package_gets_an_access_file() {
    let world = World::new();
    world.file(
        "postinst",
        include_str!("../../../../../packaging/debian/postinst"),
    );
    let configure = |former: &str| {
        // The functions keep the script from the users and services of this machine.
        let line = format!(
            "getent() {{ :; }}; systemctl() {{ false; }}; DPKG_ROOT=.; set -- configure {former}; . ./postinst"
        );
        Done::of(world.shell(&line).spawn().unwrap()).ok()
    };
    configure("0.1.1");
    assert!(!world.path("etc").exists());
    assert!(configure("").contains("dhlrs access add"));
    let line = ". etc/default/dhlrs; exec dhlrs serve --listen ws://127.0.0.1:0 $DHLRS_OPTIONS";
    let node = world.serve_by(&mut world.shell(line));
    run(&world, &node, "access list").ok();
    is_unlisted(&run(&world, &node, "status --identity stranger"));

    let options = world.path("etc/default/dhlrs");
    std::fs::remove_file(&options).unwrap();
    std::fs::create_dir(world.path("etc/dhlrs")).unwrap();
    world.file("etc/dhlrs/node.toml", "access = \"staff\"\n");
    configure("");
    let options = std::fs::read_to_string(options).unwrap();
    assert!(options.ends_with("=\"\"\n"), "{options}");
}

/// A node with the key and the token `ole`, and with JWTs.
fn with_all_callers(world: &World) -> Server {
    private_file(world, "tokens", &format!("{TOKEN} name=ole write main/a\n"));
    jwt_file(world, "write main/{sub}\n");
    let node = world.serve(&words(
        "--require-auth --access keys --http 127.0.0.1:0 --http-tokens tokens --http-jwt jwt",
    ));
    let key = world.dhlrs(&["key", "--identity", "ole"]).ok();
    let add = format!("access add {}=ole write main/a main/b main/c", key.trim());
    run(world, &node, &add).ok();
    node
}

#[test]
fn a_removal_names_the_rights_that_it_cannot_end() {
    let world = World::new();
    let node = with_all_callers(&world);
    let remove = |rest| run(&world, &node, &format!("access rm {rest}"));
    remove("ole main/b --revoke").ok();
    says(&remove("ole main/a"), 1, &["token ole keeps"]);
    for rest in ["ole", "ole --revoke"] {
        says(&remove(rest), 1, &["token ole keeps", "--http-tokens"]);
        is_unlisted(&run(&world, &node, "status --identity ole"));
    }
    says(&remove("jwt:ida"), 1, &["JWT", "at the identity provider"]);
}

#[test]
fn check_says_why_a_name_has_no_principal() {
    let world = World::new();
    let node = with_all_callers(&world);
    let key = world.dhlrs(&["key", "--identity", "pia"]).ok();
    run(
        &world,
        &node,
        &format!("access add {}=pia read", key.trim()),
    )
    .ok();
    run(&world, &node, "access rm pia").ok();
    for (name, why) in [
        ("jwt:{sub}", "not valid JSON"),
        ("jwt:{}", "the claim `sub`"),
        ("anonymous", "for a token"),
        ("loopback", "--require-auth"),
        ("pia", "was removed"),
        ("nobody", "name=NAME"),
    ] {
        says(
            &run(&world, &node, &format!("access check {name} //main")),
            1,
            &[why],
        );
    }
}

#[test]
fn a_claim_in_the_place_of_a_key_gets_a_note() {
    let office = Office::new();
    let add = format!("access add {} read main/{{team}}.plan", office.key("ida"));
    assert!(office.run(&add).err.contains("no JWT claims"));
}
