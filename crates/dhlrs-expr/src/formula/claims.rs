//! A condition on the claims of a token.

use dhlrs_bag::{Timestamp, Value};

use super::strict::{FieldSource, Strict, Tests};
use crate::expression::Expression;
use crate::parser::formulas::Subject;
use crate::{Mistake, MistakeKind};

/// A condition in three-valued logic: a test of a missing claim, or of one with the wrong type, is unknown. `not` leaves
/// it unknown.
#[doc(hidden)]
#[derive(Debug)]
pub struct ClaimCondition {
    tests: Tests,
}

impl ClaimCondition {
    /// # Errors
    ///
    /// The first mistake in the text.
    pub fn parse(text: &str) -> Result<Self, Mistake> {
        let tests = Tests::parse(text, &[], Subject::Claims)?;
        if tests.reads_clock() {
            let message = "a condition on claims cannot use `now`, because it is evaluated only once for each token";
            return Err(Mistake::new(MistakeKind::Name, text, 0, message));
        }
        Ok(Self { tests })
    }

    /// Evaluates the condition. `claim` returns the value of a claim, or why it has none, such as `is missing`.
    ///
    /// # Errors
    ///
    /// Says why the result is unknown.
    pub fn holds(&self, claim: &dyn Fn(&str) -> Result<Value, String>) -> Result<bool, String> {
        let source = Claims {
            names: &self.tests.fields,
            claim,
        };
        truth(
            &self.tests.all,
            &Strict::new(&self.tests, source, Timestamp::from_ns(0)),
        )
    }
}

struct Claims<'a> {
    names: &'a [String],
    claim: &'a dyn Fn(&str) -> Result<Value, String>,
}

impl FieldSource for Claims<'_> {
    fn value(&self, field: usize) -> Result<Value, String> {
        (self.claim)(&self.names[field])
    }

    fn spelling(&self, field: usize) -> String {
        self.names[field].clone()
    }
}

fn truth(test: &Expression, scope: &Strict<Claims<'_>>) -> Result<bool, String> {
    let (parts, deciding) = match test {
        Expression::All(parts) => (parts, false),
        Expression::Any(parts) => (parts, true),
        Expression::Not(inner) => return truth(inner, scope).map(|is_true| !is_true),
        _ => return scope.test(test),
    };
    let mut result = Ok(!deciding);
    for part in parts {
        match truth(part, scope) {
            Ok(found) if found == deciding => return Ok(deciding),
            Ok(_) => {}
            unknown => result = result.and(unknown),
        }
    }
    result
}
