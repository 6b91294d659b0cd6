//! The generator of Rust bindings for `infiniband/verbs.h`, in the form that the crate `ibverbs` expects.

use std::path::PathBuf;

const HEADER: &str = "#include <infiniband/verbs.h>";
/// Enumerations that are combined as sets of bits.
const SETS: [&str; 5] =
    ["ibv_access_flags", "ibv_qp_attr_mask", "ibv_wc_flags", "ibv_send_flags", "ibv_port_cap_flags"];
/// Enumerations whose values are constants in a module of that name: a driver may answer with a value that the header does not have.
const MODULES: [&str; 6] =
    ["ibv_qp_type", "ibv_qp_state", "ibv_port_state", "ibv_wc_opcode", "ibv_wr_opcode", "ibv_wc_status"];

fn main() {
    println!("cargo:rerun-if-changed=build.rs");
    println!("cargo:rustc-link-lib=ibverbs");
    let builder = bindgen::builder()
        .header_contents("wrapper.h", HEADER)
        .allowlist_function("_?ibv_.*")
        .allowlist_type("ibv_.*")
        .allowlist_var("IBV_LINK_LAYER_.*")
        .derive_default(true)
        .impl_debug(true)
        .prepend_enum_name(false)
        .size_t_is_usize(true);
    let builder = SETS.into_iter().fold(builder, |builder, name| builder.bitfield_enum(name));
    let builder = MODULES.into_iter().fold(builder, |builder, name| builder.constified_enum_module(name));
    let bindings = builder
        .generate()
        .expect("cannot generate bindings for infiniband/verbs.h; install libibverbs-dev and libclang-dev (Debian)");
    let folder = PathBuf::from(std::env::var_os("OUT_DIR").expect("cargo sets OUT_DIR"));
    bindings.write_to_file(folder.join("bindings.rs")).expect("cannot write the bindings");
}
