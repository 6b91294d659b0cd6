// The settings and the status of a profile's application, in words.

import { durationMs } from "@bufbuild/protobuf/wkt";
import { ApplicationState, CheckState, type Mount, OnFailure, type ServiceCheck } from "@v1/application";
import type { Profile } from "@v1/profile";
import { Reason } from "@v1/reason";
import type { Template } from "@v1/template";
import { count, duration, time, words } from "./format";
import type { Condition } from "./health";

export const DEFAULT_RESTARTS = 3;

export function mountText(name: string, { vhba, lun, readOnly, options, raw, format }: Mount): string {
  const details = [vhba, `LUN ${lun}`, raw && "raw", readOnly && "read-only", ...options, format && `format ${format}`];
  return `${name} (${details.filter(Boolean).join(", ")})`;
}

export function onFailureText({ onFailure, maxRestarts, service }: Profile | Template): string {
  const restarts = `up to ${count(maxRestarts || DEFAULT_RESTARTS, "restart")}`;
  if (onFailure === OnFailure.RESTART) return service && restarts;
  if (onFailure === OnFailure.MOVE) return `${restarts}, then moves to a spare`;
  return service && "only reported";
}

export function checkText({ state, interval, lastPassTime }: ServiceCheck): string {
  if (state === CheckState.NONE) return "none, so a hang is not noticed";
  if (state === CheckState.PASSING) return interval ? `passing, every ${duration(durationMs(interval))}` : "passing";
  return `${words(CheckState[state])}, ${lastPassTime ? `last passed ${time(lastPassTime)}` : "has not passed yet"}`;
}

/** The condition of a deployed profile, without regard to its adapters. */
export function applicationCondition({ application, stopped, maintenance }: Profile): Condition {
  if (!application) return maintenance ? ["idle", "in maintenance"] : ["good", "ready"];
  const {
    state,
    recoveryProblem,
    warnings: [warning],
  } = application;
  if (state === ApplicationState.FAILED && maintenance) return ["idle", "down, in maintenance"];
  if (state === ApplicationState.FAILED) return ["bad", recoveryProblem ? "failed, no recovery" : "failed"];
  if (state === ApplicationState.STOPPED && stopped) return ["idle", "stopped"];
  if (state !== ApplicationState.RUNNING) return ["busy", words(ApplicationState[state])];
  if (maintenance) return ["idle", "in maintenance"];
  return warning ? ["warn", `running, ${words(Reason[warning.reason])}`] : ["good", "running"];
}
