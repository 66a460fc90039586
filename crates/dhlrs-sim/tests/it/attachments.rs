//! Forwards deliver attached files, and mirrors fetch them.

use dhlrs_bag::{Branch, Edit, Label, Row};
use dhlrs_clock::Time;
use dhlrs_engine::{AccessList, Input};
use dhlrs_sim::{Cluster, Happening, Loss, NodeIndex, WireId};
use dhlrs_store::{BACKLOG_BYTES_MAX, Forward, ForwardMode, Mirroring, OutletOptions};
use dhlrs_wire::access::KeyLine;
use dhlrs_wire::{BacklogAction, BlobRequest, ProblemKind, RefusalKind, Request};

use crate::world::{set, shown};

const PIECE_BYTES: usize = 256 << 10;

/// `shop/p/s`, whose `out` is forwarded to `in` of `archive/p/s`.
struct Sites {
    cluster: Cluster,
    shop: NodeIndex,
    archive: NodeIndex,
    wire: WireId,
}

impl Sites {
    fn new(seed: u64) -> Self {
        let mut cluster = Cluster::new(seed);
        let (shop, archive) = (cluster.add_node("shop/p"), cluster.add_node("archive/p"));
        cluster.add_store(shop, "s", |config| {
            config.logged = true;
            config.forwards.push(Forward {
                pattern: "out.**".parse().unwrap(),
                to: "archive/p/s/in".parse().unwrap(),
            });
        });
        cluster.add_store(archive, "s", |config| config.logged = true);
        let wire = cluster.connect(shop, archive);
        cluster.run_for(500);
        Self {
            cluster,
            shop,
            archive,
            wire,
        }
    }

    /// Restarts the shop with the options of a node, which repairs gaps.
    fn enable_repairs(&mut self) {
        self.cluster.crash(self.shop, Loss::Process);
        self.cluster.restart(self.shop);
        let engine = self.cluster.engine_mut(self.shop).unwrap();
        let store = engine.store_mut(&"s".parse().unwrap()).unwrap();
        store.configure_outlets(OutletOptions {
            backlog_bytes_max: BACKLOG_BYTES_MAX,
            modes: vec![ForwardMode::Plain],
            records: vec![None],
            starting_now: Vec::new(),
            paused: 0,
            spares_unknown: false,
            topics: Vec::new(),
            spool: None,
            spooled: Vec::new(),
            room_bytes: None,
        });
        self.cluster.run_for(10_000);
    }

    fn attach(&mut self, label: &str, bytes: &[u8]) {
        self.cluster
            .attach(self.shop, "s", &format!("out.{label}"), bytes);
    }

    fn archived(&self, label: &str) -> Option<Vec<u8>> {
        self.cluster
            .file_at(self.archive, "s", &format!("in.{label}"))
    }

    /// Writes a later record, and waits for it at the archive.
    #[track_caller]
    fn drain(&mut self) {
        let (archive, mark) = (self.archive, self.cluster.now_ms().cast_signed());
        self.cluster
            .write(self.shop, "shop/p/s", vec![set("out.mark", mark)], 5_000);
        assert!(
            self.cluster
                .run_until(600_000, |cluster| shown(cluster, archive, "s", "in.mark")
                    == Some(mark))
        );
    }

    fn has_gap(&mut self) -> bool {
        self.cluster.run_for(100);
        let store = self
            .cluster
            .engine_mut(self.shop)
            .unwrap()
            .store_mut(&"s".parse().unwrap());
        let problems = store.unwrap().problems(Time::default());
        problems
            .iter()
            .any(|problem| problem.kind == ProblemKind::ForwardGap)
    }

    fn ask(
        &mut self,
        from: NodeIndex,
        at: NodeIndex,
        store: &str,
        request: Request,
    ) -> Result<(), RefusalKind> {
        let call = self
            .cluster
            .request(from, &self.cluster.name(at), Some(store), request, 5_000);
        assert!(
            self.cluster
                .run_until(10_000, |cluster| cluster.answer(call).is_some())
        );
        self.cluster
            .answer(call)
            .unwrap()
            .as_ref()
            .map(drop)
            .map_err(|refusal| refusal.kind())
    }

    fn prune(&mut self, node: NodeIndex) {
        self.ask(node, node, "s", Request::PruneBlobs { dry_run: false })
            .unwrap();
    }

    /// Gives the shop's key this right at the archive.
    fn limit_shop(&mut self, right: &str) {
        let line: KeyLine = format!("{} {right}", self.cluster.key(self.shop).unwrap())
            .parse()
            .unwrap();
        self.cluster
            .local(self.archive, Input::Access(AccessList::new([&line])));
        self.cluster.run_for(10_000);
    }

