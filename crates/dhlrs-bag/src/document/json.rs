//! Parses JSON into a document.

use std::collections::BTreeSet;

use dhlrs_path::DEPTH_MAX;

use super::Document;
use crate::Value;
use crate::formats::{
    FormatError, FormatErrorKind, JsonToken, JsonTokens, number_from_json, typed_value,
};

impl Document {
    /// Parses a JSON document. An object with a type tag, such as `{"$dec":"1.50"}`, becomes a scalar of the tagged
    /// type. `{"$dt":"now"}` becomes the marker [`server_time`](Self::server_time).
    ///
    /// # Errors
    ///
    /// The input is not JSON, nests too deeply, has a duplicate key, or has a number beyond 64 bits.
    pub fn parse(json: &str) -> Result<Self, FormatError> {
        let mut tokens = JsonTokens::new(json.as_bytes());
        let document = Self::next(&mut tokens, 0)?;
        tokens.next_token()?;
        document.ok_or_else(|| FormatError::new(FormatErrorKind::Syntax, "a value is missing"))
    }

    /// Parses the next value. Returns `None` at the end of the enclosing list.
    fn next(tokens: &mut JsonTokens<&[u8]>, depth: usize) -> Result<Option<Self>, FormatError> {
        if depth > DEPTH_MAX + 1 {
            return Err(wrong(
                tokens,
                FormatErrorKind::TooDeep,
                &format!("is nested more than {DEPTH_MAX} levels deep"),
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
                    "appears twice",
                ));
            }
            members.extend(Self::next(tokens, depth + 1)?.map(|member| (key, member)));
        }
        match &members[..] {
            [(key, Self::Scalar(member))]
                if key.as_str() == "$dt" && member.as_text() == Some("now") =>
            {
                Ok(Self::server_time())
            }
            [(key, Self::Scalar(member))] if let Some(value) = typed_value(key, member)? => {
                Ok(Self::Scalar(value))
            }
            _ => Ok(Self::Object(members.into())),
        }
    }
}

fn wrong(tokens: &JsonTokens<&[u8]>, kind: FormatErrorKind, why: &str) -> FormatError {
    FormatError::new(kind, format!("the value at {:?} {why}", tokens.pointer()))
}
