//! Files as Windows, spreadsheets and people save them give the same result.

use crate::files::{Files, utf16};
use crate::world::{World, text};

/// Returns the forms in which editors save a text.
fn saved(text: &str) -> [Vec<u8>; 6] {
    let windows = text.replace('\n', "\r\n");
    [
        text.trim_end().into(),
        text.replace('\n', "\r").into(),
        format!("\u{feff}{windows}\r\n").into(),
        utf16(&windows, u16::to_le_bytes),
        utf16(text, u16::to_be_bytes),
        windows.into(),
    ]
}

#[test]
fn each_format_is_imported_however_it_was_saved() {
    let files = Files::new();
    let (object, list) = (
        r#"{"town":"São João","id":"a"}"#,
        r#"[{"town":"São João","n":7},{"town":"Oslo","n":8}]"#,
    );
    for (name, sample, wanted) in [
        (
            "a.json",
            "{\n\"town\": \"São João\",\n\"id\": \"a\"\n}\n",
            object,
        ),
        ("a.yaml", "# site\ntown: São João\nid: a\n", object),
        (
            "a.toml",
            "# site\ntown = \"São João\"\nid = \"a\"\n",
            object,
        ),
        (
            "a.xml",
            "<a>\n<town>São João</town>\n<id>a</id>\n</a>\n",
            object,
        ),
        ("a.env", "# site\ntown=\"São João\"\nid=a\n", object),
        (
            "a.properties",
            "# site\ntown=São \\\n  João\nid=a\n",
            object,
        ),
        (
            "a.jsonl",
            "{\"town\":\"São João\",\"n\":7}\n{\"town\":\"Oslo\",\"n\":8}\n",
            list,
        ),
        ("a.csv", "town; n\nSão João; 7\nOslo; 8\n", list),
        ("a.tsv", "town\tn\nSão João\t7\nOslo\t8\n", list),
    ] {
        for bytes in saved(sample) {
            files.reads(name, bytes, &[], wanted);
        }
    }
}

#[test]
fn a_node_starts_with_its_files_however_they_were_saved() {
    let world = World::new();
    let key = |name| {
        world
            .dhlrs(&["key", "--identity", name])
            .ok()
            .trim()
            .to_owned()
    };
    let (anna, ben) = (key("anna.key"), key("ben.key"));
    let files = [
        ("node.toml", "# São João\nstore = [\"main\"]\naccess = \"keys\"\nhttp = \"0\"\nhttp-tokens = \"tokens\"\n".to_owned()),
        ("keys", format!("# São João\n{anna} admin\n")),
        ("tokens", "# São João\ntoken-of-sixteen-bytes read\n".to_owned()),
        ("a.rules", "# São João\nfact Well(level) at \"main/wells.*\"\n".to_owned()),
    ];
    for form in 0..saved("").len() {
        for (name, sample) in &files {
            let _file = world.file(name, &saved(sample)[form]);
            #[cfg(unix)]
            std::fs::set_permissions(_file, std::os::unix::fs::PermissionsExt::from_mode(0o600))
                .unwrap();
        }
        world.dhlrs(&["rules", "check", "a.rules"]).ok();
        let server = world.serve(&["--config", "node.toml"]);
        let access = |words: &[&str]| {
            server
                .dhlrs(
                    &world,
                    &[&["access"], words, &["--identity", "anna.key"]].concat(),
                )
                .ok()
        };
        access(&["add", &ben, "read"]);
        assert_eq!(access(&["list"]).lines().count(), 2, "form {form}");
    }
    let file = world.file("node.toml", b"store = [\"main\"]\n# S\xe3o\n");
    let refused = world.dhlrs(&["serve", "--config", text(&file)]);
    assert!(refused.err.contains("line 2: not UTF-8"), "{refused:?}");
}

#[test]
fn the_name_of_the_output_chooses_its_format() {
    let world = World::new();
    let server = world.serve::<&str>(&[]);
    let file = world.file("stock.csv", "sku,n\na,9\nb,100\n");
    server
        .dhlrs(&world, &["import", "//main/stock", text(&file)])
        .ok();
    let export = |name, more: &[&str]| {
        let done = server.dhlrs(
            &world,
            &[&["export", "//main/stock", "--output", name], more].concat(),
        );
        (done.code, std::fs::read_to_string(world.path(name)).ok())
    };
    let tsv = Some("sku\tn\na\t9\nb\t100\n".to_owned());
    assert_eq!(export("out.TSV", &[]), (0, tsv.clone()));
    assert_eq!(export("out.json", &["--format", "tsv"]), (0, tsv));
    for refused in ["out.env", "out.xlsx"] {
        assert_eq!(export(refused, &[]), (2, None));
        assert!(!world.path(&format!("{refused}.incomplete")).exists());
    }
}

#[test]
fn a_query_writes_a_table() {
    let world = World::new();
    let server = world.serve::<&str>(&[]);
    let file = world.file(
        "shops.json",
        r#"{"north":{"f1":{"t":4,"by":"=ana"}},"south":{"f1":{"t":9},"f2":{"t":1}}}"#,
    );
    server
        .dhlrs(&world, &["import", "//main", text(&file)])
        .ok();
    let query = [
        "query",
        "//main/*.*",
        "--where",
        "t > 2",
        "--sort",
        "t",
        "--desc",
        "--csv",
    ];
    assert_eq!(
        server.dhlrs(&world, &query).ok(),
        "path,t,by\nsouth.f1,9,\nnorth.f1,4,'=ana\n"
    );
}
