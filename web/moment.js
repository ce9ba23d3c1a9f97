// Writes times for people, in the browser's time zone. Times are milliseconds since 1970.

const SECOND = 1000, MINUTE = 60 * SECOND, HOUR = 60 * MINUTE, DAY = 24 * HOUR;

/** @param {number} time */
const localOffset = time => -new Date(time).getTimezoneOffset() * MINUTE;

/** @param {number} time */
const utcText = time => new Date(time).toISOString().slice(0, -1).replace("T", " ");

/**
 * Returns a text such as "2027-01-05 14:03:07.500 +01:00", which the node and raftkvctl read.
 * @param {number} time
 */
export function formatMoment(time) {
  const offset = localOffset(time);
  const zone = offset ? (offset < 0 ? "-" : "+") + utcText(Math.abs(offset)).slice(11, 16) : "UTC";
  return `${utcText(time + offset)} ${zone}`;
}

/**
 * Returns a rough text such as "8 s", "5 min", "3 h" or "12 days".
 * @param {number} span
 */
export function formatSpan(span) {
  if (span < 2 * MINUTE) return `${Math.floor(span / SECOND)} s`;
  if (span < 2 * HOUR) return `${Math.floor(span / MINUTE)} min`;
  return span < 2 * DAY ? `${Math.floor(span / HOUR)} h` : `${Math.floor(span / DAY)} days`;
}
