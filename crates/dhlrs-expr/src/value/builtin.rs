//! The functions of the language.

use dhlrs_bag::Value;

use super::{arithmetic::to_f64, calendar::CalendarPart, convert, folding::fold};
use crate::FieldKind;

/// A built-in function, available to every rule set. All built-in functions are pure.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
#[expect(
    missing_docs,
    reason = "a variant is named like its function in the manual"
)]
pub enum Builtin {
    Len,
    Lower,
    Upper,
    Fold,
    Trim,
    StartsWith,
    EndsWith,
    Contains,
    Abs,
    Round,
    Floor,
    Ceil,
    Sqrt,
    DistanceM,
    Part(CalendarPart),
    Convert(FieldKind),
    OrElse,
    Choose,
    Type,
}

/// The parameters and the result type of a function.
pub(crate) struct Signature {
    pub(crate) name: &'static str,
    pub(crate) function: Builtin,
    /// The argument types. The last `optional` arguments may be omitted.
    pub(crate) arguments: &'static [FieldKind],
    pub(crate) optional: usize,
    pub(crate) result: FieldKind,
}

use FieldKind::{Any, Bool, Decimal, Float, Int, Number, Text as T, Timestamp as Time};

const fn signature(
    name: &'static str,
    function: Builtin,
    arguments: &'static [FieldKind],
    result: FieldKind,
) -> Signature {
    Signature {
        name,
        function,
        arguments,
        optional: 0,
        result,
    }
}

const fn part(name: &'static str, part: CalendarPart, result: FieldKind) -> Signature {
    Signature {
        optional: 1,
        ..signature(name, Builtin::Part(part), &[Time, T], result)
    }
}

const SIGNATURES: [Signature; 28] = [
    signature("len", Builtin::Len, &[Any], Int),
    signature("lower", Builtin::Lower, &[T], T),
    signature("upper", Builtin::Upper, &[T], T),
    signature("fold", Builtin::Fold, &[T], T),
    signature("trim", Builtin::Trim, &[T], T),
    signature("starts_with", Builtin::StartsWith, &[T, T], Bool),
    signature("ends_with", Builtin::EndsWith, &[T, T], Bool),
    signature("contains", Builtin::Contains, &[T, T], Bool),
    signature("abs", Builtin::Abs, &[Number], Number),
    signature("round", Builtin::Round, &[Number], Int),
    signature("floor", Builtin::Floor, &[Number], Int),
    signature("ceil", Builtin::Ceil, &[Number], Int),
    signature("sqrt", Builtin::Sqrt, &[Number], Float),
    signature(
        "distance_m",
        Builtin::DistanceM,
        &[Number, Number, Number, Number],
        Float,
    ),
    part("year", CalendarPart::Year, Int),
    part("month", CalendarPart::Month, Int),
    part("day", CalendarPart::Day, Int),
    part("weekday", CalendarPart::Weekday, Int),
    part("hour", CalendarPart::Hour, Int),
    part("date", CalendarPart::Date, T),
    signature("text", Builtin::Convert(T), &[Any], T),
    signature("int", Builtin::Convert(Int), &[Any], Int),
    signature("float", Builtin::Convert(Float), &[Any], Float),
    signature("decimal", Builtin::Convert(Decimal), &[Any], Decimal),
    signature("time", Builtin::Convert(Time), &[Any], Time),
    signature("or_else", Builtin::OrElse, &[Any, Any], Any),
    signature("choose", Builtin::Choose, &[Bool, Any, Any], Any),
    signature("type", Builtin::Type, &[Any], T),
];

