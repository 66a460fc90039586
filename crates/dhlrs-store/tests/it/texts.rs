//! The merge policy `text`.

use dhlrs_bag::document::{Action, Document};
use dhlrs_bag::{Edit, Value};
use dhlrs_policy::Sibling;
use dhlrs_wire::RefusalKind;

use crate::bench::{path, set};
use crate::callers::{assert_shown, pass_ms};
use crate::lost_texts::listed;
use crate::mesh::Mesh;

/// Two replicas without a link. The text is older than its policy.
fn with_text(text: &str) -> Mesh {
    let mut mesh = Mesh::of(2);
    mesh.nodes[0].set("notes.a.body", text);
    mesh.nodes[0].bind("notes.*.body", "text");
    mesh.meet(&[0, 1]);
    mesh
}

#[track_caller]
fn merges(base: &str, edits: [&str; 2], expected: &[&str]) {
    let mut mesh = with_text(base);
    for (at, text) in edits.into_iter().enumerate() {
        pass_ms(&mut mesh, 1_000);
        mesh.nodes[at].set("notes.a.body", text);
    }
    mesh.meet(&[0, 1]);
    mesh.assert_equal();
    let merged = mesh.nodes[0].shown("notes.a.body").unwrap();
    assert!(expected.contains(&merged.as_str()), "{merged:?}");
    assert_eq!(listed(&mut mesh.nodes[0]), [""; 0]);
}

#[test]
fn concurrent_edits_merge_word_by_word() {
    merges(
        "one two three",
        ["zero one two three", "one three four"],
        &["zero one three four"],
    );
    merges("a\nb\n", ["a x\nb\n", "a\nb\ny"], &["a x\nb\ny"]);
    merges(
        "dose 15 mg",
        ["dose 16 mg", "dose 25 mg"],
        &["dose 16 25 mg", "dose 25 16 mg"],
    );
    merges("", ["left", "right"], &["left right", "right left"]);
    merges("a 🦀 b", ["a 🦀 c", "é a 🦀 b"], &["é a 🦀 c"]);
    merges(
        "今日は晴れ",
        ["今日は大晴れ", "今日も晴れ"],
        &["今日も大晴れ", "今日大も晴れ"],
    );
    merges("all gone", ["", "all gone now"], &["now"]);
}

#[test]
fn lines_and_changed_words_keep_their_places() {
    let cases: [(_, _, &[&str]); 9] = [
        (
            "ok",
            ["ok\nA a", "ok\nB b"],
            &["ok\nA a\nB b", "ok\nB b\nA a"],
        ),
        (
            "ok",
            ["A a\nok", "B b\nok"],
            &["A a\nB b\nok", "B b\nA a\nok"],
        ),
        (
            "- a\n",
            ["- a\n- b\n", "- a\n- c\n"],
            &["- a\n- b\n- c\n", "- a\n- c\n- b\n"],
        ),
        ("ok", ["ok, A", "ok, B"], &["ok, A, B", "ok, B, A"]),
        (
            "Pump ok\nValve ok",
            ["Pump ok\nValve ok\nFan ok", "Pump ok\nValve bad"],
            &["Pump ok\nValve bad\nFan ok"],
        ),
        ("one two", ["one two three", "one TWO"], &["one TWO three"]),
        ("a b c", ["a\nb c", "A b c"], &["A\nb c"]),
        (
            "Boiler leaks.",
            ["Old Boiler leaks.", "Heater leaks."],
            &["Old Heater leaks."],
        ),
        ("a b", ["a", "a x b"], &["a x"]),
    ];
    for (base, [one, other], expected) in cases {
        for edits @ [saved, stored] in [[one, other], [other, one]] {
            merges(base, edits, expected);
            let rebased = dhlrs_policy::rebase_text(base, saved, stored);
            assert!(expected.contains(&rebased.as_str()), "{rebased:?}");
        }
    }
}

#[test]
fn any_string_reads_back_as_it_was_written() {
    let pieces = [
        "a", "0", "1", " ", " ", "\n", "\r\n", "\t", ".", "!", "晴", "\u{3000}", "🦀", "\0",
        "\u{1}",
    ];
    let (mut mesh, mut random) = (with_text(""), dhlrs_process_testkit::Random::new(1));
    for _ in 0..600 {
        let length = random.below(9);
        let text = String::from_iter((0..length).map(|_| pieces[random.below(pieces.len())]));
        mesh.nodes[0].set("notes.a.body", text.as_str());
        assert_eq!(mesh.nodes[0].shown("notes.a.body"), Some(text));
    }
}

