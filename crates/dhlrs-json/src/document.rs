//! JSON documents that come back as they were written. `JsonDocumentWriter` reads them from a tree.

mod labels;
mod matching;
mod parts;
mod planning;
mod planting;
mod printing;

use std::collections::BTreeSet;

use dhlrs_bag::formats::{FormatError, FormatErrorKind, JsonToken, JsonTokens, number_from_json};
use dhlrs_bag::{BagNode, List, Text, Value, marks};
use dhlrs_path::DEPTH_MAX;
pub use labels::label_of;
pub use parts::split;
pub use planning::{Found, OldContent, Pending, PlanError, Planner};
pub use planting::{Planted, Planter, shape_attributes};
pub use printing::{content_json, last_label, record_json};

/// A JSON value. It nests at most [`DEPTH_MAX`] deep, which bounds each recursion over it.
#[derive(Clone, Debug, PartialEq)]
pub enum Document {
    Scalar(Value),
    List(Vec<Self>),
    Object(Vec<(Text, Self)>),
}

impl Document {
    /// An object like `{"$dec":"1.50"}` is a scalar of that type.
    ///
    /// # Errors
    ///
    /// The text is no JSON, nests too deep, has a key twice, or has a number beyond 64 bits.
    pub fn parse(json: &str) -> Result<Self, FormatError> {
        let mut tokens = JsonTokens::new(json.as_bytes());
        let document = Self::next(&mut tokens, 0)?;
        tokens.next_token()?;
        document.ok_or_else(|| FormatError::new(FormatErrorKind::Syntax, "a value is missing"))
    }

    /// The document that a bag node shows.
    #[must_use]
    pub fn of(node: BagNode<'_>) -> Self {
        match (node.value(), marks::items(node)) {
            (Some(Value::List(list)), _) => {
                Self::List(list.items().iter().cloned().map(Self::Scalar).collect())
            }
            (Some(scalar), _) => Self::Scalar(scalar.clone()),
            (None, Some(items)) => Self::List(items.into_iter().map(Self::of).collect()),
            (None, None) => {
                let member = |child: BagNode<'_>| {
                    (
                        Text::new(marks::key_of(child.label(), child.attributes())),
                        Self::of(child),
                    )
                };
                Self::Object(node.children().map(member).collect())
            }
        }
    }

    #[must_use]
    pub fn has_list(&self) -> bool {
        match self {
            Self::Scalar(_) => false,
            Self::List(_) => true,
            Self::Object(members) => members.iter().any(|(_, member)| member.has_list()),
        }
    }

    /// The document as one value. `None`: it is neither a scalar nor a flat list.
    #[must_use]
    pub fn into_value(self) -> Option<Value> {
        match self {
            Self::Scalar(value) => Some(value),
            Self::List(items) => List::new(
                items
                    .into_iter()
                    .map(Self::into_value)
                    .collect::<Option<_>>()?,
            )
            .ok()
            .map(Value::List),
            Self::Object(_) => None,
        }
    }

    /// `None`: the list has ended.
    fn next(tokens: &mut JsonTokens<&[u8]>, depth: usize) -> Result<Option<Self>, FormatError> {
        if depth > DEPTH_MAX + 1 {
            return Err(wrong(
                tokens,
                FormatErrorKind::TooDeep,
                &format!("is nested over {DEPTH_MAX} deep"),
            ));
        }
        Ok(Some(match tokens.next_token()? {
            Some(JsonToken::Null) => Self::Scalar(Value::Null),
            Some(JsonToken::Bool(value)) => Self::Scalar(value.into()),
            Some(JsonToken::Text(text)) => Self::Scalar(text.into()),
            Some(JsonToken::Number(text)) => Self::Scalar(
                number_from_json(&text)
                    .map_err(|why| wrong(tokens, FormatErrorKind::BadNumber, why))?,
            ),
            Some(JsonToken::ListStart) => Self::List(
                std::iter::from_fn(|| Self::next(tokens, depth + 1).transpose())
                    .collect::<Result<_, _>>()?,
            ),
            Some(JsonToken::ObjectStart) => Self::object(tokens, depth)?,
            _ => return Ok(None),
        }))
    }

    fn object(tokens: &mut JsonTokens<&[u8]>, depth: usize) -> Result<Self, FormatError> {
        let (mut members, mut keys) = (Vec::new(), BTreeSet::new());
        while let Some(JsonToken::Key(key)) = tokens.next_token()? {
            if !keys.insert(key.clone()) {
                return Err(wrong(
                    tokens,
                    FormatErrorKind::DuplicateLabel,
                    "stands there twice",
                ));
            }
            members.extend(Self::next(tokens, depth + 1)?.map(|member| (key, member)));
        }
        match &members[..] {
            [(key, Self::Scalar(member))]
                if let Some(value) = dhlrs_store::typed_value(key, member)? =>
            {
                Ok(Self::Scalar(value))
            }
            _ => Ok(Self::Object(members)),
        }
    }
}

fn wrong(tokens: &JsonTokens<&[u8]>, kind: FormatErrorKind, why: &str) -> FormatError {
    FormatError::new(kind, format!("the value at {:?} {why}", tokens.pointer()))
}
