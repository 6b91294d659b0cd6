import { readdirSync } from "node:fs";
import { setPriority } from "node:os";
import type { Browser, Page } from "@playwright/test";
import { inspect, SCREENSHOTS, test } from "../support";
import { quantile, reportFirstPicture } from "./measure";

/** The JavaScript heaps of the page and its worker after garbage collection, in MB. */
async function heap(page: Page): Promise<number> {
  const cdp = await page.context().newCDPSession(page);
  const attached = new Promise<{ sessionId: string }>((resolve) => cdp.once("Target.attachedToTarget", resolve));
  await cdp.send("Target.setAutoAttach", { autoAttach: true, waitForDebuggerOnStart: false });
  const { sessionId } = await attached;
  await page.evaluate("gc()");
  for (const worker of page.workers()) await worker.evaluate("gc()");
  const reply = new Promise<number>((resolve) =>
    cdp.on(
      "Target.receivedMessageFromTarget",
      ({ message }) => JSON.parse(message).id && resolve(JSON.parse(message).result.usedSize),
    ),
  );
  await cdp.send("Target.sendMessageToTarget", { sessionId, message: '{"id": 1, "method": "Runtime.getHeapUsage"}' });
  const bytes = (await reply) + (await cdp.send("Runtime.getHeapUsage")).usedSize;
  await cdp.detach();
  return Math.round(bytes / 1e5) / 10;
}

/** A real browser does not share its CPUs with three directors and all agents. */
async function prioritise(browser: Browser): Promise<void> {
  const { processInfo } = await (await browser.newBrowserCDPSession()).send("SystemInfo.getProcessInfo");
  for (const thread of processInfo.flatMap((it) => readdirSync(`/proc/${it.id}/task`)))
    setPriority(Number(thread), -15);
}

async function frameTimes(ms: number): Promise<number[]> {
  const start = await new Promise(requestAnimationFrame);
  const times: number[] = [];
  for (let last = start; last < start + ms; ) {
    const now = await new Promise(requestAnimationFrame);
    times.push(Math.round(now - last));
    last = now;
  }
  return times;
}

test("a large cluster that keeps changing", async ({ page, serve, browser }) => {
  await reportFirstPicture(page, serve);
  await page.waitForTimeout(10_000);
  await prioritise(browser);
  const [frames, heaps]: [number[], number[]] = [[], []];
  for (let round = 0; round < 6; round++) {
    frames.push(...(await page.evaluate(frameTimes, 15_000)));
    heaps.push(await heap(page));
  }
  const fast = (100 * frames.filter((it) => it <= 50).length) / frames.length;
  console.log(`frames: ${fast.toFixed(1)} % of ${frames.length} within 50 ms; p99 ${quantile(frames, 0.99)} ms`);
  console.log(`JavaScript heap, every 15 s: ${heaps.join(", ")} MB`);
  if (SCREENSHOTS) await inspect(page, "large");
});
