//! The applications that this server defines. Drop-in files change them while the agent runs.

use std::path::PathBuf;
use std::time::Duration;

use parking_lot::Mutex;
use twinrail_common::config::{ApplicationConfig, Definitions, ServerConfig};
use twinrail_proto::domain::Name;

use super::foreign;

const RELOAD_EVERY: Duration = Duration::from_secs(1);

pub struct Catalog {
    directory: Option<PathBuf>,
    definitions: Mutex<Definitions>,
}

impl Catalog {
    pub fn new(config: &ServerConfig) -> Self {
        Self { directory: config.drop_in_dir().map(PathBuf::from), definitions: Mutex::new(config.definitions()) }
    }

    pub fn current(&self) -> Definitions {
        self.definitions.lock().clone()
    }

    pub fn get(&self, name: &Name) -> Option<ApplicationConfig> {
        self.definitions.lock().iter().find(|application| application.name == *name).cloned()
    }

    /// If the files do not answer, the last definitions stay.
    pub async fn reload(&self) {
        let Some(directory) = self.directory.clone() else { return };
        let mut definitions = self.current();
        let reloaded = foreign::run(directory.display().to_string(), move || {
            definitions.reload(&directory);
            definitions
        });
        if let Ok(definitions) = reloaded.await {
            *self.definitions.lock() = definitions;
        }
    }

    /// Returns when the definitions differ from `known`.
    pub async fn changed(&self, known: &Definitions) {
        while *self.definitions.lock() == *known {
            tokio::time::sleep(RELOAD_EVERY).await;
            self.reload().await;
        }
    }

    pub async fn wait_for_script(&self) {
        while self.definitions.lock().iter().all(|application| application.script.is_none()) {
            tokio::time::sleep(RELOAD_EVERY).await;
        }
    }
}
