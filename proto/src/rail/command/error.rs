/// Why a message of a command stream was refused. After any of these the stream has no meaning: its connection ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CommandError {
    #[error("not a command stream message: bad magic number {0:#06x}")]
    Magic(u16),
    #[error("unsupported command stream version {0}")]
    Version(u8),
    #[error("unknown message type {0}")]
    Kind(u8),
    #[error("{field} is truncated: expected {needs} bytes, got {has}")]
    CutShort { field: &'static str, needs: usize, has: usize },
    #[error("{field} declares {says} bytes, but {has} are present")]
    LyingLength { field: &'static str, says: usize, has: usize },
    #[error("{field} is {says}; the maximum is {most}")]
    TooLarge { field: &'static str, says: u64, most: u64 },
    #[error("{field} is {says}; the minimum is {least}")]
    TooSmall { field: &'static str, says: u64, least: u64 },
    #[error("{field} cannot be {value}")]
    Unknown { field: &'static str, value: u64 },
    #[error("{field} is not a valid name")]
    NoName { field: &'static str },
    #[error("message has an invalid authentication tag")]
    Forged,
}
