import { TZDate, tz, tzName, tzOffset, tzScan } from "@date-fns/tz";
import { addDays, addHours, differenceInHours, format, formatDistance, intlFormat, intlFormatDistance, parseISO, startOfDay } from "date-fns";
import { de } from "date-fns/locale/de";

export default () => {
  const eve = new TZDate(2021, 2, 27, 9, 0, "Europe/Berlin");
  const utc = parseISO("2021-11-07T05:30:00Z");
  return {
    nextDay: [addDays(eve, 1).toISOString(), differenceInHours(addDays(eve, 1), eve)],
    skipped: new TZDate(2021, 2, 28, 2, 30, "Europe/Berlin").toISOString(),
    repeated: [0, 1].map((hours) => format(addHours(utc, hours), "yyyy-MM-dd HH:mm xxx", { in: tz("America/New_York") })),
    midnight: startOfDay(utc, { in: tz("Asia/Kathmandu") }).toISOString(),
    offsets: ["UTC", "Australia/Lord_Howe", "America/St_Johns", "+05:30"].map((zone) => tzOffset(zone, utc)),
    changes: tzScan("Europe/London", { start: new Date("2021-01-01"), end: new Date("2022-01-01") }),
    name: tzName("America/New_York", utc),
    words: [format(eve, "PPPP p", { locale: de }), formatDistance(utc, eve), intlFormatDistance(addDays(utc, 1), utc), intlFormat(utc)],
  };
};
