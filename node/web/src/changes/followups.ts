// The changes with which an operator responds to a problem or a task.

import { ClusterService } from "@v1/cluster";
import { type ClusterProblem, ProblemService } from "@v1/problem";
import { type Task, TaskAction, TaskKind, TaskService } from "@v1/task";
import { get } from "../model/store";
import type { ActionProps } from "./Action";
import type { Change } from "./change";
import { KINDS, kindOf } from "./kinds";
import { cancelRelease, drain, evacuate, place, refill, restart, resume, start, stop, undeploy } from "./operations";
import { continueReboot, startCluster, stopCluster } from "./power";

export function acknowledge({ name, text, acknowledgedBy }: ClusterProblem): Change {
  const withdraw = acknowledgedBy !== "";
  const effect = withdraw
    ? "The alert rules will report this problem again."
    : "The problem stays listed until it clears, but the alert rules ignore it unless it spreads or worsens.";
  return {
    title: withdraw ? "Withdraw acknowledgement" : "Acknowledge problem",
    verb: withdraw ? "Withdraw" : "Acknowledge",
    warning: text,
    intro: effect,
    method: ProblemService.method.acknowledgeProblem,
    request: { name, withdraw },
    hidesPlan: true,
  };
}

/** The buttons for the commands in a problem's advice. */
export function advised({ nextStep }: ClusterProblem): ActionProps[] {
  const commands = [...nextStep.matchAll(/`twinrail (profile|server|director) ([a-z]+) ([a-z0-9-]+)`/g)];
  return commands.flatMap(([, noun, verb = "", id]) => {
    const name = `${noun}s/${id}`;
    const profile = get("profiles", name);
    const buttons: Record<string, [string, () => Change] | undefined> = {
      start: profile?.stopped ? ["Start", () => start(name)] : ["Restart", () => restart(name)],
      deploy: profile && ["Deploy", () => place(profile)],
      evacuate: ["Evacuate", () => evacuate(name)],
      refill: ["Refill", () => refill(name)],
      resume: ["Resume", () => resume(name)],
    };
    const [button, kind] = [buttons[verb], kindOf(name)];
    return button && kind ? { kind, label: button[0], change: button[1] } : [];
  });
}

/** The buttons for the actions that the directors offer. */
export function actionsOf(task: Task): ActionProps[] {
  const kind = kindOf(task.subject) ?? KINDS.directors;
  const again = repeat(task);
  const buttons: Partial<Record<TaskAction, ActionProps>> = {
    [TaskAction.RETRY]: again && { kind, label: "Retry", change: () => ({ ...again }) },
    [TaskAction.FORCE]: again && { kind, label: "Force", look: "danger", change: () => ({ ...again, forced: true }) },
    [TaskAction.CANCEL]: { kind, label: "Cancel task", change: () => cancel(task) },
    [TaskAction.UNDEPLOY]: { kind, label: "Undeploy", change: () => undeploy(task.subject) },
    [TaskAction.DISMISS]: { kind: KINDS.servers, label: "Dismiss", change: () => dismiss(task) },
  };
  return task.actions.flatMap((action) => buttons[action] ?? []);
}

function repeat({ kind, subject, target }: Task): Change | undefined {
  const profile = get("profiles", subject);
  switch (kind) {
    case TaskKind.DEPLOYMENT:
    case TaskKind.MOVE:
      return profile && place(profile, target);
    case TaskKind.UNDEPLOYMENT:
      return undeploy(subject);
    case TaskKind.START:
      return start(subject);
    case TaskKind.RESTART:
      return restart(subject);
    case TaskKind.STOP:
      return stop(subject);
    case TaskKind.EVACUATION:
      return evacuate(subject, target);
    case TaskKind.REFILL:
      return refill(subject);
    case TaskKind.DRAIN:
      return drain(subject);
    case TaskKind.REBOOT:
      return continueReboot();
    case TaskKind.CLUSTER_STOP:
      return stopCluster();
    case TaskKind.UPGRADE:
      return {
        title: "Upgrade the directors",
        verb: "Upgrade",
        intro: "Drains, restarts and resumes each director that does not run its installed version.",
        forceRisk: "Adapters may be interrupted, or lose their guaranteed bandwidth.",
        method: ClusterService.method.upgradeCluster,
        request: {},
        fields: [{ kind: "flag", key: "restart_all", label: "Restart the other directors too" }],
      };
    default:
      return undefined;
  }
}

function cancel({ kind, subject }: Task): Change {
  if (kind === TaskKind.DRAIN) return resume(subject);
  if (kind === TaskKind.CLUSTER_STOP) return startCluster();
  if (kind !== TaskKind.UPGRADE && kind !== TaskKind.REBOOT) return cancelRelease(subject);
  const noun = kind === TaskKind.REBOOT ? "reboot" : "upgrade";
  return {
    title: `Cancel the ${noun}`,
    verb: `End ${noun}`,
    intro: "The current machine's director may stay drained until you resume it.",
    method: ClusterService.method.cancelUpgrade,
    request: {},
    hidesPlan: true,
  };
}

function dismiss({ name, summary }: Task): Change {
  return {
    title: "Dismiss task",
    verb: "Dismiss",
    intro: `Records for all users that the failure to ${summary} needs no further attention.`,
    method: TaskService.method.dismissTask,
    request: { name },
    hidesPlan: true,
  };
}
