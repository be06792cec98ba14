const DAY_MS = 86_400_000;

/** A period of whole days in UTC, as `YYYY-MM-DD`. Both days are included. */
export interface Days {
  first: string;
  last: string;
}

/** Return the calendar month (UTC) that is `offset` months before the one that contains `now`. */
export function getMonth(now: number, offset = 0): Days {
  const [year, month] = [new Date(now).getUTCFullYear(), new Date(now).getUTCMonth() - offset];
  return { first: formatDay(Date.UTC(year, month, 1)), last: formatDay(Date.UTC(year, month + 1, 0)) };
}

/** Convert days to the API's period, which does not include its end. An invalid day selects the API's default. */
export function toPeriod({ first, last }: Days): { start?: string; end?: string } {
  const toTime = (time: number) => (Number.isNaN(time) ? undefined : new Date(time).toISOString());
  return { start: toTime(Date.parse(first)), end: toTime(Date.parse(last) + DAY_MS) };
}

function formatDay(time: number): string {
  return new Date(time).toISOString().slice(0, 10);
}
