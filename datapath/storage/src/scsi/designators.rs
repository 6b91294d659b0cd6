//! The page of device identification (SPC-4, 7.8.6): the names of a logical unit, and of the port that was asked.

/// Its number among the pages of vital product data.
pub const IDENTIFICATION: u8 = 0x83;

pub struct Designator<'a> {
    /// It names the logical unit, and not a port or the target.
    pub of_the_unit: bool,
    /// DESIGNATOR TYPE.
    pub kind: u8,
    pub bytes: &'a [u8],
}

/// As many as came whole; none if the data is another page.
pub fn designators(page: &[u8]) -> impl Iterator<Item = Designator<'_>> {
    let mut rest = if page.get(1) == Some(&IDENTIFICATION) { page.get(4..).unwrap_or_default() } else { &[] };
    std::iter::from_fn(move || {
        let (head, after) = rest.split_at_checked(4)?;
        let (bytes, next) = after.split_at_checked(head[3].into())?;
        rest = next;
        Some(Designator { of_the_unit: head[1] & 0x30 == 0, kind: head[1] & 0x0f, bytes })
    })
}
