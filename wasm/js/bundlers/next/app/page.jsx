import { Node } from "raftbare";
import Client from "./client.jsx";
import Visualizer from "./visualizer.jsx";

export default function Page() {
  const node = Node.start(1n);
  node.createCluster([1n]);
  node.drainActions();
  return (
    <main>
      <p id="server">{node.role}</p>
      <Client />
      <Visualizer />
    </main>
  );
}
