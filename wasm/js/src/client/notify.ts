/** Calls an application's listener, which may throw. */
export function notify<T>(listener: (value: T) => void, value: T): void {
  try {
    listener(value);
  } catch (error) {
    queueMicrotask(() => {
      throw error;
    }); // An ordinary uncaught exception, which does not stop other listeners.
  }
}
