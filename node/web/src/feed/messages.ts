// What the worker sends to the tabs.

import type { Cluster } from "@v1/cluster";
import type { Task } from "@v1/task";
import type { Traffic } from "@v1/traffic";
import type { Caller } from "@v1/user";
import type { Resource } from "../api/resources";

/** The worker sends a message at least this often. */
export const HEARTBEAT_MS = 2000;

export interface Status {
  cluster?: Cluster;
  traffic?: Traffic;
  caller?: Caller;
  /** Unfinished tasks, and failed ones that are not dismissed. */
  openTasks?: Task[];
  /** All collections have been listed. An update with this flag has all resources. */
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
