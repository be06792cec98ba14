/** An argument of a command. `false`, `null` and `undefined` are skipped, so that options can be conditional. */
export type CliArgument = string | number | false | null | undefined;

/** Quote an argument for a POSIX shell. */
export function quoteArgument(argument: string): string {
  return /^[\w@%+:,./-][\w@%+=:,./-]*$/.test(argument) ? argument : `'${argument.replaceAll("'", `'"'"'`)}'`;
}

/** Return the `iarnet` command line with these arguments. */
export function formatCliCommand(args: readonly CliArgument[]): string {
  const present = args.filter((argument) => argument !== false && argument !== null && argument !== undefined);
  return ["iarnet", ...present.map((argument) => quoteArgument(String(argument)))].join(" ");
}
