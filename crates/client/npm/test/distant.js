// A cluster on loopback whose nodes are far from each other, and near to their clients. It needs no root.

import { once } from "node:events";
import { connect, createServer } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";

import { Plimsoll } from "@plimsoll/client";
import { freePort, Node, TOKEN, until } from "./node.js";

/** How long bytes take from one node to another. */
const DELAY_MS = 200;

/** Each node is called at a relay. A cut holds bytes back until it is healed, as TCP does if packets are dropped. */
export class DistantNodes {
  nodes = [];
  #relays = [];
  #cutOff;

  async start(settings) {
    const addresses = [];
    for (let number = 0; number < 3; number++) {
      const node = await Node.prepare(settings);
      node.client = new Plimsoll({ endpoints: node.url, token: TOKEN });
      node.peerPort = await freePort();
      const relay = createServer({ noDelay: true }, (caller) => this.#relay(caller, node));
      await once(relay.listen(0, "127.0.0.1"), "listening");
      node.address = `127.0.0.1:${relay.address().port}`;
      addresses.push(node.address);
      this.#relays.push(relay);
      this.nodes.push(node);
    }
    const start = (node, number) => {
      const peers = ["--peer-listen", `127.0.0.1:${node.peerPort}`, "--advertise", addresses[number]];
      node.settings = [...settings, ...peers, "--seed", addresses.join(",")];
      return node.start();
    };
    await Promise.all(this.nodes.map(start));
  }

  /** Cuts a node off from the others. Clients still reach it. */
  cutOff(node) {
    this.#cutOff = node;
  }

  heal() {
    this.#cutOff = undefined;
  }

  /** Waits until all nodes are connected to each other, and hold the same facts. */
  converged() {
    return until("all nodes hold the same", async () => {
      const all = await Promise.all(this.nodes.map(({ client }) => client.get("/cluster")));
      const isConnected = ({ members }) => members.filter(({ connected }) => connected).length === 2;
      return all.every((status) => isConnected(status) && status.digest === all[0].digest);
    });
  }

  async end() {
    this.heal();
    for (const relay of this.#relays) relay.close();
    await Promise.all(this.nodes.map((node) => node.end()));
  }

  #relay(caller, node) {
    const called = connect({ port: node.peerPort, host: "127.0.0.1", noDelay: true });
    let beginning = "";
    let origin;
    // All calls come from 127.0.0.1. But a caller begins with `hello`, which has its own address before any other.
    caller.on("data", (bytes) => {
      if (origin !== undefined) return;
      beginning += bytes.toString("latin1");
      const named = this.nodes.filter(({ address }) => beginning.includes(address));
      origin = named.sort((one, other) => beginning.indexOf(one.address) - beginning.indexOf(other.address))[0];
    });
    const isCut = () => this.#cutOff !== undefined && [node, origin].includes(this.#cutOff);
    pass(caller, called, isCut);
    pass(called, caller, isCut);
  }
}

/** Passes on one direction of a connection. What is held back when its sender closes is lost. */
function pass(from, to, isCut) {
  let onTheWay = Promise.resolve();
  from.on("data", (bytes) => {
    onTheWay = Promise.all([onTheWay, sleep(DELAY_MS)]).then(async () => {
      while (isCut() && !to.destroyed) await sleep(20);
      to.write(bytes);
    });
  });
  from.on("error", () => {});
  from.on("close", () => (isCut() ? to.destroy() : onTheWay.then(() => to.end())));
}
