// What the worker sends to the tabs.

import type { Cluster } from "@v1/cluster";
import type { Traffic } from "@v1/traffic";
import type { Caller } from "@v1/user";
import type { Resource } from "../api/resources";

export interface Status {
  cluster?: Cluster;
  traffic?: Traffic;
  caller?: Caller;
  /** All collections have been listed once. */
  loaded?: boolean;
  /** Why the data is out of date. Empty while the stream of changes works. */
  offline?: string;
  /** Why the session has ended. */
  loggedOut?: string;
}

export interface Update extends Status {
  /** A name without a resource was deleted. */
  resources?: [string, Resource | undefined][];
}
