//! A MessagePack reader that the target type drives (format: github.com/msgpack/msgpack/blob/master/spec.md). Code that
//! does not depend on the type is not generic.

use std::fmt::Display;

use rmp::Marker;
use serde::de::{self, DeserializeSeed, Expected, Unexpected, Visitor};

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    #[error("unexpected end of input after {0} bytes")]
    TooShort(usize),
    #[error("unsupported MessagePack marker {0:?}")]
    Marker(u8),
    #[error("string is not valid UTF-8")]
    Text,
    /// What serde says of a value that is not as its type wants it.
    #[error("{0}")]
    Value(String),
}

impl de::Error for DecodeError {
    fn custom<T: Display>(message: T) -> Self {
        Self::Value(message.to_string())
    }
}

type Result<T> = std::result::Result<T, DecodeError>;

/// One value, or the head of one with others inside.
enum Token<'de> {
    Nil,
    Bool(bool),
    Unsigned(u64),
    Signed(i64),
    Float(f64),
    Text(&'de str),
    Bytes(&'de [u8]),
    Sequence(usize),
    Map(usize),
}

pub struct Reader<'de> {
    whole: usize,
    rest: &'de [u8],
}

impl<'de> Reader<'de> {
    pub fn new(bytes: &'de [u8]) -> Self {
        Self { whole: bytes.len(), rest: bytes }
    }

    fn bytes(&mut self, count: usize) -> Result<&'de [u8]> {
        let (bytes, rest) = self.rest.split_at_checked(count).ok_or(DecodeError::TooShort(self.whole))?;
        self.rest = rest;
        Ok(bytes)
    }

    /// A number of so many bytes, the highest first.
    fn number(&mut self, bytes: usize) -> Result<u64> {
        Ok(self.bytes(bytes)?.iter().fold(0, |number, byte| number << 8 | u64::from(*byte)))
    }

    fn length(&mut self, bytes: usize) -> Result<usize> {
        self.number(bytes).map(|it| it as usize)
    }

    fn text(&mut self, length: usize) -> Result<Token<'de>> {
        str::from_utf8(self.bytes(length)?).map(Token::Text).map_err(|_| DecodeError::Text)
    }

    fn peek(&self) -> Result<Marker> {
        self.rest.first().map(|byte| Marker::from_u8(*byte)).ok_or(DecodeError::TooShort(self.whole))
    }

    fn token(&mut self) -> Result<Token<'de>> {
        let marker = self.peek()?;
        self.bytes(1)?;
        Ok(match marker {
            Marker::Null => Token::Nil,
            Marker::True => Token::Bool(true),
            Marker::False => Token::Bool(false),
            Marker::FixPos(number) => Token::Unsigned(number.into()),
            Marker::U8 => Token::Unsigned(self.number(1)?),
            Marker::U16 => Token::Unsigned(self.number(2)?),
            Marker::U32 => Token::Unsigned(self.number(4)?),
            Marker::U64 => Token::Unsigned(self.number(8)?),
            Marker::FixNeg(number) => Token::Signed(number.into()),
            Marker::I8 => Token::Signed((self.number(1)? as i8).into()),
            Marker::I16 => Token::Signed((self.number(2)? as i16).into()),
            Marker::I32 => Token::Signed((self.number(4)? as i32).into()),
            Marker::I64 => Token::Signed(self.number(8)? as i64),
            Marker::F32 => Token::Float(f32::from_bits(self.number(4)? as u32).into()),
            Marker::F64 => Token::Float(f64::from_bits(self.number(8)?)),
            Marker::FixStr(length) => self.text(length.into())?,
            Marker::Str8 => self.length(1).and_then(|it| self.text(it))?,
            Marker::Str16 => self.length(2).and_then(|it| self.text(it))?,
            Marker::Str32 => self.length(4).and_then(|it| self.text(it))?,
            Marker::Bin8 => self.length(1).and_then(|it| self.bytes(it)).map(Token::Bytes)?,
            Marker::Bin16 => self.length(2).and_then(|it| self.bytes(it)).map(Token::Bytes)?,
            Marker::Bin32 => self.length(4).and_then(|it| self.bytes(it)).map(Token::Bytes)?,
            Marker::FixArray(length) => Token::Sequence(length.into()),
            Marker::Array16 => Token::Sequence(self.length(2)?),
            Marker::Array32 => Token::Sequence(self.length(4)?),
            Marker::FixMap(length) => Token::Map(length.into()),
            Marker::Map16 => Token::Map(self.length(2)?),
            Marker::Map32 => Token::Map(self.length(4)?),
            other => return Err(DecodeError::Marker(other.to_u8())),
        })
    }

    /// A value with all that is in it.
    fn skip(&mut self) -> Result<()> {
        let mut left = 1_usize;
        while left > 0 {
            let inside = match self.token()? {
                Token::Sequence(length) => length,
                Token::Map(length) => 2 * length,
                _ => 0,
            };
            left = left - 1 + inside;
        }
        Ok(())
    }

    fn sequence(&mut self, expected: &dyn Expected) -> Result<usize> {
        match self.token()? {
            Token::Sequence(length) => Ok(length),
            other => Err(other.unexpected(expected)),
        }
    }

    fn map(&mut self, expected: &dyn Expected) -> Result<usize> {
        match self.token()? {
            Token::Map(length) => Ok(length),
            other => Err(other.unexpected(expected)),
        }
    }

    fn string(&mut self, expected: &dyn Expected) -> Result<&'de str> {
        match self.token()? {
            Token::Text(text) => Ok(text),
            other => Err(other.unexpected(expected)),
        }
    }
}

