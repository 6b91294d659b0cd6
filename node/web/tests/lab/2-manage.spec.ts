import { expect } from "@playwright/test";
import { commit, field, fill, inspect, LAB_DIR, open, press, server, show, test, twinrail } from "../support";

test("resources are created, edited, found, renamed and deleted", async ({ ui }) => {
  await open(ui, "qos");
  await press(ui, "New QoS policy");
  await commit(ui, { Name: "gold", Guarantee: "0.1 Gbps", Limit: "500" });
  await open(ui, "fabric/profiles/web-1/vnics/eth0");
  await press(ui, "Edit");
  await fill(ui, { "QoS policy": "gold", "IP addresses": "fd70::5/64", "MAC pool": "None: use a fixed MAC" });
  await twinrail("vnic update web-1/eth0 --mtu 1400");
  await fill(ui, { "Fixed MAC": "02:aa:00:00:00:0b" });
  await inspect(ui, "edit-vnic");
  await commit(ui, {}, "02:aa:00:00:00:0b");
  expect(await show("vnic show web-1/eth0")).toMatchObject({ mtu: 1400, qosPolicy: "qosPolicies/gold" });
  await expect(server(ui, "s2")).toContainText("min 100 Mb/s");
  await fill(ui, { Search: "02AA.0000.000B" });
  await expect(ui.getByRole("option")).toContainText("web-1/eth0");
  await inspect(ui, "search");
  await fill(ui, { Search: "" });

  await open(ui, "qos/qosPolicies/gold");
  await press(ui, "Edit");
  await twinrail("qos update gold --max 600Mbps");
  await fill(ui, { Limit: "700" });
  await expect(ui.getByRole("alert")).toContainText("changed while you were editing");
  await press(ui, "Cancel");
  await press(ui, "Rename");
  await commit(ui, { "New name": "db" });
  await expect(ui.getByRole("heading", { name: "QoS policy db" })).toBeVisible();

  await twinrail("template update web --vnic eth0,lan=prod,mac-pool=macs,allow-macs=any");
  await open(ui, "templates/templates/web");
  await expect(ui.getByRole("complementary")).toContainText("any");
  await press(ui, "Edit");
  await ui.getByText("More settings").first().click();
  await commit(ui, { "Additional source MACs": "" });
  expect((await show("template show web")).vnics.eth0.allowedMacs).toBeUndefined();

  await open(ui, "sans");
  await press(ui, "New SAN");
  for (const row of [3, 2]) await press(ui, `Remove uplink ${row}`);
  await ui.getByText("More settings").click();
  await press(ui, "Add disk");
  await fill(field(ui, "Disk 1"), { Name: "data", Size: "16 MiB" });
  await press(ui, "Add LUN");
  await fill(field(ui, "LUN 1"), { WWPN: "5001438000000001", LUN: "1", Disk: "data" });
  await inspect(ui, "new-san");
  await commit(ui, { Name: "files", Target: `file:${LAB_DIR}` });
  await open(ui, "profiles/profiles/web-2");
  await press(ui, "Add vHBA");
  await commit(ui, { SAN: "files", WWPN: "50:01:43:80:00:00:00:01", WWNN: "50:01:43:80:00:00:00:02" });
  await ui.getByRole("link", { name: "hba0" }).click();
  await expect(ui.getByRole("complementary")).toContainText("16 MiB");
  await inspect(ui, "vhba");
  await press(ui, "Delete");
  await expect(ui.getByRole("region", { name: "Plan" }).locator(".callout")).toContainText(["s1"]);
  await inspect(ui, "delete");
  await commit(ui);
  expect(await show("vhba list")).toEqual([]);

  await twinrail("profile create db-1 --vhba hba0,san=files,wwpn=5001438000000003,wwnn=5001438000000004");
  await open(ui, "profiles/profiles/db-1");
  await press(ui, "Edit");
  await fill(ui, { Service: "postgres", "If the service fails": "Restart, then move", "Maximum restarts": "101" });
  await expect(field(ui, "Maximum restarts")).toHaveAccessibleDescription(/out of range/);
  await press(ui, "Add mount");
  await fill(field(ui, "Mount 1"), { Name: "data", vHBA: "hba0", Options: "noatime discard" });
  await commit(ui, { "Maximum restarts": "2", "Keep apart in group": "db" }, "noatime");
  for (const action of ["Stop", "Begin maintenance"]) {
    await press(ui, action);
    await commit(ui);
  }
  await expect(ui.getByRole("complementary")).toContainText(/discard, noatime.*up to 2 restarts.*suspended/);
  expect(await show("profile show db-1")).toMatchObject({ stopped: true, maintenance: true, apart: "db" });
  await inspect(ui, "stopped-profile");
  for (const action of ["Start", "End maintenance"]) {
    await press(ui, action);
    await commit(ui);
  }
  expect(await twinrail("profile show db-1")).not.toMatch(/stopped|MAINTENANCE/);
  await twinrail("profile stop db-1");
  await expect(ui.getByRole("complementary")).toContainText("until you start the service");
  await twinrail("profile start db-1", "profile delete db-1");

  await open(ui, "users");
  await press(ui, "New user");
  await commit(ui, { Name: "anna" });
  await press(ui, "New user");
  await fill(ui, { Name: "anna" });
  await expect(field(ui, "Name")).toHaveAccessibleDescription(/exists/);
  await inspect(ui, "new-user");
});

