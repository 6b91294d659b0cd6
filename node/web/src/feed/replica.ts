// A copy of the cluster's resources, merged from lists and events.
//
// Events are prompt but lack the status fields, which are not replicated. Lists have the status, but may be older than
// the latest event. Each entry keeps the replicated fields of the higher revision and the status of the latest list.

import type { Event } from "@v1/event";
import type { Profile } from "@v1/profile";
import type { Page, Resource } from "../api/resources";

export class Replica {
  private readonly entries = new Map<string, { resource: Resource; revision: bigint }>();
  /** The revision of the last event. */
  revision = 0n;

  constructor(private readonly onChange: (name: string, resource?: Resource) => void) {}

  resources(): Resource[] {
    return Array.from(this.entries.values(), (it) => it.resource);
  }

  /** Lets the next lists replace everything. A restored cluster may have lower revisions. */
  restart(): void {
    this.revision = 0n;
    for (const entry of this.entries.values()) entry.revision = 0n;
  }

  delete(name: string): void {
    if (this.entries.delete(name)) this.onChange(name);
  }

  applyEvent({ resource: name, revision, content }: Event): void {
    const known = this.entries.get(name);
    this.revision = revision;
    if (known && known.revision >= revision) return;
    if (content.value) this.set(known ? withStatus(content.value, known.resource) : content.value, revision);
    else this.delete(name);
  }

  applyPage({ items, revision }: Page): void {
    for (const item of items) {
      const known = this.entries.get(item.name);
      // An unknown item in a page that is older than the last event has been deleted since.
      if (revision >= (known?.revision ?? this.revision)) this.set(item, revision);
      else if (known) this.set(withStatus(known.resource, item), known.revision);
    }
  }

  private set(resource: Resource, revision: bigint): void {
    this.entries.set(resource.name, { resource, revision });
    this.onChange(resource.name, resource);
  }
}

const STATUS_FIELDS = new Set([
  "state",
  "paths",
  "problemDetails",
  "version",
  "applications",
  "bandwidth",
  "usage",
  "confirmedOff",
]);

function withStatus(resource: Resource, source: Resource): Resource {
  if (resource.$typeName === "twinrail.v1.Profile") return profileWithStatus(resource, source as Profile);
  return { ...resource, ...Object.fromEntries(Object.entries(source).filter(([key]) => STATUS_FIELDS.has(key))) };
}

function profileWithStatus(profile: Profile, source: Profile): Profile {
  if (profile.binding?.server !== source.binding?.server) return profile;
  for (const [id, vnic] of Object.entries(profile.vnics)) vnic.device = source.vnics[id]?.device;
  for (const [id, vhba] of Object.entries(profile.vhbas)) vhba.device = source.vhbas[id]?.device;
  return { ...profile, application: source.application, status: source.status };
}
