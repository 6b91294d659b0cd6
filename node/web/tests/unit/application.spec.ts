import { create, type MessageInitShape } from "@bufbuild/protobuf";
import { expect, test } from "@playwright/test";
import { ApplicationState, CheckState, ServiceCheckSchema } from "@v1/application";
import { BindingSchema, BindingState, ProfileSchema, ProfileState, ProfileStatusSchema } from "@v1/profile";
import { Reason } from "@v1/reason";
import { ServerSchema } from "@v1/server";
import { checkText, verdictCondition } from "../../src/model/application";
import { excuse, offlineCondition } from "../../src/model/planned";

const { READY, STOPPED, DOWN, FAILED, WAITING } = ProfileState;

function condition(state: ProfileState, summary: string, more?: MessageInitShape<typeof ProfileSchema>): string {
  const profile = create(ProfileSchema, more);
  profile.binding = create(BindingSchema, { state: BindingState.ACTIVE });
  profile.status = create(ProfileStatusSchema, { state, summary });
  return verdictCondition(profile).join(": ");
}

test("failures and warnings need attention, but a stop and maintenance do not", () => {
  expect(condition(STOPPED, "stopped")).toBe("idle: stopped");
  expect(condition(WAITING, "starting")).toBe("busy: starting");
  expect(condition(DOWN, "eth0 link down")).toBe("bad: eth0 link down");
  expect(condition(READY, "running", { maintenance: true })).toBe("idle: in maintenance");
  const application = { state: ApplicationState.FAILED };
  expect(condition(FAILED, "failed", { application })).toBe("bad: failed");
  expect(condition(FAILED, "failed", { application, maintenance: true })).toBe("idle: down, in maintenance");
  const warnings = [{ reason: Reason.NOT_APART }];
  expect(condition(READY, "running", { application: { warnings } })).toBe("warn: running, not apart");
});

test("a server that is off is critical only with a profile that should run", () => {
  for (const [maintenance, settings, tone] of [
    [false, {}, "bad"],
    [true, {}, "bad"],
    [false, { maintenance: true }, "bad"],
    [true, { maintenance: true }, "idle"],
    [false, { stopped: true }, "warn"],
    [true, { stopped: true }, "idle"],
  ] as const) {
    const server = create(ServerSchema, { maintenance });
    const profile = create(ProfileSchema, settings);
    expect(offlineCondition(server, [profile])).toEqual([tone, "offline"]);
    expect(excuse(["bad", "server offline"], profile, server)).toEqual([tone, "server offline"]);
  }
});

test("a check that does not pass shows its last pass", () => {
  const text = (check: MessageInitShape<typeof ServiceCheckSchema>): string =>
    checkText(create(ServiceCheckSchema, check));
  expect(text({ state: CheckState.NONE })).toMatch(/^none/);
  expect(text({ state: CheckState.PASSING, interval: { seconds: 5n } })).toBe("passing, every 5\u00a0s");
  expect(text({ state: CheckState.FAILING, lastPassTime: { seconds: 1_000_000n } })).toMatch(/^failing, last.*1970/);
  expect(text({ state: CheckState.NOT_RUNNING })).toBe("not running, has not passed yet");
});