impl Builtin {
    pub(crate) fn find(name: &str) -> Option<&'static Signature> {
        const ALL: &[Signature] = &SIGNATURES;
        ALL.iter().find(|signature| signature.name == name)
    }

    pub(crate) fn signature(self) -> Option<&'static Signature> {
        const ALL: &[Signature] = &SIGNATURES;
        ALL.iter().find(|signature| signature.function == self)
    }

    /// Returns the name by which an expression calls the function.
    pub fn name(self) -> &'static str {
        self.signature().map_or("", |signature| signature.name)
    }

    pub(crate) fn names() -> impl Iterator<Item = &'static str> {
        const ALL: &[Signature] = &SIGNATURES;
        ALL.iter().map(|signature| signature.name)
    }

    /// Calls the function. Returns Null if an argument has the wrong type.
    pub(crate) fn call(self, arguments: &[Value]) -> Value {
        self.result(arguments).unwrap_or_default()
    }

    fn result(self, arguments: &[Value]) -> Option<Value> {
        let value = |index: usize| arguments.get(index).unwrap_or(&Value::Null);
        let text = |index: usize| value(index).as_text();
        let two = || Some((text(0)?, text(1)?));
        Some(match self {
            Self::Len => Value::Int(match value(0) {
                Value::List(list) => list.items().len() as i64,
                other => other.as_text()?.chars().count() as i64,
            }),
            Self::Lower => text(0)?.to_lowercase().into(),
            Self::Upper => text(0)?.to_uppercase().into(),
            Self::Fold => fold(text(0)?).into(),
            Self::Trim => text(0)?.trim().into(),
            Self::StartsWith => two().map(|(text, part)| text.starts_with(part))?.into(),
            Self::EndsWith => two().map(|(text, part)| text.ends_with(part))?.into(),
            Self::Contains => two().map(|(text, part)| text.contains(part))?.into(),
            Self::Abs => match value(0) {
                Value::Int(number) => Value::Int(number.checked_abs()?),
                Value::Float(number) => Value::Float(number.abs()),
                Value::Decimal(number) => {
                    let number = dhlrs_bag::Decimal::new(number.mantissa().abs(), number.scale());
                    Value::Decimal(number.ok()?)
                }
                _ => return None,
            },
            Self::Round => whole(value(0), f64::round, |part, one| {
                i128::from(2 * part.unsigned_abs() >= one.unsigned_abs()) * part.signum()
            })?,
            Self::Floor => whole(value(0), f64::floor, |part, _| -i128::from(part < 0))?,
            Self::Ceil => whole(value(0), f64::ceil, |part, _| i128::from(part > 0))?,
            Self::Sqrt => {
                let root = to_f64(value(0))?.sqrt();
                root.is_finite().then_some(Value::Float(root))?
            }
            Self::DistanceM => {
                let [a, b, c, d] = [0, 1, 2, 3].map(|index| to_f64(value(index)));
                let metres = distance_m([a?, b?], [c?, d?]);
                metres.is_finite().then_some(Value::Float(metres))?
            }
            Self::Part(part) => {
                let Value::Timestamp(at) = value(0) else {
                    return None;
                };
                match arguments.get(1) {
                    Some(offset) => part.of(*at, Some(offset.as_text()?)),
                    None => part.of(*at, None),
                }
            }
            Self::Convert(kind) => convert(value(0).clone(), kind)?,
            Self::OrElse if value(0).is_null() => value(1).clone(),
            Self::OrElse => value(0).clone(),
            Self::Choose if *value(0) == Value::Bool(true) => value(1).clone(),
            Self::Choose => value(2).clone(),
            Self::Type => value(0).type_name().into(),
        })
    }
}

// Rounds a number to an Int. For a Decimal, `step(part, one)` returns the amount to add to the integer part, where
// `part / one` is the fractional part.
fn whole(value: &Value, of_float: fn(f64) -> f64, step: fn(i128, i128) -> i128) -> Option<Value> {
    let number = match value {
        Value::Int(number) => return Some(Value::Int(*number)),
        Value::Float(number) if number.is_finite() => of_float(*number) as i128,
        Value::Decimal(number) => {
            let one = 10_i128.pow(u32::from(number.scale()));
            let digits = number.mantissa();
            digits / one + step(digits % one, one)
        }
        _ => return None,
    };
    i64::try_from(number).ok().map(Value::Int)
}

// Returns the great-circle distance in metres, using the haversine formula and the mean radius of the Earth.
fn distance_m([lat_a, lon_a]: [f64; 2], [lat_b, lon_b]: [f64; 2]) -> f64 {
    const RADIUS_M: f64 = 6_371_008.8;
    let half_sine = |degrees: f64| libm::sin(degrees.to_radians() / 2.0);
    let (lat, lon) = (half_sine(lat_b - lat_a), half_sine(lon_b - lon_a));
    let cosines = libm::cos(lat_a.to_radians()) * libm::cos(lat_b.to_radians());
    let square = (lat * lat + cosines * lon * lon).clamp(0.0, 1.0);
    2.0 * RADIUS_M * libm::asin(libm::sqrt(square))
}

#[cfg(test)]
mod tests {
    use dhlrs_bag::{Timestamp, Value};

    use super::{Builtin, distance_m};

    #[track_caller]
    fn gives(name: &str, arguments: &[Value], expected: impl Into<Value>) {
        let function = Builtin::find(name).unwrap().function;
        assert_eq!(function.call(arguments), expected.into(), "{name}");
    }

    #[test]
    fn builtin_functions_return_the_expected_values() {
        let at: Timestamp = "2026-11-21T23:30:00Z".parse().unwrap();
        let decimal = |text: &str| Value::Decimal(text.parse().unwrap());
        gives("len", &["añb".into()], 3);
        gives("round", &[Value::Float(-2.5)], -3);
        gives("round", &[decimal("2.4999")], 2);
        gives("round", &[decimal("-2.5")], -3);
        gives("floor", &[decimal("-2.1")], -3);
        gives("ceil", &[decimal("2.1")], 3);
        gives("sqrt", &[Value::Int(-1)], Value::Null);
        gives("weekday", &[at.into()], 6);
        gives("hour", &[at.into(), "+02:00".into()], 1);
        gives("date", &[at.into(), "+02:00".into()], "2026-11-22");
        gives("date", &[at.into(), "Rome".into()], Value::Null);
        gives("int", &["007".into()], 7);
        gives("int", &["x".into()], Value::Null);
        gives("or_else", &[Value::Null, 2.into()], 2);
        gives("choose", &[Value::Null, 1.into(), 2.into()], 2);
        gives("type", &[at.into()], "timestamp");
        gives("type", &[Value::Null], "null");
        gives("upper", &[Value::Int(1)], Value::Null);
    }

    #[test]
    fn distances_follow_the_globe() {
        // A quarter of the equator.
        let quarter = distance_m([0.0, 0.0], [0.0, 90.0]);
        assert!((quarter - 10_007_557.0).abs() < 1.0, "{quarter}");
        assert_eq!(distance_m([48.2, 16.4], [48.2, 16.4]), 0.0);
    }
}
