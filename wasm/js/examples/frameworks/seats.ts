import { type Machine, Rejection, Service, webSocket } from "raftbare/service";

export interface Booking {
  seat: string;
  name: string;
}

const machine: Machine<Booking[], Booking> = {
  initial: [],
  apply(bookings, { seat, name }) {
    const earlier = bookings.find((booking) => booking.seat === seat);
    if (earlier) throw new Rejection(`${seat} is taken by ${earlier.name}`);
    return [...bookings, { seat, name }];
  },
};

// Without a relay, only the tabs of this browser share the bookings.
const relay: string | undefined = import.meta.env.VITE_RELAY;
export const seats = await Service.start({ name: "seats", machine, transport: relay ? webSocket(relay) : undefined });
