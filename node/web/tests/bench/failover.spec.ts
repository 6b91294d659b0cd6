import { expect } from "@playwright/test";
import { answering, fault, LAB_DIR, server, show, test, twinrail } from "../support";
import { report, reportFirstPicture, shownAt } from "./measure";

test("power cuts of directors", async ({ page, serve }) => {
  await reportFirstPicture(page, serve);
  const [appears, recovers]: [number[], number[]] = [[], []];
  for (let round = 0; round < 10; round++) {
    await page.waitForTimeout(5000);
    const current = await answering(page);
    const other = current === "d1" ? "d2" : "d1";
    const [lost, survivor] = round % 2 ? [current, other] : [other, current];
    await twinrail(`vnic create web-1/x${round} --lan prod --mac-pool macs`);
    const adapter = `web-1/x${round}`;
    if ((await show(`vnic show ${adapter}`)).home?.director !== `directors/${survivor}`)
      await twinrail(`vnic move ${adapter} --to ${survivor}`);
    await twinrail(`vnic move ${adapter} --to ${lost}`);
    await expect(page.locator(".receipt")).toContainText("Planned move");
    const [shown, start] = [shownAt(page, ".receipt", `${lost} was lost`), Date.now()];
    await fault("power-cut", lost);
    const end = await shown;
    await expect(server(page, "s1")).not.toContainText(lost);
    await expect(page.locator(".receipt")).toContainText("Total");
    const [{ commitTime }] = await show(`failover list --endpoint unix://${LAB_DIR}/${survivor}.sock`);
    if (lost === current) recovers.push(end - start);
    else appears.push(end - Date.parse(commitTime));
    await fault("power-on", lost);
  }
  report("from the commit of a failover until it is shown", appears);
  report("from a power cut of the answering director until its failover is shown", recovers);
});
