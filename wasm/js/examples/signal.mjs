// A relay that is not a node. It stores nothing.
import { relay } from "raftbare/service/node";
import { WebSocketServer } from "ws";

new WebSocketServer({ host: "127.0.0.1", port: 8080, maxPayload: 2 ** 21 }).on("connection", relay().connect);