    /// Reads a file of one piece through a node.
    fn fetch(&mut self, node: NodeIndex, store: &str, bytes: &[u8]) -> Result<(), RefusalKind> {
        let id = id_of(bytes);
        let read = self.ask(
            node,
            node,
            store,
            Request::Blob(Box::new(BlobRequest::Piece {
                id,
                index: 0,
                fetch: true,
            })),
        );
        self.cluster.run_for(10);
        read
    }
}

fn id_of(bytes: &[u8]) -> dhlrs_blob::BlobId {
    dhlrs_blob::BlobId {
        hash: blake3::hash(bytes).to_string().parse().unwrap(),
        size_bytes: bytes.len() as u64,
    }
}

fn content(bytes: usize) -> Vec<u8> {
    (0..bytes).map(|at| (at / 1_009) as u8).collect()
}

#[test]
fn a_record_is_never_at_the_target_without_its_file_whichever_end_dies() {
    let files = [
        content(0),
        content(9),
        content(PIECE_BYTES),
        content(2 * PIECE_BYTES + 1),
    ];
    for step in 0..24 {
        let mut sites = Sites::new(2 * step);
        for (number, bytes) in files.iter().enumerate() {
            sites.attach(&format!("f{number}"), bytes);
        }
        sites.cluster.run_for(20 + 7 * step);
        let victim = [sites.shop, sites.archive][step as usize % 2];
        sites.cluster.crash(victim, Loss::Torn);
        sites.cluster.restart(victim);
        sites.cluster.run_for(20);
        for (number, bytes) in files.iter().enumerate() {
            let (archive, path) = (sites.archive, format!("in.f{number}").parse().unwrap());
            assert!(sites.cluster.run_until(600_000, |cluster| {
                cluster
                    .published(archive, "s")
                    .unwrap()
                    .node(&path)
                    .is_some()
            }));
            assert!(
                sites.archived(&format!("f{number}")).as_ref() == Some(bytes),
                "{step}: {number}"
            );
        }
        assert!(!sites.has_gap());
    }
}

#[test]
fn a_file_in_the_backlog_outlives_its_record_a_restart_and_a_pruning() {
    let mut sites = Sites::new(0);
    sites.cluster.cut(sites.wire);
    for bytes in [b"draft", b"final"] {
        sites.attach("invoice", bytes);
    }
    sites.cluster.write(
        sites.shop,
        "shop/p/s",
        vec![
            Edit::Remove {
                path: "out.invoice".parse().unwrap(),
            }
            .into(),
        ],
        5_000,
    );
    sites.cluster.run_for(100);
    sites.cluster.crash(sites.shop, Loss::Process);
    sites.cluster.restart(sites.shop);
    sites.cluster.run_for(100);
    sites.prune(sites.shop);
    sites.cluster.heal(sites.wire);
    sites.drain();
    for bytes in [b"draft", b"final"] {
        assert_eq!(sites.fetch(sites.archive, "s", bytes), Ok(()));
    }
    assert!(!sites.has_gap());
    for node in [sites.shop, sites.archive] {
        sites.prune(node);
        assert_eq!(sites.fetch(node, "s", b"final"), Err(RefusalKind::NoBlob));
    }
}

#[test]
fn the_target_does_not_prune_a_file_whose_record_waits_for_a_larger_file() {
    let mut sites = Sites::new(0);
    sites.attach("large", &content(8 * PIECE_BYTES));
    sites.attach("small", b"small");
    sites.cluster.run_for(30);
    while sites.archived("large").is_none() {
        sites.prune(sites.archive);
    }
    sites.drain();
    assert_eq!(sites.archived("small").unwrap(), b"small");
}

#[test]
fn a_file_that_the_source_lacks_opens_a_gap_and_blocks_no_record() {
    let mut sites = Sites::new(0);
    let attributes = sites.cluster.put_file(sites.shop, "other", b"lost");
    sites.cluster.write(
        sites.shop,
        "shop/p/s",
        vec![
            Edit::SetAttributes {
                path: "out.lost".parse().unwrap(),
                attributes,
            }
            .into(),
        ],
        5_000,
    );
    sites.attach("later", b"later");
    sites.drain();
    assert_eq!(
        (sites.archived("lost"), sites.archived("later")),
        (None, Some(b"later".to_vec()))
    );
    assert!(
        sites
            .cluster
            .published(sites.archive, "s")
            .unwrap()
            .node(&"in.lost".parse().unwrap())
            .is_some()
    );
    assert!(sites.has_gap());
}

