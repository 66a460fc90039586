//! Which changes of the public Rust interface `tidy` refuses, and which it accepts.

#![expect(
    clippy::unwrap_used,
    reason = "a helper that fails is a test that fails"
)]

use std::path::Path;

use xtask::{
    Workspace,
    tidy::api::{self, Sources},
};

/// The root of the crate `a`. A line `--- PATH` begins another file below `crates/`.
fn sources(text: &str) -> Sources {
    format!("a/src/lib.rs\n{text}")
        .split("\n--- ")
        .map(|file| file.split_once('\n').unwrap())
        .map(|(path, text)| (Path::new("crates").join(path), text.to_owned()))
        .collect()
}

fn messages(released: &str, now: &Sources) -> Vec<String> {
    let problems = api::check(released, now).unwrap();
    problems.iter().map(ToString::to_string).collect()
}

fn after_change(before: &str, after: &str) -> Vec<String> {
    messages(&api::list("", &sources(before)).unwrap(), &sources(after))
}

/// Each case is the released text, a part of it, the part's replacement, and the only message's beginning.
#[track_caller]
fn refuses(cases: &[(&str, &str, &str, &str)]) {
    for (before, part, replacement, expected) in cases {
        assert_eq!(after_change(before, before), [""; 0], "{before}");
        let after = before.replacen(part, replacement, 1);
        let found = after_change(before, &after);
        assert!(
            matches!(&found[..], [only] if only.contains(&format!(": {expected}"))),
            "{after}\nexpected {expected}, found {found:#?}"
        );
    }
}

#[track_caller]
fn accepts(cases: &[(&str, &str)]) {
    for (before, after) in cases {
        assert_eq!(after_change(before, after), [""; 0], "{after}");
    }
}

#[test]
fn refuses_a_variant_a_field_and_a_removed_method_in_the_real_sources() {
    let workspace = Workspace::open().unwrap();
    let mut sources = api::sources(workspace.root()).unwrap();
    let mut plant = |file: &str, part: &str, replacement: &str| {
        let text = sources.get_mut(&Path::new("crates").join(file)).unwrap();
        assert!(text.contains(part), "{file} has no `{part}`");
        *text = text.replacen(part, replacement, 1);
    };
    let (precondition, status) = ("pub enum Precondition {", "pub struct Status {");
    plant(
        "dhlrs-bag/src/edit.rs",
        precondition,
        &format!("{precondition} Unchanged(u64),"),
    );
    plant(
        "dhlrs-wire/src/status.rs",
        status,
        &format!("{status} pub load: u8,"),
    );
    // Other types of the crate keep a method of this name.
    plant(
        "dhlrs-bag/src/attributes.rs",
        "pub fn is_empty(",
        "fn is_empty(",
    );

    let released = workspace.read(Path::new(api::RELEASED)).unwrap();
    let found = messages(&released, &sources);
    let expected = [
        "crates/dhlrs-bag/src/attributes.rs: `dhlrs_bag::Attributes::is_empty()` was released and is gone; keep it",
        "crates/dhlrs-bag/src/edit.rs: `dhlrs_bag::Precondition::Unchanged` is a new variant of a released exhaustive enum",
        "crates/dhlrs-wire/src/status.rs: `dhlrs_wire::Status.load` is a new field of a released exhaustive struct",
    ];
    assert_eq!(found.len(), expected.len(), "{found:#?}");
    for (found, expected) in found.iter().zip(expected) {
        assert!(found.starts_with(expected), "{found}");
    }
}

#[test]
fn refuses_a_path_that_no_longer_leads_to_its_item() {
    let named = "mod m { pub struct S; impl S { pub fn f() {} } } pub use m::S;";
    let renamed = "mod m { pub struct S; } pub use m::{S, S as Old};";
    let glob = "mod m { pub fn f() {} } pub use m::*;";
    let facade = "pub use b::S; pub use b as inner;\n--- b/src/lib.rs\npub struct S; pub struct T;";
    let hidden = "#[doc(hidden)] pub fn f() {}";
    let exported = "mod m { #[macro_export] macro_rules! m { () => {} } }";
    #[rustfmt::skip]
    refuses(&[
        (named, "pub use", "use", "`a::S` was released and is gone"),
        (named, "pub use", "pub(crate) use", "`a::S` was released and is gone"),
        (named, "pub use", "#[cfg(test)] pub use", "`a::S` was released and is gone"),
        (named, "m::S;", "m::S as T;", "`a::S` was released and is gone"),
        (named, "pub use", "#[cfg(feature = \"x\")] pub use", "`a::S` was released as"),
        (renamed, ", S as Old", "", "`a::Old` was released and is gone"),
        (glob, "pub use", "use", "`a::f()` was released and is gone"),
        (glob, "pub use", "fn f() {} pub use", "`a::f()` was released and is gone"),
        (facade, "pub use b::S;", "", "`a::S` was released and is gone"),
        (facade, "b::S;", "b::T as S;", "`a::S` was released as `use b::S`"),
        (facade, "pub use b as inner;", "", "`a::inner` was released and is gone"),
        ("pub mod m { pub fn f() {} }", "pub mod", "mod", "`a::m` was released and is gone"),
        ("pub use std::time::Duration;", "pub ", "", "`a::Duration` was released and is gone"),
        (hidden, "pub ", "", "`a::f()` was released and is gone"),
        (exported, "#[macro_export]", "", "`a::m!` was released and is gone"),
    ]);
}

