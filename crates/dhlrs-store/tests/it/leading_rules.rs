//! Rules whose leader reacts. An owned store stands for the strong one, and the test decides when a member hears of it.

use dhlrs_bag::{Edit, GuardedEdit};
use dhlrs_expr::Outcome;
use dhlrs_store::{Config, Input, OutgoingId, Output, Reacting, Role, RuleConfig, Store, Turn};
use dhlrs_wire::{Extra, RESTORED_WITHOUT_REACTIONS};

use crate::bench::{Bench, intent, local, resolvers};

const RULES: &str = r#"
fact Order(n: int) at "orders/open.{order}"
rule "book" when o: Order() then call book(order: o.order) into Booked(order: o.order)
fact Booked(order) key order
"#;

struct Member {
    rules: Store,
    /// The writes of records that have not reached the strong store.
    writes: Vec<(OutgoingId, Vec<GuardedEdit>, Option<Extra>)>,
    calls: Vec<(OutgoingId, String)>,
}

impl Member {
    fn new(number: u8, strong: &Bench) -> Self {
        Self::with_rules(number, strong, RULES)
    }

    fn with_rules(number: u8, strong: &Bench, text: &str) -> Self {
        let node = format!("m{number}/p").parse().unwrap();
        let mut config = Config::new(node, "desk".parse().unwrap(), [number; 32]);
        config.logged = false;
        let rule_config = RuleConfig {
            text: Some(text.to_owned()),
            reacts: "//orders".parse().ok(),
            ..RuleConfig::default()
        };
        let mut rules = Store::rule_store(config, resolvers(), rule_config).unwrap();
        rules.know_stores(&[("orders".parse().unwrap(), Default::default())].into());
        let mut member = Self {
            rules,
            writes: Vec::new(),
            calls: Vec::new(),
        };
        member.handle(strong, Input::Tick);
        member.see(strong);
        member
    }

    fn handle(&mut self, strong: &Bench, input: Input) {
        let mut outputs = Vec::new();
        self.rules.step(strong.now, input, Turn::Ends, &mut outputs);
        for output in outputs {
            match output {
                Output::Records {
                    outgoing,
                    edits,
                    fence,
                    ..
                } => self.writes.push((outgoing, edits, fence)),
                Output::React(reacting) => {
                    if let Reacting::Call { outgoing, key, .. } = *reacting {
                        self.calls.push((outgoing, key));
                    }
                }
                _ => {}
            }
        }
    }

    fn see(&mut self, strong: &Bench) {
        let mut source = strong.store.source().unwrap();
        source.is_replicated = true;
        source.revised.clear();
        self.handle(strong, Input::Source(Box::new(source)));
    }

    /// Lets its writes reach the strong store, and those that follow from the answers.
    fn commit(&mut self, strong: &mut Bench) {
        while let Some((outgoing, edits, fence)) = self.writes.pop() {
            let intent = dhlrs_wire::Intent {
                atomic: false,
                ..intent([0; 16], 0, edits)
            };
            let id = strong.write_with(local(), intent, Vec::from_iter(fence));
            let result = strong.answer(id).unwrap();
            self.handle(strong, Input::OutgoingAnswered { outgoing, result });
        }
    }

    /// Begins to lead. The rules have not seen the fence yet.
    fn lead(&mut self, strong: &mut Bench, lead: u64) {
        self.rules
            .note_role(&"orders".parse().unwrap(), Role::Leads(lead));
        self.handle(strong, Input::Tick);
        self.commit(strong);
    }

    fn catch_up(&mut self, strong: &mut Bench) {
        self.see(strong);
        self.commit(strong);
    }

    /// Answers its calls, and returns their keys.
    fn finish_calls(&mut self, strong: &mut Bench) -> Vec<String> {
        let calls = std::mem::take(&mut self.calls);
        for (outgoing, _) in &calls {
            let outcome = Outcome::Answered {
                answer: "{}".into(),
            };
            self.handle(
                strong,
                Input::Called {
                    outgoing: *outgoing,
                    outcome,
                },
            );
        }
        self.commit(strong);
        calls.into_iter().map(|(_, key)| key).collect()
    }
}

/// The first member leads and books an order. The second one has seen the order, but not its record.
fn booking() -> (Bench, Member, Member) {
    let mut strong = Bench::in_memory();
    let (mut first, mut second) = (Member::new(1, &strong), Member::new(2, &strong));
    strong.set("open.o1.n", 1);
    second.see(&strong);
    first.lead(&mut strong, 1);
    first.catch_up(&mut strong);
    assert_eq!(first.calls.len(), 1);
    (strong, first, second)
}

#[test]
fn a_new_rule_store_in_a_running_cluster_holds_the_existing_matches() {
    let mut strong = Bench::in_memory();
    strong.set("open.o1.n", 1);
    let mut member = Member::new(1, &strong);
    member.lead(&mut strong, 1);
    member.catch_up(&mut strong);
    assert_eq!(member.calls, []);
    strong.set("open.o2.n", 1);
    member.catch_up(&mut strong);
    assert_eq!(member.calls.len(), 1);
}

#[test]
fn the_next_leader_repeats_a_call_under_way_with_its_key() {
    let (mut strong, first, mut second) = booking();
    strong.remove("open.o1");
    second.lead(&mut strong, 2);
    second.catch_up(&mut strong);
    assert_eq!(second.finish_calls(&mut strong), [first.calls[0].1.clone()]);
    assert!(
        strong
            .store
            .published()
            .root()
            .child("rules")
            .unwrap()
            .to_json()
            .0
            .contains("m2/p")
    );
}

