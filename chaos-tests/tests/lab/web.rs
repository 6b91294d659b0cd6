//! The web UI in Chromium. The tests are in `node/web/tests`, and start the servers themselves.

use anyhow::Result;
use twinrail_chaos_tests::lab::Layout;

use crate::harness::in_lab;

#[test]
fn the_browser_tests_pass() -> Result<()> {
    in_lab(Layout::default(), |lab| {
        lab.start_directors()?;
        println!("{}", lab.run_playwright("s4", "tests/lab/")?);
        Ok(())
    })
}
