//! Raw libibverbs bindings, written by the script `generate`. `twinrail-datapath-sys` wraps those in use.

#![allow(non_upper_case_globals, non_camel_case_types, non_snake_case, clippy::all, rustdoc::all)]

// The sizes of these types depend on the architecture, so they are not generated.
use libc::{pthread_cond_t, pthread_mutex_t, timespec};

#[link(name = "ibverbs")]
extern "C" {}

include!("../bindings.rs");
