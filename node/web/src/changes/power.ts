// The reboot, stop and start of the whole cluster.

import { ClusterService } from "@v1/cluster";
import { keyValues } from "../forms/notations";
import { cluster } from "../model/store";
import { text } from "./builders";
import type { Change } from "./change";

export function reboot(): Change {
  const hint = "For example: rack=r1. Without labels, all machines are rebooted.";
  return {
    title: "Reboot machines",
    verb: "Reboot",
    intro: "Evacuates, drains, patches, reboots and checks one machine after another, and stops at the first failure.",
    forceRisk: "Profiles that cannot move are down while their server reboots, and offline servers are left out.",
    method: ClusterService.method.rebootCluster,
    request: {},
    fields: [text("labels", "Labels", { notation: keyValues, hint })],
  };
}

export function continueReboot(): Change {
  return { ...reboot(), title: "Continue the reboot", verb: "Continue", request: { resume: true }, fields: [] };
}

export function stopCluster(): Change {
  return {
    title: "Stop the cluster",
    verb: "Stop cluster",
    danger: true,
    confirmation: cluster.value?.name,
    intro:
      "Stops all applications and unmounts their disks. When the task has succeeded, the power can be switched off.",
    method: ClusterService.method.stopCluster,
    request: {},
  };
}

export function startCluster(): Change {
  return {
    title: "Start the cluster",
    verb: "Start cluster",
    intro: "Starts all applications in their order, and enables takeovers again.",
    method: ClusterService.method.startCluster,
    request: {},
  };
}

/** The buttons that apply now, by their labels. */
export function powerActions(): Record<string, () => Change> {
  if (cluster.value?.stopped) return { "Start cluster": startCluster };
  return { "Reboot machines": reboot, "Stop cluster": stopCluster };
}
