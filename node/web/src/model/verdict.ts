// How the directors' list of problems overrides the state that a resource reports.

import type { Cluster } from "@v1/cluster";
import { type ClusterProblem, Severity } from "@v1/problem";
import { Reason } from "@v1/reason";
import type { Condition, Tone } from "./health";
import { term } from "./wording";

/** The most urgent first. */
export const TONES: Tone[] = ["bad", "warn", "busy", "idle", "good"];

export function severityOf({ severity }: ClusterProblem): Condition {
  if (severity === Severity.CRITICAL) return ["bad", "critical"];
  return severity === Severity.INFO ? ["idle", "info"] : ["warn", "warning"];
}

export function isFault(problem: ClusterProblem): boolean {
  return problem.severity !== Severity.INFO;
}

/** Why a resource without a listed problem may still have one. Empty if the list can be trusted. */
export function doubtAbout(cluster?: Cluster): string {
  if (!cluster?.problemList) return "no director has answered yet";
  return cluster.problemList.incomplete || (cluster.leader ? "" : "the cluster has no leader");
}

/** Finds the problems that concern a resource. */
export class ProblemIndex {
  private readonly byResource = new Map<string, ClusterProblem[]>();

  constructor(problems: ClusterProblem[]) {
    for (const problem of problems) {
      for (const name of new Set([problem.subject, problem.part, ...problem.profiles, ...problem.adapters])) {
        const known = this.byResource.get(name);
        if (known) known.push(problem);
        else this.byResource.set(name, [problem]);
      }
    }
  }

  of(name: string): ClusterProblem[] {
    const own = this.byResource.get(name) ?? [];
    const profile = name.split("/", 2).join("/");
    if (profile === name) return own;
    // A warning about the profile itself, such as a missing spare, does not concern its adapters.
    const inherited = this.of(profile).filter(
      ({ adapters, subject, severity }) =>
        adapters.length === 0 && (subject !== profile || severity === Severity.CRITICAL),
    );
    return [...new Set([...own, ...inherited])];
  }

  /** The problems of a network, except those that are confined to another director. */
  ofUplink(director: string, network: string): ClusterProblem[] {
    return this.of(network).filter(({ subject, part }) =>
      [subject, part].every((name) => name === director || !name.startsWith("directors/")),
    );
  }
}

/** The worse of a resource's own condition and its problems. An acknowledgement makes no difference. */
export function judge(name: string, own: Condition, problems: ClusterProblem[]): Condition {
  const worst = problems.find((problem) => problem.severity === Severity.CRITICAL) ?? problems.find(isFault);
  if (!worst) return own;
  const [tone] = severityOf(worst);
  if (TONES.indexOf(own[0]) <= TONES.indexOf(tone)) return own;
  // The words for a move, a drain or a stopped service say more than a warning does.
  if (tone === "warn" && own[0] !== "good") return [tone, own[1]];
  if (name.startsWith("profiles/") && worst.subject !== name) return [tone, tone === "bad" ? "outage" : "at risk"];
  return [tone, term(Reason[worst.reason] ?? "problem")];
}