fn calls_of_the_next_leader() -> usize {
    let (mut strong, mut first, mut second) = booking();
    first.finish_calls(&mut strong);
    second.lead(&mut strong, 2);
    second.catch_up(&mut strong);
    second.calls.len()
}

#[test]
fn the_next_leader_waits_for_the_records_and_repeats_no_finished_call() {
    assert_eq!(calls_of_the_next_leader(), 0);
    #[cfg(feature = "_planted-faults")]
    {
        dhlrs_store::MirrorFault::LeaderDoesNotWait.plant();
        assert_eq!(calls_of_the_next_leader(), 1);
    }
}

fn calls_of_a_deposed_leader() -> usize {
    let (mut strong, mut first, mut second) = booking();
    first.finish_calls(&mut strong);
    strong.set("open.o2.n", 2);
    first.see(&strong);
    second.lead(&mut strong, 2);
    first.commit(&mut strong);
    first.calls.len()
}

#[test]
fn a_leader_that_has_not_heard_of_the_next_one_begins_no_call() {
    assert_eq!(calls_of_a_deposed_leader(), 0);
    #[cfg(feature = "_planted-faults")]
    {
        dhlrs_store::MirrorFault::CallUnfenced.plant();
        assert_eq!(calls_of_a_deposed_leader(), 1);
    }
}

#[test]
fn a_follower_concludes_from_the_answers_of_the_leader() {
    let (mut strong, mut first, mut second) = booking();
    first.finish_calls(&mut strong);
    strong.pass_ms(2_000);
    second.see(&strong);
    assert_eq!(
        second.rules.published().get("Booked.o1.order"),
        Some(&"o1".into())
    );
    assert!(second.calls.is_empty() && second.writes.is_empty());
}

#[test]
fn a_leader_whose_fence_was_overwritten_writes_it_again() {
    let (mut strong, mut first, _) = booking();
    first.finish_calls(&mut strong);
    strong.set("rules.desk.leader", "m0/p");
    first.see(&strong);
    strong.pass_ms(1_000);
    first.handle(&strong, Input::Tick);
    first.commit(&mut strong);
    first.catch_up(&mut strong);
    assert_eq!(strong.shown("rules.desk.leader").unwrap(), "m1/p");
    assert!(first.calls.is_empty() && first.rules.rules_fence().is_some());
}

#[test]
fn no_later_leader_reacts_to_a_restore_whose_records_were_not_committed() {
    let (mut strong, mut first, mut second) = booking();
    first.finish_calls(&mut strong);
    strong.remove("open.o1");
    first.catch_up(&mut strong);
    second.see(&strong);

    // The source keeps its revisions from here on.
    strong.store.show_to_rules();
    strong.store.await_readers(true);
    let edit = Edit::set("open.o1.n".parse().unwrap(), 1);
    let restore = dhlrs_wire::Intent {
        reason: Some(RESTORED_WITHOUT_REACTIONS.to_owned()),
        ..intent([0; 16], 0, vec![edit.into()])
    };
    strong.write_with(local(), restore, Vec::new());
    strong.set("open.o2.n", 2);
    second.handle(
        &strong,
        Input::Source(Box::new(strong.store.source().unwrap())),
    );
    // A follower takes the answers of the leader, and starts its rules anew.
    strong.pass_ms(2_000);
    second.handle(&strong, Input::Tick);
    second.lead(&mut strong, 2);
    second.catch_up(&mut strong);
    assert_eq!(second.finish_calls(&mut strong).len(), 1);
    assert!(second.rules.published().get("Booked.o2.order").is_some());

    let mut third = Member::new(3, &strong);
    third.lead(&mut strong, 3);
    third.catch_up(&mut strong);
    assert_eq!(third.calls, []);
}

#[test]
fn the_next_leader_continues_the_own_facts_and_reports_missed_revisions() {
    const PEAK: &str = r#"fact Order(n: int) at "orders/open.{id}" fact Peak(id, n) key id
        rule "first" when o: Order() not Peak(id == o.id) then put Peak(id: o.id, n: o.n)
        rule "more" when o: Order() p: Peak(id == o.id, n < o.n) then set p.n = o.n"#;
    for has_missed in [false, true] {
        let mut strong = Bench::in_memory();
        strong.store.show_to_rules();
        strong.store.await_readers(true);
        let follow = |member: &mut Member, strong: &mut Bench| {
            member.handle(
                strong,
                Input::Source(Box::new(strong.store.source().unwrap())),
            );
            member.commit(strong);
        };
        let mut first = Member::with_rules(1, &strong, PEAK);
        first.lead(&mut strong, 1);
        follow(&mut first, &mut strong);
        for n in [3, 9, 4] {
            strong.set("open.o1.n", n);
        }
        follow(&mut first, &mut strong);
        if has_missed {
            strong.set("open.o1.n", 12);
            strong.set("open.o1.n", 5);
        }
        let mut second = Member::with_rules(2, &strong, PEAK);
        assert_eq!(second.rules.published().get("Peak.o1.n"), Some(&9.into()));
        second.lead(&mut strong, 2);
        follow(&mut second, &mut strong);
        assert_eq!(second.rules.published().get("Peak.o1.n"), Some(&9.into()));
        let problems = second.rules.problems(strong.now);
        assert_eq!(problems.len(), usize::from(has_missed), "{problems:?}");
        assert!(
            problems
                .iter()
                .all(|problem| problem.message.contains("have missed"))
        );
    }
}
