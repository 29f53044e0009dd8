import { text } from "../../check.js";
import type { Transport } from "../base/transport.js";

/**
 * Connects the tabs, frames and workers of one origin in one browser. All nodes of a cluster use the same name, which
 * no other cluster may use.
 */
export function broadcastChannel(name: string): Transport {
  const fullName = `raftbare:${text(name, "name")}`;
  let channel: BroadcastChannel | undefined;
  return {
    send(_to, packet) {
      channel?.postMessage(packet);
    },
    listen(receive) {
      if (channel !== undefined) throw new Error("this transport is in use: call broadcastChannel() for each node");
      channel = new BroadcastChannel(fullName);
      channel.onmessage = ({ data }) => receive(data as Uint8Array);
      return () => {
        channel?.close();
        channel = undefined;
      };
    },
  };
}
