//! The encoded size of a tree op, which counts against the limit of a transaction.

use dhlrs_feed::{Cell, HomePath, HomeStep, TreeOp};

/// Returns the encoded size of the op in bytes, or `None` if the size exceeds `bytes_max`.
pub(crate) fn op_bytes(op: &TreeOp, bytes_max: usize) -> Option<usize> {
    let encoded = || dhlrs_codec::encoded_bytes(op, bytes_max).ok();
    // Fast path for the two ops of each imported value. The encoder takes twice as many instructions.
    let rest = match op {
        TreeOp::Create { order, .. } => prefixed(order.as_bytes().len()),
        TreeOp::Write {
            cell: Cell::Scalar,
            value,
            ..
        } => VARIANT + value.encoded_bytes(),
        _ => return encoded(),
    };
    let bytes = Some(VARIANT + path_bytes(op.node()) + rest).filter(|bytes| *bytes <= bytes_max);
    debug_assert_eq!(bytes, encoded());
    bytes
}

/// The encoded size in bytes of an enum discriminant.
const VARIANT: usize = 1;

pub(super) fn path_bytes(mut path: &HomePath) -> usize {
    let (mut steps, mut bytes) = (0, 0);
    while let Some((bag, step)) = path.home() {
        bytes += match step {
            HomeStep::Labelled { label, incarnation } => {
                VARIANT + prefixed(label.len()) + varint(*incarnation as usize)
            }
            HomeStep::Anonymous(random) => VARIANT + random.len(),
        };
        (path, steps) = (bag, steps + 1);
    }
    varint(steps) + bytes
}

/// Returns the encoded size of a byte string of length `bytes`, including its length prefix.
const fn prefixed(bytes: usize) -> usize {
    varint(bytes) + bytes
}

const fn varint(number: usize) -> usize {
    match number {
        0..0x80 => 1,
        _ => number.ilog2() as usize / 7 + 1,
    }
}

#[cfg(test)]
mod tests {
    use dhlrs_bag::{Label, Value};
    use dhlrs_feed::OrderKey;

    use super::*;

    #[test]
    fn the_size_of_an_op_is_that_of_its_encoding() {
        let mut node = HomePath::root().anonymous_child([7; 16]).unwrap();
        for (length, incarnation) in [(1, 0), (127, 127), (128, 128), (255, u32::MAX)] {
            let text = "x".repeat(length);
            node = node.child(Label::new(&text).unwrap(), incarnation).unwrap();
            let create = TreeOp::Create {
                node: node.clone(),
                order: OrderKey::from_bytes(text.as_bytes()).unwrap(),
            };
            let write = TreeOp::Write {
                node: node.clone(),
                cell: Cell::Scalar,
                value: Value::from(text),
            };
            for op in [create, write] {
                let bytes = dhlrs_codec::encode(&op, usize::MAX).unwrap().len();
                assert_eq!(op_bytes(&op, bytes), Some(bytes));
                assert_eq!(op_bytes(&op, bytes - 1), None);
            }
        }
    }
}
