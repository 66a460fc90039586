//! The time interval in which tests with `now` hold for given facts.

use dhlrs_bag::{Timestamp, Value};
use dhlrs_expr::{
    Comparison, Expression, Field, MismatchKind, Operator, Scope, ns_of_seconds, number_beside,
    order,
};

use crate::{FieldKind, Functions};

/// A half-open time interval in ns. The limits of `i128` mean unbounded.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Window {
    from: i128,
    until: i128,
}

const ALWAYS: Window = Window {
    from: i128::MIN,
    until: i128::MAX,
};
const NEVER: Window = Window { from: 0, until: 0 };

impl Window {
    /// Returns the interval during which all tests hold.
    pub(crate) fn of(tests: &[Expression], scope: &impl Scope) -> Self {
        tests.iter().fold(ALWAYS, |window, test| {
            let other = of_test(test, scope);
            Self {
                from: window.from.max(other.from),
                until: window.until.min(other.until),
            }
        })
    }

    pub(crate) fn has(self, now: Timestamp) -> bool {
        (self.from..self.until).contains(&i128::from(now.as_ns()))
    }

    /// The next moment after `now` at which the window opens or closes.
    pub(crate) fn next(self, now: Timestamp) -> Option<i64> {
        let now = i128::from(now.as_ns());
        let next = if self.from >= self.until {
            return None;
        } else if now < self.from {
            self.from
        } else if now < self.until {
            self.until
        } else {
            return None;
        };
        i64::try_from(next).ok()
    }
}

fn of_test(test: &Expression, scope: &impl Scope) -> Window {
    let Expression::Compare(comparison, sides) = test else {
        return NEVER;
    };
    let [a, b] = &**sides;
    let is_now = |part: &Expression| *part == Expression::Now;
    let (side, comparison, other) = match a.any(&is_now) {
        true => (a, *comparison, b),
        false => (b, comparison.mirrored(), a),
    };
    let (source, other) = (other, other.exact_value(scope));
    let (equal, greater) = match shift(side, scope) {
        Shift::By(ns) => {
            let Value::Timestamp(at) = other else {
                if !other.is_null() {
                    scope.type_mismatch(
                        source,
                        &other,
                        MismatchKind::Comparison(FieldKind::Timestamp),
                    );
                }
                return NEVER;
            };
            let equal = i128::from(at.as_ns()) - ns;
            (equal, equal + 1)
        }
        Shift::Difference => {
            let other = number_beside(&other, &Value::Decimal(0_i64.into())).unwrap_or(other);
            // A number of seconds can only be compared with a number that is not NaN.
            if order(&other, &Value::Int(0)).is_none() {
                return NEVER;
            }
            let reaches = |ns: i64, is_greater: bool| {
                let value = side.value(&At(scope, Timestamp::from_ns(ns)));
                match order(&value, &other) {
                    Some(order) if is_greater => order.is_gt(),
                    Some(order) => order.is_ge(),
                    // The result is outside the range of timestamps.
                    None => ns > 0,
                }
            };
            (
                first(|ns| reaches(ns, false)),
                first(|ns| reaches(ns, true)),
            )
        }
        Shift::None => return NEVER,
    };
    let (from, until) = match comparison {
        Comparison::Less => (i128::MIN, equal),
        Comparison::AtMost => (i128::MIN, greater),
        Comparison::Greater => (greater, i128::MAX),
        Comparison::AtLeast => (equal, i128::MAX),
        _ => return NEVER,
    };
    Window { from, until }
}

enum Shift {
    /// `now` plus this many ns.
    By(i128),
    /// `now` minus an instant, which is a number of seconds.
    Difference,
    /// A term is Null.
    None,
}

fn shift(side: &Expression, scope: &impl Scope) -> Shift {
    let Expression::Row(first, rest) = side else {
        return Shift::By(0);
    };
    let terms = [(Operator::Add, &**first)].into_iter();
    let terms = terms.chain(rest.iter().map(|(operator, term)| (*operator, term)));
    let mut ns = 0;
    for (operator, term) in terms.filter(|(_, term)| **term != Expression::Now) {
        let value = term.exact_value(scope);
        let sign = if operator == Operator::Add { 1 } else { -1 };
        match ns_of_seconds(&value) {
            Some(term) => ns += sign * term,
            None if matches!(value, Value::Timestamp(_)) => return Shift::Difference,
            None => return Shift::None,
        }
    }
    Shift::By(ns)
}

// The earliest time in ns that satisfies a monotonic predicate.
fn first(passes: impl Fn(i64) -> bool) -> i128 {
    if !passes(i64::MAX) {
        return i128::MAX;
    }
    let (mut fails, mut passing) = (i128::from(i64::MIN) - 1, i128::from(i64::MAX));
    while passing - fails > 1 {
        let middle = fails + (passing - fails) / 2;
        match i64::try_from(middle).is_ok_and(&passes) {
            true => passing = middle,
            false => fails = middle,
        }
    }
    passing
}

// A scope in which `now` is overridden.
struct At<'a, S>(&'a S, Timestamp);

impl<S: Scope> Scope for At<'_, S> {
    fn field(&self, field: Field) -> &Value {
        self.0.field(field)
    }

    fn now(&self) -> Timestamp {
        self.1
    }

    fn functions(&self) -> &Functions {
        self.0.functions()
    }

    fn reads_numeric_texts(&self) -> bool {
        true
    }

    fn fault(&self) {}
}
