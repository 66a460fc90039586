//! TYTX, the format of Genro Bag: JSON whose strings end in a type code.

mod reader;
mod writer;
