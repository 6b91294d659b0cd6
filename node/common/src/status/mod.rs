//! Converts local status to the messages of the API.

pub mod datapath;
pub mod qos;
pub mod reason;
