//! Imports of records: the types of columns, keys, and rows that are no records.

use crate::desk::{Desk, is_quiet, says};

const PLOTS: &str = "\
plot,trees,area,fenced,seen,zip
a,12,0.5,TRUE,2026-05-01T08:00:00Z,01067
b,,2,false,2026-05-02T10:00:00+02:00,10115
";

#[test]
fn columns_get_the_types_that_are_named_or_detected() {
    let desk = Desk::new();
    let wanted = "plot\t\"b\"\ntrees\tnull\narea\t2.0\nfenced\tfalse\nseen\t{\"$dt\":\"2026-05-02T08:00:00Z\"}\nzip\t\"10115\"\n";
    let named = "trees=int,area=float,fenced=bool,seen=timestamp";
    is_quiet(&desk.import(
        "p.csv",
        PLOTS,
        &format!("//main/n --key plot --types {named}"),
    ));
    assert_eq!(desk.run("ls //main/n.b").ok(), wanted);
    says(
        &desk.import("p.csv", PLOTS, "//main/a --key plot --types auto"),
        0,
        &[named, "`01067` on line 2"],
    );
    assert_eq!(desk.run("ls //main/a.b").ok(), wanted);
    desk.import(
        "p.csv",
        PLOTS,
        "//main/a --key plot --types auto,area=decimal",
    )
    .ok();
    assert_eq!(desk.typed("//main/a.a.area"), r#"decimal {"$dec":"0.5"}"#);
}

#[test]
fn whole_numbers_with_a_point_are_ints_only_on_request() {
    let desk = Desk::new();
    for (types, typed) in [("v=int", "int 12"), ("auto", "float 12.0")] {
        desk.import(
            "t.csv",
            "k,v\na,12.0\n",
            &format!("//main/t --replace --types {types}"),
        )
        .ok();
        assert_eq!(desk.typed("//main/t.0.v"), typed);
    }
}

#[test]
fn a_header_with_the_signs_of_yaml_or_toml_is_still_that_of_a_table() {
    let desk = Desk::new();
    for table in ["time: utc,v\n8,1\n", "k=2,v\n8,1\n", "sep=;\nk;v\n8;1\n"] {
        desk.feed("import //main/t - --replace", table).ok();
        assert_eq!(desk.run("get //main/t.0.v").ok(), "1\n", "{table}");
    }
}

#[test]
fn a_cell_of_another_type_is_refused_with_its_line_and_cause() {
    let desk = Desk::new();
    for (cell, types, cause) in [
        ("2,500", "v=float", "--decimal-comma"),
        (
            "2.5",
            "v=float --decimal-comma",
            "only be a thousands separator",
        ),
        ("2.5 kg", "v=float", "without a unit"),
        ("2.000", "v=int", "64-bit integer"),
        ("n/a", "v=int", "leave the cell empty"),
        ("01/02/2026", "v=timestamp", "2026-01-31"),
    ] {
        let done = desk.import(
            "t.csv",
            format!("k;v\na;\nb;{cell}\n"),
            &format!("//main/t --types {types}"),
        );
        says(&done, 2, &["line 3", cell, cause]);
    }
    says(
        &desk.import("p.csv", PLOTS, "//main/t --types tres=int"),
        2,
        &["`tres`", "plot, trees"],
    );
    says(
        &desk.import("p.csv", PLOTS, "//main/t --types trees=integer"),
        2,
        &["not a type"],
    );
    says(
        &desk.import("p.json", "{}", "//main/t --types auto"),
        2,
        &["only to tables"],
    );
    desk.run("get //main/t").fails(1);
}

#[test]
fn ambiguous_numbers_and_times_get_a_note() {
    let desk = Desk::new();
    for (cell, types, typed, note) in [
        ("2,500", "auto", r#"text "2,500""#, "--decimal-comma"),
        ("2,5", "auto", "float 2.5", "v=float"),
        ("3.400", "auto", "float 3.4", "is a thousands separator"),
        ("3.400,5", "auto --decimal-comma", "float 3400.5", "v=float"),
        (
            "2026-05-01 08:30",
            "v=timestamp",
            r#"timestamp {"$dt":"2026-05-01T08:30:00Z"}"#,
            "no time zone",
        ),
    ] {
        let done = desk.import(
            "t.csv",
            format!("k;v\na;{cell}\n"),
            &format!("//main/t --replace --types {types}"),
        );
        says(&done, 0, &[note]);
        assert_eq!(desk.typed("//main/t.0.v"), typed);
    }
}

#[test]
fn units_and_sums_draw_a_note() {
    let desk = Desk::new();
    for (table, note) in [
        (
            "plot,yield\n,kg\na,4\nb,5\n",
            "line 2 looks like a row of units",
        ),
        (
            "plot,yield\na,4\nb,5\nSum:,9\n",
            "line 4 looks like a row of sums",
        ),
        (
            "plot,crop,yield\na,rye,4\nb,oats,5\nall,,9\n",
            "line 4 looks like a row of sums",
        ),
    ] {
        says(
            &desk.import("t.csv", table, "//main/t --replace"),
            0,
            &[note],
        );
    }
    is_quiet(&desk.import("t.csv", "plot,n\na,1\nb,2\nc,3\n", "//main/u"));
    is_quiet(&desk.import("t.csv", "plot,n\n1,5\n2,6\n3,\n", "//main/w"));
    is_quiet(&desk.import("t.csv", "plot,n\na,n/a\nb,2\n", "//main/v"));
}

#[test]
fn a_key_that_no_column_has_names_the_likely_cause() {
    let desk = Desk::new();
    says(
        &desk.import(
            "t.csv",
            "Harvest 2026;\nfarm;North\nplot;kg\na;4\n",
            "//main/t --key plot",
        ),
        2,
        &["--header-line"],
    );
}

#[test]
fn a_key_is_a_path_unless_a_field_has_its_name() {
    let desk = Desk::new();
    let nested = r#"[{"n":1,"dev":{"hw":{"id":"x1"}}},{"dev":{"id":"no","hw":{"id":2}}}]"#;
    desk.import("d.json", nested, "//main/d --key dev.hw.id")
        .ok();
    assert_eq!(
        desk.run("query //main/d.*.dev.hw.id").ok(),
        "d.x1.dev.hw.id\t\"x1\"\nd.2.dev.hw.id\t2\n"
    );
    assert_eq!(desk.json("//main/d --key dev.hw.id"), nested);
    let both = r#"[{"dev":{"id":"inner"},"dev.id":"exact"}]"#;
    desk.import("d.json", both, "//main/e --key dev.id").ok();
    assert_eq!(desk.run("get //main/e.exact.dev.id").ok(), "inner\n");
}

#[test]
fn an_export_that_writes_no_list_names_the_record_without_the_key() {
    let desk = Desk::new();
    desk.import(
        "p.csv",
        PLOTS,
        "//main/farm.plots --key plot --types area=text",
    )
    .ok();
    is_quiet(&desk.run("export //main/farm --key plot"));
    says(
        &desk.run("export //main/farm.plots --key polt"),
        0,
        &["a: the key field is missing"],
    );
    desk.run("set //main/farm.plots.c.trees 1").ok();
    says(
        &desk.run("export //main/farm --key plot"),
        0,
        &["plots.c: the key field is missing", "not as a list"],
    );
}

#[test]
fn a_point_that_is_read_as_thousands_draws_a_note_and_a_key_keeps_its_spelling() {
    let desk = Desk::new();
    let done = desk.import(
        "t.csv",
        "plot;lat\na;47.071\n",
        "//main/t --types lat=float --decimal-comma",
    );
    says(&done, 0, &["47.071", "47071"]);
    desk.import(
        "t.csv",
        "plot,m\n2.10,1\n2.1,2\n",
        "//main/u --key plot --types auto",
    )
    .ok();
    assert_eq!(desk.typed("//main/u.#0.plot"), r#"text "2.10""#);
    says(
        &desk.import("t.yaml", "lamp:\n  lit:false\n", "//main/v"),
        0,
        &["line 2", "space after the colon"],
    );
}

#[test]
fn set_reads_a_decimal_comma_over_a_number() {
    let desk = Desk::new();
    desk.run("set //main/v 1.5").ok();
    desk.run("set //main/v 2,5").ok();
    let refused = desk.run("set //main/v 1,250");
    assert!(refused.err.contains("not clearly"), "{refused:?}");
    assert_eq!(desk.typed("//main/v"), "float 2.5");
}
