import type { Page } from "@playwright/test";

export function quantile(values: number[], share: number): number {
  return Math.round([...values].sort((a, b) => a - b)[Math.ceil(share * values.length) - 1] ?? Number.NaN);
}

export function report(what: string, values: number[]): void {
  console.log(`${what}: median ${quantile(values, 0.5)} ms, longest ${quantile(values, 1)} ms, of ${values.length}`);
}

/** The time of the first frame in which an element has this text. */
export function shownAt(page: Page, selector: string, text = ""): Promise<number> {
  return page.evaluate(
    async (wanted) => {
      do await new Promise(requestAnimationFrame);
      while (!document.querySelector(wanted.selector)?.textContent?.includes(wanted.text));
      return Date.now();
    },
    { selector, text },
  );
}

/** Each load logs in to a new server, so nothing is cached. */
export async function reportFirstPicture(page: Page, serve: (...options: string[]) => Promise<string>): Promise<void> {
  const times: number[] = [];
  for (let round = 0; round < 5; round++) {
    await page.goto("about:blank");
    await page.goto(await serve("--port", "0"), { waitUntil: "commit" });
    times.push((await shownAt(page, "[data-server]")) - (await page.evaluate(() => performance.timeOrigin)));
  }
  report("first picture", times);
}
