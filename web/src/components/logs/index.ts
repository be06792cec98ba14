export { parseAnsi } from "./ansi";
export { LogViewer } from "./LogViewer";
export { type LogLine, MAX_LINES, toLogLines } from "./lines";
export { type LogStream, useLogStream } from "./useLogStream";
