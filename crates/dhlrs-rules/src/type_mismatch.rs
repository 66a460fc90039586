//! Type mismatches: values that cannot be converted, or that are compared with a value of another type.

use std::{
    cell::{Cell, RefCell},
    collections::BTreeMap,
};

use dhlrs_bag::{Text, Value, formats::value_to_json};

use dhlrs_expr::{MismatchKind, is_document};

use crate::printing::cut;

/// The maximum size in bytes of a value in an example.
const VALUE_BYTES_MAX: usize = 100;

/// The type mismatches of one field or one conversion since the rule set was loaded.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct TypeMismatch {
    /// Where the mismatch occurred: a field such as `Site.seen`, or the words `a computed value`.
    pub place: Text,
    /// The number of mismatches. A value may be counted several times.
    pub count: u64,
    /// A description of the first mismatch, such as `"soon" at sites.s1 cannot be converted to timestamp`.
    pub example: Text,
}

/// The counts of unusable values.
#[derive(Debug, Default)]
pub(crate) struct Faults {
    /// The number of values that were replaced by Null.
    pub(crate) nulls: Cell<u64>,
    /// The mismatch counts. There are at most two entries per field of the rule set, and two for computed values.
    pub(crate) mismatches: RefCell<BTreeMap<Site, Counted>>,
    /// Whether some type mismatch has not been reported.
    pub(crate) has_news: Cell<bool>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct Site {
    /// The table and the index of a field. `None`: a computed value.
    pub(crate) field: Option<(u32, u32)>,
    pub(crate) is_comparison: bool,
}

#[derive(Debug)]
pub(crate) struct Counted {
    pub(crate) count: u64,
    pub(crate) example: Text,
    pub(crate) is_reported: bool,
}

impl Faults {
    /// Counts a mismatched value. `id` identifies the value's fact, and may be empty.
    #[cold]
    pub(crate) fn note(
        &self,
        field: Option<(u32, u32)>,
        id: &str,
        value: &Value,
        problem: MismatchKind,
    ) {
        let is_comparison = matches!(problem, MismatchKind::Comparison(_));
        if !is_comparison {
            self.nulls.set(self.nulls.get() + 1);
        }
        let site = Site {
            field,
            is_comparison,
        };
        let mut mismatches = self.mismatches.borrow_mut();
        let counted = mismatches.entry(site).or_insert_with(|| {
            self.has_news.set(true);
            Counted {
                count: 0,
                example: example(id, value, problem),
                is_reported: false,
            }
        });
        counted.count += 1;
    }
}

fn example(id: &str, value: &Value, problem: MismatchKind) -> Text {
    let shown = cut(&value_to_json(value), VALUE_BYTES_MAX);
    let (own, at) = (value.type_name(), if id.is_empty() { "" } else { " at " });
    Text::from(match problem {
        MismatchKind::Time => format!(
            "{shown}{at}{id} is not a time since 2000 and between the fact's previous time and its arrival, so delays \
             count by the arrival; a local time needs a zone, as in `time \"Time\" in \"Europe/Berlin\"`"
        ),
        _ if is_document(value) => {
            format!("the object{at}{id} can only be passed to a call, and counts as null here")
        }
        MismatchKind::Conversion(kind) => format!(
            "the {own} {shown}{at}{id} cannot be converted to {}, and counts as null",
            kind.name()
        ),
        MismatchKind::Delay => format!(
            "{shown}{at}{id} is neither seconds nor a text like \"5m\", so the rule reacts without a delay"
        ),
        MismatchKind::Comparison(kind) => format!(
            "the {own} {shown}{at}{id} is compared with a value of type {}, which it never equals; \
             declare the field's type in its `fact` line",
            kind.name()
        ),
    })
}
