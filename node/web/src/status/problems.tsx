// The directors' problems: as a summary, in the details of a resource, and as a page.

import { type ClusterProblem, ProblemService } from "@v1/problem";
import { Role } from "@v1/user";
import type { JSX } from "preact";
import { call } from "../api/client";
import { Action } from "../changes/Action";
import { acknowledge, advised } from "../changes/followups";
import { mayReadLogs } from "../log/LogPage";
import { count, elapsed, sentence, time } from "../model/format";
import { doubt, faults, problemIndex, problems } from "../model/problems";
import { cluster } from "../model/store";
import { severityOf } from "../model/verdict";
import { durationColumn, linkColumn, stateColumn, timeColumn } from "../ui/cells";
import { Badge, Callout, Facts, Limited, Message, PageHead, Prose, Ref, Refs } from "../ui/parts";
import { type Columns, SortedTable } from "../ui/Table";
import { useLoad } from "../ui/useLoad";

const ANY_ADMIN = { roles: [Role.SERVER_ADMIN, Role.NETWORK_ADMIN, Role.STORAGE_ADMIN] };

function Verdict(): JSX.Element | null {
  if (doubt.value) return <Callout tone="warn" text={sentence(`Health unknown: ${doubt.value}`)} />;
  if (faults.value.length > 0) return null;
  const losses = cluster.value?.lossesTolerated;
  const reserve = losses ? ` The cluster can lose ${count(losses, "director")}.` : "";
  return <Callout tone="good" text={`No problems.${reserve}`} />;
}

export function ProblemSummary(): JSX.Element {
  return (
    <div class="section" aria-live="polite">
      <Verdict />
      <Limited items={problems.value} step={4}>
        {(problem) => (
          <a key={problem.name} class={`callout ${severityOf(problem)[0]}`} href="#/problems">
            <Message text={problem.text} />
            {problem.acknowledgedBy && " (Acknowledged)"}
          </a>
        )}
      </Limited>
    </div>
  );
}

export function ProblemsOf({ name }: { name: string }): JSX.Element {
  return (
    <Limited items={problemIndex.value.of(name)} step={3}>
      {(problem) => (
        <a key={problem.name} class={`callout ${severityOf(problem)[0]}`} href="#/problems">
          <Message text={problem.text} />
          <small>
            <Prose text={sentence(problem.nextStep)} />
          </small>
        </a>
      )}
    </Limited>
  );
}

function ProblemCard({ problem }: { problem: ClusterProblem }): JSX.Element {
  const { profiles, adapters, occurrences, acknowledgedBy, startTime, worsenTime } = problem;
  const severity = severityOf(problem);
  const logged = /`twinrail profile logs ([a-z0-9-]+)`/.exec(problem.nextStep)?.[1];
  return (
    <article class={`card report ${severity[0]}`}>
      <div class="inline">
        <Badge is={severity} />
        <b class="headline">
          <Message text={problem.text} />
        </b>
        {logged && mayReadLogs() && (
          <a class="button" href={`#/log/profiles/${logged}`}>
            Log
          </a>
        )}
        {advised(problem).map((action) => (
          <Action key={action.label} {...action} />
        ))}
        <Action
          kind={ANY_ADMIN}
          label={acknowledgedBy ? "Withdraw acknowledgement" : "Acknowledge"}
          change={() => acknowledge(problem)}
        />
      </div>
      <Facts
        of={{
          "Next step": problem.nextStep && <Prose text={sentence(problem.nextStep)} />,
          Subject: <Ref to={problem.subject} />,
          Profiles: profiles.length > 0 && <Refs to={profiles} />,
          Adapters: adapters.length > 0 && <Refs to={adapters} />,
          Since: `${time(startTime)} (${elapsed(startTime)})`,
          Worsened: worsenTime && `${time(worsenTime)} (${elapsed(worsenTime)} ago)`,
          Flapping: occurrences > 1 && `opened ${occurrences} times`,
          Acknowledged: acknowledgedBy && `by ${acknowledgedBy}, ${time(problem.acknowledgeTime)}`,
        }}
      />
    </article>
  );
}

const CLEARED_COLUMNS: Columns<ClusterProblem> = {
  Problem: { show: (problem) => <Message text={problem.text} />, order: (problem) => problem.text },
  Severity: stateColumn(severityOf),
  Subject: linkColumn((problem) => problem.subject),
  Profiles: {
    show: ({ profiles }) => profiles.length > 0 && <Refs to={profiles} />,
    order: ({ profiles }) => profiles.length,
  },
  Cleared: timeColumn((problem) => problem.clearTime),
  Duration: durationColumn((problem) => problem.clearTime),
};

/** The problem once for each occurrence, newest first. A table needs distinct names. */
function occurrences(problem: ClusterProblem): ClusterProblem[] {
  const earlier = problem.earlierOccurrences.map(({ startTime, clearTime }, at) => ({
    ...problem,
    name: `${problem.name}/${at}`,
    startTime,
    clearTime,
  }));
  return [problem, ...earlier.toReversed()];
}

function Cleared(): JSX.Element {
  const { value, error } = useLoad(() => call(ProblemService.method.listProblems, { withCleared: true }), []);
  const cleared = value?.problems.flatMap(occurrences).filter((problem) => problem.clearTime);
  return (
    <>
      <h2>Cleared</h2>
      <Callout tone="bad" text={error} />
      {cleared && <SortedTable rows={cleared} columns={CLEARED_COLUMNS} empty="No problem has cleared yet." />}
    </>
  );
}

export function ProblemsPage(): JSX.Element {
  return (
    <>
      <PageHead title="Problems" about="Each cause once, with what it affects and what you can do." />
      <Verdict />
      <Limited items={problems.value} step={20}>
        {(problem) => <ProblemCard key={problem.name} problem={problem} />}
      </Limited>
      <Cleared />
    </>
  );
}