#[test]
fn a_save_with_a_base_places_its_edits_in_the_present_text() {
    let mut mesh = with_text("one two");
    mesh.nodes[0].set("notes.a.body", "zero one two");
    let [base, value] = ["one two", "one two three"].map(|text| Document::Scalar(text.into()));
    let save = Edit::document(path("notes.a.body"), Action::Save { base, value });
    mesh.nodes[0].write(vec![save.into()]).unwrap();
    mesh.meet(&[0, 1]);
    assert_shown(&mut mesh, "notes.a.body", "zero one two three");
}

#[test]
fn the_edits_of_two_different_plain_strings_are_a_conflict() {
    let mut mesh = Mesh::of(2);
    for (at, text) in ["one two", "one three"].into_iter().enumerate() {
        pass_ms(&mut mesh, 1_000);
        mesh.nodes[at].set("note", text);
        mesh.nodes[at].bind("note", "text");
        mesh.nodes[at].set("note", format!("{text} more"));
    }
    mesh.meet(&[0, 1]);
    assert_shown(&mut mesh, "note", "one three more");
    assert_eq!(
        listed(&mut mesh.nodes[0]),
        ["one two more", "one three more"]
    );
}

#[test]
fn a_rewrite_in_many_places_lists_a_concurrent_edit() {
    let text =
        |mark: &str| String::from_iter((0..1_100).map(|word| format!("w{word} {mark}{word} ")));
    let mut mesh = with_text(&text("a"));
    mesh.nodes[0].set("notes.a.body", text("a") + "end");
    pass_ms(&mut mesh, 1_000);
    mesh.nodes[1].set("notes.a.body", text("b"));
    mesh.meet(&[0, 1]);
    assert_shown(&mut mesh, "notes.a.body", &text("b"));
    assert_eq!(listed(&mut mesh.nodes[0]), [text("a") + "end", text("b")]);
}

#[test]
fn a_keystroke_sends_much_less_than_the_text() {
    let mut text = String::from_iter((0..1_000).map(|word| format!("w{word:03} ")));
    let mut mesh = with_text(&text);
    mesh.link(0, 1);
    mesh.settle();
    mesh.bytes = 0;
    for key in "the pump leaks ".chars().cycle().take(300) {
        text.insert(text.len() - 2_500, key);
        mesh.nodes[0].set("notes.a.body", text.as_str());
        pass_ms(&mut mesh, 200);
        mesh.deliver();
    }
    mesh.settle();
    assert_shown(&mut mesh, "notes.a.body", &text);
    assert!(mesh.bytes < 200_000, "{} bytes", mesh.bytes);
}

#[test]
fn other_values_and_overlong_texts_are_refused() {
    let mut mesh = with_text("one");
    let overlong = "word ".repeat(60_000);
    let values = [
        (Value::Int(1), RefusalKind::Invalid),
        (overlong.as_str().into(), RefusalKind::TooLarge),
    ];
    for (value, kind) in values {
        let refusal = mesh.nodes[0].write(vec![set("notes.a.body", value)]);
        assert_eq!(refusal.unwrap_err().kind(), kind);
    }
    assert_shown(&mut mesh, "notes.a.body", "one");
}

#[test]
fn a_text_still_merges_without_its_binding() {
    let mut mesh = with_text("one");
    mesh.nodes[0].set("notes.a.body", "one two");
    mesh.nodes[0].bind("notes.*.body", Value::Null);
    mesh.meet(&[0, 1]);
    assert_shown(&mut mesh, "notes.a.body", "one two");
    mesh.nodes[0].set("notes.a.body", "zero one two");
    mesh.nodes[1].set("notes.a.body", "one three");
    mesh.meet(&[0, 1]);
    assert_shown(&mut mesh, "notes.a.body", "zero one three");
}

#[test]
fn a_program_keeps_its_own_function_of_that_name() {
    let mut mesh = with_text("");
    for at in 0..2 {
        let count = |values: &[Sibling]| Some(Value::Int(values.len() as i64));
        mesh.nodes[at].policies.insert("text", count).unwrap();
        mesh.restart(at);
        mesh.nodes[at].set("notes.b.body", ["left", "right"][at]);
    }
    mesh.meet(&[0, 1]);
    assert_shown(&mut mesh, "notes.b.body", "2");
}
