//! `export --format csv`, and the names of exported files.

use std::fs;

use crate::{
    desk::{Desk, is_quiet, says},
    world::Done,
};

/// Texts that a spreadsheet could evaluate, or split.
const RISKY: [&str; 11] = [
    "=1+1",
    "+2+2",
    "-3-3",
    "@SUM(4;4)",
    " =5+5",
    "\t=6+6",
    "a;=7+7",
    "b,=8+8",
    "c\",=9+9",
    "d\n=10+10",
    "Größe 水",
];

fn export_risky(desk: &Desk) -> Done {
    let records = RISKY.iter().enumerate();
    let records = records.map(|(n, text)| {
        (
            format!("={n}*2"),
            serde_json::json!({ "=2*21": text, "at": { "n": -1.5 } }),
        )
    });
    let records: serde_json::Map<_, _> = records.collect();
    desk.import(
        "r.json",
        serde_json::to_string(&records).unwrap(),
        "//main/r",
    )
    .ok();
    desk.run("export //main/r --format csv --output r.csv")
}

#[test]
fn each_record_is_a_row_and_nested_fields_are_dotted_columns() {
    let desk = Desk::new();
    let records =
        r#"{"a":{"kg":-2.5,"at":{"lat":1}},"b":{"tags":["x"],"kg":null,"at.lat":"s, t"},"c":7}"#;
    desk.import("r.json", records, "//main/r").ok();
    let table = "label,kg,at.lat,tags,at\\.lat,value\na,-2.5,1,,,\nb,,,\"[\"\"x\"\"]\",\"s, t\",\nc,,,,,7\n";
    assert_eq!(desk.run("export //main/r --format csv").ok(), table);
    let local = desk
        .run("export //main/r --format csv --key plot --decimal-comma")
        .ok();
    assert!(
        local.starts_with("plot;kg;at.lat;tags;at\\.lat;value\na;-2,5;1;;;\n"),
        "{local}"
    );
    says(
        &desk.run("export //main/r.c --format csv"),
        2,
        &["one value"],
    );
    says(
        &desk.run("export //main/r --delimiter ;"),
        2,
        &["--format csv"],
    );
}

#[test]
fn an_imported_table_comes_back_as_it_was() {
    let desk = Desk::new();
    let table = "plot,kg,note\na,-4,\"say \"\"hi\"\"\"\nb,,\"two\nlines\"\n";
    for rest in ["//main/numbered", "//main/keyed --key plot"] {
        desk.import("t.csv", table, &format!("{rest} --types kg=int"))
            .ok();
        let done = desk.run(&format!("export {rest} --format csv"));
        is_quiet(&done);
        assert_eq!(done.out, table);
    }
}

#[test]
fn no_cell_begins_like_a_formula() {
    let desk = Desk::new();
    says(
        &export_risky(&desk),
        0,
        &["an apostrophe was put before 22 texts"],
    );
    let table = fs::read_to_string(desk.world.path("r.csv")).unwrap();
    assert!(
        table.starts_with("\u{feff}label,'=2*21,at.n\n'=0*2,'=1+1,-1.5\n"),
        "{table}"
    );
    assert!(table.contains("'=6*2,\"a;'=7+7\",-1.5\n"), "{table}");
}

#[test]
#[ignore = "starts LibreOffice"]
fn libreoffice_evaluates_no_cell_and_shows_each_in_its_column() {
    let desk = Desk::new();
    export_risky(&desk).ok();
    desk.world.file("bare.csv", "sum\n=1+1\n");
    // Commas, semicolons and tabs separate, as in the dialog for opening a table. The last option evaluates formulas.
    let filter = "--infilter=CSV:44/59/9,34,76,1,,1033,false,true,false,false,false,0,true";
    let mut office = desk.world.program("soffice");
    office.args([
        "--headless",
        filter,
        "--convert-to",
        "fods",
        "r.csv",
        "bare.csv",
    ]);
    let Ok(office) = office.spawn() else {
        return dhlrs_transport_testkit::skip("install libreoffice-calc-nogui");
    };
    Done::of(office).ok();
    let sheet = |name| fs::read_to_string(desk.world.path(name)).unwrap();
    assert!(sheet("bare.fods").contains("table:formula="));
    let sheet = sheet("r.fods");
    assert!(!sheet.contains("table:formula="), "{sheet}");
    let rows: Vec<&str> = sheet.split("<table:table-row").skip(2).collect();
    assert_eq!(rows.len(), RISKY.len());
    for (row, text) in rows.iter().zip(RISKY) {
        let cells: Vec<&str> = row.split("<table:table-cell").skip(1).collect();
        let [label, own, number] = cells[..] else {
            panic!("{row}");
        };
        let end = text.rsplit(['=', ' ']).next().unwrap();
        assert!(label.contains("*2<"), "{row}");
        assert!(
            own.contains(r#"value-type="string""#) && own.contains(end),
            "{row}"
        );
        assert!(number.contains(r#"office:value="-1.5""#), "{row}");
    }
}

#[test]
fn the_name_of_the_file_chooses_the_format() {
    let desk = Desk::new();
    desk.run("set //main/t.a.n one").ok();
    is_quiet(&desk.run("export //main/t -o t.CSV"));
    desk.run("import //main/u t.CSV --format csv --key label")
        .ok();
    assert_eq!(desk.run("get //main/u.a.n").ok(), "one\n");
    says(
        &desk.run("export //main/t -o t.ods"),
        2,
        &["cannot write a .ods file"],
    );
    is_quiet(&desk.run("export //main/t -o t.bak"));
}

#[test]
fn a_formula_behind_another_separator_is_guarded() {
    let desk = Desk::new();
    desk.import("a.json", r#"{"r":{"t":"y;=1+1\n =2, -3"}}"#, "//main/t")
        .ok();
    assert!(
        desk.run("export //main/t --format csv")
            .ok()
            .contains("\"y;'=1+1\n' =2, -3\"")
    );
}
