//! Documents as people have them go in and come out: the clean result, or the message.

use crate::world::{Server, World, text};

/// A document that is imported and exported again.
struct Case {
    name: &'static str,
    document: &'static str,
    key: Option<&'static str>,
    /// The expected output of `get` for some bag nodes.
    nodes: &'static [(&'static str, &'static str)],
    /// The expected notes of the import.
    said: &'static str,
    /// The expected export, if it differs from the input.
    exported: Option<&'static str>,
}

const CASE: Case = Case {
    name: "",
    document: "",
    key: None,
    nodes: &[],
    said: "",
    exported: None,
};

const CASES: [Case; 23] = [
    Case {
        name: "trips.json",
        document: r#"[{"id":12,"boat":"Mira","stops":[{"quay":"A","crates":4},{"quay":"C","crates":1}]},{"id":13,"boat":"Ola","stops":[]}]"#,
        key: Some("id"),
        nodes: &[("12.stops.1.quay", "C"), ("13.boat", "Ola")],
        ..CASE
    },
    Case {
        name: "areas.json",
        document: r#"{"features":[{"geometry":{"coordinates":[[[1,2],[3,4]],[[5,6]]]},"id":"north"}],"type":"areas"}"#,
        key: Some("id"),
        nodes: &[("features.north.geometry.coordinates.0.1", "[3,4]")],
        ..CASE
    },
    Case {
        name: "crews.json",
        document: r#"[{"id":"a","crew":[{"id":"x","age":5},{"id":"y"}],"codes":[1,2]}]"#,
        key: Some("id"),
        nodes: &[("a.crew.x.age", "5"), ("a.codes", "[1,2]")],
        ..CASE
    },
    Case {
        name: "readings.json",
        document: r#"{"errors":[{"code":7}],"sensors":[{"id":"a","t":4}]}"#,
        key: Some("id"),
        nodes: &[("errors.0.code", "7"), ("sensors.a.t", "4")],
        ..CASE
    },
    Case {
        name: "mixed-list.json",
        document: r#"[{"id":"a","log":["begun",{"at":3},["x"]]}]"#,
        key: Some("id"),
        nodes: &[("a.log.0", "begun"), ("a.log.1.at", "3")],
        ..CASE
    },
    Case {
        name: "records.json",
        document: r#"[{"well":"N1","depth":12.5},{"well":"N2","depth":null}]"#,
        nodes: &[("1.well", "N2")],
        ..CASE
    },
    Case {
        name: "grid.json",
        document: r#"{"rows":[[1,0],[0,1]],"empty":[],"size":{"0":"two","1":"two"}}"#,
        nodes: &[("rows.1", "[0,1]")],
        ..CASE
    },
    Case {
        name: "numbered.json",
        document: r#"{"pins":{"0":{"on":true},"1":{"on":false}}}"#,

        ..CASE
    },
    Case {
        name: "route.gpx.xml",
        document: r#"<?xml version="1.0" encoding="UTF-8"?>
<gpx xmlns="http://127.0.0.1/gpx" xmlns:w="http://127.0.0.1/w" version="1.1" creator="a test">
  <trk>
    <name>Quay &amp; mill</name>
    <trkseg>
      <trkpt lat="1.50" lon="2"><ele>3.0</ele><extensions><w:depth>7</w:depth></extensions></trkpt>
      <trkpt lat="1.51" lon="2"/>
      <trkpt lat="1.52" lon="2"/>
    </trkseg>
  </trk>
</gpx>"#,
        nodes: &[("trk.trkseg.trkpt_2?lat", "1.52")],
        ..CASE
    },
    Case {
        name: "letter.xml",
        document: "<letters><p>For <b>Ola</b>, the <i>old</i> <i>boat</i> leaks.</p></letters>",
        nodes: &[("p.b", "Ola")],
        ..CASE
    },
    Case {
        name: "lines.xml",
        document: "<lines><line/><line_1>own</line_1><line>third</line><_>u</_></lines>",
        nodes: &[("line_2", "third")],
        ..CASE
    },
    Case {
        name: "parts.xml",
        document: "<parts><bolt no=\"7\"><size>M4</size></bolt><nut no=\"8 b\"/></parts>",
        key: Some("no"),
        nodes: &[("7.size", "M4")],
        ..CASE
    },
    Case {
        name: "spaced.xml",
        document: "<s><q><b>Ola</b> <i>Lee</i></q></s>",
        said: "left out: 1 stretch of whitespace between XML elements, before any text in the parent element\n",
        exported: Some("<s><q><b>Ola</b><i>Lee</i></q></s>"),
        ..CASE
    },
    Case {
        name: "greeting.xml",
        document: "<s><p><b>Dear</b> <i>Ana</i>, hello</p></s>",
        nodes: &[("p.i", "Ana")],
        ..CASE
    },
    Case {
        name: "late-text.xml",
        document: "<s>\n<q><b>Ola</b>\n<i>Lee</i>, hello</q>\n<q/>\n</s>",
        said: "left out: 1 stretch of whitespace between XML elements, before any text in the parent element\n",
        exported: Some("<s><q><b>Ola</b><i>Lee</i>, hello</q><q/></s>"),
        ..CASE
    },
    Case {
        name: "drawing.xml",
        document: "<!DOCTYPE svg PUBLIC \"-//Test//DTD SVG//EN\" \"http://127.0.0.1:9/svg.dtd\"><svg version=\"1.1\"><rect width=\"2\"/><rect width=\"3\"/></svg>",
        nodes: &[("rect_1?width", "3")],
        said: "left out: 1 comment, processing instruction or document type\n",
        exported: Some("<svg version=\"1.1\"><rect width=\"2\"/><rect width=\"3\"/></svg>"),
        ..CASE
    },
    Case {
        name: "settings.xml",
        document: "<!DOCTYPE plist SYSTEM \"plist.dtd\"><plist><dict><key>Depth</key><integer>4</integer><key>On</key><true/></dict></plist>",
        nodes: &[("dict.key_1", "On")],
        said: "left out: 1 comment, processing instruction or document type\n",
        exported: Some(
            "<plist><dict><key>Depth</key><integer>4</integer><key>On</key><true/></dict></plist>",
        ),
        ..CASE
    },
    Case {
        name: "own-rules.xml",
        document: "<!DOCTYPE n [<!ELEMENT n (a*)>]><!-- one --><n><a>1</a></n>",
        said: "left out: 2 comments, processing instructions and document types\n",
        exported: Some("<n><a>1</a></n>"),
        ..CASE
    },
    Case {
        name: "typed-empty.xml",
        document: "<GenRoBag><g _T=\"BAG\">\n  </g><h _T=\"bag\"/><n _T=\"L\">5</n></GenRoBag>",
        nodes: &[("g", "{}"), ("h", "{}"), ("n", "5")],
        exported: Some("<typed-empty.xml><g/><h/><n>5</n></typed-empty.xml>"),
        ..CASE
    },
    Case {
        name: "typed-dates.xml",
        document: "<GenRoBag><due _T=\"D\" seen=\"2026-02-01::D\">2026-01-31</due><at _T=\"H\">07:30</at></GenRoBag>",
        nodes: &[
            ("due", "2026-01-31"),
            ("at", "07:30"),
            ("due?seen", "2026-02-01"),
        ],
        said: "kept as text: 3 calendar dates and times of day, for which there is no type\n",
        exported: Some(
            "<typed-dates.xml><due seen=\"2026-02-01\">2026-01-31</due><at>07:30</at></typed-dates.xml>",
        ),
        ..CASE
    },
    Case {
        name: "empty.json",
        document: "[]",
        ..CASE
    },
    Case {
        name: "object.json",
        document: r#"{"u1":{"id":"u1"},"u2":{"id":"u2"}}"#,
        ..CASE
    },
    Case {
        name: "one.json",
        document: r#"{"a":{"b":[{"c":[{}]}]}}"#,
        ..CASE
    },
];

