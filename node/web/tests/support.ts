// Access to the lab that `chaos-tests/lab/src/browser.rs` provides, and steps that many tests take.

import { execFile, spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { promisify } from "node:util";
import { test as base, expect, type Locator, type Page } from "@playwright/test";
import axe from "axe-core";

export const { TWINRAIL_BIN = "", LAB_BIN = "", LAB_DIR = "", SCREENSHOTS } = process.env;
export const run = promisify(execFile);

/** Runs command lines, and returns the output of the last. */
export async function twinrail(...lines: string[]): Promise<string> {
  let output = "";
  for (const line of lines) output = (await run(TWINRAIL_BIN, line.split(" "))).stdout.trim();
  return output;
}

export async function show(line: string): Promise<ReturnType<typeof JSON.parse>> {
  return JSON.parse(await twinrail(`${line} --output json`));
}

export async function fault(name: string, machine: string): Promise<void> {
  await run(LAB_BIN, ["fault", LAB_DIR, name, machine]);
}

interface Fixtures {
  /** Starts `twinrail web`, and returns the first line that it prints. */
  serve(...options: string[]): Promise<string>;
  /** A page that is logged in to a personal UI. The test fails on exceptions and on violations of the CSP. */
  ui: Page;
}

export const test = base.extend<Fixtures>({
  async serve({ browserName: _ }, use) {
    const children: ReturnType<typeof spawn>[] = [];
    await use(async (...options) => {
      const child = spawn(TWINRAIL_BIN, ["web", ...options]);
      children.push(child);
      for await (const line of createInterface(child.stdout)) return line;
      throw new Error(`twinrail web failed: ${await child.stderr.toArray()}`);
    });
    for (const child of children) child.kill();
  },
  async ui({ page, serve }, use) {
    const errors: string[] = [];
    page.on("pageerror", (it) => errors.push(String(it.stack)));
    page.on("console", (it) => it.text().includes("Content Security Policy") && errors.push(it.text()));
    await page.goto(await serve("--port", "0"));
    await expect(page.getByRole("heading", { name: "Fabric" })).toBeVisible();
    await use(page);
    expect(errors).toEqual([]);
  },
});

export async function open(page: Page, path: string): Promise<void> {
  await page.goto(new URL(`/#/${path}`, page.url()).href);
}

export async function press(scope: Page | Locator, name: string): Promise<void> {
  await scope.getByRole("button", { name, exact: true }).click();
}

export function field(scope: Page | Locator, label: string): Locator {
  return scope.getByLabel(label, { exact: true });
}

export async function fill(scope: Page | Locator, values: Record<string, string>): Promise<void> {
  for (const [label, value] of Object.entries(values)) {
    const input = field(scope, label).first();
    if (await input.evaluate((it) => it instanceof HTMLSelectElement)) await input.selectOption({ label: value });
    else await input.fill(value);
  }
}

/** Fills the open dialog, waits for the plan, and commits. */
export async function commit(page: Page, values: Record<string, string> = {}, plan = ""): Promise<void> {
  await fill(page.getByRole("dialog"), values);
  for (const text of [/changes \d/, plan]) await expect(page.getByRole("region", { name: "Plan" })).toContainText(text);
  await page.locator("[type=submit]").click();
  await expect(page.getByRole("dialog")).toBeHidden();
}

export function server(page: Page, name: string): Locator {
  return page.locator(`[data-server="servers/${name}"]`);
}

export async function answering(page: Page): Promise<string> {
  return (await page.getByText("live via").innerText()).replace("live via ", "");
}

const LOOKS = [
  ["dark", 390],
  ["light", 390],
  ["dark", 1280],
  ["light", 1280],
] as const;
let screens = 0;

/**
 * Checks a screen with axe, and that it fits the window. Screens take turns in theme and width. If SCREENSHOTS names a
 * directory, each screen is checked in all four looks, and saved there.
 */
export async function inspect(page: Page, name: string): Promise<void> {
  if (!(await page.evaluate(() => "axe" in window))) await page.evaluate(axe.source);
  screens++;
  for (const [colorScheme, width] of LOOKS.filter((_, at) => SCREENSHOTS || at === screens % LOOKS.length)) {
    await page.emulateMedia({ colorScheme, reducedMotion: "reduce" });
    await page.setViewportSize({ width, height: 800 });
    if (SCREENSHOTS)
      await page.screenshot({ path: `${SCREENSHOTS}/${name}-${colorScheme}-${width}.png`, caret: "initial" });
    const violations = await page.evaluate<axe.Result[]>(
      "axe.run({ preload: false, resultTypes: ['violations'] }).then((it) => it.violations)",
    );
    const found = violations.flatMap(({ id, nodes }) => nodes.map((it) => `${id}: ${it.html} ${it.failureSummary}`));
    expect.soft(found, `${name}, ${colorScheme}, ${width}`).toEqual([]);
    expect.soft(await page.evaluate(() => document.documentElement.scrollWidth), name).toBeLessThanOrEqual(width);
  }
  await page.setViewportSize({ width: 1280, height: 800 });
}
