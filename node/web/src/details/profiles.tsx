// The details of profiles, adapters and templates.

import { type AdapterTraffic, Bottleneck, type Flow } from "@v1/adapter_traffic";
import { type Profile, ProfileService } from "@v1/profile";
import { type Template, TemplateMode, type VhbaTemplate, type VnicTemplate } from "@v1/template";
import { type Vhba, VhbaService } from "@v1/vhba";
import { type Vnic, VnicService } from "@v1/vnic";
import type { ComponentChildren, JSX } from "preact";
import { call } from "../api/client";
import { Action } from "../changes/Action";
import { applicationFacts } from "../changes/application";
import { KINDS } from "../changes/kinds";
import { addVhba, addVnic } from "../changes/operations";
import { History } from "../charts/History";
import { AdapterList } from "../fabric/ProfileCard";
import { checkText } from "../model/application";
import { rate, short, size, time, words } from "../model/format";
import { adapterCondition, profileCondition, spareCondition } from "../model/health";
import { type Adapter, all, get, isVnic, profileOf } from "../model/store";
import { Badge, Callout, Facts, Home, Message, Problems, Ref, Refs, Section } from "../ui/parts";
import { Gauge } from "../ui/Rate";
import { useLoad } from "../ui/useLoad";
import { Enforcement, restrictionFacts } from "./restrictions";
import { Snapshots } from "./Snapshots";

type FactList = Record<string, ComponentChildren>;

function ref(name?: string): ComponentChildren {
  return name && <Ref to={name} />;
}

export function vlanText(vlan: Vnic["vlan"]): string {
  if (vlan?.mode.case === "trunk") return `trunk ${vlan.mode.value.vlans.join(", ")}`;
  return vlan?.mode.case === "access" ? String(vlan.mode.value) : "native";
}

function vnicFacts(vnic: Vnic | VnicTemplate): FactList {
  const { lan, vlan, mtu, qosPolicy, routes, ipPools, allowedMacs, restrictions } = vnic;
  return {
    LAN: ref(lan),
    VLAN: vlanText(vlan),
    MTU: mtu,
    "QoS policy": ref(qosPolicy),
    "IP pools": ipPools.length > 0 && <Refs to={ipPools} />,
    Routes: routes.join(", "),
    "Other MACs": allowedMacs.join(", "),
    ...restrictionFacts(restrictions),
  };
}

function vhbaFacts({ san, qosPolicy, lunMask }: Vhba | VhbaTemplate): FactList {
  return { SAN: ref(san), "QoS policy": ref(qosPolicy), LUNs: lunMask.join(", ") || "all" };
}

function connectionFacts({ initiatorName, path }: Vhba): FactList {
  return {
    "Stand-in": path?.standIn && (
      <>
        <Home director={path.director} /> serves it in place of its home
      </>
    ),
    Transport: path?.rdmaFailure && `TCP instead of RDMA: ${path.rdmaFailure}`,
    "iSCSI initiator": initiatorName && <code>{initiatorName}</code>,
  };
}

export function ProfileDetails({ profile }: { profile: Profile }): JSX.Element {
  const { name, binding, application, lastMove } = profile;
  const { value } = useLoad(() => call(ProfileService.method.getProfile, { name, staleOk: true }), [profile.etag]);
  const spare = spareCondition(profile);
  return (
    <>
      <Problems of={[...(value?.binding?.blockers ?? []), ...(application?.steps.map((it) => it.problem) ?? [])]} />
      <Callout
        tone={profile.maintenance || profile.stopped ? "warn" : "bad"}
        text={application?.recoveryProblem?.text}
      />
      <Problems of={application?.warnings ?? []} />
      <Facts
        of={{
          State: <Badge is={profileCondition(profile)} />,
          Stopped: profile.stopped && "until you start the service",
          Check: application?.check && checkText(application.check),
          "Last failure": application?.lastFailure && (
            <>
              <Message text={application.lastFailure.text} />
              <small class="description">{time(application.lastFailureTime)}</small>
            </>
          ),
          Restarts: application?.restarts,
          Server: ref(binding?.server),
          "Displaced from": binding && binding.displacedFrom.length > 0 && <Refs to={binding.displacedFrom} />,
          "Moving to": ref(binding?.target),
          "Live move prepared on": ref(binding?.liveMove?.target),
          Template: ref(profile.template),
          ...applicationFacts(profile),
          Spare: spare && <Badge is={spare} />,
          "Move cause": lastMove?.failure?.text,
          "Last move": lastMove?.problem?.text,
        }}
      />
      <Section title="Adapters">
        <AdapterList profile={profile} step={16} />
        <div class="inline">
          <Action kind={KINDS.vnics} label="Add vNIC" change={() => addVnic(profile)} />
          <Action kind={KINDS.vhbas} label="Add vHBA" change={() => addVhba(profile)} />
        </div>
      </Section>
      {Object.keys(profile.mounts).length > 0 && <Snapshots profile={profile} />}
      <History resource={name} />
    </>
  );
}

