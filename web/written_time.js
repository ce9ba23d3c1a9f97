// Takes apart a date and a time as people and programs write them, by the rules of
// src/common/formats/written_time.cc.

const MONTHS = "JAN|FEB|MAR|APR|MAY|JUN|JUL|AUG|SEP|OCT|NOV|DEC";

export class WrittenTime {
  year = 0; // 0: not written
  month = 0; // 0: there is no date
  day = 0;
  daysBack = 0;
  timeOfDay = 0;
  /** @type {number | undefined} */
  offset;
  abbreviation = "";
  isValid = true;
  /** @type {string[]} */
  #groups = [];
  #rest = "";

  /** @param {string} text in capitals */
  constructor(text) {
    this.#rest = ` ${text} `.replace(/; [\dA-Z ]+ AGO $| M=[-+][\d.]+ $| (SINCE|AT|ON)(?= )/g, " ");
    this.weekday = this.take(/ (MON|TUE|WED|THU|FRI|SAT|SUN)([A-Z]*DAY)? /) ? this.#groups[1] : "";
    this.region = this.take(/ ([A-Z]+(\/[A-Z][-+\w]*)+) /) ? this.#groups[1] : "";
    const hasDate = this.takeDate(), hasClock = this.takeClock();
    this.takeZone();
    this.isValid &&= (hasDate || hasClock) && !this.#rest.trim();
  }

  /** @param {RegExp} pattern */
  take(pattern) {
    this.#groups = [...pattern.exec(this.#rest) ?? []].map(group => group ?? "");
    this.#rest = this.#rest.replace(pattern, " ");
    return this.#groups.length > 0;
  }

  /**
   * @param {number} month
   * @param {number} day
   */
  setDay(month, day) {
    this.month = MONTHS.split("|").indexOf(this.#groups[month]) + 1 || Number(this.#groups[month]);
    this.day = Number(this.#groups[day]);
    this.isValid = this.month > 0;
  }

  takeDate() {
    this.#rest = this.#rest.replace(
      / (?:[\dA-F]{16}-|SET-ASIDE\.)?(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)\.?(\d*)(?:(Z)-[\dA-F]{8}\/?)?/,
      " $1-$2-$3 $4:$5:$6.$070$8");
    if (this.take(/ (\d{4})[-/](\d\d?)[-/](\d\d?)[-T_]?/)) {
      this.year = Number(this.#groups[1]);
      this.setDay(2, 3);
    } else if (this.take(new RegExp(` (\\d\\d?)[-/. ]+(${MONTHS})[A-Z]*[-/ ]`))) {
      this.setDay(2, 1);
    } else if (this.take(new RegExp(` (${MONTHS})[A-Z]* +(\\d\\d?)(ST|ND|RD|TH)? `)) ||
               this.take(/ [IWEF](\d\d)(\d\d) /)) {
      this.setDay(1, 2);
    } else if (this.take(/ YESTERDAYT?/)) {
      this.daysBack = 1;
    } else if (!this.take(/ TODAYT?/)) {
      return false;
    }
    if (this.month && !this.year && this.take(/ ((19|20)\d\d)[: ]/)) this.year = Number(this.#groups[1]);
    return true;
  }

  takeClock() {
    if (!this.take(/ (\d\d?):(\d\d?)(?::(\d\d?)(?:[.,](\d+))?)?/) && !this.take(/ (\d\d)-(\d\d)-(\d\d)()/)) return false;
    const [, hour, minute, second] = this.#groups.map(Number);
    this.timeOfDay = ((hour * 60 + minute) * 60 + second) * 1000 + Number(this.#groups[4].padEnd(3, "0").slice(0, 3));
    this.isValid &&= hour < 24 && minute < 60 && second <= 60;
    if (this.take(/ ([AP])\.?M\.? /)) {
      this.isValid &&= hour >= 1 && hour <= 12;
      this.timeOfDay += (hour % 12 + (this.#groups[1] === "P" ? 12 : 0) - hour) * 3600000;
    }
    return true;
  }

  takeZone() {
    if (this.take(/ (?:UTC|GMT)?([-+])(\d\d?)(?::?([0-5]\d))?(?::00)?/)) {
      const [, sign, hours, minutes] = this.#groups;
      this.isValid &&= Number(hours) <= (sign === "-" ? 12 : 14);
      this.offset = (Number(hours) * 60 + Number(minutes)) * (sign === "-" ? -60000 : 60000);
      this.take(/ ([A-Z ]+ TIME|[-+]\d\d(\d\d)?) /);
    }
    if (this.take(/ ([A-Z]+) /)) this.abbreviation = this.#groups[1];
  }
}
