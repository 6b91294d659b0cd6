import { rm, writeFile } from "node:fs/promises";
import { expect } from "@playwright/test";
import { commit, field, fill, inspect, LAB_DIR, open, press, run, server, show, test, twinrail } from "../support";

/** The lab's array, and the only initiator to which it shows its target. */
const PORTAL = "10.73.1.200";
const WWPN = "5001438000000011";

test("targets and LUNs are picked from lists, and tables are sorted", async ({ ui }) => {
  await open(ui, "sans");
  await press(ui, "New SAN");
  await press(field(ui, "Uplink 1"), "Find iSCSI targets…");
  await fill(ui, { Name: "array", Portal: PORTAL });
  await ui.keyboard.press("Enter");
  await expect(field(ui, "Target discovery")).toContainText("no target");
  await fill(ui, { Initiator: `naa.${WWPN}` });
  await press(ui, "Discover");
  const target = ui.getByRole("button", { name: /^iscsi:.*shop$/ });
  await expect(target).toBeVisible();
  await inspect(ui, "discovery");
  await target.click();
  await commit(ui, { Description: "Größe XL, <b>rack 7</b>" }, "rack 7");
  await expect(ui.getByRole("table")).toContainText("Größe XL, <b>rack 7</b>");
  await fill(ui, { Search: "größe" });
  await expect(ui.getByRole("option")).toContainText("array");
  await fill(ui, { Search: "" });

  await run("mkfs.ext4", ["-q", "-F", `${LAB_DIR}/array/shop-1`]);
  await twinrail(
    "pool create ips --ip-range 192.0.2.10-192.0.2.19/24",
    `profile create shop --vnic www,lan=prod,mac-pool=macs,ip-pool=ips --service web --mount data,vhba=hba0,lun=1 ` +
      `--vhba hba0,san=array,wwpn=${WWPN},wwnn=5001438000000012`,
    "profile deploy shop --server s1",
  );
  await open(ui, "pools");
  await expect(ui.getByRole("table")).toContainText("9 of 10");
  await open(ui, "adapters/profiles/shop/vhbas/hba0");
  await expect(ui.getByRole("row", { name: "shop/www" })).toContainText(/s1.*native192\.0\.2\.10/);
  await press(ui, "Edit");
  await ui.getByText("More settings").click();
  await ui.getByRole("button", { name: "1 (32 MiB)" }).first().click();
  await expect(field(ui, "LUNs")).toHaveValue("1");
  await inspect(ui, "luns");
  await press(ui, "Cancel");
  for (const first of ["s1", "s2"]) {
    await press(ui, "Server");
    await expect(ui.locator("[data-label=Server]").first()).toHaveText(first);
  }
});

test("a failed evacuation stays listed with its cause, and can be forced", async ({ ui }) => {
  // Its devices have the same names as those of web-1 on s2.
  await twinrail("profile undeploy web-2");
  await writeFile(`${LAB_DIR}/s1/fail-stop`, "");
  await open(ui, "fabric/servers/s1");
  await press(ui, "Evacuate");
  await commit(ui, { "Move all profiles to": "s2" });
  await expect(ui.getByRole("status")).toContainText(/failed.*Evacuate.*refuses to stop/);
  await inspect(ui, "failed-task");

  await ui.reload();
  await ui.getByRole("link", { name: "1 failed task" }).click();
  const evacuation = ui.getByRole("main").getByRole("article", { name: "Evacuate" });
  await expect(evacuation).toContainText("refuses to stop");
  await inspect(ui, "tasks");
  await press(evacuation, "Force");
  await expect(ui.getByRole("checkbox", { name: "Force" })).toBeChecked();
  await commit(ui);
  await expect(ui.getByRole("status")).toContainText("succeeded");
  await expect(evacuation).toHaveCount(0);
  await rm(`${LAB_DIR}/s1/fail-stop`);
  expect((await show("profile show shop")).binding.server).toBe("servers/s2");

  await open(ui, "fabric/profiles/shop/vhbas/hba0");
  await expect(ui.getByRole("complementary")).toContainText(`naa.${WWPN}`);
  await ui.getByRole("link", { name: "Full page" }).click();
  await expect.poll(async () => (await ui.locator(".u-over").first().boundingBox())?.width).toBeGreaterThan(900);
  await expect(ui.getByRole("figure", { name: "Rate" })).toContainText(/received [1-9]/);
  await ui.getByRole("figure", { name: "Disk latency" }).hover();
  await expect(ui.getByRole("figure", { name: "Disk latency" })).toContainText("no data");
  await inspect(ui, "history");

  await open(ui, "fabric/profiles/shop");
  await ui.getByRole("link", { name: "Full page" }).click();
  await expect(ui.getByRole("figure", { name: "Free space" })).toContainText("MiB");
  await expect(ui.getByRole("main")).toContainText("profile shop moved from s1 to s2");
  await inspect(ui, "profile-history");
});

