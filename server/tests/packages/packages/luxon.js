import { DateTime, Duration, Info, Interval } from "luxon";

export default () => {
  const eve = DateTime.fromISO("2021-03-27T09:00", { zone: "Europe/Berlin" });
  return {
    nextDay: [eve.plus({ days: 1 }).toISO(), Interval.after(eve, { days: 1 }).length("hours")],
    moved: eve.setZone("America/New_York").toFormat("cccc, LLLL d, yyyy HH:mm ZZZZ"),
    midnight: eve.startOf("day").toUTC().toISO(),
    german: [eve.setLocale("de").toLocaleString(DateTime.DATE_HUGE), eve.setLocale("de").toFormat("d. MMMM"), Info.weekdays("long", { locale: "fr" })],
    parsed: DateTime.fromFormat("25 mai 1982", "d LLLL yyyy", { locale: "fr" }).toISODate(),
    relative: ["en", "de"].map((locale) => eve.minus({ days: 3 }).toRelative({ base: eve, locale })),
    duration: Duration.fromObject({ hours: 1, minutes: 30 }).toHuman(),
    week: eve.setLocale("en-US").startOf("week", { useLocaleWeeks: true }).toISODate(),
    unknown: DateTime.fromISO("2021-01-01", { zone: "Mars/Olympus" }).invalidReason,
    system: DateTime.now().zoneName,
  };
};
