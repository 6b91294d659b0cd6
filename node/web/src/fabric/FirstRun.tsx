// The steps from an empty cluster to a deployed profile.

import type { JSX } from "preact";
import { Action } from "../changes/Action";
import { KINDS } from "../changes/kinds";
import { deployTemplate, joinToken, newLan, newPool, newTemplate } from "../changes/operations";
import { pools } from "../changes/settings";
import { all } from "../model/store";
import { Icon } from "../ui/Icon";

export function FirstRun(): JSX.Element {
  const template = all("templates")[0]?.name ?? "";
  const steps = [
    {
      label: "Join a server",
      why: "Its agent connects to the directors over both rails.",
      done: all("servers").some((it) => it.rails),
      kind: KINDS.servers,
      change: () => joinToken("server"),
    },
    {
      label: "Connect a LAN",
      why: "Name the port through which each director reaches your network.",
      done: all("lans").length > 0,
      kind: KINDS.lans,
      change: newLan,
    },
    {
      label: "Create a MAC pool",
      why: "Each vNIC gets an address from it, and keeps that on any server.",
      done: pools("mac")().length > 0,
      kind: KINDS.pools,
      change: () => newPool("mac"),
    },
    {
      label: "Create a template",
      why: "It lists the adapters that one kind of application needs.",
      done: template !== "",
      kind: KINDS.templates,
      change: newTemplate,
    },
    {
      label: "Deploy it",
      why: "Drag the template onto a server, which then has its adapters.",
      done: false,
      kind: KINDS.profiles,
      change: () => deployTemplate(template),
    },
  ];
  const next = steps.find((it) => !it.done);
  return (
    <section class="card first-run" aria-labelledby="first-run">
      <h2 id="first-run">Deploy your first profile</h2>
      <ol>
        {steps.map((step, at) => (
          <li key={step.label} aria-current={step === next && "step"}>
            <span
              class={`badge ${step.done ? "good" : step === next ? "busy" : "idle"}`}
              role="img"
              aria-label={step.done ? "Done" : "To do"}
            >
              {step.done ? <Icon name="check" /> : at + 1}
            </span>
            <div>
              <b>{step.label}</b> {step === next && <p class="muted">{step.why}</p>}
            </div>
            {step === next && <Action {...step} look="primary" />}
          </li>
        ))}
      </ol>
    </section>
  );
}
