/** Load this with `--import` to stop a process's clocks, so that no `Deadline` passes. Timers still fire. */
const [wall, monotonic] = [Date.now(), performance.now()];
Date.now = () => wall;
performance.now = () => monotonic;