#[test]
fn accepts_an_item_that_moves_and_keeps_its_paths() {
    let before = "pub struct S { x: u8 } impl S { pub fn f(self) {} } pub fn g(s: S) {}";
    accepts(&[
        (
            before,
            "mod m; pub use m::*; pub fn g(s: m::n::S) {}\n--- a/src/m.rs\npub(crate) mod n; pub use self::n::S;\n\
             impl S { pub fn f(self) {} }\n--- a/src/m/n.rs\npub struct S { x: u8 }",
        ),
        (
            before,
            "pub use b::{S, g};\n--- b/src/lib.rs\npub struct S { x: u8 } impl S { pub fn f(self) {} } pub fn g(s: S) {}",
        ),
        (
            before,
            "pub struct T { x: u8 } pub use T as S; impl T { pub fn f(self) {} } pub fn g(s: T) {}",
        ),
        (
            before,
            "pub struct T { x: u8 } pub type S = T; impl T { pub fn f(self) {} } pub fn g(s: T) {}",
        ),
        (
            "pub fn f() {} pub fn g() {}",
            "mod m { pub use crate::n::*; pub fn f() {} } mod n { pub use crate::m::*; pub fn g() {} } pub use m::*;",
        ),
        (
            before,
            &before.replace("pub ", "#[doc(hidden)] #[deprecated] pub "),
        ),
        (
            "#[cfg(test)] pub mod t { pub fn f() {} } mod m { pub fn g() {} }",
            "",
        ),
    ]);
}

#[test]
fn refuses_a_lost_member_or_implementation() {
    let two = "pub struct S; pub struct T; impl S { pub fn f() {} pub const N: u8 = 1; } impl T { pub fn f() {} }";
    let derived = "#[derive(Clone, Copy)] #[cfg_attr(feature = \"x\", derive(serde::Serialize))] pub struct S;";
    let by_hand = "pub struct S; impl From<S> for u8 {} impl Iterator for S { type Item = u8; }";
    let generic = "pub struct S<T>(T); impl<T> S<T> { pub fn f() {} }";
    let unnameable = "mod m { pub struct S; impl S { pub fn g() {} } } pub fn f() -> m::S {}";
    #[rustfmt::skip]
    refuses(&[
        (two, "pub fn f() {}", "", "`a::S::f()` was released and is gone"),
        (two, "pub const N", "const N", "`a::S::N` was released and is gone"),
        (two, "N: u8", "N: u16", "`a::S::N` was released as `constant u8`"),
        (derived, ", Copy", "", "`a::S as Copy` was released and is gone"),
        (derived, "serde::Serialize", "", "`a::S as serde::Serialize` was released and is gone"),
        (by_hand, "for u8", "for u16", "`a::S in u8 as From<a::S>` was released and is gone"),
        (by_hand, "= u8", "= u16", "`a::S as Iterator` was released as `impl Item=u8`"),
        (generic, "impl<T>", "impl<T: Copy>", "`a::S::f()` was released as"),
        (generic, "impl<T> S<T>", "impl S<u8>", "`a::S::f()` was released as"),
        (unnameable, "pub fn g", "fn g", "`a::_::S::g()` was released and is gone"),
    ]);
}

#[test]
fn refuses_a_changed_signature() {
    let method = "pub struct S; impl S { pub const fn f<T: ?Sized>(&self, x: &T) -> u8 {} }";
    let twins =
        "pub mod m { pub struct E; } pub mod n { pub struct E; } use m::E; pub fn f(e: E) {}";
    let foreign = "use std::io::Error; pub fn f(e: Error) {}";
    let alias = "type Id = u32; const N: usize = 4; pub fn f(id: [Id; N]) {}";
    let changed = "`a::S::f()` was released as";
    #[rustfmt::skip]
    refuses(&[
        (method, "&self", "&mut self", changed),
        (method, "x: &T", "x: &T, y: u8", changed),
        (method, "x: &T", "x: &'static T", changed),
        (method, "-> u8", "-> u16", changed),
        (method, "const fn", "fn", changed),
        (method, "?Sized", "?Sized + Send", changed),
        (method, ": ?Sized", "", changed),
        ("pub fn f() {}", "fn", "async fn", "`a::f()` was released as `fn()` and is now `async fn()`"),
        (twins, "use m::E", "use n::E", "`a::f()` was released as `fn(a::m::E)`"),
        (foreign, "io::", "fmt::", "`a::f()` was released as `fn(io::Error)`"),
        (alias, "u32", "u64", "`a::f()` was released as `fn([u32; 4])`"),
        (alias, "= 4", "= 5", "`a::f()` was released as `fn([u32; 4])`"),
    ]);
}

