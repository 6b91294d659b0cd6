use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};

use bytes::Bytes;
use proptest::prelude::*;

use super::*;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
struct Everything {
    number: u64,
    small: i8,
    below: i64,
    share: f64,
    yes: bool,
    text: String,
    maybe: Option<u16>,
    bytes: Bytes,
    list: Vec<u8>,
    pair: (u32, String),
    kinds: Vec<Kind>,
    nested: BTreeMap<String, Option<Box<Everything>>>,
    address: Option<IpAddr>,
    socket: Option<SocketAddr>,
    unit: (),
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Kind {
    Plain,
    Holds(String),
    Pair(u8, i32),
    Fields { one: u64, other: Option<bool> },
}

fn kind() -> impl Strategy<Value = Kind> {
    prop_oneof![
        Just(Kind::Plain),
        any::<String>().prop_map(Kind::Holds),
        any::<(u8, i32)>().prop_map(|(one, other)| Kind::Pair(one, other)),
        any::<(u64, Option<bool>)>().prop_map(|(one, other)| Kind::Fields { one, other }),
    ]
}

fn everything() -> impl Strategy<Value = Everything> {
    let numbers = any::<(u64, i8, i64, bool, Option<u16>, u32)>();
    let texts = (any::<String>(), any::<Vec<u8>>(), any::<(Option<IpAddr>, Option<SocketAddr>)>());
    let flat = (numbers, texts, prop::collection::vec(kind(), 0..4), -1e9..1e9);
    let flat =
        flat.prop_map(|((number, small, below, yes, maybe, of), (text, list, (address, socket)), kinds, share)| {
            let (bytes, pair) = (list.clone().into(), (of, text.clone()));
            let nested = BTreeMap::new();
            Everything {
                number,
                small,
                below,
                share,
                yes,
                text,
                maybe,
                bytes,
                list,
                pair,
                kinds,
                nested,
                address,
                socket,
                unit: (),
            }
        });
    flat.prop_recursive(2, 8, 3, |inner| {
        let nested =
            prop::collection::btree_map(any::<String>(), prop::option::of(inner.clone().prop_map(Box::new)), 0..20);
        (inner, nested).prop_map(|(whole, nested)| Everything { nested, ..whole })
    })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn what_is_written_is_read_as_by_rmp_serde(value in everything()) {
        let bytes = encode(&value).unwrap();
        let read: Everything = decode(&bytes).unwrap();
        prop_assert_eq!(&encode(&read).unwrap(), &bytes);
        prop_assert_eq!(read, rmp_serde::from_slice::<Everything>(&bytes).unwrap());
    }

    /// Every byte of it counts: a part is an error, and so is most of what is not as it was written; nothing is a
    /// panic.
    #[test]
    fn what_was_not_written_is_an_error(value in everything(), at in any::<prop::sample::Index>(), byte in any::<u8>()) {
        let mut bytes = encode(&value).unwrap();
        let at = at.index(bytes.len());
        prop_assert!(decode::<Everything>(&bytes[..at]).is_err());
        bytes[at] = byte;
        let _ = decode::<Everything>(&bytes);
    }
}

#[test]
fn fields_may_come_and_go() {
    #[derive(Serialize)]
    struct Newer {
        added: BTreeMap<String, Vec<Kind>>,
        kept: u8,
    }
    #[derive(Debug, PartialEq, Deserialize)]
    struct Older {
        kept: u8,
        #[serde(default)]
        gone: Option<String>,
    }
    let added = [("a".to_owned(), vec![Kind::Pair(1, 2), Kind::Plain])].into();
    let bytes = encode(&Newer { added, kept: 7 }).unwrap();
    assert_eq!(decode(&bytes), Ok(Older { kept: 7, gone: None }));
}

#[test]
fn errors_say_what_is_wrong() {
    let error = |bytes: &[u8]| decode::<BTreeMap<String, u8>>(bytes).unwrap_err().to_string();
    assert_eq!(error(b""), "unexpected end of input after 0 bytes");
    assert_eq!(error(b"\xc1"), "unsupported MessagePack marker 193");
    assert_eq!(error(b"\x07"), "invalid type: integer `7`, expected a map");
    assert_eq!(error(b"\x81\xa1a\xcd\x01\x00"), "invalid value: integer `256`, expected u8");
    assert_eq!(error(b"\x81\xa1\xff\x01"), "string is not valid UTF-8");
    let error = decode::<Kind>(b"\xa5holds").unwrap_err().to_string();
    assert_eq!(error, "enum variant has no payload");
}
