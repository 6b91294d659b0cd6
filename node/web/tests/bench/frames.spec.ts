import type { Browser } from "@playwright/test";
import { inspect, SCREENSHOTS, test } from "../support";
import { quantile, reportFirstPicture } from "./measure";

/** The JavaScript heaps of the page and its worker after garbage collection, in MB. */
async function heap(browser: Browser): Promise<number> {
  const cdp = await browser.newBrowserCDPSession();
  const { targetInfos } = await cdp.send("Target.getTargets");
  let bytes = 0;
  for (const { targetId } of targetInfos.filter((it) => it.url.startsWith("http"))) {
    const { sessionId } = await cdp.send("Target.attachToTarget", { targetId });
    for (const method of ["HeapProfiler.collectGarbage", "Runtime.getHeapUsage"]) {
      const reply = new Promise<{ message: string }>((resolve) =>
        cdp.once("Target.receivedMessageFromTarget", resolve),
      );
      await cdp.send("Target.sendMessageToTarget", { sessionId, message: JSON.stringify({ id: 1, method }) });
      bytes += JSON.parse((await reply).message).result.usedSize ?? 0;
    }
  }
  await cdp.detach();
  return Math.round(bytes / 1e5) / 10;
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
  const [frames, heaps]: [number[], number[]] = [[], []];
  for (let round = 0; round < 6; round++) {
    frames.push(...(await page.evaluate(frameTimes, 15_000)));
    heaps.push(await heap(browser));
  }
  const fast = (100 * frames.filter((it) => it <= 50).length) / frames.length;
  console.log(`frames: ${fast.toFixed(1)} % of ${frames.length} within 50 ms; p99 ${quantile(frames, 0.99)} ms`);
  console.log(`JavaScript heap, every 15 s: ${heaps.join(", ")} MB`);
  if (SCREENSHOTS) await inspect(page, "large");
});
