// Every line below the import is a mistake.
import { Service, common, machine } from "./service.js";
Service.start({ ...common, machine }).then((service) => service.write("one"));
Service.start({ ...common, machine }).then((service) => service.state.length);
Service.start({ ...common, machine }).then((service) => service.status.role === "chief");
Service.start({ ...common, machine, id: "1" });
Service.start({ ...common, machine: { initial: 0 } });
Service.start({ ...common, machine: { initial: 0, apply: (sum: number, add: number) => `${sum + add}` } });
Service.start({ ...common, machine, store: new Map() });
Service.start({ ...common, machine: { ...machine, needsVersion: (add: number) => add < 0 } });
Service.start({ ...common, machine }).then((service) => service.status.error?.detail === "old");
Service.start({ machine });
Service.start({ name: "sum", machine }).then((service) => service.write("one"));
Service.start({ name: "sum", machine }).then((service) => service.pending[0]?.command.length);
Service.start({ name: "sum", machine }).then((service) => service.write(1, { signal: 5 }));
