export { parseAnsi } from "./ansi";
export { INITIAL_STREAM, LogBuffer, type LogStream, RECONNECT_DELAY_MS, STREAM_TONES } from "./buffer";
export { LogViewer } from "./LogViewer";
export { type LogLine, MAX_LINES, toLogLines } from "./lines";
export { useLogStream } from "./useLogStream";
