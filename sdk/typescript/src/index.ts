export { Client, type ClientOptions, type LogOptions, type Schemas, unwrap, type WaitOptions } from "./client.js";
export { type ErrorCode, IarnetError } from "./errors.js";
export type { components, operations, paths } from "./generated/schema.js";
