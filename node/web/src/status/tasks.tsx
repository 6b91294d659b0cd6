// Tasks: as cards with their actions, as the notice that follows a change, and as a page.

import { computed } from "@preact/signals";
import { type Task, TaskService, TaskState } from "@v1/task";
import type { JSX } from "preact";
import { useEffect } from "preact/hooks";
import { call } from "../api/client";
import { MAX_PAGE_SIZE } from "../api/resources";
import { Action } from "../changes/Action";
import { followed, NOTICE_MS } from "../changes/change";
import { actionsOf } from "../changes/followups";
import { KINDS } from "../changes/kinds";
import { powerActions } from "../changes/power";
import { capital, short, time, words } from "../model/format";
import type { Condition, Tone } from "../model/health";
import { openTasks } from "../model/store";
import { durationColumn, linkColumn, stateColumn, timeColumn } from "../ui/cells";
import { Icon } from "../ui/Icon";
import { Badge, Callout, Limited, Message, PageHead, Refs } from "../ui/parts";
import { type Columns, SortedTable } from "../ui/Table";
import { useLoad } from "../ui/useLoad";

/** A user is waiting for the result of the followed task. */
const FOLLOW_MS = 1000;

const STATE_TONES: Partial<Record<TaskState, Tone>> = {
  [TaskState.RUNNING]: "busy",
  [TaskState.WAITING]: "warn",
  [TaskState.SUCCEEDED]: "good",
  [TaskState.FAILED]: "bad",
};

/** The open tasks, without the parts of an open evacuation, refill or upgrade. */
export const mainTasks = computed(() => {
  const names = new Set(openTasks.value.map((task) => task.name));
  return openTasks.value.filter((task) => !names.has(task.parent));
});

function taskCondition({ state }: Task): Condition {
  return [STATE_TONES[state] ?? "idle", words(TaskState[state])];
}

function TaskCard({ task }: { task: Task }): JSX.Element {
  const condition = taskCondition(task);
  const parent = openTasks.value.find(({ name }) => name === task.parent);
  return (
    <article class={`card report ${condition[0]}`} aria-label={capital(task.summary)}>
      <div class="inline">
        <Badge is={condition} />
        <b class="headline">{capital(task.summary)}</b>
      </div>
      <small>
        {time(task.startTime)}, by {task.actor}
        {parent && `, to ${parent.summary}`}
      </small>
      {task.progress && <p>{capital(task.progress)}</p>}
      {task.problem && <Callout tone={condition[0]} text={task.problem.text} />}
      {task.remaining.length > 0 && <Refs label="Remaining" to={task.remaining} />}
      <div class="inline">
        {actionsOf(task).map((action) => (
          <Action key={action.label} {...action} />
        ))}
      </div>
    </article>
  );
}

export function TaskCards({ tasks, step }: { tasks: Task[]; step: number }): JSX.Element {
  return (
    <Limited items={tasks} step={step}>
      {(task) => <TaskCard key={task.name} task={task} />}
    </Limited>
  );
}

/** The task of the user's latest change. It stays until it needs no more attention, or the user closes it. */
export function FollowedTask({ name }: { name: string }): JSX.Element {
  const { value: task, error } = useLoad(() => call(TaskService.method.getTask, { name }), [], FOLLOW_MS);
  const isSettled = task?.endTime !== undefined && (task.state !== TaskState.FAILED || task.dismissed);
  const close = (): void => {
    followed.value = "";
  };
  useEffect(() => {
    const timer = isSettled ? setTimeout(close, NOTICE_MS) : undefined;
    return () => clearTimeout(timer);
  }, [isSettled]);
  return (
    <div class="card followed">
      {task && !error ? (
        <TaskCard task={task} />
      ) : (
        <p class="report">
          <Message text={error ? `Cannot follow task ${short(name)}: ${error}` : `Task ${short(name)} has begun…`} />
        </p>
      )}
      <button type="button" class="quiet" aria-label="Close task" onClick={close}>
        <Icon name="close" />
      </button>
    </div>
  );
}

const FINISHED_COLUMNS: Columns<Task> = {
  Task: {
    show: (task) => (
      <>
        {capital(task.summary)}
        <small class="description">
          <Message text={task.problem?.text ?? ""} />
        </small>
      </>
    ),
    order: (task) => task.summary,
  },
  Result: stateColumn(taskCondition),
  Subject: linkColumn((task) => task.subject),
  By: (task) => task.actor,
  Started: timeColumn((task) => task.startTime),
  Duration: durationColumn((task) => task.endTime),
};

function Finished(): JSX.Element {
  const request = { pageSize: MAX_PAGE_SIZE, staleOk: true };
  const { value, error } = useLoad(() => call(TaskService.method.listTasks, request), [openTasks.value.length]);
  const finished = value?.tasks.filter((task) => task.endTime);
  return (
    <>
      <h2>Finished</h2>
      <Callout tone="bad" text={error} />
      {finished && <SortedTable rows={finished} columns={FINISHED_COLUMNS} empty="No task has finished yet." />}
    </>
  );
}

export function TasksPage(): JSX.Element {
  return (
    <>
      <PageHead title="Tasks" about="The deployments, moves, evacuations, drains, upgrades and reboots of all users.">
        {Object.entries(powerActions()).map(([label, change]) => (
          <Action key={label} kind={KINDS.directors} label={label} change={change} />
        ))}
      </PageHead>
      {openTasks.value.length === 0 && <Callout tone="idle" text="No task is running or needs attention." />}
      <TaskCards tasks={openTasks.value} step={20} />
      <Finished />
    </>
  );
}
