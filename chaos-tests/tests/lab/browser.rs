//! The web UI in Chromium. The tests are in `node/web/tests`, and start the servers themselves.

use anyhow::Result;
use twinrail_lab::Layout;
use twinrail_lab::array::Array;

use crate::harness::in_lab;

const DISK_BYTES: u64 = 32 << 20;

#[test]
fn the_browser_tests_pass() -> Result<()> {
    in_lab(Layout { san: true, applications: true, ..Layout::default().short_timeouts() }, |lab| {
        lab.start_directors()?;
        // For `4-status.spec.ts`.
        let mut array = Array::start(lab, None)?;
        array.add_target("shop", &[(1, DISK_BYTES)])?;
        array.admit("shop", "5001438000000011")?;
        array.define_driver(lab, &[])?;
        println!("{}", lab.run_playwright("s4", "tests/lab/")?);
        Ok(())
    })
}
