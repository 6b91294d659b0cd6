//! The value of `--mount`, and the display of mounts.

use std::collections::{BTreeMap, BTreeSet};

use comfy_table::Table;
use twinrail_proto::domain::MountOption;
use twinrail_proto::grpc::v1;

use crate::output::table;
use crate::spec::Words;
use crate::text::{NOTHING, format_bytes, or_none, parse_bytes};

const EXPECTED: &str = "expected NAME,size=SIZE or NAME,vhba=VHBA,lun=LUN[,partition=NUMBER], and optionally \
    [,read-only|raw][,options=OPTION+OPTION][,format=ext4|xfs]";

/// `data,vhba=hba0,lun=1,partition=2,read-only,options=noatime+discard`, for clap. An option may also stand alone, as
/// in fstab.
pub fn parse(text: &str) -> Result<(String, v1::Mount), String> {
    let mut parts = text.split(',').map(str::trim);
    let name = parts.next().filter(|it| !it.is_empty() && !it.contains('=')).ok_or(EXPECTED)?;
    let read_only = parts.clone().any(|part| part == "read-only");
    let raw = parts.clone().any(|part| part == "raw");
    let parts = parts.filter(|part| !["read-only", "raw"].contains(part));
    let (pairs, mut options): (Vec<_>, Vec<_>) = parts.partition(|part| part.contains('='));
    let words = Words::new(name, pairs.into_iter(), &["size", "vhba", "lun", "partition", "options", "format"]);
    let words = words.map_err(|problem| format!("{problem}; {EXPECTED}"))?;
    let (vhba, lun, size_bytes) = match (words.get("vhba"), words.number("lun")?, words.get("size").map(parse_bytes)) {
        (Some(vhba), Some(lun), None) => (vhba, lun, 0),
        (_, Some(_), Some(_)) => return Err("a mount with a size has no lun, because the driver chooses it".to_owned()),
        (_, None, Some(Ok(0))) => return Err("size=0 is too small; to remove a mount, use --remove-mount".to_owned()),
        (vhba, None, Some(size)) => (vhba.unwrap_or_default(), 0, size?),
        _ => return Err(EXPECTED.to_owned()),
    };
    let partition = words.number("partition")?.unwrap_or_default();
    options.extend(words.get("options").unwrap_or_default().split_terminator('+'));
    let options: Result<BTreeSet<MountOption>, _> = options.into_iter().map(str::parse).collect();
    let options = options.map_err(|problem| format!("{problem}; {EXPECTED}"))?;
    let options = options.iter().map(ToString::to_string).collect();
    let format = words.get("format").unwrap_or_default().to_owned();
    let mount = v1::Mount { vhba: vhba.to_owned(), lun, partition, read_only, options, raw, format, size_bytes };
    Ok((name.to_owned(), mount))
}

/// The mount that replaces `present`. Growing a volume must not reset the mount's other keys, which would remount it.
pub fn over(given: &v1::Mount, present: Option<&v1::Mount>) -> v1::Mount {
    let Some(present) = present.filter(|present| present.size_bytes > 0 && given.size_bytes > 0) else {
        return given.clone();
    };
    let size_bytes = given.size_bytes;
    if *given == (v1::Mount { size_bytes, ..Default::default() }) {
        return v1::Mount { size_bytes, ..present.clone() };
    }
    let vhba = if given.vhba.is_empty() { &present.vhba } else { &given.vhba };
    let format = if given.format.is_empty() && !given.raw { &present.format } else { &given.format };
    v1::Mount { vhba: vhba.clone(), format: format.clone(), ..given.clone() }
}

/// `directory` contains the mounts on the server. It is empty if unknown.
pub fn mount_part(mounts: &BTreeMap<String, v1::Mount>, directory: &str) -> Option<(&'static str, Table)> {
    let rows = mounts.iter().map(|(name, mount)| {
        let v1::Mount { vhba, lun, partition, read_only, options, raw, format, size_bytes } = mount;
        let mode = match (raw, read_only) {
            (true, _) => "raw",
            (false, true) => "read-only",
            (false, false) => "read-write",
        };
        let mut mode = [&[mode.to_owned()], &options[..]].concat();
        mode.extend((!format.is_empty()).then(|| format!("format={format}")));
        mode.extend((*size_bytes > 0).then(|| format!("size={}", format_bytes(*size_bytes).replace(' ', ""))));
        let lun = if *size_bytes > 0 { NOTHING.to_owned() } else { lun.to_string() };
        let path = if directory.is_empty() { NOTHING.to_owned() } else { format!("{directory}/{name}") };
        vec![name.clone(), vhba.clone(), lun, or_none(*partition), mode.join(","), path]
    });
    (!mounts.is_empty()).then(|| ("mounts", table(&["NAME", "VHBA", "LUN", "PARTITION", "MODE", "PATH"], rows)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mount_needs_a_name_and_a_size_or_a_lun() {
        let expected = v1::Mount { vhba: "hba0".into(), lun: 1, partition: 2, read_only: true, ..Default::default() };
        assert_eq!(parse("data,read-only,vhba=hba0,lun=1,partition=2"), Ok(("data".into(), expected)));
        assert_eq!(parse("data, size=1.5 GiB").unwrap().1, v1::Mount { size_bytes: 3 << 29, ..Default::default() });
        for (text, part) in [
            ("vhba=hba0,lun=1", "expected NAME"),
            ("data,vhba=hba0", "lun=LUN"),
            ("data,vhba=hba0,lun=x", "lun=x is not a number"),
            ("data,vhba=hba0,lun=1,ro", "[,read-only|raw]"),
            ("data,vhba=hba0,lun=1,options=noatime+suid", "\"suid\" is not an allowed mount option; use dirsync"),
            ("data,size=0", "--remove-mount"),
            ("data,size=big", "such as 10GiB"),
            ("data,size=1GiB,lun=0", "the driver chooses it"),
        ] {
            assert!(parse(text).unwrap_err().contains(part), "{text}");
        }
    }

    #[test]
    fn mount_options_are_listed_or_stand_alone() {
        for text in ["options=noatime+discard", "noatime,discard", "options=noatime,discard,noatime"] {
            let (_, mount) = parse(&format!("data,vhba=hba0,lun=1,{text}")).unwrap();
            assert_eq!(mount.options, ["discard", "noatime"], "{text}");
            assert!(!mount.read_only);
        }
    }

    #[test]
    fn a_larger_size_keeps_the_other_keys() {
        let mount = |keys: &str| parse(&format!("data,{keys}")).unwrap().1;
        let present = mount("size=1GiB,vhba=fast,format=xfs,noatime");
        for (given, expected) in [
            ("size=2GiB", "size=2GiB,vhba=fast,format=xfs,noatime"),
            ("size=2GiB,discard", "size=2GiB,vhba=fast,format=xfs,discard"),
            ("vhba=hba0,lun=1", "vhba=hba0,lun=1"),
        ] {
            assert_eq!(over(&mount(given), Some(&present)), mount(expected), "{given}");
        }
    }
}
