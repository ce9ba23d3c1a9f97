// Reads and writes points in time as people do, in the browser's time zone. The forms are those of
// src/common/formats/moment.h. Times are milliseconds since 1970.

const SECOND = 1000, MINUTE = 60 * SECOND, HOUR = 60 * MINUTE, DAY = 24 * HOUR;
const SPAN_MAX = 250 * 365 * DAY;
const UNITS = new Map(Object.entries({
  S: SECOND, SEC: SECOND, SECOND, M: MINUTE, MIN: MINUTE, MINUTE, H: HOUR, HR: HOUR, HOUR,
  D: DAY, DAY, W: 7 * DAY, WEEK: 7 * DAY,
}));
const DATE_AND_TIME = new RegExp("^(\\d{4})[-/](\\d\\d?)[-/](\\d\\d?)" +
  "(?:(?:T|\\s+)(\\d\\d?):(\\d\\d?)(?::(\\d\\d?)(?:[.,](\\d+))?)?)?" +
  "\\s*(?:([+-])([01]\\d|2[0-3])(?::?([0-5]\\d))?)?\\s*([A-Z]*)$");

/** @param {number} time */
const localOffset = time => -new Date(time).getTimezoneOffset() * MINUTE;

/** @param {number} time */
const utcText = time => new Date(time).toISOString().slice(0, -1).replace("T", " ");

/**
 * Returns a text such as "2027-01-05 14:03:07.500 +01:00", which parseMoment and raftkvctl read.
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

/**
 * Returns NaN unless the text is a duration such as "1H30M" or "2 DAYS".
 * @param {string} text
 */
function parseSpan(text) {
  let sum = 0;
  const rest = text.replace(/^AN? /, "1 ").replace(/(\d+\.?\d*|\.\d+)\s*([A-Z]+)\s*/g, (_, number, unit) => {
    sum += number * (unit === "MS" ? 1 : UNITS.get(unit.replace(/(.)S$/, "$1")) ?? NaN);
    return "";
  });
  return text && !rest ? Math.round(Math.min(sum, SPAN_MAX)) : NaN;
}

/**
 * Says whether the local zone had this name, such as "CET". Each locale knows only its own region's.
 * @param {string} zone
 * @param {number} time
 */
const isLocalZone = (zone, time) => [undefined, "en-US", "en-GB", "en-AU", "en-IN"].some(locale =>
  new Intl.DateTimeFormat(locale, {timeZoneName: "short"}).formatToParts(time).some(part => part.value === zone));

/**
 * Returns the one time at which the local clock showed `civil`.
 * @param {number} civil what the clock showed, as if it were in UTC
 * @param {string} zone may be empty
 */
function fromLocal(civil, zone) {
  const meanings = [...new Set([civil - localOffset(civil - DAY), civil - localOffset(civil + DAY)])]
    .filter(time => time + localOffset(time) === civil && (!zone || isLocalZone(zone, time)));
  if (meanings.length === 1) return meanings[0];
  if (meanings.length) {
    throw new Error("is ambiguous: the clocks were put back then, so it came twice; " +
      `write '${meanings.map(formatMoment).join("' or '")}'`);
  }
  throw new Error(zone
    ? `is ambiguous: ${zone} is not the local time zone; write the time with 24 hours, and an offset such as +01:00 or UTC`
    : "never came in the local time zone, because the clocks were put forward then; add an offset such as +01:00");
}

/**
 * @param {string} text in capitals
 * @param {number} now
 */
function parseDateAndTime(text, now) {
  const [today, yesterday] = [0, DAY].map(back => utcText(now + localOffset(now) - back).slice(0, 10));
  const dated = text.replace(/^(?=\d\d?:)/, "TODAY ").replace("TODAY", today).replace("YESTERDAY", yesterday);
  const [, year, month, day, hour, minute, second, fraction = "", sign, hours, minutes = "0", zone] =
    DATE_AND_TIME.exec(dated) ?? [];
  const two = (digits = "") => digits.padStart(2, "0");
  const written = `${year}-${two(month)}-${two(day)} ${two(hour)}:${two(minute)}:${two(second)}.` +
    fraction.padEnd(3, "0").slice(0, 3);
  const civil = Date.parse(written.replace(" ", "T") + "Z");
  // Date.parse takes February 30 for a day in March.
  if (Number.isNaN(civil) || utcText(civil) !== written) {
    throw new Error("is no time; write it like '2027-01-05 14:03', with the year first, or like '1h ago'");
  }
  if (sign) return civil - Number(sign + hours) * HOUR - Number(sign + minutes) * MINUTE;
  return ["Z", "UTC", "GMT"].includes(zone) ? civil : fromLocal(civil, zone);
}

/**
 * @param {string} text in capitals
 * @param {number} now
 */
function parseAnyMoment(text, now) {
  if (text === "NOW") return now;
  if (text.endsWith("AGO")) {
    const span = parseSpan(text.slice(0, -3));
    if (Number.isNaN(span)) throw new Error("is no time; write it like '90m ago' or '2 days ago'");
    return now - span;
  }
  if (!Number.isNaN(parseSpan(text))) throw new Error("is a duration; add 'ago' to make it a time");
  if (/^@\d{1,14}(\.\d*)?$/.test(text)) return Math.floor(Number(text.slice(1)) * SECOND + 0.001);
  return parseDateAndTime(text, now);
}

/**
 * Throws, and says what to write instead, if the text is no time, could mean two, or lies in the future.
 * @param {string} text
 * @param {number} now
 */
export function parseMoment(text, now) {
  try {
    const time = parseAnyMoment(text.trim().toUpperCase(), now);
    // The text may come from a machine whose clock is a little ahead.
    if (time > now + 2 * SECOND) throw new Error(`is in the future: it is now ${formatMoment(now)}`);
    return time;
  } catch (error) {
    throw new Error(`'${text}' ${/** @type {Error} */ (error).message}.`);
  }
}
