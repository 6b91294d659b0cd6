import { type APIRequestContext, expect, type Page } from "@playwright/test";
import { commit, field, fill, inspect, LAB_DIR, open, press, run, test, twinrail } from "../support";

const [OK, DENIED, UNAUTHENTICATED] = ["0", "7", "16"];

/** Sends an empty request as the page would, and returns the gRPC status or else the HTTP status. */
async function status(
  page: Page,
  method: string,
  changed: object = {},
  client: APIRequestContext = page.request,
): Promise<string | number> {
  const { origin } = new URL(page.url());
  const key = await page.evaluate(() => localStorage.getItem("session") ?? "");
  const headers = { origin, "content-type": "application/grpc-web+proto", "x-twinrail-session": key, ...changed };
  const response = await client.post(`${origin}/twinrail.v1.${method}`, {
    headers,
    data: Buffer.alloc(5),
    ignoreHTTPSErrors: true,
  });
  return (
    response.headers()["grpc-status"] ?? /grpc-status: ?(\d+)/.exec(await response.text())?.[1] ?? response.status()
  );
}

async function acceptCertificate(page: Page, link: string): Promise<void> {
  await expect(page.goto(link)).rejects.toThrow("ERR_CERT");
  for (const id of ["#details-button", "#proceed-link"]) await page.locator(id).click();
}

test("a call needs the cookie, the key, and the UI's own host and origin", async ({ page, serve, request }) => {
  const link = await serve("--port", "0");
  await page.goto(link);
  await expect(page.getByText("live via")).toBeVisible();
  expect(page.url()).not.toContain("login");
  expect(await page.context().cookies()).toMatchObject([{ httpOnly: true, sameSite: "Strict" }]);
  const method = "LanService/ListLans";
  expect(await status(page, method)).toBe(OK);
  expect(await status(page, method, {}, request)).toBe(UNAUTHENTICATED);
  expect(await status(page, method, { "x-twinrail-session": "" })).toBe(UNAUTHENTICATED);
  expect(await status(page, method, { origin: "http://127.0.0.1:1" })).toBe(403);
  expect(await status(page, method, { host: "other.example", origin: "http://other.example" })).toBe(403);

  const key = await page.evaluate(() => localStorage.getItem("session"));
  await Promise.all([page.waitForEvent("load"), press(page, "Log out")]);
  expect(await status(page, method, { "x-twinrail-session": key })).toBe(UNAUTHENTICATED);
  await page.goto(link);
  await expect(page.getByRole("main")).toContainText("already used");
  await inspect(page, "login");
});

test("each user of a team acts, and is audited, in their own roles", async ({ page, serve }) => {
  const [certificate, key] = [`${LAB_DIR}/ui.crt`, `${LAB_DIR}/ui.key`];
  await run("openssl", [
    ..."req -x509 -nodes -newkey rsa:2048 -subj /CN=ui -out".split(" "),
    certificate,
    "-keyout",
    key,
  ]);
  const url = await serve("--listen", "127.0.0.1:0", "--endpoint", `unix://${LAB_DIR}/d2.sock`);
  const link = await twinrail(`web login ${url} --user anna`);
  await acceptCertificate(page, link);
  await expect(page.getByRole("banner")).toContainText("anna");
  expect(await page.context().cookies()).toMatchObject([{ httpOnly: true, sameSite: "Strict", secure: true }]);
  await open(page, "log/profiles/web-1");
  await expect(page.getByRole("main")).toContainText("Only server admins");
  await open(page, "qos");
  await expect(page.locator(".page-head").getByRole("button")).toHaveCount(0);
  for (const method of [
    "QosPolicyService/CreateQosPolicy",
    "TokenService/CreateLoginToken",
    "UserService/GetOwnCertificate",
  ]) {
    expect(await status(page, method), method).toBe(DENIED);
  }

  await twinrail("user update anna --role network-admin");
  await press(page, "New QoS policy");
  await commit(page, { Name: "bronze" });
  expect(await twinrail("cluster audit")).toMatch(/user anna \(web:127\.0\.0\.1\).*create qosPolicies\/bronze/);

  await press(page, "New QoS policy");
  await fill(page, { Name: "silver" });
  for (const key of ["Escape", "Escape", "Escape"]) await page.keyboard.press(key);
  await expect(page.getByRole("dialog")).toContainText("Your input is kept");
  await twinrail(`user certificate anna --dir ${LAB_DIR}/anna`, "user create bert --role cluster-admin");
  await expect(page.getByRole("main")).toContainText("revoked");
  await inspect(page, "expired");
  await page.goto(await twinrail(`web login ${url} --user anna`));
  await expect(field(page, "Name")).toHaveValue("silver");
  await commit(page);

  const other = await serve("--listen", "127.0.0.1:0", "--tls-cert", certificate, "--tls-key", key);
  await acceptCertificate(page, link.replace(url, other));
  await expect(page.getByRole("main")).toContainText("already used");
  await expect(twinrail(`web login ${other} --user bert --credentials ${LAB_DIR}/anna`)).rejects.toThrow(
    "cluster-admin",
  );
  await page.goto(await twinrail(`web login ${other} --credentials ${LAB_DIR}/anna`));
  await expect(page.getByRole("banner")).toContainText("anna");
});
