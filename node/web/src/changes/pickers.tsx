// Pick lists below text fields: a director's devices, an array's targets, and known LUNs. Any value can still be typed.

import { fromJson } from "@bufbuild/protobuf";
import { useSignal } from "@preact/signals";
import { DirectorService } from "@v1/director";
import { SanService } from "@v1/san";
import { VhbaService } from "@v1/vhba";
import type { JSX } from "preact";
import { call, describe } from "../api/client";
import { Form } from "../forms/Form";
import { type Errors, type Field, fromDraft, type Option, type PickerProps, toDraft } from "../forms/fields";
import { short, size } from "../model/format";
import { adapters, get, isVnic } from "../model/store";
import { Callout, Limited } from "../ui/parts";
import { useLoad } from "../ui/useLoad";
import { current } from "./change";

/** Devices and LUNs rarely change while a form is open. */
const REFRESH_MS = 10_000;

function Picks(props: { label: string; options?: Option[]; onPick(value: string): void }): JSX.Element | null {
  if (!props.options?.length) return null;
  return (
    <div class="inline picks">
      <small>{props.label}</small>
      <Limited items={props.options} step={6}>
        {([value, label]) => (
          <button key={value} type="button" onClick={() => props.onPick(value)}>
            {label}
          </button>
        )}
      </Limited>
    </div>
  );
}

function Ports({ row, onPick, kind }: PickerProps & { kind: "lanPorts" | "sanPorts" }): JSX.Element | null {
  const name = String(row.values.director);
  async function load(): Promise<{ name: string; options: Option[] } | undefined> {
    if (!name) return undefined;
    const ports = (await call(DirectorService.method.listDirectorPorts, { name }))[kind];
    return { name, options: ports.map(({ port, up }) => [port, up ? port : `${port} (down)`]) };
  }
  const { value, error } = useLoad(load, [name], REFRESH_MS);
  if (error) return <small>{`Cannot list the devices of ${short(name)}: ${error}`}</small>;
  return value?.name === name ? <Picks label={`On ${short(name)}:`} options={value.options} onPick={onPick} /> : null;
}

export function DevicePicker(props: PickerProps): JSX.Element {
  return <Ports {...props} kind="lanPorts" />;
}

export function TargetPicker(props: PickerProps): JSX.Element {
  const isOpen = useSignal(false);
  const toggle = (): void => {
    isOpen.value = !isOpen.value;
  };
  const pick = (port: string): void => {
    props.onPick(port);
    toggle();
  };
  return (
    <>
      <Ports {...props} kind="sanPorts" />
      <button type="button" aria-expanded={isOpen.value} onClick={toggle}>
        Find iSCSI targets…
      </button>
      {isOpen.value && <Discovery {...props} onPick={pick} />}
    </>
  );
}

const DISCOVERY: Field[] = [
  { kind: "text", key: "portal", label: "Portal", required: true, hint: "The array's address" },
  { kind: "text", key: "initiator", label: "Initiator", hint: "If the array hides targets from others" },
  { kind: "text", key: "chap.user", label: "Discovery CHAP user", advanced: true },
  { kind: "text", key: "chap.secret", label: "Discovery CHAP secret", secret: true, advanced: true },
];

/** Runs only on request, so that no director connects to a half-typed address. */
function Discovery({ row, value, onPick }: PickerProps): JSX.Element {
  const draft = useSignal(toDraft(DISCOVERY, { portal: /^iscsi:\/\/([^/,+]+)/.exec(value)?.[1] ?? "" }));
  const result = useSignal<{ errors?: Errors; note?: string; ports?: string[] }>({});
  async function discover(): Promise<void> {
    const method = SanService.method.listTargets;
    const errors: Errors = {};
    const request = fromDraft(DISCOVERY, draft.value, errors, `${row.id}.`);
    if (Object.keys(errors).length > 0) {
      result.value = { errors };
      return;
    }
    const waiting = { note: "Waiting for the array…" };
    result.value = waiting;
    const answer = await call(method, fromJson(method.input, request)).then(
      ({ targets }) => ({
        ports: targets.flatMap((target) => target.ports),
        note: targets.length > 0 ? "" : "The array shows no target to this initiator.",
      }),
      (error) => ({ errors: { "": describe(error) } }),
    );
    if (result.value === waiting) result.value = answer;
  }
  function onKeyDown(event: KeyboardEvent): void {
    if (event.key !== "Enter" || !(event.target instanceof HTMLInputElement)) return;
    event.preventDefault();
    void discover();
  }
  const { errors = {}, note, ports } = result.value;
  return (
    <fieldset class="card field discovery" aria-label="Target discovery" onKeyDown={onKeyDown}>
      <Form
        fields={DISCOVERY}
        draft={draft.value}
        errors={errors}
        prefix={`${row.id}.`}
        onChange={(edited) => {
          draft.value = edited;
        }}
      />
      <button type="button" onClick={discover}>
        Discover
      </button>
      <div aria-live="polite">
        <Callout tone="bad" text={errors[""]} />
        <Callout tone="idle" text={note} />
        <Picks label="Targets:" options={ports?.map((port) => [port, port])} onPick={onPick} />
      </div>
    </fieldset>
  );
}

interface EditedVhba {
  name?: string;
  san?: string;
}

/** The vHBA that a row describes, or that a mount's row refers to. */
function vhbaOf({ values }: PickerProps["row"]): EditedVhba {
  const { vhba, profile, template } = current.value?.request ?? {};
  const owner = (profile ?? template) as { vhbas?: Record<string, EditedVhba> } | undefined;
  const stored = (vhba as EditedVhba | undefined) ?? owner?.vhbas?.[String(values.vhba).trim()];
  return { name: stored?.name, san: String(values["vhba.san"] ?? values.san ?? stored?.san ?? "") };
}

/** Only a deployed vHBA knows its LUNs, so another one on the same SAN stands in for a new vHBA. */
async function knownLuns({ name, san = "" }: EditedVhba): Promise<{ label: string; options: Option[] }> {
  const deployed = adapters.value.filter(
    (adapter) => !isVnic(adapter) && adapter.san === san && adapter.home?.director,
  );
  const source = deployed.find((adapter) => adapter.name === name) ?? deployed[0];
  if (!source) {
    const masked = new Set(get("sans", san)?.masks.map((mask) => String(mask.lun)));
    return { label: `On ${short(san)}:`, options: Array.from(masked, (lun) => [lun, lun]) };
  }
  const { luns, session } = await call(VhbaService.method.getVhba, { name: source.name, staleOk: true });
  const sizes = new Map(luns.map(({ lun, octets }) => [lun, octets ? ` (${size(octets)})` : ""]));
  const numbers = new Set([...(session?.luns ?? []), ...sizes.keys()]);
  return {
    label: `Seen by ${short(source.name)}:`,
    options: Array.from(numbers, (lun) => [String(lun), lun + (sizes.get(lun) ?? "")]),
  };
}

export function LunPicker({ row, onPick }: PickerProps): JSX.Element | null {
  const vhba = vhbaOf(row);
  const { value, error } = useLoad(() => knownLuns(vhba), [vhba.name, vhba.san], REFRESH_MS);
  return value && !error ? <Picks {...value} onPick={onPick} /> : null;
}

/** Adds the picked LUN to a list. */
export function LunsPicker(props: PickerProps): JSX.Element {
  const listed = props.value.split(/[\s,]+/).filter(Boolean);
  return <LunPicker {...props} onPick={(lun) => props.onPick([...new Set([...listed, lun])].join(", "))} />;
}
