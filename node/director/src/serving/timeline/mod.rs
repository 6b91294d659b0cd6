//! Records the [history of profiles](crate::reports::timeline), and answers queries from all directors' copies.
//!
//! ```text
//!   all directors' traffic, each agent's usage ── every 10 s ──▶ recorder ── every minute ──▶ archive ─┐
//!   receipts, problems, the audit trail ──▶ events ──▶ journal ─────────────────────────────────────────┴─▶ query
//! ```

mod events;
pub mod query;
pub mod recorder;
