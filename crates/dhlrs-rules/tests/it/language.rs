//! Texts that are accepted, and what is warned of.

use dhlrs_rules::{FieldKind, Origin, Rules};

#[test]
fn reads_every_construct() {
    let text = r#"
# A comment, and names that are keywords elsewhere.
fact Order(id: int, amount: number, open, by, lat = "place.lat", unit = "?unit", value = "")
  at "shop/orders.{id}" fresh 5m
fact Customer(limit: number, name) at "shop/customers.*.{customer}"
fact Total(customer, total) key customer
fact Linked(a, b)
rule "totals"
when t: from Order(open, amount > 1.5 * -(2 + 3)) by by take total = sum(amount), n = count()
     c: Customer(customer == t.by, t.total >= limit)
     if t.n in [1, 2, 3] or not starts_with(c.name, "x") and c.name != null
then emit Total(customer: c.customer, total: t.total)
rule "link" when a: Linked() b: Linked(a == a.b) exists Order() then emit Linked(a: a.a, b: b.b)
rule "write" salience -3 per o after 500ms again
when o: Order(open, now - 3d > @2026-11-21T10:00Z) not Total(customer == o.by)
then set o.open = false put Order(id: o.id + 1, open: true) log "closed " + o.id
rule "call" when o: Order(matches(unit, "^k[gm]$")) then call risk(id: o.id) into Risk(id: o.id, risk: answer.risk)
fact Risk(id, risk) key id
"#;
    let rules = Rules::parse(text).unwrap();
    assert_eq!(
        rules.names().collect::<Vec<_>>(),
        ["totals", "link", "write", "call"]
    );
    assert_eq!(rules.called().into_iter().collect::<Vec<_>>(), ["risk"]);
    let order = rules.fact_type("Order").unwrap();
    assert_eq!(order.fields()[0].kind(), FieldKind::Int);
    assert_eq!(*order.fields()[0].origin(), Origin::Step(1));
    assert_eq!(order.fresh_ns(), Some(300_000_000_000));
    let source = order.source().unwrap();
    assert_eq!(
        (source.store().as_str(), source.pattern().as_str()),
        ("shop", "orders.*")
    );
}

#[test]
fn warns_of_probable_mistakes() {
    let text = r#"
fact A(x) at "s/a.{id}"
fact B(x) at "s/b.{id}"
fact Sum(x)
rule "all pairs" when a: A() b: B() then emit Sum(x: a.x + b.x)
"#;
    let rules = Rules::parse(text).unwrap();
    let warnings: Vec<String> = rules.warnings().iter().map(ToString::to_string).collect();
    assert_eq!(warnings.len(), 2, "{warnings:?}");
    assert!(
        warnings[0].starts_with("5:47: Sum has no key"),
        "{warnings:?}"
    );
    assert!(
        warnings[1].starts_with("5:30: nothing joins `b`"),
        "{warnings:?}"
    );
}