#[test]
fn accepts_another_spelling_and_weaker_conditions() {
    accepts(&[
        ("pub fn f(x: u8) {}", "pub const fn f(mut y: u8) -> () {}"),
        (
            "pub fn f<'a, T: Copy + Send>(x: &'a T) {}",
            "pub fn f<'x, U>(x: &'x U) where U: Send {}",
        ),
        (
            "pub fn f(x: std::vec::Vec<u8>, y: impl core::fmt::Debug + Send) -> std::io::Error {}",
            "use std::{fmt::Debug, io::{self}}; pub fn f(x: Vec<u8>, y: impl Send + Debug) -> io::Error {}",
        ),
        (
            "pub fn f() -> std::result::Result<u8, String> {}",
            "type Result<T, E = String> = core::result::Result<T, E>; pub fn f() -> Result<u8> {}",
        ),
        (
            "pub struct S; impl S { pub fn new() -> S {} }",
            "pub struct S; mod m { use super::*; impl S { pub fn new() -> Self {} } }",
        ),
        (
            "#[derive(Debug, serde::Deserialize)] pub struct S<T>(T);",
            "pub struct S<T>(T); impl<U> std::fmt::Debug for S<U> {} impl<'de, T> serde::de::Deserialize<'de> for S<T> {}",
        ),
        (
            "#[derive(PartialEq)] pub struct S;",
            "pub struct S; impl PartialEq<S> for S {}",
        ),
        ("#[cfg(feature = \"x\")] pub fn f() {}", "pub fn f() {}"),
    ]);
}

#[test]
fn refuses_any_change_of_an_exhaustive_type() {
    let closed = "pub enum E { A, B(u8), C { x: u8 } }";
    let open = "#[non_exhaustive] pub enum E { A, C { x: u8 } }";
    let record = "pub struct S { pub x: u8 }";
    let mixed = "pub struct S { pub x: u8, y: u8 }";
    #[rustfmt::skip]
    refuses(&[
        (closed, "A,", "A, D { y: u8 },", "`a::E::D` is a new variant"),
        (closed, "A,", "A, #[doc(hidden)] D,", "`a::E::D` is a new variant"),
        (closed, "B(u8),", "", "`a::E::B` was released and is gone"),
        (closed, "A,", "A {},", "`a::E::A` was released as"),
        (closed, "B(u8)", "B(u16)", "`a::E::B.0` was released as `field u8`"),
        (closed, "B(u8)", "B(u8, u8)", "`a::E::B.1` is a new field"),
        (closed, "x: u8", "", "`a::E::C.x` was released and is gone"),
        (closed, "pub", "#[non_exhaustive] pub", "`a::E` was released as exhaustive"),
        (closed, "C {", "#[non_exhaustive] C {", "`a::E::C` was released as exhaustive"),
        (open, "x: u8", "x: u8, y: u8", "`a::E::C.y` is a new field"),
        (open, "A,", "", "`a::E::A` was released and is gone"),
        (record, "u8", "u8, pub y: u8", "`a::S.y` is a new field"),
        (record, "u8", "u8, y: u8", "`a::S` was released as exhaustive"),
        (record, "pub", "#[non_exhaustive] pub", "`a::S` was released as exhaustive"),
        (mixed, "x: u8", "x: u16", "`a::S.x` was released as `field u8`"),
        (mixed, "pub x", "pub(crate) x", "`a::S.x` was released and is gone"),
    ]);
}

#[test]
fn accepts_additions_to_types_that_can_grow() {
    accepts(&[
        (
            "#[non_exhaustive] pub enum E { #[non_exhaustive] A { x: u8 } }",
            "#[non_exhaustive] pub enum E { B, #[non_exhaustive] A { x: u8, y: u8 } }",
        ),
        (
            "#[non_exhaustive] pub struct S { pub x: u8 }",
            "#[non_exhaustive] pub struct S { pub x: u8, pub y: u8, z: u8 }",
        ),
        (
            "pub struct S { x: u8 }",
            "#[non_exhaustive] pub struct S(u16, pub u8);",
        ),
        (
            "pub enum E { A }",
            "#[derive(Clone)] pub enum E { A, #[cfg(test)] B } impl E { pub fn f() {} }",
        ),
        (
            "pub trait T { fn f(); }",
            "pub trait T { fn f() {} fn g() {} const N: u8 = 1; }",
        ),
    ]);
}

