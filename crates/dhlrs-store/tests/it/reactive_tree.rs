//! A `ReactiveTree` behaves as an owned store.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use dhlrs_bag::{Content, Edit, Value};
use dhlrs_resolver::{
    Binding, Call, Limits, Registry, ResolveError, ResolveErrorKind, ResolverOptions, Resolvers,
};
use dhlrs_store::{Input, Output};
use dhlrs_tree::{ReactiveTree, TreeErrorKind};
use dhlrs_trigger::{Event, Flow, Reactions};
use dhlrs_wire::View;
use proptest::collection::{btree_map, vec};
use proptest::prelude::*;

use crate::bench::{Bench, config, local, page, path, read};

const PATH: &str = "[abr](\\.[abr]){0,2}(\\?x)?";
const BOUND: [(&str, u64); 3] = [("r", 1_000), ("a.r", 0), ("b.*.r", 60_000)];
const WATCHED: [&str; 6] = ["a.b", "a.*.a", "b.**", "*.r", "r", "**?x"];

/// The events and the calls of resolvers, in order.
type Log = Arc<Mutex<Vec<String>>>;

#[derive(Clone, Debug)]
enum Step {
    Edit(Edit),
    Get(String),
    Wait(u64),
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let scalar = prop_oneof![Just(Value::Null), (0..3_i64).prop_map(Value::from)];
    let section = btree_map("[abr]", btree_map("[ab]", 0..3, 0..3), 0..3);
    let content = prop_oneof![
        scalar.prop_map(Content::from),
        section.prop_map(|section| Content::from_type(&section).unwrap())
    ];
    let edit = prop_oneof![
        6 => (PATH, content).prop_map(|(at, content)| Edit::set(path(&at), content)),
        1 => PATH.prop_map(|at| Edit::Remove { path: path(&at) }),
        1 => PATH.prop_map(|at| Edit::Invalidate { path: path(&at) }),
        1 => PATH.prop_map(|at| Edit::Materialise { path: path(&at) }),
        1 => (PATH, PATH).prop_map(|(at, to)| Edit::Move { path: path(&at), to: path(&to), position: None }),
    ];
    let read = "[abr](\\.[abr]){0,3}";
    vec(
        prop_oneof![4 => edit.prop_map(Step::Edit), 4 => read.prop_map(Step::Get), 1 => (0..1_500_u64).prop_map(Step::Wait)],
        0..40,
    )
}

/// Logs each event. Two triggers write, and each causes the other.
fn trigger(
    pattern: &'static str,
    log: &Log,
) -> impl FnMut(&Event<'_>, &mut Reactions) -> Flow + Send + 'static {
    let log = Arc::clone(log);
    move |event, then| {
        let mut log = log.lock().unwrap();
        log.push(format!(
            "{pattern}: {:?} {} {:?} -> {:?}",
            event.kind(),
            event.path(),
            event.old(),
            event.new()
        ));
        match pattern {
            "a.b" => then.emit_here(Edit::set(path("b.b"), log.len() as i64)),
            "b.**" if log.len().is_multiple_of(3) => {
                then.emit_here(Edit::set(path("a.b"), log.len() as i64))
            }
            _ => {}
        }
        Flow::Continue
    }
}

#[derive(serde::Serialize)]
#[serde(untagged)]
enum Resolved {
    Scalar(usize),
    Branch {
        a: usize,
        b: BTreeMap<&'static str, u8>,
    },
}

/// Returns a scalar, a branch or an error, in turn.
fn resolve(call: &Call, log: &Log) -> Result<Resolved, String> {
    let mut log = log.lock().unwrap();
    log.push(format!("call {} {:?}", call.path, call.parameters));
    match log.len() % 5 {
        0 => Err("away".to_owned()),
        1 => Ok(Resolved::Scalar(log.len())),
        _ => Ok(Resolved::Branch {
            a: log.len(),
            b: [("a", 1)].into(),
        }),
    }
}

fn store(log: &Log) -> Bench {
    let (mut registry, mut config) = (Registry::new(), config(false));
    for (pattern, cache_ms) in BOUND {
        let options = ResolverOptions {
            cache_time_ms: cache_ms as i64,
            ..ResolverOptions::default()
        };
        registry.register(pattern, options).unwrap();
        config
            .bindings
            .add(Binding::new(pattern.parse().unwrap(), pattern).unwrap())
            .unwrap();
    }
    let mut bench = Bench::of(config, Resolvers::new(registry, Limits::default()));
    for pattern in WATCHED {
        bench
            .store
            .triggers_mut()
            .on(
                pattern.parse::<dhlrs_path::Pattern>().unwrap(),
                trigger(pattern, log),
            )
            .unwrap();
    }
    bench
}

/// Returns the value, or the kind of error that a tree has in this case.
fn get(bench: &mut Bench, at: &str, log: &Log) -> Result<Option<Value>, TreeErrorKind> {
    let id = bench.request_of(local(), read(at, 0, View::Resolve));
    while let Some(place) = bench
        .outputs
        .iter()
        .position(|output| matches!(output, Output::Resolve { .. }))
    {
        let Output::Resolve { flight, call } = bench.outputs.remove(place) else {
            unreachable!()
        };
        let result = resolve(&call, log).map(|json| Content::from_type(&json).unwrap());
        bench.handle(Input::Resolved {
            flight,
            result: result.map_err(|why| ResolveError::new(ResolveErrorKind::Failed, &why)),
        });
    }
    let rows = page(
        bench
            .answer(id)
            .unwrap()
            .map_err(|_| TreeErrorKind::Resolver)?,
    )
    .rows;
    rows.first()
        .map(|row| row.value.clone().ok_or(TreeErrorKind::WrongType))
        .transpose()
}

proptest! {
    #[test]
    fn law_triggers_and_resolvers_equal_those_of_an_owned_store(steps in steps()) {
        let [of_store, of_tree] = [Log::default(), Log::default()];
        let mut store = store(&of_store);
        let now_ms = Arc::new(AtomicU64::new(0));
        let clock = Arc::clone(&now_ms);
        let mut tree = ReactiveTree::new(move || Duration::from_millis(clock.load(Ordering::Relaxed)));
        for (pattern, cache_ms) in BOUND {
            let log = Arc::clone(&of_tree);
            tree.resolve(pattern, Duration::from_millis(cache_ms), move |call| Ok(resolve(call, &log)?)).unwrap();
        }
        for pattern in WATCHED {
            tree.on(pattern, trigger(pattern, &of_tree)).unwrap();
        }
        for step in steps {
            match step {
                Step::Edit(edit) => prop_assert_eq!(tree.edit(edit.clone()).is_ok(), store.write(vec![edit.into()]).is_ok()),
                Step::Get(at) => prop_assert_eq!(tree.get(&at).map_err(|error| error.kind()), get(&mut store, &at, &of_store)),
                Step::Wait(ms) => {
                    now_ms.fetch_add(ms, Ordering::Relaxed);
                    store.pass_ms(ms);
                }
            }
            prop_assert_eq!(&*of_tree.lock().unwrap(), &*of_store.lock().unwrap());
            prop_assert_eq!(tree.bag().root().to_json().0, store.store.published().root().to_json().0);
        }
    }
}
