// The kinds of resources that can be edited, and their standard changes: create, edit, rename and delete.

import { type DescMessage, type DescMethodUnary, type DescService, type JsonObject, toJson } from "@bufbuild/protobuf";
import { AccessListService } from "@v1/access_list";
import { DirectorService } from "@v1/director";
import { LanService } from "@v1/lan";
import { PoolService } from "@v1/pool";
import { ProfileService } from "@v1/profile";
import { QosPolicyService } from "@v1/qos_policy";
import { SanService } from "@v1/san";
import { ServerService } from "@v1/server";
import { TemplateService } from "@v1/template";
import { Role, UserService } from "@v1/user";
import { VhbaService } from "@v1/vhba";
import { VnicService } from "@v1/vnic";
import { type Field, under } from "../forms/fields";
import { last, short } from "../model/format";
import { caller, find } from "../model/store";
import { term } from "../model/wording";
import { application } from "./application";
import { text } from "./builders";
import type { Change } from "./change";
import * as settings from "./settings";

export interface Kind {
  noun: string;
  service: DescService;
  /** The roles that may change it, besides the cluster admin. */
  roles: Role[];
  fields(message: JsonObject): Field[];
}

const { SERVER_ADMIN, NETWORK_ADMIN, STORAGE_ADMIN } = Role;

export const KINDS = {
  directors: { noun: "director", service: DirectorService, roles: [], fields: () => settings.director },
  servers: { noun: "server", service: ServerService, roles: [SERVER_ADMIN], fields: () => settings.server },
  profiles: { noun: "profile", service: ProfileService, roles: [SERVER_ADMIN], fields: () => application },
  templates: { noun: "template", service: TemplateService, roles: [SERVER_ADMIN], fields: () => settings.template },
  vnics: { noun: "vNIC", service: VnicService, roles: [SERVER_ADMIN, NETWORK_ADMIN], fields: () => settings.vnic },
  vhbas: { noun: "vHBA", service: VhbaService, roles: [SERVER_ADMIN, STORAGE_ADMIN], fields: () => settings.vhba },
  lans: { noun: "LAN", service: LanService, roles: [NETWORK_ADMIN], fields: () => settings.lan },
  sans: { noun: "SAN", service: SanService, roles: [STORAGE_ADMIN], fields: () => settings.san },
  pools: { noun: "pool", service: PoolService, roles: [NETWORK_ADMIN, STORAGE_ADMIN], fields: settings.pool },
  qosPolicies: {
    noun: "QoS policy",
    service: QosPolicyService,
    roles: [NETWORK_ADMIN, STORAGE_ADMIN],
    fields: () => settings.qosPolicy,
  },
  accessLists: {
    noun: "access list",
    service: AccessListService,
    roles: [NETWORK_ADMIN],
    fields: () => settings.accessList,
  },
  users: { noun: "user", service: UserService, roles: [], fields: () => settings.user },
} satisfies Record<string, Kind>;

export function kindOf(name: string): Kind | undefined {
  return Object.entries(KINDS).find(([collection]) => collection === name.split("/").at(-2))?.[1];
}

function method(kind: Kind, verb: string): DescMethodUnary {
  return kind.service.methods.find((it) => it.name.startsWith(verb)) as DescMethodUnary;
}

/** The request field that holds the resource. */
function subject(kind: Kind): { name: string; message: DescMessage } {
  return method(kind, "Update").input.fields[0] as { name: string; message: DescMessage };
}

function fieldsOf(kind: Kind, resource: JsonObject): Field[] {
  const { name, message } = subject(kind);
  const description = "description" in message.field ? settings.description("description") : [];
  return under(name, [...kind.fields(resource), ...description]);
}

function ownUser(name: string): string | undefined {
  return name === caller.value?.user ? "You are logged in as this user, and may lock yourself out." : undefined;
}

export function create(kind: Kind, initial: JsonObject = {}, request: JsonObject = {}): Change {
  const key = subject(kind).name;
  return {
    title: `New ${kind.noun}`,
    verb: "Create",
    method: method(kind, "Create"),
    request: { ...request, [key]: initial },
    fields: [settings.name(`${key}_id`), ...fieldsOf(kind, initial)],
    prepare: (typed) => ({ [key]: {}, ...typed }),
  };
}

/** Sends only the edited fields. A failover changes the etag of a profile, so conflicts are detected by field. */
export function edit(kind: Kind, name: string): Change {
  const { name: key, message } = subject(kind);
  const read = (): JsonObject => {
    const resource = find(name);
    if (!resource) throw new Error(`${short(name)} was deleted or renamed`);
    return toJson(message, resource, { useProtoFieldName: true }) as JsonObject;
  };
  const original = read();
  const differs = (other: JsonObject, field: string): boolean =>
    JSON.stringify(other[field]) !== JSON.stringify(original[field]);
  return {
    title: `Edit ${kind.noun} ${short(name)}`,
    verb: "Save",
    method: method(kind, "Update"),
    request: { [key]: original },
    warning: ownUser(name),
    fields: fieldsOf(kind, original),
    prepare(request) {
      const [typed, latest] = [request[key] as JsonObject, read()];
      const edited = message.fields.filter((it) => differs(typed, it.name));
      const conflict = edited.find((it) => differs(latest, it.name));
      if (conflict)
        throw new Error(
          `The setting “${term(conflict.name)}” was changed while you were editing. Reopen this dialog to see its new value.`,
        );
      for (const it of edited) latest[it.name] = typed[it.name] ?? null;
      const paths = edited.flatMap((field) => {
        // The path of a map does not clear the newer fields of its entries, so those get paths of their own.
        const parts = field.fieldKind === "map" && field.mapKind === "message" ? field.message.fields : [];
        const changed = parts.filter((part) => entriesDiffer(original[field.name], typed[field.name], part.name));
        return [field.jsonName, ...changed.map((part) => `${field.jsonName}.*.${part.jsonName}`)];
      });
      return { [key]: latest, update_mask: paths.join(",") };
    },
  };
}

export function rename(kind: Kind, name: string): Change {
  return {
    title: `Rename ${kind.noun} ${short(name)}`,
    verb: "Rename",
    method: method(kind, "Rename"),
    request: { name },
    fields: [text("new_id", "New name", { required: true })],
    shows: (request) => name.slice(0, -last(name).length) + request.new_id,
  };
}

export function remove(kind: Kind, name: string): Change {
  const title = `Delete ${kind.noun} ${short(name)}`;
  return {
    title,
    verb: "Delete",
    danger: true,
    warning: ownUser(name),
    method: method(kind, "Delete"),
    request: { name },
    shows: () => "",
    ...(kind === KINDS.directors && {
      warning: "This cannot be undone. The director loses its vote and its uplinks. For maintenance, drain it instead.",
      confirmation: short(name),
    }),
  };
}

/** Whether an entry that both maps have differs in this field. */
function entriesDiffer(before: unknown, after: unknown, field: string): boolean {
  const entries = (map: unknown): Record<string, JsonObject | undefined> => (map ?? {}) as Record<string, JsonObject>;
  return Object.entries(entries(before)).some(([key, entry]) => {
    const edited = entries(after)[key];
    return edited !== undefined && JSON.stringify(entry?.[field]) !== JSON.stringify(edited[field]);
  });
}