#[test]
fn a_plain_export_gives_the_document_back() {
    let world = World::new();
    let server = world.serve::<&str>(&[]);
    for case in CASES {
        let file = world.file(case.name, case.document);
        let target = format!("//main/{}", case.name.replace('.', "\\."));
        let mut import = vec!["import", &target, text(&file)];
        import.extend(case.key.into_iter().flat_map(|key| ["--key", key]));
        let done = server.dhlrs(&world, &import);
        assert_eq!(done.err, case.said, "{}", case.name);
        done.ok();
        for (path, value) in case.nodes {
            let at = format!("{target}.{path}");
            let shown = server.dhlrs(&world, &["get", &at]).ok();
            assert_eq!(shown.trim_end(), *value, "{at}");
        }
        let mut export = vec!["export", &target];
        if case.name.ends_with(".xml") {
            export.extend(["--format", "xml"]);
        } else {
            export.extend(case.key.into_iter().flat_map(|key| ["--key", key]));
        }
        let exported = server.dhlrs(&world, &export).ok();
        let wanted = case.exported.unwrap_or(case.document);
        if case.name.ends_with(".json") {
            let parse = |text: &str| serde_json::from_str::<serde_json::Value>(text).unwrap();
            assert_eq!(parse(&exported), parse(wanted), "{}", case.name);
        } else {
            assert_eq!(elements(&exported), elements(wanted), "{}", case.name);
        }
    }
}

// Without the declaration, and without the white space that begins and ends lines.
fn elements(xml: &str) -> String {
    let lines = xml.lines().filter(|line| !line.starts_with("<?xml "));
    lines.map(str::trim).collect()
}