test("every page is accessible, and an untouched form changes nothing", async ({ ui }) => {
  for (const page of [
    "profiles",
    "adapters",
    "templates",
    "servers",
    "directors",
    "lans",
    "sans",
    "pools",
    "qos",
    "users",
  ]) {
    await open(ui, page);
    await inspect(ui, page);
    await ui.locator("td a").first().click();
    await inspect(ui, `${page}-details`);
    await press(ui, "Edit");
    await expect(ui.getByRole("region", { name: "Plan" })).toContainText("changes nothing");
    await ui.keyboard.press("Escape");
  }
  await twinrail("qos update db --max 0 --actor <img/src=x>");
  await open(ui, "audit");
  await expect(ui.getByRole("table")).toContainText("<img/src=x>");
  await expect(ui.getByRole("row", { name: "<img/src=x>" })).toContainText("max_mbps");
  await inspect(ui, "audit");
});

test("a vNIC is restricted, and its LAN limited", async ({ ui }) => {
  await open(ui, "access-lists");
  await press(ui, "New access list");
  await commit(ui, { Name: "web", Rules: "allow in TCP port 443\n\nallow out tcp established\n" });
  expect((await show("access-list show web")).rules).toEqual(["allow in tcp port 443", "allow out tcp established"]);

  await open(ui, "fabric/profiles/web-1/vnics/eth0");
  await press(ui, "Edit");
  await ui.getByText("More settings").click();
  await commit(ui, { "Access list": "web" });
  await expect(ui.getByRole("complementary")).toContainText("allow in tcp port 443: 0");
  await inspect(ui, "restricted-vnic");
  await open(ui, "access-lists/accessLists/web");
  await press(ui, "Edit");
  await fill(ui, { Rules: "allow in tcp port 443" });
  await expect(ui.getByRole("region", { name: "Plan" })).toContainText(/replies.*rule 2/);
  await press(ui, "Cancel");
  await twinrail("vnic update web-1/eth0 --access-list none");

  await open(ui, "lans/lans/prod");
  await press(ui, "Edit");
  await ui.getByText("More settings").click();
  await fill(ui, { "Allowed VLANs": "4000" });
  await expect(ui.getByRole("dialog").getByRole("link", { name: "vNIC web-1/eth0" })).toBeVisible();
  await press(ui, "Cancel");
});