impl Token<'_> {
    fn unexpected(&self, expected: &dyn Expected) -> DecodeError {
        let found = match *self {
            Self::Nil => Unexpected::Unit,
            Self::Bool(it) => Unexpected::Bool(it),
            Self::Unsigned(it) => Unexpected::Unsigned(it),
            Self::Signed(it) => Unexpected::Signed(it),
            Self::Float(it) => Unexpected::Float(it),
            Self::Text(it) => Unexpected::Str(it),
            Self::Bytes(it) => Unexpected::Bytes(it),
            Self::Sequence(_) => Unexpected::Seq,
            Self::Map(_) => Unexpected::Map,
        };
        de::Error::invalid_type(found, expected)
    }
}

/// Whoever asks for a number takes every width of it, and says itself when one is too large.
macro_rules! numbers {
    ($($method:ident)*) => {$(
        fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
            match self.token()? {
                Token::Unsigned(number) => visitor.visit_u64(number),
                Token::Signed(number) => visitor.visit_i64(number),
                Token::Float(number) => visitor.visit_f64(number),
                other => Err(other.unexpected(&visitor)),
            }
        }
    )*};
}

macro_rules! texts {
    ($($method:ident)*) => {$(
        fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
            let text = self.string(&visitor)?;
            visitor.visit_borrowed_str(text)
        }
    )*};
}

impl<'de> de::Deserializer<'de> for &mut Reader<'de> {
    type Error = DecodeError;

    fn is_human_readable(&self) -> bool {
        false
    }

    numbers!(deserialize_i8 deserialize_i16 deserialize_i32 deserialize_i64 deserialize_u8 deserialize_u16 deserialize_u32
             deserialize_u64 deserialize_f32 deserialize_f64);

    texts!(deserialize_char deserialize_str deserialize_string deserialize_identifier);

    /// Only for structs whose fields stand among those of another one (`serde(flatten)`): they are set aside until their turn comes.
    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        match self.token()? {
            Token::Nil => visitor.visit_unit(),
            Token::Bool(it) => visitor.visit_bool(it),
            Token::Unsigned(it) => visitor.visit_u64(it),
            Token::Signed(it) => visitor.visit_i64(it),
            Token::Float(it) => visitor.visit_f64(it),
            Token::Text(it) => visitor.visit_borrowed_str(it),
            Token::Bytes(it) => visitor.visit_borrowed_bytes(it),
            Token::Sequence(mut left) => visitor.visit_seq(Elements { reader: self, left: &mut left }),
            Token::Map(mut left) => visitor.visit_map(Elements { reader: self, left: &mut left }),
        }
    }

    fn deserialize_bool<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        match self.token()? {
            Token::Bool(it) => visitor.visit_bool(it),
            other => Err(other.unexpected(&visitor)),
        }
    }

    fn deserialize_bytes<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        match self.token()? {
            Token::Bytes(it) => visitor.visit_borrowed_bytes(it),
            other => Err(other.unexpected(&visitor)),
        }
    }

    fn deserialize_byte_buf<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        self.deserialize_bytes(visitor)
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        if self.peek()? != Marker::Null {
            return visitor.visit_some(self);
        }
        self.bytes(1)?;
        visitor.visit_none()
    }

    fn deserialize_unit<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        match self.token()? {
            Token::Nil | Token::Sequence(0) => visitor.visit_unit(),
            other => Err(other.unexpected(&visitor)),
        }
    }

    fn deserialize_unit_struct<V: Visitor<'de>>(self, _name: &'static str, visitor: V) -> Result<V::Value> {
        self.deserialize_unit(visitor)
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(self, _name: &'static str, visitor: V) -> Result<V::Value> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        let mut left = self.sequence(&visitor)?;
        let value = visitor.visit_seq(Elements { reader: self, left: &mut left })?;
        nothing_left(left).map(|()| value)
    }

    fn deserialize_tuple<V: Visitor<'de>>(self, _length: usize, visitor: V) -> Result<V::Value> {
        self.deserialize_seq(visitor)
    }

    fn deserialize_tuple_struct<V: Visitor<'de>>(
        self,
        _name: &'static str,
        _length: usize,
        visitor: V,
    ) -> Result<V::Value> {
        self.deserialize_seq(visitor)
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        let mut left = self.map(&visitor)?;
        let value = visitor.visit_map(Elements { reader: self, left: &mut left })?;
        nothing_left(left).map(|()| value)
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _name: &'static str,
        _fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value> {
        self.deserialize_map(visitor)
    }

    /// A variant that holds nothing is its name; another one is a map of one: its name, and what it holds.
    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _name: &'static str,
        _variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value> {
        let holds = self.peek()? == Marker::FixMap(1);
        if holds {
            self.bytes(1)?;
        }
        visitor.visit_enum(Variant { reader: self, holds })
    }

    fn deserialize_ignored_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        self.skip()?;
        visitor.visit_unit()
    }
}

