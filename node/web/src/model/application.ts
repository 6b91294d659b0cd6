// The settings and the status of a profile's application, in words.

import { durationMs } from "@bufbuild/protobuf/wkt";
import { ApplicationState, CheckState, type Mount, OnFailure, type ServiceCheck } from "@v1/application";
import { BindingState, type Profile, ProfileState } from "@v1/profile";
import { Reason } from "@v1/reason";
import type { Template } from "@v1/template";
import { count, duration, short, size, time, words } from "./format";
import type { Condition, Tone } from "./health";

export const DEFAULT_RESTARTS = 3;

export function mountText(name: string, { vhba, lun, sizeBytes, readOnly, options, raw, format }: Mount): string {
  const disk = sizeBytes > 0 ? size(sizeBytes) : `LUN ${lun}`;
  const details = [vhba, disk, raw && "raw", readOnly && "read-only", ...options, format && `format ${format}`];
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

const TONE_OF_STATE: Partial<Record<ProfileState, Tone>> = {
  [ProfileState.DOWN]: "bad",
  [ProfileState.FAILED]: "bad",
  [ProfileState.STOPPED]: "idle",
};

/** The directors' verdict. The binding goes first, because events bring it before the next list brings the status. */
export function verdictCondition({ binding, status, application, maintenance }: Profile): Condition {
  if (!binding) return ["idle", "not deployed"];
  if (binding.pending) return ["warn", binding.target ? "move pending" : "removal pending"];
  if (binding.state === BindingState.RELEASING) {
    return ["busy", binding.target ? `moving to ${short(binding.target)}` : "leaving"];
  }
  if (!status) return ["busy", "pending"];
  if (maintenance && application?.state === ApplicationState.FAILED) return ["idle", "down, in maintenance"];
  if (status.state !== ProfileState.READY) return [TONE_OF_STATE[status.state] ?? "busy", status.summary];
  if (maintenance) return ["idle", "in maintenance"];
  const warning = application?.warnings[0];
  return warning ? ["warn", `${status.summary}, ${words(Reason[warning.reason])}`] : ["good", status.summary];
}
