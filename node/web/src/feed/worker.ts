// The shared worker that reads the cluster once for all tabs of a session. Its name is the session's key.

import { headers } from "../api/client";
import type { Resource } from "../api/resources";
import { Feed } from "./feed";
import type { Status, Update } from "./messages";
import { Replica } from "./replica";

/** Tabs receive changed resources at most this often. */
const FLUSH_MS = 100;

type Port = { postMessage(update: Update): void };

const ports = new Set<Port>();
const status: Status = {};
const changed = new Map<string, Resource | undefined>();
let flushedAt = 0;
let feed: Feed | undefined;

const replica = new Replica((name, resource) => {
  if (changed.size === 0) setTimeout(() => changed.size > 0 && publish({}), flushedAt + FLUSH_MS - performance.now());
  changed.set(name, resource);
});

function publish(update: Status): void {
  Object.assign(status, update);
  for (const port of ports) port.postMessage({ ...update, resources: [...changed] });
  changed.clear();
  flushedAt = performance.now();
}

function attach(port: Port): void {
  if (!feed?.running) {
    publish({ loggedOut: "" });
    feed = new Feed(replica, publish);
    void feed.run();
  }
  ports.add(port);
  port.postMessage({ ...status, resources: replica.resources().map((it) => [it.name, it]) });
}

addEventListener("connect", (event) => {
  for (const port of (event as MessageEvent).ports) {
    // A tab's only message says that it is closing.
    port.onmessage = () => ports.delete(port);
    attach(port);
  }
});

headers["x-twinrail-session"] = self.name;
// Browsers without shared workers start a dedicated one for each tab.
if (!("onconnect" in self)) attach(self);
