//! Rejects unsupported types in serializers that accept only a few.

/// Generates the named methods and types of a `Serializer` whose result is `$ok`; each method returns the error from
/// `$refuse`.
macro_rules! refused {
    ($ok:ty, $refuse:ident: $($name:tt)*) => {
        $(refused! { @ $name $ok, $refuse })*
    };
    (@ bool $($to:tt)*) => { refused! { @method serialize_bool(bool) $($to)* } };
    (@ i8 $($to:tt)*) => { refused! { @method serialize_i8(i8) $($to)* } };
    (@ i16 $($to:tt)*) => { refused! { @method serialize_i16(i16) $($to)* } };
    (@ i32 $($to:tt)*) => { refused! { @method serialize_i32(i32) $($to)* } };
    (@ i64 $($to:tt)*) => { refused! { @method serialize_i64(i64) $($to)* } };
    (@ u8 $($to:tt)*) => { refused! { @method serialize_u8(u8) $($to)* } };
    (@ u16 $($to:tt)*) => { refused! { @method serialize_u16(u16) $($to)* } };
    (@ u32 $($to:tt)*) => { refused! { @method serialize_u32(u32) $($to)* } };
    (@ u64 $($to:tt)*) => { refused! { @method serialize_u64(u64) $($to)* } };
    (@ f32 $($to:tt)*) => { refused! { @method serialize_f32(f32) $($to)* } };
    (@ f64 $($to:tt)*) => { refused! { @method serialize_f64(f64) $($to)* } };
    (@ char $($to:tt)*) => { refused! { @method serialize_char(char) $($to)* } };
    (@ str $($to:tt)*) => { refused! { @method serialize_str(&str) $($to)* } };
    (@ bytes $($to:tt)*) => { refused! { @method serialize_bytes(&[u8]) $($to)* } };
    (@ unit_struct $($to:tt)*) => { refused! { @method serialize_unit_struct(&'static str) $($to)* } };
    (@ none $($to:tt)*) => { refused! { @method serialize_none() $($to)* } };
    (@ unit $($to:tt)*) => { refused! { @method serialize_unit() $($to)* } };
    (@ unit_variant $($to:tt)*) => { refused! { @method serialize_unit_variant(&'static str, u32, &'static str) $($to)* } };
    (@ some $($to:tt)*) => { refused! { @generic serialize_some() $($to)* } };
    (@ newtype_struct $($to:tt)*) => { refused! { @generic serialize_newtype_struct(&'static str) $($to)* } };
    (@ newtype_variant $($to:tt)*) => {
        refused! { @generic serialize_newtype_variant(&'static str, u32, &'static str) $($to)* }
    };
    (@ seq $($to:tt)*) => { refused! { @compound SerializeSeq serialize_seq(Option<usize>) $($to)* } };
    (@ tuple $($to:tt)*) => { refused! { @compound SerializeTuple serialize_tuple(usize) $($to)* } };
    (@ map $($to:tt)*) => { refused! { @compound SerializeMap serialize_map(Option<usize>) $($to)* } };
    (@ struct $($to:tt)*) => {
        refused! { @compound SerializeStruct serialize_struct(&'static str, usize) $($to)* }
    };
    (@ tuple_struct $($to:tt)*) => {
        refused! { @compound SerializeTupleStruct serialize_tuple_struct(&'static str, usize) $($to)* }
    };
    (@ tuple_variant $($to:tt)*) => {
        refused! { @compound SerializeTupleVariant serialize_tuple_variant(&'static str, u32, &'static str, usize) $($to)* }
    };
    (@ struct_variant $($to:tt)*) => {
        refused! { @compound SerializeStructVariant serialize_struct_variant(&'static str, u32, &'static str, usize) $($to)* }
    };
    (@method $method:ident($($from:ty),*) $ok:ty, $refuse:ident) => {
        fn $method(self, $(_: $from),*) -> Result<$ok, TypedError> {
            $refuse()
        }
    };
    (@generic $method:ident($($from:ty),*) $ok:ty, $refuse:ident) => {
        fn $method<T: Serialize + ?Sized>(self, $(_: $from,)* _: &T) -> Result<$ok, TypedError> {
            $refuse()
        }
    };
    (@compound $state:ident $method:ident $from:tt $ok:ty, $refuse:ident) => {
        type $state = Impossible<$ok, TypedError>;

        refused! { @method $method $from Self::$state, $refuse }
    };
}

pub(super) use refused;
