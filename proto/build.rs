//! The build script. It compiles every `.proto` under `proto/proto` with protox (no `protoc` needed), and writes the
//! public package's descriptor set for gRPC reflection and JSON.

use std::error::Error;
use std::path::{Path, PathBuf};

const ROOT: &str = "proto";
/// The package that clients see. The protocol between directors and agents is compiled, but not published.
const PUBLIC: &str = "proto/twinrail/v1";

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo::rerun-if-changed=build.rs");
    println!("cargo::rerun-if-changed={ROOT}");
    if std::env::var_os("CARGO_FEATURE_GRPC").is_none() {
        return Ok(());
    }
    let out = PathBuf::from(std::env::var("OUT_DIR")?);
    // Encoded by protox, because the types of `prost_types` drop custom options such as `google.api.field_behavior`.
    std::fs::write(out.join("twinrail_descriptor.bin"), compile(PUBLIC)?.encode_file_descriptor_set())?;

    let all = compile(ROOT)?.file_descriptor_set();
    let mut prost = tonic_prost_build::Config::new();
    prost.enable_type_names();
    // It is large and usually absent.
    prost.boxed(".twinrail.v1.Device.traffic");
    // Its requests differ greatly in size.
    prost.boxed(".twinrail.v1.ConfigurationChange.change");
    // The agent stores it.
    prost.type_attribute(
        ".twinrail.internal.v1.HeldAdapter",
        "#[derive(serde::Serialize, serde::Deserialize)] #[serde(default)]",
    );
    tonic_prost_build::configure().btree_map(".").include_file("twinrail.rs").compile_fds_with_config(all, prost)?;
    Ok(())
}

/// Compiles the files below `folder`, with their imports and comments.
fn compile(folder: &str) -> Result<protox::Compiler, Box<dyn Error>> {
    let mut compiler = protox::Compiler::new([ROOT])?;
    compiler.include_imports(true).include_source_info(true);
    compiler.open_files(proto_files(Path::new(folder))?)?;
    Ok(compiler)
}

/// All `.proto` files below `folder`, in a fixed order.
fn proto_files(folder: &Path) -> std::io::Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for entry in std::fs::read_dir(folder)? {
        let path = entry?.path();
        if path.is_dir() {
            files.extend(proto_files(&path)?);
        } else if path.extension().is_some_and(|extension| extension == "proto") {
            files.push(path);
        }
    }
    files.sort();
    Ok(files)
}
