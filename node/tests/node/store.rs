//! Tests of a director with an unusable store: it exits by itself and names the cause, whatever sled does with damaged
//! files.

use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::process::{Command, Output};

use twinrail_common::config::{DirectorConfig, load};
use twinrail_proto::domain::DirectorId;
use twinrail_raft_store::store::disk::{Change, Disk, SledDisk};
use twinrail_raft_store::store::{Checks, Identity, Store};

const DAMAGES: usize = 12;

/// Ends soon in any case: the sample's addresses are not this machine's.
fn start(data: &Path) -> Output {
    let sample = std::fs::read_to_string("samples/director.toml").unwrap();
    let config: DirectorConfig = load(Path::new("samples/director.toml")).unwrap();
    let text = sample.replacen(config.data_dir.to_str().unwrap(), data.to_str().unwrap(), 1);
    let file = data.with_extension("toml");
    std::fs::write(&file, text).unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_twinrail"));
    command.args(["director", "--config"]).arg(file).output().expect("the program starts")
}

fn make_store(data: &Path) {
    let config: DirectorConfig = load(Path::new("samples/director.toml")).unwrap();
    let director = DirectorId(config.own().unwrap().id);
    let identity = Identity { cluster: config.cluster, director, store_id: "first".to_owned() };
    drop(Store::open_directory(data, identity, Checks::None).unwrap());
    let disk = SledDisk::open(data).unwrap();
    for key in 0..50u8 {
        disk.commit(vec![Change::Put { key: vec![b'x', key], value: vec![key; 3_000] }]).unwrap();
    }
}

/// Bytes changed, lost at the end, or zeroed, as disks do it.
fn damage(bytes: &mut Vec<u8>, number: usize) {
    let used = bytes.iter().rposition(|it| *it != 0).unwrap();
    let place = used * number / DAMAGES;
    match number % 3 {
        0 => bytes[place] ^= 0x55,
        1 => bytes.truncate(place),
        _ => bytes[place..].iter_mut().take(4_096).for_each(|it| *it = 0),
    }
}

fn ends_with_the_way_back(data: &Path, damage: &str) {
    let ended = start(data);
    let said = String::from_utf8_lossy(&ended.stderr);
    assert_eq!((ended.status.code(), ended.status.signal()), (Some(1), None), "{damage}: {said}");
    assert!(said.contains("is damaged") && said.contains("twinrail director remove"), "{damage}: {said}");
}

#[test]
fn a_damaged_store_ends_with_the_way_back() {
    let folder = tempfile::tempdir().unwrap();
    for number in 0..DAMAGES {
        let data = folder.path().join(number.to_string());
        make_store(&data);
        let file = data.join("sled/db");
        let mut bytes = std::fs::read(&file).unwrap();
        damage(&mut bytes, number);
        std::fs::write(&file, bytes).unwrap();
        ends_with_the_way_back(&data, &format!("damage {number}"));
    }
}