test("the cluster is stopped and started, and a reboot names its obstacle", async ({ ui }) => {
  await open(ui, "tasks");
  await press(ui, "Reboot machines");
  await expect(ui.getByRole("dialog")).toContainText("does not run under systemd");
  await press(ui, "Cancel");
  await press(ui, "Stop cluster");
  await expect(ui.getByRole("region", { name: "Plan" })).toContainText("Profile shop on server s2 stops");
  await inspect(ui, "stop-cluster");
  const { name } = await show("cluster show");
  await commit(ui, { [`Type ${name} to confirm`]: name });
  await expect(ui.getByRole("status")).toContainText(/succeeded.*Stop the cluster/);
  await press(ui, "Start cluster");
  await inspect(ui, "start-cluster");
  await commit(ui);
  await expect(ui.getByRole("status")).toContainText(/succeeded.*Start the cluster/);
});

test("an outage is listed, acknowledged and cleared", async ({ ui }) => {
  await twinrail("profile undeploy shop");
  await writeFile(`${LAB_DIR}/s2/fail-start`, "");
  await expect(twinrail("profile deploy shop --server s2")).rejects.toThrow();
  await expect(server(ui, "s2")).toContainText(/wwwd\doutage/);
  await expect(ui.getByText("No problems")).toBeHidden();
  await open(ui, "fabric/profiles/shop");
  await expect(ui.getByRole("complementary").locator("a.bad")).toContainText("refuses to start");
  await inspect(ui, "outage");
  await press(ui, "Dismiss");
  await press(ui.getByRole("dialog"), "Dismiss");
  await expect(ui.getByRole("article")).toHaveCount(0);

  await ui.getByRole("link", { name: "Log", exact: true }).click();
  await expect(ui.locator("[data-source=service]")).toContainText(["refuses to start"]);
  await inspect(ui, "log");
  await fill(ui, { Server: "s1" });
  await expect(ui.getByRole("log")).toContainText("refuses to stop");

  await open(ui, "problems");
  const problem = ui.getByRole("article").filter({ hasText: "critical" });
  await expect(problem).toContainText(/Next step.*Profilesshop/);
  await press(problem, "Acknowledge");
  await press(ui.getByRole("dialog"), "Acknowledge");
  await expect(problem).toContainText("Acknowledgedby");
  await inspect(ui, "problems");
  await press(problem, "Withdraw acknowledgement");
  await press(ui, "Withdraw");
  await expect(problem).not.toContainText("Acknowledged");
  await twinrail("profile undeploy shop");
  await expect(ui.getByRole("row").filter({ hasText: /refuses to start.*critical/ })).toBeVisible();
});

test("a drain names the adapters that stay, and a deletion needs the director's name", async ({ ui }) => {
  await twinrail(
    "san update files --mask 5001438000000021,lun=1,disk=data",
    "profile create local --vhba hba0,san=files,wwpn=5001438000000021,wwnn=5001438000000022",
    "profile deploy local --server s1",
  );
  await open(ui, "fabric/directors/d1");
  await press(ui, "Drain");
  await expect(ui.getByRole("region", { name: "Plan" }).locator(".callout")).toContainText(["local/hba0"]);
  await inspect(ui, "drain");
  await commit(ui);
  await expect(field(ui, "Directors")).toContainText("draining, 1 left");
  await inspect(ui, "draining");
  await press(ui.getByRole("status"), "Cancel task");
  await commit(ui);
  await twinrail("profile undeploy local");

  await press(ui, "Delete");
  await fill(ui, { "Type d1 to confirm": "d2" });
  await expect(ui.locator("[type=submit]")).toBeDisabled();
  await inspect(ui, "delete-director");
  await fill(ui, { "Type d1 to confirm": "d1" });
  await expect(ui.locator("[type=submit]")).toBeEnabled();
});
