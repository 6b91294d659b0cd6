/// Why a message from a rail was refused. Each is counted under its own cause.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ParseError {
    #[error("{what} is truncated: expected {needs} bytes, got {has}")]
    CutShort { what: &'static str, needs: usize, has: usize },
    #[error("{what} declares {says} bytes, but {has} are present")]
    LyingLength { what: &'static str, says: usize, has: usize },
    #[error("not a rail message: bad magic number {0:#06x}")]
    Magic(u16),
    #[error("unsupported rail protocol version {0}")]
    Version(u8),
    #[error("unknown rail message type {0}")]
    Kind(u8),
    #[error("message of {0} bytes exceeds the maximum size")]
    TooLarge(usize),
    #[error("the sender's incarnation number is missing")]
    NoIncarnation,
    #[error("invalid fragment {index} of {count} with fragment size {piece} bytes")]
    Fragment { index: u16, count: u16, piece: u16 },
    #[error("connection message: {0}")]
    Connection(&'static str),
    #[error("offload header: {0}")]
    Offload(&'static str),
}
