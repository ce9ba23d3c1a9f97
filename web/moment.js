// Reads and writes points in time as people do, in the browser's time zone. The forms are those of
// src/common/formats/moment.h. Times are milliseconds since 1970.

import {WrittenTime} from "./written_time.js";

const SECOND = 1000, MINUTE = 60 * SECOND, HOUR = 60 * MINUTE, DAY = 24 * HOUR;
const SPAN_MAX = 250 * 365 * DAY;
const UNITS = new Map(Object.entries({
  S: SECOND, SEC: SECOND, SECOND, M: MINUTE, MIN: MINUTE, MINUTE, H: HOUR, HR: HOUR, HOUR,
  D: DAY, DAY, W: 7 * DAY, WEEK: 7 * DAY,
}));
/** @type {Record<string, [string, number] | undefined>} for each abbreviation, a region and its offset in hours */
const REGIONS = {
  PST: ["America/Los_Angeles", -8], PDT: ["America/Los_Angeles", -7], MST: ["America/Denver", -7],
  MDT: ["America/Denver", -6], CDT: ["America/Chicago", -5], EST: ["America/New_York", -5],
  EDT: ["America/New_York", -4], BST: ["Europe/London", 1], WET: ["Europe/Lisbon", 0],
  WEST: ["Europe/Lisbon", 1], CET: ["Europe/Berlin", 1], CEST: ["Europe/Berlin", 2],
  EET: ["Europe/Athens", 2], EEST: ["Europe/Athens", 3], MSK: ["Europe/Moscow", 3],
  HKT: ["Asia/Hong_Kong", 8], KST: ["Asia/Seoul", 9], JST: ["Asia/Tokyo", 9],
  AEST: ["Australia/Brisbane", 10], AEDT: ["Australia/Sydney", 11], NZST: ["Pacific/Auckland", 12],
  NZDT: ["Pacific/Auckland", 13],
};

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
 * Returns the function that gives a region's offset at a time.
 * @param {string} timeZone
 * @returns {(time: number) => number}
 */
function offsetsOf(timeZone) {
  try {
    const format = new Intl.DateTimeFormat("en-US", {timeZone, timeZoneName: "longOffset"});
    return time => new WrittenTime(format.format(time).split("GMT")[1]).offset ?? 0;
  } catch {
    throw new Error(`has the unknown time zone ${timeZone}; write it like Europe/Berlin, or give an offset such as +01:00`);
  }
}

/**
 * `fits` says whether the zone had the written abbreviation at a time.
 * @param {WrittenTime} written
 * @param {number} now
 * @returns {{offsetAt: (time: number) => number, fits: (time: number) => boolean}}
 */
function zoneOf({offset, region, abbreviation}, now) {
  if (offset !== undefined || ["Z", "UTC", "GMT"].includes(abbreviation)) {
    return {offsetAt: () => offset ?? 0, fits: () => true};
  }
  const [usual, hours = NaN] = REGIONS[abbreviation] ?? [];
  const named = region || (isLocalZone(abbreviation, now) ? "" : usual);
  if (!named) return {offsetAt: localOffset, fits: time => !abbreviation || isLocalZone(abbreviation, time)};
  const offsetAt = offsetsOf(named);
  return {offsetAt, fits: time => !abbreviation || offsetAt(time) === hours * HOUR};
}

/**
 * Returns the beginning of the day that is meant, as if it were in UTC.
 * @param {WrittenTime} written
 * @param {number} now
 * @param {number} offset that the written zone has now
 */
function dayOf({year, month, day, daysBack, timeOfDay}, now, offset) {
  const sinceMidnight = (now + offset) % DAY, today = now + offset - sinceMidnight;
  if (month) {
    const thisYear = new Date(today).getUTCFullYear();
    return Date.UTC(year || thisYear - Number(Date.UTC(thisYear, month - 1, day) > today + 31 * DAY), month - 1, day);
  }
  const isBeforeMidnight = now + localOffset(now) < today && timeOfDay > sinceMidnight + 12 * HOUR;
  return today - (daysBack || Number(isBeforeMidnight)) * DAY;
}

/**
 * @param {string} text in capitals
 * @param {number} now
 */
function parseDateAndTime(text, now) {
  const written = new WrittenTime(text);
  const {offsetAt, fits} = zoneOf(written, now);
  const day = new Date(dayOf(written, now, offsetAt(now))), civil = day.getTime() + written.timeOfDay;
  // Date.UTC takes February 30 for a day in March.
  if (!written.isValid || (written.month && day.getUTCMonth() + 1 !== written.month)) {
    throw new Error("is no time; write it like '2027-01-05 14:03', with the year first, or like '1h ago'");
  }
  if (!day.toUTCString().toUpperCase().startsWith(written.weekday)) {
    throw new Error(`has another day of the week than ${utcText(civil).slice(0, 10)}; write the date that you mean`);
  }
  const meanings = [...new Set([civil - offsetAt(civil - DAY), civil - offsetAt(civil + DAY)])]
    .filter(time => time + offsetAt(time) === civil && fits(time));
  if (meanings.length === 1) return meanings[0];
  if (meanings.length) {
    throw new Error("is ambiguous: the clocks were put back then, so it came twice; " +
      `write '${meanings.map(formatMoment).join("' or '")}'`);
  }
  throw new Error(written.abbreviation
    ? `is ambiguous: ${written.abbreviation} names no single time zone on that day; write an offset such as +01:00, or UTC`
    : "never came, because the clocks were put forward then; add an offset such as +01:00");
}

/**
 * @param {string} text in capitals
 * @param {number} now
 */
function parseAnyMoment(text, now) {
  if (text === "NOW") return now;
  if (text.endsWith("AGO") && !/[;/]/.test(text)) {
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
    const bare = text.replace(/[\u200b\u200e\ufeff]/g, "").replace(/[\u2212\u2011]/g, "-")
      .replace(/,?[\s\u2018\u2019\u201c\u201d"'`[\]()]/g, " ");
    const time = parseAnyMoment(bare.trim().toUpperCase(), now);
    // The text may come from a machine whose clock is a little ahead.
    if (time > now + 2 * SECOND) throw new Error(`is in the future: it is now ${formatMoment(now)}`);
    return time;
  } catch (error) {
    throw new Error(`'${text}' ${/** @type {Error} */ (error).message}.`, {cause: error});
  }
}
