// Planned work is not shown as critical. If it causes an outage, the directors' list of problems overrides these rules.

import type { Profile } from "@v1/profile";
import type { Server } from "@v1/server";
import type { Condition } from "./health";

/** Whether it is no outage for the profile if its server is off. */
function mayBeDown(profile: Profile, server?: Server): boolean {
  return profile.stopped || (profile.maintenance && server?.maintenance === true);
}

export function offlineCondition(server: Server, profiles: Profile[]): Condition {
  const text = server.confirmedOff ? "confirmed off" : "offline";
  if (profiles.some((profile) => !mayBeDown(profile, server))) return ["bad", text];
  return [server.maintenance ? "idle" : "warn", text];
}

/** Lowers a critical condition of a profile, or of its adapter, if the profile is not expected to run. */
export function excuse([tone, text]: Condition, profile?: Profile, server?: Server): Condition {
  if (tone !== "bad" || !profile || !mayBeDown(profile, server)) return [tone, text];
  return [server?.maintenance ? "idle" : "warn", text];
}
