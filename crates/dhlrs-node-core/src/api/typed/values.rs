//! Converts single values to Rust types.

use dhlrs_bag::{Decimal, Timestamp, Value};

use crate::api::conversions::IntoPath;
use crate::api::store_handle::StoreHandle;
use crate::error::{Error, ErrorKind};

/// A float represents every integer up to this limit exactly.
const EXACT_INT_MAX: u64 = 1 << 53;

/// A type that [`StoreHandle::get_as`] can return. Implement it for your own types.
pub trait FromValue: Sized {
    /// The expected type, for the error message: `an integer`.
    const EXPECTED: &'static str;

    /// `None` if the value is of another type, or the number does not fit.
    fn from_value(value: &Value) -> Option<Self>;
}

macro_rules! from_value {
    ($($type:ty, $expected:literal, $value:ident => $read:expr;)*) => {$(
        impl FromValue for $type {
            const EXPECTED: &'static str = $expected;

            fn from_value($value: &Value) -> Option<Self> {
                $read
            }
        }
    )*};
}

from_value! {
    Value, "a value", value => Some(value.clone());
    bool, "true or false", value => value.as_bool();
    i64, "an integer", value => value.as_int();
    i32, "a 32-bit integer", value => value.as_int()?.try_into().ok();
    u64, "an unsigned integer", value => value.as_u64();
    usize, "an unsigned integer", value => value.as_u64()?.try_into().ok();
    u32, "an unsigned 32-bit integer", value => value.as_int()?.try_into().ok();
    f64, "a number", value => match value {
        // Convert an integer only if a float represents it exactly.
        Value::Int(int) if int.unsigned_abs() <= EXACT_INT_MAX => Some(*int as f64),
        other => other.as_float(),
    };
    String, "a string", value => value.as_text().map(str::to_owned);
    Vec<u8>, "bytes", value => value.as_bytes().map(<[u8]>::to_vec);
    Vec<Value>, "a list", value => value.as_list().map(<[Value]>::to_vec);
    Timestamp, "a timestamp", value => match value {
        Value::Timestamp(inner) => Some(*inner),
        _ => None,
    };
    Decimal, "a decimal number", value => match value {
        Value::Decimal(inner) => Some(*inner),
        _ => None,
    };
}

impl StoreHandle {
    /// Reads the value of one bag node as a `T`; `None` if the node is missing or holds Null. For a struct, use
    /// [`get_into`](Self::get_into).
    ///
    /// ```
    #[doc = example_with_store!()]
    /// store.set("pump.name", "north").await?;
    /// let name: Option<String> = store.get_as("pump.name").await?;
    /// assert_eq!(name.as_deref(), Some("north"));
    ///
    /// store.set("pump.name?since", 2019).await?;
    /// assert_eq!(store.get_as::<i64>("pump.name?since").await?, Some(2019));
    /// assert_eq!(store.get_as::<i64>("pump.name?until").await?, None);
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// [`WrongType`](ErrorKind::WrongType) for a bag or a value of another type, and the errors of [`get`](Self::get).
    pub async fn get_as<T: FromValue>(&self, path: impl IntoPath) -> Result<Option<T>, Error> {
        let path = path.into_path()?;
        let Some(reading) = self.get(&path).await? else {
            return Ok(None);
        };
        let value = match path.query().and_then(|query| query.names().next()) {
            Some(name) => Some(reading.attributes().get(&name).unwrap_or(&Value::Null)),
            None => reading.value(),
        };
        let found = match value {
            Some(Value::Null) => return Ok(None),
            Some(value) => match T::from_value(value) {
                Some(inner) => return Ok(Some(inner)),
                None => value.type_name(),
            },
            None => "a bag",
        };
        let message = format!("{path}: expected {}, found {found}", T::EXPECTED);
        Err(Error::new(ErrorKind::WrongType, message))
    }
}
