//! The commands by which a machine gets its keys: `server join`, `director join` and `director create-ca`.

mod address;
mod director;
mod redeem;
mod server;

pub use director::{DirectorJoin, create_ca, join_director};
pub use redeem::JoinError;
pub use server::{ServerJoin, join_server};
