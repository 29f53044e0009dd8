import { type SubmitEvent, use, useState, useSyncExternalStore } from "react";
import { started } from "../seats";

export function App() {
  const seats = use(started);
  const bookings = useSyncExternalStore(seats.subscribe, () => seats.state);
  const pending = useSyncExternalStore(seats.subscribe, () => seats.pending);
  const status = useSyncExternalStore(seats.subscribe, () => seats.status);
  const [form, setForm] = useState({ seat: "A1", name: "" });
  const [error, setError] = useState("");

  function book(event: SubmitEvent) {
    event.preventDefault();
    setError("");
    seats.write(form).catch((reason: Error) => setError(reason.message));
  }

  return (
    <form onSubmit={book}>
      <h1>Book a seat</h1>
      <label>
        Seat <input required value={form.seat} onChange={({ target }) => setForm({ ...form, seat: target.value })} />
      </label>
      <label>
        Name <input required value={form.name} onChange={({ target }) => setForm({ ...form, name: target.value })} />
      </label>
      <button type="submit">Book</button>
      <p role="alert">{error}</p>
      <ul>
        {bookings.map(({ seat, name }) => (
          <li key={seat}>
            {seat}: {name}
          </li>
        ))}
        {pending.map(({ id, command, problem }) => (
          <li key={id}>
            {command.seat}: {command.name} ({problem ?? "pending"}){" "}
            {problem && (
              <button type="button" onClick={() => seats.discard(id)}>
                Dismiss
              </button>
            )}
          </li>
        ))}
      </ul>
      <p role="status">{[status.condition, ...status.problems].join("; ")}</p>
    </form>
  );
}
