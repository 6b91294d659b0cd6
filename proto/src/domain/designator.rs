//! How far a LUN's SCSI designator identifies its volume.

/// Whether no unit of any other array has this designator. tgt writes NAA 6 with a company ID of zero, followed by the
/// numbers of the target and the LUN.
pub fn is_worldwide(identity: &str) -> bool {
    is_registered(identity) && !identity.starts_with("naa.6000000")
}

/// Whether the designator begins with a company ID. SCST makes an EUI-64 from the first characters of a name, which
/// many volumes have in common.
pub fn is_registered(identity: &str) -> bool {
    let Some(digits) = identity.strip_prefix("eui.") else {
        return ["naa.2", "naa.5", "naa.6"].iter().any(|prefix| identity.starts_with(prefix));
    };
    let mut bytes = (0..digits.len()).step_by(2).flat_map(|at| u8::from_str_radix(digits.get(at..at + 2)?, 16).ok());
    // A short name is padded with zeros.
    let is_text = |byte: u8| byte.is_ascii_graphic() || byte == b' ' || byte == 0;
    digits.starts_with("00") || !bytes.all(is_text)
}

/// The name of a LUN's volume in the cluster: a worldwide designator, or `DESIGNATOR//FINGERPRINT`.
pub fn volume_name(identity: &str, fingerprint: &str) -> String {
    if is_worldwide(identity) { identity.to_owned() } else { format!("{identity}//{fingerprint}") }
}
