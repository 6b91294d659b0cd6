import { expect } from "@playwright/test";
import { answering, commit, fault, field, fill, inspect, open, press, server, test, twinrail } from "../support";

test("faults appear in all tabs, and a form outlives the director that answers", async ({ ui, context }) => {
  await fault("unplug-b", "s1");
  await expect(server(ui, "s1").getByRole("img")).toHaveAccessibleName("Rail A up, rail B down");

  const lost = await answering(ui);
  await twinrail(`vnic move web-1/eth0 --to ${lost}`).catch((error) => expect(String(error)).toContain("already"));
  await expect(server(ui, "s2")).toContainText(`eth0${lost}`);
  const form = await context.newPage();
  await form.goto(ui.url());
  await open(form, "profiles/profiles/web-1");
  await press(form, "Edit");
  await fill(form, { "Labels of the spare": "rack=r1" });
  expect([ui, form].map((it) => it.workers().length)).toEqual([1, 0]);

  await fault("power-cut", lost);
  await expect(ui.getByRole("complementary")).toContainText(
    new RegExp(`Director ${lost} was lost.*Detect.*Commit.*Total`),
  );
  await expect(server(ui, "s2")).not.toContainText(lost);
  await expect(field(form, "Labels of the spare")).toHaveValue("rack=r1");
  await commit(form);
  await expect(server(ui, "s2")).toContainText("no spare");
  await inspect(ui, "fabric");
  await open(ui, "fabric/lans/prod");
  await expect(ui.getByRole("complementary")).toContainText(`measurements of ${lost} may be missing`);
  await expect(ui.locator(".failover-mark").first()).toContainText(lost);
  await inspect(ui, "lan-history");
  await open(ui, "failovers");
  await expect(ui.getByRole("table")).toBeVisible();
  await inspect(ui, "failovers");
  await ui
    .getByRole("link", { name: `Director ${lost} was lost` })
    .first()
    .click();
  await inspect(ui, "failovers-details");

  await fault("power-on", lost);
  await open(ui, `fabric/directors/${lost}`);
  await press(ui, "Drain");
  await commit(ui);
  await expect(field(ui, "Directors")).toContainText("drained");
  await press(ui, "Resume");
  await commit(ui);

  await ui.close();
  await twinrail("profile update web-1 --on-server-loss stay");
  await expect(form.getByRole("complementary")).toContainText("stays");
});

test("a server in maintenance is off without an alarm, and is confirmed off", async ({ ui }) => {
  await open(ui, "fabric/servers/s3");
  await press(ui, "Begin maintenance");
  await commit(ui);
  await fault("power-cut", "s3");
  await press(ui, "Confirm off");
  await fill(ui, { "Type s3 to confirm": "s3" });
  await expect(ui.getByRole("region", { name: "Plan" })).toBeVisible();
  await press(ui.getByRole("dialog"), "Confirm off");
  await expect(server(ui, "s3")).toContainText(/maintenance.*confirmed off/);
  await expect(server(ui, "s3").or(ui.getByRole("complementary")).locator(".bad")).toHaveCount(0);
});

test("many servers are tiles that can be filtered", async ({ ui }) => {
  await Promise.all(Array.from({ length: 24 }, (_, at) => twinrail(`server create n${at} --label rack=r${at % 2}`)));
  await expect(ui.locator(".tile")).toHaveCount(27);
  await inspect(ui, "tiles");
  await fill(ui, { "Server, label or profile": "rack=r1" });
  await expect(ui.locator("[data-server]")).toHaveCount(12);
});

test("nothing is green while the view is out of date, or without a quorum", async ({ ui, context }) => {
  const green = ui.locator(".good");
  await expect(green).not.toHaveCount(0);
  await context.route("**/GetCluster", (route) => route.abort());
  await expect(ui.getByRole("alert")).toContainText("out of date");
  await expect(green).toHaveCount(0);
  await context.unrouteAll();
  await expect(green).not.toHaveCount(0);

  for (const director of ["d2", "d3"]) await fault("power-cut", director);
  await expect(field(ui, "Directors")).toContainText("no quorum");
  await ui.reload();
  await expect(ui.getByRole("alert")).toContainText("quorum");
  await fill(ui, { "Server, label or profile": "web" });
  await expect(server(ui, "s2")).toContainText("web-1");
  await expect(green).toHaveCount(0);
  await inspect(ui, "no-quorum");
});