#[test]
fn a_key_with_a_scope_attaches_a_file_of_another_scope_only_if_it_has_the_bytes() {
    let mut sites = Sites::new(0);
    sites.limit_shop("write s/in");
    let (shop, archive) = (sites.shop, sites.archive);
    for secret in [content(5), content(PIECE_BYTES + 5)] {
        sites.cluster.attach(archive, "s", "private", &secret);
        let attributes = sites.cluster.put_file(shop, "other", &secret);
        let name = Edit::SetAttributes {
            path: "in.stolen".parse().unwrap(),
            attributes,
        };
        // Anyone who knows the hash of a small file can offer it.
        let id = id_of(&secret);
        let outline = dhlrs_blob::Outline::new(5, vec![*id.hash.as_bytes()]).unwrap();
        let file = |path: &str, request| Request::File {
            path: path.parse().unwrap(),
            request: Box::new(request),
        };
        sites
            .ask(
                shop,
                archive,
                "s",
                file("in.stolen", BlobRequest::Offer(outline)),
            )
            .unwrap();
        let call = sites
            .cluster
            .write(shop, "archive/p/s", vec![name.into()], 5_000);
        sites.cluster.run_for(1_000);
        assert_eq!(
            sites
                .cluster
                .answer(call)
                .unwrap()
                .as_ref()
                .unwrap_err()
                .kind(),
            RefusalKind::NoBlob
        );
        for (path, refusal) in [
            ("in.stolen", RefusalKind::NoBlob),
            ("private", RefusalKind::Denied),
        ] {
            let read = file(
                path,
                BlobRequest::Piece {
                    id,
                    index: 0,
                    fetch: true,
                },
            );
            assert_eq!(sites.ask(shop, archive, "s", read), Err(refusal));
        }
        sites.attach("own", &secret);
        sites.drain();
        assert!(sites.archived("own") == Some(secret));
    }
    assert!(!sites.has_gap());
}

#[test]
fn a_key_with_a_scope_cannot_name_a_file_of_another_scope_through_a_relay() {
    let mut sites = Sites::new(0);
    let far = sites.cluster.add_node("far/p");
    sites.cluster.add_store(far, "s", |_| {});
    sites.cluster.connect(sites.archive, far);
    let line = |node, right| {
        format!("{} {right}", sites.cluster.key(node).unwrap())
            .parse()
            .unwrap()
    };
    let lines: [KeyLine; 2] = [line(sites.shop, "write nodes s/in"), line(far, "admin")];
    sites
        .cluster
        .local(sites.archive, Input::Access(AccessList::new(&lines)));
    sites.cluster.attach(far, "s", "private", b"secret");
    sites.cluster.run_for(10_000);
    sites.cluster.attach(far, "s", "in.logo", b"public");
    for (bytes, refusal) in [(b"secret", Some(RefusalKind::NoBlob)), (b"public", None)] {
        let attributes = sites.cluster.put_file(sites.shop, "s", bytes);
        let name = Edit::SetAttributes {
            path: "in.file".parse().unwrap(),
            attributes,
        };
        let call = sites
            .cluster
            .write(sites.shop, "far/p/s", vec![name.into()], 5_000);
        sites.cluster.run_for(1_000);
        let answer = sites.cluster.answer(call).unwrap().as_ref();
        assert_eq!(answer.err().map(dhlrs_wire::Refusal::kind), refusal);
    }
}

#[test]
fn a_key_with_a_scope_cannot_name_a_file_that_is_not_pruned_yet_or_not_uploaded_yet() {
    let mut sites = Sites::new(0);
    sites.limit_shop("write s/in");
    let (shop, archive) = (sites.shop, sites.archive);
    sites.cluster.attach(archive, "s", "private", b"removed");
    let path = "private".parse().unwrap();
    sites.cluster.write(
        archive,
        "archive/p/s",
        vec![Edit::Remove { path }.into()],
        5_000,
    );
    sites.cluster.run_for(1_000);
    for bytes in [&b"removed"[..], b"future"] {
        let attributes = sites.cluster.put_file(shop, "other", bytes);
        let path = "in.named".parse().unwrap();
        let edits = vec![Edit::SetAttributes { path, attributes }.into()];
        let call = sites.cluster.write(shop, "archive/p/s", edits, 5_000);
        sites.cluster.run_for(1_000);
        let answer = sites.cluster.answer(call).unwrap().as_ref();
        assert_eq!(answer.unwrap_err().kind(), RefusalKind::NoBlob);
    }
}

