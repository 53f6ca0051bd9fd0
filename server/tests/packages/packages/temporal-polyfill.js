import { Temporal } from "temporal-polyfill";

export default () => {
  const eve = Temporal.ZonedDateTime.from("2021-03-27T02:30[Europe/Berlin]");
  return [
    eve.add({ days: 1 }),
    eve.withTimeZone("Asia/Tokyo"),
    eve.add({ days: 1 }).hoursInDay,
    eve.getTimeZoneTransition("next"),
    eve.until(eve.add({ months: 2 }), { largestUnit: "hours" }),
    eve.toPlainDate().toLocaleString("en-US", { dateStyle: "long" }),
    Temporal.Now.timeZoneId(),
  ];
};
