// Formats numbers, sizes and times.

const units = ["B", "KiB", "MiB", "GiB", "TiB"];

export function bytes(value) {
  let unit = 0;
  while (value >= 1024 && unit < units.length - 1) { value /= 1024; unit++; }
  return `${unit === 0 || value >= 100 ? Math.round(value) : value.toFixed(1)} ${units[unit]}`;
}

export const count = value => Math.round(value).toLocaleString("en-US");

export function short(value) {
  if (value < 1000) return value < 10 && value % 1 ? value.toFixed(1) : String(Math.round(value));
  if (value < 1e6) return `${(value / 1e3).toFixed(value < 1e4 ? 1 : 0)}k`;
  return `${(value / 1e6).toFixed(value < 1e7 ? 1 : 0)}M`;
}

export function micros(value) {
  if (value === 0) return "–";
  if (value < 1000) return `${Math.round(value)} µs`;
  return value < 1e6 ? `${(value / 1000).toFixed(value < 1e4 ? 1 : 0)} ms` : `${(value / 1e6).toFixed(1)} s`;
}

export function seconds(value) {
  if (value < 1) return "under 1 s";
  if (value < 90) return `${Math.round(value)} s`;
  return value < 5400 ? `${Math.round(value / 60)} min` : `${(value / 3600).toFixed(1)} h`;
}

export const clock = time => new Date(time).toLocaleTimeString([], { hour12: false });

/** Returns the host and port of a silo, with brackets around an IPv6 address. */
export const address = silo => silo.split("@")[0].replace(/^([^[]*:.*):(\d+)$/, "[$1]:$2");

export const plural = (number, what) => `${count(number)} ${what}${number === 1 ? "" : what.endsWith("y") && !what.endsWith("ey") ? "" : "s"}`;

/** Converts a .NET TimeSpan string, [days.]hours:minutes:seconds, to seconds. */
export function span(text) {
  const [, days, hours, minutes, rest] = /^(?:(\d+)\.)?(\d+):(\d+):(.+)$/.exec(text);
  return 86400 * Number(days ?? 0) + 3600 * Number(hours) + 60 * Number(minutes) + Number(rest);
}
