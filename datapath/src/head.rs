/// Enough for a rail header, a record header, an offload header, addresses and a tag, for a whole announcement, and for
/// an authenticated hello.
const ROOM: usize = 127;

/// The first bytes of a message or frame, put together anew, while the rest stays where it was received.
#[derive(Clone, Copy, Debug)]
pub struct Head {
    bytes: [u8; ROOM],
    length: u8,
}

impl Head {
    pub const EMPTY: Self = Self { bytes: [0; ROOM], length: 0 };

    /// The same with these bytes after it. Panics beyond its room: what goes into a head has a fixed size.
    #[inline(always)]
    pub fn with(mut self, bytes: &[u8]) -> Self {
        let at = usize::from(self.length);
        self.bytes[at..at + bytes.len()].copy_from_slice(bytes);
        self.length += bytes.len() as u8;
        self
    }

    pub fn bytes(&self) -> &[u8] {
        &self.bytes[..usize::from(self.length)]
    }

    pub fn len(&self) -> usize {
        usize::from(self.length)
    }

    pub fn is_empty(&self) -> bool {
        self.length == 0
    }
}
