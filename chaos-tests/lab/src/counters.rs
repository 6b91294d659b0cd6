//! Counts the packets that arrive at a machine, to show that a director let none pass.

use anyhow::{Context, Result};

use super::{Lab, Namespace};

pub struct Counter {
    namespace: Namespace,
    pub name: &'static str,
}

impl Counter {
    /// `condition` is an nftables expression.
    pub fn start(lab: &Lab, machine: &str, name: &'static str, condition: &str) -> Result<Self> {
        let namespace = lab.namespace(machine)?.clone();
        let chain = format!("type filter hook prerouting priority raw; {condition} counter name seen;");
        namespace
            .output("nft", &[&format!("table inet {name} {{ counter seen {{}}; chain watch {{ {chain} }}; }}")])?;
        Ok(Self { namespace, name })
    }

    pub fn packets(&self) -> Result<u64> {
        let listed = self.namespace.output("nft", &["list", "counter", "inet", self.name, "seen"])?;
        let number = listed.split_whitespace().skip_while(|word| *word != "packets").nth(1);
        number.and_then(|number| number.parse().ok()).with_context(|| format!("nft printed no counter: {listed}"))
    }
}
