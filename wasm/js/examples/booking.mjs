// The server of `booking.html`. Start it with `--create` the first time.
import { Service } from "raftbare/service";
import { folder, relay } from "raftbare/service/node";
import { WebSocketServer } from "ws";
import { machine } from "./seats.js";

const transport = relay();
new WebSocketServer({ host: "127.0.0.1", port: 8080, maxPayload: 2 ** 21 }).on("connection", transport.connect);

const store = folder("seats");
const seats = await Service.start({ name: "seats", label: "server", voters: ["server"], store, transport, machine });
if (process.argv.includes("--create")) await seats.create();
seats.subscribe((bookings) => console.log(JSON.stringify(bookings), ...seats.status.problems));
