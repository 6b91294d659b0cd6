//! `profile libvirt-xml`: the `<interface>` and `<disk>` elements of a virtual machine.

use twinrail_proto::domain::{ResourceKind, tap_name};
use twinrail_proto::grpc::v1;

use super::settle::get;
use crate::failure::Failure;
use crate::options::Format;
use crate::session::Session;
use crate::text::{full, short};

pub async fn print(session: &Session, name: &str) -> Result<(), Failure> {
    let profile = get(session, &full(ResourceKind::Profile, name), session.stale_ok()).await?;
    let xml = elements(&profile).map_err(Failure::Stopped)?;
    match session.format() {
        Format::Json => println!("{:#}", serde_json::json!({ "xml": xml })),
        Format::Table => print!("{xml}"),
    }
    Ok(())
}

/// Boot LUNs come first, so the guest's system is on `vda`.
fn elements(profile: &v1::Profile) -> Result<String, String> {
    let name = short(&profile.name);
    if !profile.vm {
        return Err(format!("profile {name} does not belong to a virtual machine; see `twinrail profile update --vm`"));
    }
    if profile.binding.is_none() {
        return Err(format!("profile {name} has no devices yet; deploy it first"));
    }
    let mut disks = Vec::new();
    for (key, vhba) in &profile.vhbas {
        let luns = || vhba.luns.iter().filter(|it| !it.export.is_empty());
        let missing = vhba.lun_mask.iter().chain(&vhba.boot_lun).find(|lun| luns().all(|it| it.lun != **lun));
        if missing.is_some() || luns().next().is_none() {
            let what = missing.map_or("disk".to_owned(), |it| format!("LUN {it}"));
            return Err(format!(
                "the server reports no {what} for {name}/{key}; see `twinrail vhba show {name}/{key}`"
            ));
        }
        disks.extend(luns().map(|it| (vhba, it)));
    }
    disks.sort_by_key(|(vhba, lun)| vhba.boot_lun != Some(lun.lun));
    let disks = disks.into_iter().enumerate().map(|(index, (vhba, lun))| Ok(disk(index, vhba, lun)));
    profile.vnics.values().map(interface).chain(disks).collect()
}

fn interface(vnic: &v1::Vnic) -> Result<String, String> {
    let mac = vnic.mac.parse().map_err(|error| format!("the director sent an invalid MAC: {error}"))?;
    let tap = if vnic.device_name.is_empty() { tap_name(mac).into() } else { escape(&vnic.device_name) };
    let children = [
        format!("mac address='{mac}'"),
        format!("target dev='{tap}' managed='no'"),
        "model type='virtio'".to_owned(),
        format!("mtu size='{}'", vnic.mtu()),
    ];
    Ok(format!("<interface type='ethernet'>\n{}</interface>\n", children.map(|it| format!("  <{it}/>\n")).concat()))
}

fn disk(index: usize, vhba: &v1::Vhba, lun: &v1::VhbaLun) -> String {
    let block = lun.block_length;
    let children = [
        Some("<driver name='qemu' type='raw' cache='none' discard='unmap'/>".to_owned()),
        Some("<source protocol='nbd'>".to_owned()),
        Some(format!("  <host transport='unix' socket='{}'/>", escape(&lun.export))),
        // The guest's I/O waits while the device daemon is replaced. libvirt before 9.2 ignores this.
        Some("  <reconnect delay='600'/>".to_owned()),
        Some("</source>".to_owned()),
        Some(format!("<target dev='vd{}' bus='virtio'/>", letters(index))),
        // virtio keeps only the first 20 bytes.
        Some(format!("<serial>lun{}-{}</serial>", lun.lun, vhba.name.rsplit('/').next().unwrap_or_default())),
        (block != 512).then(|| format!("<blockio logical_block_size='{block}' physical_block_size='{block}'/>")),
        lun.read_only.then(|| "<readonly/>".to_owned()),
        (vhba.boot_lun == Some(lun.lun)).then(|| format!("<boot order='{}'/>", index + 1)),
    ];
    let children: String = children.into_iter().flatten().map(|it| format!("  {it}\n")).collect();
    format!("<disk type='network' device='disk'>\n{children}</disk>\n")
}

/// `a` to `z`, then `aa`.
fn letters(index: usize) -> String {
    let first = (index / 26).checked_sub(1).map(letters).unwrap_or_default();
    format!("{first}{}", char::from(b'a' + (index % 26) as u8))
}

fn escape(text: &str) -> String {
    let is_plain = |it: char| !it.is_control() && !"&<>'\"".contains(it);
    text.chars().map(|it| if is_plain(it) { it.to_string() } else { format!("&#{};", u32::from(it)) }).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn profile(boot_lun: u32) -> v1::Profile {
        let lun = |lun, block_length, read_only| {
            let export = format!("/run/a'&b/lun{lun}.sock");
            v1::VhbaLun { lun, block_length, read_only, export, ..Default::default() }
        };
        let (name, luns) = ("profiles/vm1/vhbas/hba0".into(), vec![lun(1, 4096, true), lun(2, 512, false)]);
        let vhba = v1::Vhba { name, luns, boot_lun: Some(boot_lun), ..Default::default() };
        let vnic = v1::Vnic { mac: "02:54:57:00:00:01".into(), mtu: Some(9000), ..Default::default() };
        let (vnics, vhbas) = ([("eth0".into(), vnic)].into(), [("hba0".into(), vhba)].into());
        v1::Profile { vnics, vhbas, vm: true, binding: Some(Default::default()), ..Default::default() }
    }

    #[test]
    fn the_boot_lun_is_first_and_paths_stay_text() {
        insta::assert_snapshot!(elements(&profile(2)).unwrap());
        assert!(elements(&profile(3)).unwrap_err().contains("no LUN 3"));
        assert_eq!([25, 26, 701, 702].map(letters), ["z", "aa", "zz", "aaa"]);
    }
}
