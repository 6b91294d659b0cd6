//! Packs the program's relocations, which saves a megabyte. A linker that cannot do it passes the option over.

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    println!("cargo::rustc-link-arg-bins=-Wl,-z,pack-relative-relocs");
}
