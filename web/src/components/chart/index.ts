export * from "./ProviderUsageChart";
export * from "./RangeControl";
export * from "./series";
export * from "./TimeSeriesChart";