#[test]
fn a_record_of_a_key_with_a_scope_arrives_without_a_skipped_file_and_a_repair_brings_the_file() {
    let mut sites = Sites::new(0);
    sites.enable_repairs();
    sites.limit_shop("write s/in");
    let (shop, archive) = (sites.shop, sites.archive);
    sites.cluster.attach(archive, "s", "other_site", b"logo");
    sites.attach("replaced", b"earlier");
    sites.cluster.run_for(1_000);
    // The shop has neither file, but the archive has one of them in the shop's scope.
    sites.cluster.attach(archive, "s", "in.kept", b"kept");
    let logo = sites.cluster.put_file(shop, "other", b"logo");
    let kept = sites.cluster.put_file(shop, "other", b"kept");
    let own = sites.cluster.put_file(shop, "s", b"own");
    let mut edits = vec![set("out.neighbour", 7)];
    let files = [
        ("new", &logo),
        ("replaced", &logo),
        ("kept", &kept),
        ("own", &own),
    ];
    for (label, attributes) in files {
        let path = format!("out.{label}").parse().unwrap();
        let attributes = attributes.clone();
        edits.push(Edit::SetAttributes { path, attributes }.into());
    }
    let call = sites.cluster.write(shop, "shop/p/s", edits, 5_000);
    sites.drain();
    sites.cluster.answer(call).unwrap().as_ref().unwrap();
    for happening in sites.cluster.take_happenings() {
        if let Happening::Warning(_, warning) = happening {
            assert!(!warning.contains("refused"), "{warning}");
        }
    }
    assert_eq!(shown(&sites.cluster, archive, "s", "in.neighbour"), Some(7));
    assert_eq!(sites.archived("own").unwrap(), b"own");
    assert_eq!(sites.archived("kept").unwrap(), b"kept");
    assert!(sites.has_gap());

    let repair = |sites: &mut Sites| {
        let action = BacklogAction::Repair;
        sites
            .ask(
                shop,
                shop,
                "s",
                Request::Backlogs {
                    action,
                    target: None,
                },
            )
            .unwrap();
        sites.cluster.run_for(30_000);
    };
    for _ in 0..2 {
        for label in ["new", "replaced"] {
            let tree = sites.cluster.published(archive, "s").unwrap();
            let node = tree
                .stored_node(&format!("in.{label}").parse().unwrap())
                .unwrap();
            assert_eq!(node.attribute("size"), Some(&4.into()), "{label}");
            assert_eq!(node.attribute("blob"), None, "{label}");
        }
        repair(&mut sites);
        assert!(sites.has_gap());
    }
    assert_eq!(sites.archived("kept").unwrap(), b"kept");

    for bytes in [b"logo", b"kept"] {
        sites.cluster.put_file(shop, "s", bytes);
    }
    repair(&mut sites);
    assert!(!sites.has_gap());
    for label in ["new", "replaced"] {
        assert_eq!(sites.archived(label).unwrap(), b"logo");
    }
}

#[test]
fn a_bag_of_a_key_with_a_scope_arrives_without_a_skipped_file() {
    let mut sites = Sites::new(0);
    sites.limit_shop("write s/in");
    let row = Row {
        attributes: sites.cluster.put_file(sites.shop, "other", b"lost"),
        ..Row::bag(0, Label::new("bag").unwrap())
    };
    let branch = Branch::from_rows([row, Row::value(1, Label::new("field").unwrap(), 7)]).unwrap();
    let path = "out".parse().unwrap();
    sites.cluster.write(
        sites.shop,
        "shop/p/s",
        vec![Edit::Merge { path, branch }.into()],
        5_000,
    );
    sites.drain();
    let tree = sites.cluster.published(sites.archive, "s").unwrap();
    let bag = tree.stored_node(&"in.bag".parse().unwrap()).unwrap();
    assert_eq!(bag.attribute("blob"), None);
    assert_eq!(
        shown(&sites.cluster, sites.archive, "s", "in.bag.field"),
        Some(7)
    );
    assert!(sites.has_gap());
}

#[test]
fn a_mirror_of_a_mirror_fetches_a_file_of_its_path_when_it_is_read_and_keeps_it() {
    let mut sites = Sites::new(0);
    let (shop, archive) = (sites.shop, sites.archive);
    sites.limit_shop("read s/public");
    for (store, source) in [
        ("near", "archive/p/s/public"),
        ("far", "shop/p/near/public"),
    ] {
        sites.cluster.add_mirror(
            shop,
            store,
            Mirroring::of(&source.parse().unwrap()),
            |config| config.logged = true,
        );
    }
    sites.cluster.attach(archive, "s", "public.logo", b"logo");
    sites.cluster.attach(archive, "s", "private", b"secret");
    sites.cluster.run_for(5_000);
    assert_eq!(sites.cluster.file_at(shop, "far", "public.logo"), None);
    assert_eq!(
        sites.fetch(shop, "far", b"secret"),
        Err(RefusalKind::NoBlob)
    );
    assert_eq!(sites.fetch(shop, "far", b"logo"), Ok(()));
    sites.cluster.crash(archive, Loss::Process);
    assert_eq!(sites.fetch(shop, "far", b"logo"), Ok(()));
    assert_eq!(
        sites.cluster.file_at(shop, "far", "public.logo").unwrap(),
        b"logo"
    );
}
