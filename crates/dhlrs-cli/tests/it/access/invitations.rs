//! `invite` and `serve --join`.

use std::time::{Duration, Instant};
use std::{fs, thread};

use dhlrs_process_testkit::until;

use super::{Office, words};
use crate::cluster::hosts::{HUB, Network};
use crate::cluster::member::Member;
use crate::desk::says;
use crate::world::{Running, Server};

impl Office {
    pub(super) fn invite(&self, line: &str) -> String {
        self.run(&format!("invite {line}")).ok().trim().to_owned()
    }

    pub(super) fn join(&self, dir: &str, invitation: &str) -> Server {
        self.world.serve(&["--data", dir, "--join", invitation])
    }

    #[track_caller]
    pub(super) fn refuses(&self, dir: &str, invitation: &str, why: &str) {
        let done = self.world.dhlrs(&[
            "serve",
            "--listen",
            "ws://127.0.0.1:0",
            "--data",
            dir,
            "--join",
            invitation,
        ]);
        says(&done, 3, &[why]);
        assert!(!done.err.contains(invitation), "{done:?}");
    }
}

#[test]
fn shops_on_other_hosts_join_work_offline_and_are_shut_out() {
    let Some(network) = Network::new() else {
        return;
    };
    let run = |host, line: &str| network.run(host, &format!("DHLRS_SECRET= dhlrs {line}"));
    let serve = |host, line: &str| {
        let node = Member::of(&mut network.command(host, &format!("exec dhlrs serve {line}")));
        node.ready();
        node
    };
    run(HUB, "key --identity root").ok();
    let _office = serve(
        HUB,
        "--name office/main --data office --access keys --root-key root --store prices=replicated --listen ws://127.0.0.1:7411 --listen ws://0.0.0.0:7412",
    );
    says(
        &run(HUB, "status --via ws://127.0.0.1:7412 --identity stranger"),
        3,
        &["dhlrs access add"],
    );
    run(HUB, "set //prices/tea 4").ok();
    let [_first, offline, stolen] = [0, 1, 2].map(|shop| {
        run(HUB, &format!("store add sales-{shop}=replicated")).ok();
        let invitation = run(
            HUB,
            &format!("invite shop{shop} --read prices --write sales-{shop}"),
        )
        .ok();
        let node = serve(shop, &format!("--data {shop} --join {}", invitation.trim()));
        run(shop, "wait //prices/tea 4 --timeout 60s").ok();
        node
    });
    says(&run(0, "set //prices/tea 1"), 3, &["may only read"]);
    says(
        &run(0, "get office/main/sales-1"),
        3,
        &["may not read sales-1"],
    );
    run(0, "get shop1/main/sales-1").fails(4);
    assert!(!run(0, "ls").ok().contains("sales-1"));

    run(1, "sync //sales-1").ok();
    drop(offline);
    network.run(HUB, "ip link set dev port1 down").ok();
    let _again = serve(1, "--data 1");
    run(1, "set //sales-1/tea 2").ok();
    network.run(HUB, "ip link set dev port1 up").ok();
    run(HUB, "wait //sales-1/tea 2 --timeout 60s").ok();

    run(HUB, "access rm shop2").ok();
    assert!(!run(HUB, "status").ok().contains("shop2"));
    stolen.says("the rights of the key were withdrawn");
    assert!(run(HUB, "control show //sales-2").ok().contains("revoked"));
    run(
        2,
        "status --identity 2/identity --via ws://10.77.0.254:7412",
    )
    .fails(3);
}

#[test]
fn a_used_an_expired_and_a_damaged_invitation_each_say_so() {
    let office = Office::new();
    office.run("invite shop").fails(2);
    says(&office.run("invite shop --read pricse"), 3, &["store add"]);
    let (brief, invitation) = (
        office.invite("late --read prices --expires 1ms"),
        office.invite("shop --read prices"),
    );
    office.refuses("a", &invitation[..invitation.len() - 4], "damaged");
    assert_eq!(office.join("a", &invitation).name, "shop/main");
    office.refuses("b", &invitation, "used by another key");
    office.refuses(
        "a",
        &office.invite("second --write prices"),
        "needs a new key",
    );
    until("it has expired", || {
        !office.run("access list").ok().contains("late")
    });
    office.refuses("b", &brief, "has expired");

    fs::remove_file(office.world.path("a/joined")).unwrap();
    office.join("a", &invitation);
    office.run("access rm shop").ok();
    fs::remove_file(office.world.path("a/joined")).unwrap();
    office.refuses("a", &invitation, "withdrawn");
}

#[test]
fn a_repetition_heals_a_kill_of_either_side() {
    const KILLS: u32 = 16;
    let mut office = Office::new();
    let (invitation, began) = (office.invite("first --write prices"), Instant::now());
    office.join("first", &invitation);
    let step = began.elapsed().min(Duration::from_secs(1)) / KILLS;
    for number in 0..KILLS {
        let name = format!("shop{number}");
        let invitation = office.invite(&format!("{name} --write prices"));
        let line = format!("serve --listen ws://127.0.0.1:0 --data {name} --join {invitation}");
        let joining = Running::of(office.world.command(&words(&line)).spawn().unwrap());
        thread::sleep(step * number);
        if number % 2 == 0 {
            office = office.crashed();
        }
        drop(joining);
        let shop = office.join(&name, &invitation);
        until("the grant is there", || {
            office.at(&shop, &format!("set //prices/{name} 1")).code == 0
        });
        office
            .run(&format!("wait //prices/{name} --timeout 60s"))
            .ok();
    }
    assert!(!office.file().contains("invited"));
}

#[test]
fn an_invited_node_follows_its_rights_without_a_restart() {
    let office = Office::new();
    let shop = office.join("shop", &office.invite("shop --read prices"));
    assert!(!office.run("control show //prices").ok().contains(&shop.key));
    office.run("store add offers=replicated").ok();
    office.run("access add shop write offers").ok();
    office.world.file("photo", "pixels");
    until("the shop writes", || {
        office.at(&shop, "attach //offers/a photo").code == 0
    });
    until("the file arrives", || {
        office.run("fetch //offers/a -").out == "pixels"
    });
    assert_eq!(office.run("access rm shop offers").ok(), "");
    until("the shop refuses", || {
        office.at(&shop, "set //offers/b 1").code == 3
    });
    office.run("access add shop write offers").ok();
    until("the shop writes again", || {
        office.at(&shop, "set //offers/c 1").code == 0 && office.run("get //offers/c").code == 0
    });
}

#[test]
fn a_terminal_gets_the_qr_code() {
    let office = Office::new();
    let shown = office
        .world
        .on_terminal(&office.node.words(&words("invite shop --read prices")));
    assert_eq!(shown.matches("█▀▀▀▀▀█").count().min(3), 3, "{shown}");
    assert!(shown.lines().last().unwrap().starts_with("dhlrs1-"));
}

#[test]
fn a_revoked_key_does_not_use_up_an_invitation() {
    let office = Office::new();
    office.join("found", &office.invite("shop --write prices"));
    office.run("access rm shop").ok();
    let invitation = office.invite("shop --write prices");
    // If the directory still had its replica, the node would generate a new key.
    fs::remove_dir_all(office.world.path("found/stores/prices")).unwrap();
    office.refuses("found", &invitation, "revoked permanently");
    let shop = office.world.serve(&[
        "--data",
        "new",
        "--access",
        "its-keys",
        "--join",
        &invitation,
    ]);
    assert!(
        shop.terminate()
            .err
            .contains(&format!("dhlrs access add {}", office.node.key))
    );
}
