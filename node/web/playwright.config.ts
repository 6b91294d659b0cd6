import { defineConfig } from "@playwright/test";

// The files in tests/lab share one cluster and run in order, so the first failure ends the run.
export default defineConfig({
  testDir: "tests",
  outputDir: "../../target/web/results",
  reporter: "list",
  workers: 1,
  maxFailures: 1,
  forbidOnly: true,
  timeout: 400_000,
  expect: { timeout: 30_000 },
  use: {
    actionTimeout: 30_000,
    viewport: { width: 1280, height: 800 },
    screenshot: "only-on-failure",
    launchOptions: { executablePath: "/usr/bin/chromium", args: ["--disable-gpu", "--js-flags=--expose-gc"] },
  },
});