#[test]
fn an_export_says_what_it_changed() {
    let world = World::new();
    let server = world.serve::<&str>(&[]);
    let file = world.file("boats.json", r#"{"boats":[{"id":"a"},{"id":"b"}]}"#);
    let import = ["import", "//main", text(&file), "--key", "id"];
    server.dhlrs(&world, &import).ok();
    let done = server.dhlrs(&world, &["export", "//main"]);
    let said = "changed: boats: it is written as an object, with the label of each record in a field; to export it as a list, add --key FIELD\n";
    assert_eq!(done.err, said);
    let done = server.dhlrs(&world, &["export", "//main", "--json"]);
    let told: serde_json::Value = serde_json::from_str(&done.err).unwrap();
    assert_eq!(told["left_out"]["types"], 0);
    assert!(told["changed"][0].as_str().unwrap().starts_with("boats: "));
    let done = server.dhlrs(&world, &["export", "//main", "--key", "id"]);
    assert_eq!(
        (done.err.as_str(), done.out.as_str()),
        ("", "{\n\"boats\":[{\"id\":\"a\"},{\"id\":\"b\"}]\n}\n")
    );
    let done = server.dhlrs(
        &world,
        &["export", "//main", "--key", "id", "--format", "xml"],
    );
    assert!(
        done.fails(2).contains("--key does not apply to XML"),
        "{done:?}"
    );
}

fn import(world: &World, server: &Server, to: &str, name: &str, document: &str) {
    let file = world.file(name, document);
    server.dhlrs(world, &["import", to, text(&file)]).ok();
}

#[test]
fn an_empty_node_gets_its_content_from_a_later_document() {
    let world = World::new();
    let server = world.serve(&["--store", "main", "--store", "field=replicated"]);
    for store in ["//main", "//field"] {
        let at = |path: &str| format!("{store}/{path}");
        let shown = |path: &str| {
            let done = server.dhlrs(&world, &["export", &at(path)]);
            serde_json::from_str::<serde_json::Value>(&done.ok()).unwrap()
        };
        let monday = r#"[{"boat":"Mira","loads":[]},{"boat":"Ola","loads":[{"t":1}]}]"#;
        import(&world, &server, &at("days"), "monday.json", monday);
        let tuesday = r#"[{"boat":"Mira","loads":[{"t":4},{"t":5}]},{"boat":"Ola","loads":[]}]"#;
        import(&world, &server, &at("days"), "tuesday.json", tuesday);
        let tuesday: serde_json::Value = serde_json::from_str(tuesday).unwrap();
        assert_eq!(shown("days"), tuesday, "{store}");
        // An empty list replaces a list, but no object.
        import(&world, &server, store, "none.json", "[]");
        assert_eq!(shown("days"), tuesday, "{store}");
        import(&world, &server, &at("days"), "none.json", "[]");
        assert_eq!(shown("days"), serde_json::json!([]), "{store}");

        import(
            &world,
            &server,
            &at("log"),
            "first.xml",
            "<day><log/><n>1</n></day>",
        );
        let second = "<day><log><entry>begun</entry></log><n/></day>";
        import(&world, &server, &at("log"), "second.xml", second);
        let wanted = serde_json::json!({"log": {"entry": "begun"}, "n": ""});
        assert_eq!(shown("log"), wanted, "{store}");
        import(
            &world,
            &server,
            &at("log"),
            "third.xml",
            "<day><log/></day>",
        );
        assert_eq!(shown("log"), wanted, "{store}");
    }
}

#[test]
fn a_label_that_is_too_long_is_skipped_and_named() {
    let world = World::new();
    let server = world.serve::<&str>(&[]);
    let long = "k".repeat(256);
    for (name, document, key, place) in [
        (
            "id.json",
            format!("{{\"a\":1,\"l\":[{{\"id\":\"{long}\"}}]}}"),
            Some("id"),
            "line 1: /l/0/id",
        ),
        (
            "id.yaml",
            format!("a: 1\nl:\n- id: {long}"),
            Some("id"),
            "line 3: /l/0/id",
        ),
    ] {
        let file = world.file(name, document);
        let target = format!("//main/{}", name.replace('.', "_"));
        let mut words = vec!["import", &target, text(&file)];
        words.extend(key.into_iter().flat_map(|key: &str| ["--key", key]));
        let done = server.dhlrs(&world, &words);
        assert!(done.err.contains(&format!("skipped: {place}")), "{done:?}");
        assert!(
            done.fails(1).contains("2 bag nodes were skipped"),
            "{done:?}"
        );
        let kept = server.dhlrs(&world, &["get", &format!("{target}.a")]);
        assert_eq!(kept.ok(), "1\n", "{name}");
    }
}

#[test]
fn a_document_type_with_entities_is_refused() {
    let world = World::new();
    let server = world.serve::<&str>(&[]);
    for (document, said) in [
        (
            "<!DOCTYPE r [<!ENTITY e \"x\">]><r><a>&e;</a></r>",
            "must not declare entities",
        ),
        (
            "<!DOCTYPE r SYSTEM \"r.dtd\"><r><a>&e;</a></r>",
            "the entity `e`",
        ),
        (
            "<!DOCTYPE r SYSTEM \"file:///r.dtd\"><r><a/></r>",
            "a local file",
        ),
    ] {
        let file = world.file("refused.xml", document);
        let done = server.dhlrs(&world, &["import", "//main", text(&file)]);
        assert!(done.fails(2).contains(said), "{document}: {done:?}");
    }
}
