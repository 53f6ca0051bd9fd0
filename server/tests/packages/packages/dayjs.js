import dayjs from "dayjs";
import timezone from "dayjs/plugin/timezone.js";
import utc from "dayjs/plugin/utc.js";

dayjs.extend(utc);
dayjs.extend(timezone);

const ZONES = ["Europe/Berlin", "America/Los_Angeles", "Asia/Kolkata", "UTC"];

export default () => ({
  shown: ZONES.flatMap((zone) => ["2021-03-28T00:30:00Z", "2021-06-30T22:00:00Z", "2021-07-01T19:00:00Z"].map((time) => dayjs(time).tz(zone).format())),
  parsed: ZONES.flatMap((zone) => ["2021-03-28 02:30", "2021-01-01 00:00"].map((time) => dayjs.tz(time, zone).toISOString())),
  midnight: dayjs("2021-03-28T12:00:00Z").tz("Europe/Berlin").startOf("day").toISOString(),
  name: dayjs("2021-07-01T12:00:00Z").tz("America/Chicago").offsetName(),
  guess: dayjs.tz.guess(),
});
