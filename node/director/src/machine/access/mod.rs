//! Authentication and authorization on a director.
//!
//! ```text
//!   connection ──▶ listen ──▶ Caller ──▶ internal port: `trust::peer_check`     directors, agents; `join` for tokens
//!                    ▲                └─▶ public API:    `api::gate`            users and root, by their roles
//!                 Security: the CA, this director's certificate, the keys of the rails
//! ```

pub mod caller;
pub mod listen;
pub mod login;
pub mod permission;
pub mod probe;
pub mod security;
pub mod start;
mod waiting;