#[test]
fn refuses_a_trait_that_asks_more_of_its_implementations() {
    let before = "pub trait T { fn f<X: Copy>(); fn g() {} }";
    #[rustfmt::skip]
    refuses(&[
        (before, "fn g", "fn h(); fn g", "`a::T::h()` is a new required member"),
        (before, "fn g", "type X; fn g", "`a::T::X` is a new required member"),
        (before, "g() {}", "g();", "`a::T::g()` was released as `provided fn()`"),
        (before, ": Copy", "", "`a::T::f()` was released as"),
        (before, "T {", "T: Send {", "`a::T` was released as `trait`"),
    ]);
}

#[test]
fn refuses_a_removed_cargo_feature() {
    let before = "\n--- a/Cargo.toml\n[features]\ndefault = [\"x\"]\nx = []\ny = [\"dep:z\"]";
    #[rustfmt::skip]
    refuses(&[
        (before, "y =", "z =", "`a feature y` was released and is gone"),
        (before, "\"x\"", "", "`a feature default enables x` was released and is gone"),
    ]);
}

#[test]
fn a_new_type_can_grow_or_is_hidden() {
    #[rustfmt::skip]
    refuses(&[
        ("", "", "pub enum E { A }", "`a::E` is a new public enum"),
        ("", "", "pub struct S { pub x: u8 }", "`a::S` is a new public struct"),
        ("", "", "mod m { pub struct S(pub u8); } pub use m::*;", "`a::S` is a new public struct"),
        ("", "", "#[doc(hidden)] pub use b::E;\n--- b/src/lib.rs\npub enum E {}", "`b::E` is a new public enum"),
    ]);
    accepts(&[
        (
            "",
            "#[non_exhaustive] pub enum E { A } #[non_exhaustive] pub struct S { pub x: u8 }",
        ),
        (
            "",
            "pub struct S { pub x: u8, y: u8 } pub struct Marker; pub(crate) enum E { A }",
        ),
        (
            "",
            "#[doc(hidden)] pub enum E { A } #[doc(hidden)] pub mod m { pub struct S(pub u8); }",
        ),
        (
            "",
            "mod m { pub enum E { A } } #[doc(hidden)] pub use m::E;",
        ),
    ]);
}

#[test]
fn sees_the_items_that_macros_declare() {
    let before = "
        mod user { builder! { /** Docs. */ B { x: u8, y: Vec<u8>, } } impl B { getters!(p q); } }
        macro_rules! builder {
            ($(#[$docs:meta])* $name:ident { $($field:ident: $type:ty),* $(,)? }) => {
                $(#[$docs])* pub struct $name { $(pub $field: $type),* }
                impl $name { pub fn timeout(self, ms: u64) -> $crate::B { self } }
            };
        }
        macro_rules! getters {
            () => {};
            ($first:ident $($rest:ident)*) => { pub fn $first(&self) {} getters!($($rest)*); };
        }
        pub use user::B;";
    #[rustfmt::skip]
    refuses(&[
        (before, "Vec<u8>", "String", "`a::B.y` was released as `field Vec<u8>`"),
        (before, "ms: u64", "ms: u32", "`a::B::timeout()` was released as `fn(self, u64) -> Self`"),
        (before, "(p q)", "(p)", "`a::B::q()` was released and is gone"),
    ]);
    let endless = sources("macro_rules! m { () => { m!(); } } m!();");
    let error = api::check("", &endless).unwrap_err().to_string();
    assert!(
        error.starts_with("crates/a/src/lib.rs: tidy cannot expand `m!`"),
        "{error}"
    );
}

#[test]
fn brackets_in_comments_and_literals_hide_no_item() {
    let text = r##"
        // fn commented() {
        pub fn f<'a>(x: [u8; 2], g: fn(u8) -> u8) -> S<{ 1 }> { "}\""; '{'; r#"" {"#; b'}'; /* } */ { 'é' } }
        pub const TEXT: &str = "fn quoted() { // ";
        pub fn g() {}"##;
    let list = api::list("", &sources(text)).unwrap();
    let expected = "a = mod\na::TEXT = constant &str\na::f() = fn<'p>([u8; 2], fn(u8) -> u8) -> S<{1}>\na::g() = fn()\n";
    assert_eq!(list, expected);
}

#[test]
fn the_next_release_promises_no_new_hidden_item() {
    let first = api::list("", &sources("pub fn old() {}")).unwrap();
    let next = "#[doc(hidden)] pub fn old() {} #[doc(hidden)] pub enum Inner { A } pub fn new() {}";
    let second = api::list(&first, &sources(next)).unwrap();
    assert_eq!(second, "a = mod\na::new() = fn()\na::old() = fn()\n");
}
