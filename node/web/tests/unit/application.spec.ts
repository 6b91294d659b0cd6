import { create, type MessageInitShape } from "@bufbuild/protobuf";
import { expect, test } from "@playwright/test";
import { ApplicationState } from "@v1/application";
import { ProfileSchema } from "@v1/profile";
import { Reason } from "@v1/reason";
import { applicationCondition } from "../../src/model/application";

const { RUNNING, STOPPED, FAILED } = ApplicationState;

function condition(profile: MessageInitShape<typeof ProfileSchema>): string {
  return applicationCondition(create(ProfileSchema, profile)).join(": ");
}

test("failures and warnings need attention, but a stop and maintenance do not", () => {
  expect(condition({ stopped: true, application: { state: STOPPED } })).toBe("idle: stopped");
  expect(condition({ maintenance: true, application: { state: RUNNING } })).toBe("idle: in maintenance");
  expect(condition({ stopped: true, application: { state: FAILED } })).toBe("bad: failed");
  expect(condition({ application: { state: FAILED, recoveryProblem: {} } })).toBe("bad: failed, no recovery");
  const warnings = [{ reason: Reason.NOT_APART }];
  expect(condition({ application: { state: RUNNING, warnings } })).toBe("warn: running, not apart");
});
