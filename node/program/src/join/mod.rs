//! The commands that set up a machine: `director init`, `server join`, `director join` and `director create-ca`.

mod address;
mod beside;
mod config_file;
mod director;
mod new_director;
mod pools;
mod redeem;
mod server;
mod unit;

pub use director::{DirectorJoin, create_ca, join_director};
pub use new_director::{DirectorInit, init_director};
pub(crate) use redeem::connect;
pub use redeem::{Done, JoinError};
pub use server::{ServerJoin, join_server};
