// The panel that shows what the loss of the selected machines would do.

import { useSignal } from "@preact/signals";
import { ClusterService } from "@v1/cluster";
import { ForecastResult, type WhatIfResponse } from "@v1/what_if";
import type { JSX } from "preact";
import { useEffect } from "preact/hooks";
import { call } from "../api/client";
import { keyValues } from "../forms/notations";
import { count, short } from "../model/format";
import { Badge, Callout, Filter, Limited, Message, Ref, Section } from "../ui/parts";
import { useLoad } from "../ui/useLoad";
import { answer, chosen, forecastCondition } from "./whatIf";

async function ask(machines: string[], labelText: string): Promise<WhatIfResponse | undefined> {
  // A label that is still being typed selects nothing.
  const labels = /[=:]\s*\w/.test(labelText) ? (keyValues.parse(labelText) as Record<string, string>) : {};
  if (machines.length === 0 && Object.keys(labels).length === 0) return undefined;
  const servers = machines.filter((name) => name.startsWith("servers/"));
  const directors = machines.filter((name) => name.startsWith("directors/"));
  return await call(ClusterService.method.whatIf, { servers, directors, labels, staleOk: true });
}

export function Forecast(): JSX.Element {
  const label = useSignal("");
  const { value, error } = useLoad(() => ask(chosen.value, label.value), [chosen.value, label.value]);
  const response = error ? undefined : value;
  useEffect(() => {
    answer.value = response;
    return () => {
      answer.value = undefined;
    };
  }, [response]);
  return (
    <aside class="panel" aria-labelledby="forecast">
      <h2 id="forecast">What if</h2>
      <p class="muted">Select the servers and directors that lose power, or give their label. Nothing is changed.</p>
      <Filter label="Label, such as rack=r1" text={label} />
      <div class="section" aria-live="polite">
        <Callout tone="bad" text={error} />
        {response && <Result response={response} />}
      </div>
    </aside>
  );
}

function Result({ response }: { response: WhatIfResponse }): JSX.Element {
  const { servers, directors, quorumRemains, voters, remainingVoters, profiles } = response;
  const affected = profiles
    .filter(({ result, problem }) => result !== ForecastResult.CONTINUES || problem)
    .sort((one, other) => other.result - one.result);
  const unaffected = profiles.length - affected.length;
  const machines = [...servers, ...directors].map(short).join(", ");
  const quorum = `${quorumRemains ? "remains" : "is lost"}: ${remainingVoters} of ${count(voters, "voter")}`;
  return (
    <>
      <Callout tone={quorumRemains ? "good" : "bad"} text={`Without ${machines}, the quorum ${quorum}.`} />
      <Section title="Profiles">
        <Limited items={affected} step={12}>
          {(forecast) => (
            <div key={forecast.profile}>
              <div class="pair">
                <Ref to={forecast.profile} />
                <Badge is={forecastCondition(forecast)} />
              </div>
              {forecast.problem && (
                <small>
                  <Message text={forecast.problem.text} />
                </small>
              )}
            </div>
          )}
        </Limited>
        {unaffected > 0 && <p class="muted">{count(unaffected, "profile")} would continue as before.</p>}
      </Section>
    </>
  );
}
