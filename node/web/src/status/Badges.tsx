// The state of the whole cluster, in the header of every page.

import { Severity } from "@v1/problem";
import { Reason } from "@v1/reason";
import { TaskState } from "@v1/task";
import type { JSX } from "preact";
import { count, sentence, short } from "../model/format";
import { doubt, faults, noQuorum, problems } from "../model/problems";
import { caller, cluster, isStale, offline } from "../model/store";
import { Callout } from "../ui/parts";
import { mainTasks } from "./tasks";

export function Badges(): JSX.Element {
  const director = offline.value ? "" : cluster.value?.answeredBy;
  const isCritical = faults.value.some((problem) => problem.severity === Severity.CRITICAL);
  const isOpen =
    caller.value?.caCertificate === "" || problems.value.some((problem) => problem.reason === Reason.CLUSTER_OPEN);
  const failed = mainTasks.value.filter((task) => task.state === TaskState.FAILED).length;
  return (
    <div class="inline badges">
      {isOpen && (
        <a class="badge warn" href="#/problems" title="Anyone who can reach a director can change this cluster.">
          open cluster
        </a>
      )}
      {(faults.value.length > 0 || doubt.value) && (
        <a class={`badge ${isCritical ? "bad" : "warn"}`} href="#/problems">
          {faults.value.length > 0 ? count(faults.value.length, "problem") : "health unknown"}
        </a>
      )}
      {mainTasks.value.length > 0 && (
        <a class={`badge ${failed ? "bad" : "busy"}`} href="#/tasks">
          {failed ? count(failed, "failed task") : count(mainTasks.value.length, "task")}
        </a>
      )}
      {!noQuorum.value && (
        <span class={`badge ${director ? "idle optional" : "warn"}`}>
          {director ? `live via ${short(director)}` : "connecting"}
        </span>
      )}
    </div>
  );
}

export function Outage(): JSX.Element | null {
  const text = isStale.value ? `This view is out of date: ${offline.value}` : noQuorum.value?.text;
  return text ? (
    <div class="outage" role="alert">
      <Callout tone="bad" text={sentence(text)} />
    </div>
  ) : null;
}
