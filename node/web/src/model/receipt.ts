// The record of a failover, in words and as consecutive steps.

import { type Timestamp, timestampMs } from "@bufbuild/protobuf/wkt";
import { MoveState } from "@v1/application";
import type { Failover } from "@v1/failover";
import { Reason } from "@v1/reason";
import { capital, count, short, words } from "./format";

export interface Step {
  label: string;
  /** Undefined until the step is reported. */
  ms?: number;
}

export function causeOf({ cause }: Failover): string {
  switch (cause.case) {
    case "directorLost":
      return `Director ${short(cause.value)} was lost`;
    case "pathsLost":
      return `${short(cause.value.server)} lost its paths to ${short(cause.value.director)}`;
    case "uplinkLost":
      return `${short(cause.value.director)} lost its uplink to ${short(cause.value.lan || cause.value.san)}`;
    case "drain":
      return `Director ${short(cause.value)} was drained`;
    case "profileMove":
      if (cause.value.failure?.reason === Reason.SHUTTING_DOWN) return `Server ${short(cause.value.from)} shut down`;
      if (cause.value.failure?.reason === Reason.PREEMPTED) return "A takeover needed the room";
      if (cause.value.failure) return `An application failed on ${short(cause.value.from)}`;
      if (cause.value.serverLost) return `Server ${short(cause.value.from)} was lost`;
      return cause.value.to ? "Planned move of a profile" : "Undeployment of a profile";
    case "rebalance":
      return "Rebalance";
    case "homeless":
      return "Adapters had no home";
    default:
      return "Planned move of an adapter";
  }
}

export function outcomeOf({ cause, moves }: Failover): string {
  if (cause.case === "profileMove") {
    const { profile, from, to, state } = cause.value;
    return `${short(profile)} from ${short(from)}${to && ` to ${short(to)}`}: ${words(MoveState[state])}`;
  }
  const targets = new Set(moves.map((it) => short(it.to) || "no director"));
  return `${count(moves.length, "adapter")} moved to ${[...targets].sort().join(", ")}`;
}

export function stepsOf({ cause, moves, lastSeenTime, detectTime, decideTime, commitTime }: Failover): Step[] {
  if (cause.case === "profileMove")
    return cause.value.steps.map((it, at, all) => ({
      label: capital(it.phase) + (all.findIndex(({ phase }) => phase === it.phase) < at ? " again" : ""),
      ms: Number(it.ms),
    }));
  const served = (kind: string): (Timestamp | undefined)[] =>
    moves.filter((it) => it.to && it.resource.split("/")[2] === kind).map((it) => it.carryTime);
  const ends = {
    Detect: [detectTime],
    Plan: [decideTime],
    Commit: [commitTime],
    "Serve vNICs": served("vnics"),
    "Fence vHBAs": served("vhbas"),
  };
  let previous = lastSeenTime ? timestampMs(lastSeenTime) : Number.NaN;
  return Object.entries(ends)
    .filter(([, times]) => times.length > 0)
    .map(([label, times]) => {
      // The times come from several clocks, and vNICs may be served before the commit.
      const ms = times.reduce((end, it) => Math.max(end, it ? timestampMs(it) : Number.NaN), previous) - previous;
      previous += ms || 0;
      return { label, ms: Number.isNaN(ms) ? undefined : ms };
    });
}

export function total(steps: Step[]): number {
  return steps.reduce((sum, it) => sum + (it.ms ?? 0), 0);
}
