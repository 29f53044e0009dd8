import { Checker, Node, ScriptWorld, Simulation } from "raftbare/simulator";

// A cluster with random faults. The same seed gives the same run, here and in Rust.
const world = new Simulation(42n, { servers: 5, loss: 100, crashInDrain: 5, faultEveryUs: 100_000 });
console.log(world.run(10_000)?.property ?? "no guarantee is broken");

// A cluster that does only what a script says, without a clock and without chance.
console.log(ScriptWorld.play("start 1,2,3\ncreate 1 {1,2,3}\nsettle\nexpect 1 leader").text);

// Your own cluster: the checker looks at your nodes, messages and stores.
const checker = new Checker();
const node = Node.start(1n);
node.createCluster([1n, 2n]);
const message = node.actions.broadcastMessage;
const nothingStored = { currentTerm: 0n, votedFor: undefined, log: Node.start(1n).log };
if (message) console.log(checker.checkSent(2n, message, nothingStored)?.property); // Persist before send
