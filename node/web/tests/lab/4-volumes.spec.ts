import { expect, type Page } from "@playwright/test";
import { commit, field, fill, inspect, open, press, show, test, twinrail } from "../support";

async function succeeds(ui: Page, verb: string, values: Record<string, string> = {}): Promise<void> {
  const dialog = ui.getByRole("dialog");
  await fill(dialog, values);
  await expect(ui.getByRole("region", { name: "Plan" })).toBeVisible();
  await press(dialog, verb);
  await expect(dialog).toBeHidden();
  await expect(ui.getByRole("status")).toContainText("succeeded");
  await press(ui, "Close task");
}

test("a disk is created, restored and cloned, and only its own deletion removes it", async ({ ui }) => {
  await twinrail(
    "san create managed --port iscsi://10.73.1.200/iqn.2026-11.example.twinrail:managed",
    "pool create disks --wwn-range 5001438000000100-50014380000001ff",
    "profile create db --vhba hba0,san=managed,wwn-pool=disks",
  );
  await open(ui, "sans/sans/managed");
  await press(ui, "Edit");
  await ui.getByText("More settings").click();
  await commit(ui, { Driver: "tgt" });
  await open(ui, "profiles/profiles/db");
  await press(ui, "Edit");
  await press(ui, "Add mount");
  await fill(field(ui, "Mount 1"), { Name: "data", Size: "16 MiB" });
  await succeeds(ui, "Save");
  await twinrail("profile deploy db --server s1");

  await press(ui, "Take snapshot");
  await succeeds(ui, "Take snapshot", { Name: "good" });
  await press(field(ui, "Snapshot good"), "Restore");
  await inspect(ui, "restore");
  await succeeds(ui, "Restore");
  await expect(ui.getByRole("article", { name: /^Snapshot before-restore/ })).toBeVisible();
  await inspect(ui, "snapshots");
  await press(field(ui, "Snapshot good"), "Clone");
  await succeeds(ui, "Clone", { Name: "copy" });
  await twinrail("profile delete copy", "profile undeploy db");

  await open(ui, "volumes");
  const unused = ui.getByRole("row").filter({ hasText: "unused" });
  const name = await unused.getByRole("cell").first().innerText();
  await inspect(ui, "volumes");
  await press(unused, "Delete");
  await succeeds(ui, "Delete", { [`Type ${name.trim()} to confirm`]: name });
  await expect(unused).toHaveCount(0);
  expect(await show("volume list")).toHaveLength(3);
});