fn nothing_left(left: usize) -> Result<()> {
    if left == 0 { Ok(()) } else { Err(de::Error::custom(format_args!("{left} unexpected trailing elements"))) }
}

/// Of a sequence, or the pairs of a map.
struct Elements<'a, 'de> {
    reader: &'a mut Reader<'de>,
    left: &'a mut usize,
}

impl Elements<'_, '_> {
    fn next(&mut self) -> bool {
        let is_there = *self.left > 0;
        *self.left -= usize::from(is_there);
        is_there
    }
}

impl<'de> de::SeqAccess<'de> for Elements<'_, 'de> {
    type Error = DecodeError;

    fn next_element_seed<T: DeserializeSeed<'de>>(&mut self, seed: T) -> Result<Option<T::Value>> {
        if self.next() { seed.deserialize(&mut *self.reader).map(Some) } else { Ok(None) }
    }

    fn size_hint(&self) -> Option<usize> {
        Some(*self.left)
    }
}

impl<'de> de::MapAccess<'de> for Elements<'_, 'de> {
    type Error = DecodeError;

    fn next_key_seed<K: DeserializeSeed<'de>>(&mut self, seed: K) -> Result<Option<K::Value>> {
        if self.next() { seed.deserialize(&mut *self.reader).map(Some) } else { Ok(None) }
    }

    fn next_value_seed<V: DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value> {
        seed.deserialize(&mut *self.reader)
    }

    fn size_hint(&self) -> Option<usize> {
        Some(*self.left)
    }
}

struct Variant<'a, 'de> {
    reader: &'a mut Reader<'de>,
    /// Something comes after its name.
    holds: bool,
}

impl<'a, 'de> Variant<'a, 'de> {
    fn content(self) -> Result<&'a mut Reader<'de>> {
        if self.holds { Ok(self.reader) } else { Err(de::Error::custom("enum variant has no payload")) }
    }
}

impl<'de> de::EnumAccess<'de> for Variant<'_, 'de> {
    type Error = DecodeError;
    type Variant = Self;

    fn variant_seed<V: DeserializeSeed<'de>>(self, seed: V) -> Result<(V::Value, Self)> {
        Ok((seed.deserialize(&mut *self.reader)?, self))
    }
}

impl<'de> de::VariantAccess<'de> for Variant<'_, 'de> {
    type Error = DecodeError;

    fn unit_variant(self) -> Result<()> {
        if self.holds { self.reader.skip() } else { Ok(()) }
    }

    fn newtype_variant_seed<T: DeserializeSeed<'de>>(self, seed: T) -> Result<T::Value> {
        seed.deserialize(self.content()?)
    }

    fn tuple_variant<V: Visitor<'de>>(self, _length: usize, visitor: V) -> Result<V::Value> {
        de::Deserializer::deserialize_seq(self.content()?, visitor)
    }

    fn struct_variant<V: Visitor<'de>>(self, _fields: &'static [&'static str], visitor: V) -> Result<V::Value> {
        de::Deserializer::deserialize_map(self.content()?, visitor)
    }
}