function flowFact(traffic?: AdapterTraffic, flow?: Flow): ComponentChildren {
  const held = flow?.bottleneck ? `, held back by its ${words(Bottleneck[flow.bottleneck])}` : "";
  return (
    traffic && (
      <>
        {rate(flow?.bitsPerSecond) + held}
        <Gauge traffic={traffic} bits={Number(flow?.bitsPerSecond ?? 0)} />
      </>
    )
  );
}

export function AdapterDetails({ adapter }: { adapter: Adapter }): JSX.Element {
  const { name, home } = adapter;
  const request = { name, staleOk: true };
  const load = (): Promise<Adapter> =>
    isVnic(adapter) ? call(VnicService.method.getVnic, request) : call(VhbaService.method.getVhba, request);
  const live = useLoad(load, [adapter.etag]).value ?? adapter;
  const { problem = "", warnings = [], guaranteeProblem, traffic } = live.device ?? {};
  const settings = isVnic(adapter)
    ? {
        MAC: <code>{adapter.mac}</code>,
        Addresses: adapter.addresses.join(", "),
        Device: live.device?.name,
        ...vnicFacts(adapter),
      }
    : { WWPN: <code>{adapter.wwpn}</code>, WWNN: <code>{adapter.wwnn}</code>, ...vhbaFacts(adapter) };
  return (
    <>
      <Problems of={[{ text: problem }, ...warnings, ...(traffic?.notEnforced ?? [guaranteeProblem])]} />
      <Facts
        of={{
          State: <Badge is={adapterCondition(adapter)} />,
          Profile: ref(profileOf(name)),
          Server: ref(get("profiles", profileOf(name))?.binding?.server),
          Home: home?.director && <Home director={home.director} />,
          Successors: home?.successors.map(short).join(", "),
          Fallbacks: home?.fallbacks.map(short).join(", "),
          ...(!isVnic(live) && connectionFacts(live)),
          ...settings,
          Sends: flowFact(traffic, traffic?.fromServer),
          Receives: flowFact(traffic, traffic?.toServer),
        }}
      />
      <Enforcement device={live.device} />
      <History resource={name} />
      {!isVnic(live) &&
        live.luns.map((it) => (
          <Section key={it.lun} title={`LUN ${it.lun}`}>
            <Callout tone="warn" text={it.problem} />
            <Facts of={{ Size: size(it.octets), Product: it.product, Device: it.device, Export: it.export }} />
          </Section>
        ))}
    </>
  );
}

export function TemplateDetails({ template }: { template: Template }): JSX.Element {
  const profiles = all("profiles")
    .filter((it) => it.template === template.name)
    .map((it) => it.name);
  return (
    <>
      <Facts
        of={{
          Mode: words(TemplateMode[template.mode]),
          ...applicationFacts(template),
          Profiles: profiles.length > 0 && <Refs to={profiles} />,
        }}
      />
      {Object.entries(template.vnics).map(([name, it]) => (
        <Section key={name} title={`vNIC ${name}`}>
          <Facts of={{ ...vnicFacts(it), "MAC pool": ref(it.macPool) }} />
        </Section>
      ))}
      {Object.entries(template.vhbas).map(([name, it]) => (
        <Section key={name} title={`vHBA ${name}`}>
          <Facts of={{ ...vhbaFacts(it), "WWN pool": ref(it.wwnPool) }} />
        </Section>
      ))}
    </>
  );
}
