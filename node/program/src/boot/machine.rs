//! What a diskless machine knows of itself: its key, and its last configuration of the rails.

use anyhow::Result;
use serde::{Deserialize, Serialize};
use twinrail_security::PrivateKey;

use super::rails::Links;
use super::variable;

const VARIABLE: &str = "TwinrailMachine";

#[derive(Serialize, Deserialize)]
pub struct Machine {
    /// In PEM format.
    pub key: String,
    pub rails: Links,
}

impl Machine {
    pub fn create(rails: Links) -> Result<Self> {
        Ok(Self { key: PrivateKey::generate()?.to_pem(), rails })
    }

    /// `None`: the machine is blank.
    pub fn read() -> Result<Option<Self>> {
        Ok(variable::read::<Self>(VARIABLE)?.filter(|machine| machine.private_key().is_ok()))
    }

    pub fn write(&self) -> Result<()> {
        variable::write(VARIABLE, self)
    }

    pub fn private_key(&self) -> Result<PrivateKey> {
        Ok(PrivateKey::from_pem(&self.key)?)
    }
}
