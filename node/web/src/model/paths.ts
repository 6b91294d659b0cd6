// The quality of a server's paths.

import { PathGrade, Rail, type ServerPath } from "@v1/common";
import type { Condition } from "./health";

function isFault(grade: PathGrade): boolean {
  return grade >= PathGrade.MARGINAL;
}

export function pathCondition({ rail, up, quality }: ServerPath): Condition {
  const name = `rail ${Rail[rail]}`;
  if (!up) return ["bad", `${name} down`];
  if (!quality) return ["good", `${name} up`];
  if (isFault(quality.link)) return ["warn", `${name} degraded`];
  const ports = Object.entries({ 7402: quality.controlPort, 7404: quality.diskPort, 7405: quality.tunnelPort });
  const blocked = ports.filter(([, grade]) => isFault(grade)).map(([port]) => port);
  return blocked.length > 0 ? ["warn", `${name} blocks ${blocked.join(", ")}`] : ["good", `${name} up`];
}

/** The loss in the worse direction, and the round trip. */
export function pathFigures({ rail, quality }: ServerPath): string {
  if (!quality?.roundTrip) return "";
  const percent = 100 * Math.max(quality.receiveLoss, quality.sendLoss);
  const ms = Number(quality.roundTrip.seconds) * 1e3 + quality.roundTrip.nanos / 1e6;
  return `${Rail[rail]}: ${percent.toFixed(1)} % loss, ${ms.toFixed(2)} ms`;
}
