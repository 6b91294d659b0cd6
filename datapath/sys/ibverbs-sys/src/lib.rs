//! Raw libibverbs bindings, made by `build.rs` from the installed header. `twinrail-datapath-sys` wraps those in use.

#![allow(non_upper_case_globals, non_camel_case_types, non_snake_case, clippy::all, rustdoc::all)]

include!(concat!(env!("OUT_DIR"), "/bindings.rs"));
