//! Restricts the use of `now`, so that the time at which a test changes can be computed.

use dhlrs_expr::{Comparison, Expression, Operator};

/// Which facts a test with `now` may refer to.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Reach {
    /// All facts of the match.
    Match,
    /// Only the fact of the pattern itself.
    Own,
}

const SHAPE: &str = "`now` is allowed only on one side of `<`, `<=`, `>` or `>=`, optionally plus or minus an \
    offset, as in `at > now - 3d`";

/// The engine must be able to compute when a test with `now` changes its result, so this function refuses all other
/// uses of `now`. `own` is the position of the pattern's fact in the match.
pub(super) fn check(test: &Expression, own: usize, reach: Reach) -> Result<(), &'static str> {
    if !has_now(test) {
        return Ok(());
    }
    let Expression::Compare(comparison, sides) = test else {
        return Err(SHAPE);
    };
    let is_order = matches!(
        comparison,
        Comparison::Less | Comparison::AtMost | Comparison::Greater | Comparison::AtLeast
    );
    let [a, b] = &**sides;
    let is_one = match (has_now(a), has_now(b)) {
        (true, false) => is_shifted_now(a),
        (false, true) => is_shifted_now(b),
        _ => false,
    };
    if !is_order || !is_one {
        return Err(SHAPE);
    }
    let is_foreign =
        |part: &Expression| matches!(part, Expression::Field(field) if field.place as usize != own);
    if reach == Reach::Own && test.any(&is_foreign) {
        return Err(
            "a test with `now` in `not`, `exists` or `from` can use only the fields of its own \
                    fact; bind the fact in a separate condition",
        );
    }
    Ok(())
}

/// Refuses a grouping or aggregate expression that uses `now` or the facts of other conditions.
pub(super) fn check_value(value: &Expression, own: usize) -> Result<(), &'static str> {
    let is_foreign =
        |part: &Expression| matches!(part, Expression::Field(field) if field.place as usize != own);
    if has_now(value) || value.any(&is_foreign) {
        return Err(
            "`by` and `take` can use only values of the facts being grouped; use other values in an `if` after the \
             `from` condition",
        );
    }
    Ok(())
}

pub(crate) fn has_now(expression: &Expression) -> bool {
    expression.any(&|part| *part == Expression::Now)
}

fn is_shifted_now(side: &Expression) -> bool {
    let Expression::Row(first, rest) = side else {
        return *side == Expression::Now;
    };
    let is_sum = |operator: &Operator| matches!(operator, Operator::Add | Operator::Subtract);
    if !rest.iter().all(|(operator, _)| is_sum(operator)) {
        return false;
    }
    let terms = rest.iter().map(|(operator, term)| (*operator, term));
    let terms = terms.chain([(Operator::Add, &**first)]);
    let nows = terms.filter(|(_, term)| has_now(term));
    nows.eq([(Operator::Add, &Expression::Now)])
}
