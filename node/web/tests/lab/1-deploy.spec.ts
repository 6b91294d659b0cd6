import { expect } from "@playwright/test";
import { commit, fault, field, fill, inspect, open, press, server, show, test, twinrail } from "../support";

test("the first-run view leads from an empty cluster to a deployed profile", async ({ ui }) => {
  await inspect(ui, "first-run");
  await press(ui, "Join a server");
  await fill(ui, { Name: "s9" });
  await press(ui, "Create token");
  await expect(field(ui, "Join token")).toHaveValue(/^twr1\./);
  await inspect(ui, "token");
  await press(ui, "Done");
  for (const name of ["s1", "s2", "s3"]) await fault("power-on", name);

  await press(ui, "Connect a LAN");
  await fill(ui, { Name: "prod", Device: "lan0" });
  await field(ui, "Device").last().fill("far-too-long-for-a-device");
  await expect(field(ui, "Device").last()).toHaveAccessibleDescription(/15/);
  await field(ui, "Device").last().fill("lan7");
  await expect(ui.getByRole("region", { name: "Plan" }).locator(".callout")).toContainText(["lan7"]);
  await inspect(ui, "new-lan");
  await press(field(ui, "Uplink 3"), "lan0");
  await expect(field(ui, "Device").last()).toHaveValue("lan0");
  await commit(ui);

  await press(ui, "Create a MAC pool");
  await fill(ui, { Name: "macs", First: " 02-54-57-00-00-00", Last: "<b>x" });
  await expect(field(ui, "Last")).toHaveAccessibleDescription(/<b>x/);
  await inspect(ui, "new-pool");
  await commit(ui, { Last: "0254.5700.FFFF" });

  await press(ui, "Create a template");
  await fill(ui, { Name: "web" });
  await press(ui, "Add vNIC");
  await field(ui, "VLAN").last().fill("5000");
  await expect(field(ui, "VLAN").last()).toHaveAccessibleDescription(/4094/);
  await inspect(ui, "new-template");
  await field(ui, "VLAN").last().fill("trunk 10, 20");
  await commit(ui);

  await ui.getByRole("link", { name: "web", exact: true }).dragTo(server(ui, "s1"));
  await expect(ui.getByRole("region", { name: "Plan" })).toContainText(/web-1\/eth1.*home/);
  expect(await show("profile list")).toEqual([]);
  await inspect(ui, "deploy");
  await commit(ui);
  await expect(server(ui, "s1")).toContainText(/web-1eth0d\d.*eth1d\d/);
  expect((await show("vnic show web-1/eth1")).vlan).toEqual({ trunk: { vlans: [10, 20] } });
});

test("profiles move by drag and drop, by keyboard, and by evacuation", async ({ ui }) => {
  await server(ui, "s1").getByRole("link", { name: "web-1" }).dragTo(server(ui, "s2"));
  await expect(ui.getByRole("region", { name: "Plan" })).toContainText("s2");
  await inspect(ui, "move");
  await commit(ui);
  await expect(server(ui, "s2")).toContainText("web-1eth0");

  await ui.keyboard.type("/web-1\n");
  await expect(ui.getByRole("heading", { name: "Profile web-1" })).toBeFocused();
  for (const key of ["Tab", "Tab", "Enter", "ArrowDown"]) await ui.keyboard.press(key);
  await expect(ui.getByRole("region", { name: "Plan" })).toContainText("s1");
  for (const key of ["Tab", "Tab", "Tab", "Enter"]) await ui.keyboard.press(key);
  await expect(server(ui, "s1")).toContainText("web-1eth0");

  await open(ui, "fabric/servers/s1");
  await press(ui, "Evacuate");
  await expect(ui.getByRole("alert")).toContainText("spare");
  await commit(ui, { "Move all profiles to": "s2" });
  await expect(server(ui, "s2")).toContainText("web-1eth0");

  await twinrail("server update s3 --spare", "profile update web-1 --on-server-loss spare");
  await expect(server(ui, "s2")).toContainText("covered");
  await press(ui, "What if…");
  await server(ui, "s2").getByRole("link", { name: /^s2/ }).click();
  await expect(ui.getByRole("complementary", { name: "What if" })).toContainText(/quorum remains.*would move to s3/);
  await inspect(ui, "what-if");
  await server(ui, "s3").getByRole("link", { name: /^s3/ }).click();
  await expect(server(ui, "s2")).toContainText("would stop");
  await press(ui, "End what-if");
  await open(ui, "fabric/servers/s1");
  await press(ui, "Refill");
  await expect(ui.getByRole("region", { name: "Plan" })).toContainText("web-1");
  await ui.keyboard.press("Escape");
  await ui.getByRole("link", { name: "web", exact: true }).dragTo(server(ui, "s3"));
  await press(ui, "Deploy");
  await expect(ui.getByRole("dialog")).toContainText(/'s3' is a.* spare/);
  await commit(ui, { Server: "s1" });
  await expect(server(ui, "s1")).toContainText("web-2eth0");
});
