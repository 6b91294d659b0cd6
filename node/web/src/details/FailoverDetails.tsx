import { FailoverService } from "@v1/failover";
import type { JSX } from "preact";
import { call } from "../api/client";
import { time } from "../model/format";
import { causeOf, outcomeOf } from "../model/receipt";
import { get } from "../model/store";
import { Callout, Facts, Home, Limited, Problems, Ref, Section } from "../ui/parts";
import { useLoad } from "../ui/useLoad";
import { Timeline } from "./Timeline";

export function FailoverDetails({ name }: { name: string }): JSX.Element {
  const { value, error } = useLoad(
    async () => get("failovers", name) ?? call(FailoverService.method.getFailover, { name, staleOk: true }),
    [],
  );
  const failover = get("failovers", name) ?? value;
  if (!failover) return <Callout tone="warn" text={error} />;
  const { cause, moves, decidedBy, traceId } = failover;
  return (
    <>
      <Facts
        of={{
          Cause: causeOf(failover),
          Result: outcomeOf(failover),
          Time: time(failover.createTime),
          "Decided by": decidedBy && <Ref to={decidedBy} />,
          Trace: traceId && <code>{traceId}</code>,
        }}
      />
      {cause.case === "profileMove" && <Problems of={[cause.value.failure, cause.value.problem]} />}
      <Section title="Timeline">
        <Timeline failover={failover} />
      </Section>
      {moves.length > 0 && (
        <Section title="Adapters">
          <Limited items={moves} step={20}>
            {(it) => (
              <div key={it.adapterId} class="pair">
                <Ref to={it.resource} />
                <span>
                  <Home director={it.from} /> → <Home director={it.to} />
                </span>
              </div>
            )}
          </Limited>
        </Section>
      )}
    </>
  );
}
